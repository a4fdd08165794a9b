package http

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	nethttp "net/http"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// Nodes bring definitions from files in when they start. Every node of a cluster may have the same files, and people change what came of them: so each content is
// brought in once in the life of the cluster, by one node, and the cluster remembers its hash.

// Loader is the user that definitions are loaded as. It is there only meanwhile, and has no password. Where definitions are to be loaded it is the first user of a new
// cluster, in the place of the default one.
const Loader = "triagemq.definitions"

// loadedPrefix begins the names of the global parameters that remember what was loaded. The API does not show them, nor do definitions have them.
const loadedPrefix = "triagemq.definitions."

// loadingQueue is exclusive to who loads: whoever else wants to finds it locked, and it goes with its session.
const loadingQueue = "definitions.loading"

// Definitions are what a file holds.
type Definitions struct {
	Name string // of the file, for people
	Text []byte
}

func (d *Definitions) parameter() string {
	sum := sha256.Sum256(d.Text)
	return loadedPrefix + hex.EncodeToString(sum[:16])
}

var (
	// ErrDefinitions says that definitions cannot come in as they are.
	ErrDefinitions = errors.New("these definitions cannot be loaded")
	// ErrLoading says that another node loads definitions now.
	ErrLoading = errors.New("another node loads definitions")
)

// Load brings in those of the files that the cluster has not had yet, in their order. A refusal is an ErrDefinitions that names every entry that was refused; the
// rest is in, and the file counts as not loaded. After any other error it may be tried again. Without any user afterwards nobody could log in: then first makes one.
func (s *Server) Load(ctx context.Context, files []Definitions, first func(ctx context.Context) error) error {
	return s.loadAll(ctx, files, func(r *request, body fields) error {
		in := importer{request: r, body: body, enter: r.enter}
		return in.run()
	}, first)
}

// Try is Load for a node that is made for it, to find faults before a cluster has them. What definitions refer to and do not have may be in the cluster: it is passed over.
func (s *Server) Try(ctx context.Context, files []Definitions) error {
	// Earlier releases accepted empty files. A cluster that has loaded one must still start, so only
	// Load rejects them.
	files = slices.DeleteFunc(slices.Clone(files), func(d Definitions) bool { return isBlank(d.Text) })
	return s.loadAll(ctx, files, func(r *request, body fields) error {
		in := importer{request: r, body: body, enter: r.enter, trial: true}
		return in.run()
	}, func(context.Context) error { return nil })
}

func (s *Server) loadAll(ctx context.Context, files []Definitions, run func(r *request, body fields) error, first func(ctx context.Context) error) error {
	s.broker.CatchUp(ctx)
	_, left := s.broker.User(Loader) // of a node that ended while it loaded
	if len(s.unloaded(files)) == 0 && !left {
		return nil
	}
	r := &request{server: s, http: (&nethttp.Request{}).WithContext(ctx), who: broker.Identity{User: Loader, Tags: []string{tagAdministrator}}}
	if err := s.broker.PutUser(ctx, broker.UserSpec{Name: Loader, Tags: r.who.Tags}); err != nil {
		return err
	}
	return r.loading(ctx, func(holdsLock func() bool) error {
		err := r.loadFiles(ctx, files, run, first)
		switch {
		case !holdsLock():
			return ErrLoading // what was refused may be due to another node that deleted the loader
		case err != nil && !errors.Is(err, ErrDefinitions):
			return err // the loader stays, so that the next attempt knows that work is left
		}
		// Deleting the loader ends its session and so releases the lock, in one step. If the lock
		// were released first, another node could take it and then lose its user halfway.
		return errors.Join(err, s.broker.DeleteUser(ctx, Loader))
	})
}

// loadFiles loads the files that the cluster has not had, and calls first if there is no user then.
func (r *request) loadFiles(ctx context.Context, files []Definitions, run func(r *request, body fields) error, first func(ctx context.Context) error) error {
	for _, d := range r.server.unloaded(files) {
		if err := r.load(&d, run); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(r.server.broker.Users(), func(u fsm.UserView) bool { return u.Name != Loader }) {
		return nil
	}
	return first(ctx)
}

func (s *Server) unloaded(files []Definitions) (left []Definitions) {
	for _, d := range files {
		if _, loaded := s.broker.Parameter("", "", d.parameter()); !loaded {
			left = append(left, d)
		}
	}
	return left
}

// loading runs f while no other node loads. The lock is lost if this node's session ends.
func (r *request) loading(ctx context.Context, f func(holdsLock func() bool) error) error {
	vhosts := r.server.broker.VHosts()
	if len(vhosts) == 0 {
		return f(func() bool { return true }) // nobody can connect to anything
	}
	vhost := vhosts[0].Name
	if _, there := r.server.broker.VHost("/"); there {
		vhost = "/" // all nodes choose the same, even if the definitions add one that sorts before it
	}
	if err := r.enter(ctx, vhost); err != nil {
		return err
	}
	return r.withSessionUntil(ctx, vhost, func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: loadingQueue, Exclusive: true}
		})
		var refusal *broker.Refusal
		if errors.As(err, &refusal) && refusal.Code == fsm.ResourceLocked {
			return ErrLoading
		}
		if err != nil {
			return err
		}
		return f(func() bool {
			select {
			case <-s.ended:
				return false
			default:
				return true
			}
		})
	})
}

// enter gives the loader all permissions in a virtual host.
func (r *request) enter(ctx context.Context, vhost string) error {
	return r.server.broker.PutPermission(ctx, fsm.PermissionView{VHost: vhost, User: Loader, Configure: ".*", Write: ".*", Read: ".*"})
}

func (r *request) load(d *Definitions, run func(r *request, body fields) error) error {
	body, err := decodeDefinitions(d.Text)
	if err == nil {
		err = run(r, body)
	}
	if f := (*failure)(nil); errors.As(err, &f) && f.status < nethttp.StatusInternalServerError {
		return fmt.Errorf("%w: %s: %s", ErrDefinitions, d.Name, f.text())
	}
	if err != nil {
		return err
	}
	return r.saveParameter("", "", d.parameter(), fields{"value": d.Name})
}

// text is a failure for people who do not ask over HTTP.
func (f *failure) text() string {
	reason, isText := f.reason.(string)
	if !isText {
		reason = string(appendJSON(nil, f.reason))
	}
	if detail, has := f.more.get("detail"); has {
		reason = fmt.Sprintf("%s: %v", reason, detail)
	}
	return strings.TrimSpace(reason)
}

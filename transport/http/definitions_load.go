package http

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	nethttp "net/http"
	"slices"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// Nodes can load definitions from files when they start. Every node may have the same files, and
// operators may later change the objects that were loaded. Each distinct file is therefore loaded
// only once in the life of the cluster, by one node, and the cluster stores its hash.

// loaderBackend is the part of the broker that definitionsLoader uses.
type loaderBackend interface {
	CatchUp(ctx context.Context)
	Users() []fsm.UserView
	User(name string) (fsm.UserView, bool)
	PutUser(ctx context.Context, u broker.UserSpec) error
	DeleteUser(ctx context.Context, name string) error
	PutPermission(ctx context.Context, p fsm.PermissionView) error
	VHosts() []fsm.VHostView
	VHost(name string) (fsm.VHostView, bool)
	Parameter(vhost, component, name string) (fsm.ParameterView, bool)
}

// definitionsLoader implements Server.Load and Server.Try.
type definitionsLoader struct {
	broker loaderBackend
}

// Loader is the name of the user that loads definitions. It exists only while a load is in
// progress, and has no password. The exception is a new cluster that has definitions to load, which
// starts with this user and a random password instead of the default user.
const Loader = "triagemq.definitions"

// loadedMarkerPrefix starts the names of the global parameters that mark files as loaded. The API
// and exported definitions hide these parameters.
const loadedMarkerPrefix = fsm.LoadedMarkerPrefix

// loadLockQueue is an exclusive queue that serves as the cluster-wide lock for loading. It is
// deleted when the session of its owner ends.
const loadLockQueue = fsm.LoadLockQueue

// Definitions is the content of a definitions file.
type Definitions struct {
	Name string // the file's name, for error messages
	Text []byte
}

// importFunc imports one decoded file.
type importFunc func(r *request, d *Definitions, doc *definitionsDoc) error

// markerName returns the name of the global parameter that marks this content as loaded.
func (d *Definitions) markerName() string {
	sum := sha256.Sum256(d.Text)
	return loadedMarkerPrefix + hex.EncodeToString(sum[:16])
}

var (
	// ErrDefinitions means that a definitions file is invalid or has entries that were refused.
	ErrDefinitions = errors.New("these definitions cannot be loaded")
	// ErrLoading means that another node is loading definitions.
	ErrLoading = errors.New("another node is loading definitions")
	// ErrAllLocked means that some files must wait until a virtual host is unlocked.
	ErrAllLocked = errors.New("all virtual hosts are locked")
)

// Load imports, in order, the files that the cluster has not loaded yet. If the cluster has never
// had users and the files add none, Load calls createDefaultUser so that someone can log in.
//
// Entries in locked virtual hosts are skipped with a warning, and their file counts as loaded. If
// all virtual hosts are locked, Load can return ErrAllLocked.
//
// If entries are refused, Load returns an ErrDefinitions that lists them. The other entries of that
// file are imported, but the file does not count as loaded. After any other error, the caller can
// try again.
func (s *Server) Load(ctx context.Context, files []Definitions, createDefaultUser func(ctx context.Context) error) error {
	return s.handlers.loader.loadAll(ctx, s, files, func(r *request, d *Definitions, doc *definitionsDoc) error {
		in := importer{request: r, handlers: s.handlers.definitions, doc: doc, grantAccess: s.handlers.loader.grantLoaderAccess}
		in.skipsLocked = true
		defer in.warnOfLocked(d.Name)
		return in.run()
	}, createDefaultUser)
}

// Try validates definitions by loading them into a throwaway node, before a real cluster sees them.
// It ignores references to objects that the files do not define, because the real cluster may have
// them.
func (s *Server) Try(ctx context.Context, files []Definitions) error {
	// Earlier releases accepted empty files. A cluster that has loaded one must still start, so
	// only Load rejects them.
	files = slices.DeleteFunc(slices.Clone(files), func(d Definitions) bool { return isBlank(d.Text) })
	return s.handlers.loader.loadAll(ctx, s, files, func(r *request, _ *Definitions, doc *definitionsDoc) error {
		in := importer{request: r, handlers: s.handlers.definitions, doc: doc, grantAccess: s.handlers.loader.grantLoaderAccess, startupTrial: true}
		return in.run()
	}, func(context.Context) error { return nil })
}

func (h *definitionsLoader) loadAll(ctx context.Context, s *Server, files []Definitions, run importFunc, createDefaultUser func(ctx context.Context) error) error {
	ctx = broker.WithoutMemoryCheck(ctx) // Clients usually wait for the files.
	h.broker.CatchUp(ctx)
	// If the Loader user exists, the cluster is new, or a load was interrupted.
	_, unfinished := h.broker.User(Loader)
	if len(h.pendingFiles(files)) == 0 && !unfinished {
		return nil
	}
	r := &request{server: s, http: (&nethttp.Request{}).WithContext(ctx), identity: broker.Identity{User: Loader, Tags: []string{tagAdministrator}}}
	if len(h.broker.VHosts()) > 0 && len(h.unlockedVHosts()) == 0 {
		return h.loadUserFiles(r, files, run)
	}
	if !unfinished {
		if err := h.broker.PutUser(ctx, broker.UserSpec{Name: Loader, Tags: r.identity.Tags}); err != nil {
			return err
		}
	}
	return h.withLoadLock(ctx, r, func(holdsLock func() bool) error {
		err := h.loadFiles(ctx, r, files, run, createDefaultUser)
		switch {
		case !holdsLock():
			// Another node may have deleted the Loader user, which would explain any refusals.
			return ErrLoading
		case err != nil && !errors.Is(err, ErrDefinitions):
			// Keep the Loader user, which marks the load as unfinished for the next attempt.
			return err
		case err != nil && h.neverHadUsers():
			// Keep it too, so that the corrected files can still lead to the default user.
			return err
		}
		// Deleting the loader ends its session and so releases the lock, in one step. If the lock
		// were released first, another node could take it and then lose its user halfway.
		return errors.Join(err, h.broker.DeleteUser(ctx, Loader))
	})
}

// loadFiles loads the pending files, and then calls createDefaultUser if the cluster has never had
// users.
func (h *definitionsLoader) loadFiles(ctx context.Context, r *request, files []Definitions, run importFunc, createDefaultUser func(ctx context.Context) error) error {
	for _, d := range h.pendingFiles(files) {
		if err := r.loadFile(&d, run); err != nil {
			return err
		}
	}
	if !h.neverHadUsers() {
		return nil
	}
	return createDefaultUser(ctx)
}

// neverHadUsers reports whether the only user is the Loader that a new cluster starts with. Only
// that first Loader has a password. A cluster that relies on single sign-on can have no users on
// purpose, and must not get a well-known administrator.
func (h *definitionsLoader) neverHadUsers() bool {
	users := h.broker.Users()
	return len(users) == 1 && users[0].Name == Loader && users[0].Hash != ""
}

func (h *definitionsLoader) pendingFiles(files []Definitions) (pending []Definitions) {
	for _, d := range files {
		if _, loaded := h.broker.Parameter("", "", d.markerName()); !loaded {
			pending = append(pending, d)
		}
	}
	return pending
}

// withLoadLock runs f while it holds the cluster-wide lock for loading. It returns ErrLoading if
// another node has the lock. The lock is lost if this node's session ends.
func (h *definitionsLoader) withLoadLock(ctx context.Context, r *request, f func(holdsLock func() bool) error) error {
	vhosts := h.unlockedVHosts()
	if len(vhosts) == 0 {
		// Without a virtual host, no session can be opened to hold the lock.
		return f(func() bool { return true })
	}
	vhost := vhosts[0].Name
	if root, exists := h.broker.VHost("/"); exists && root.LockedMillis == 0 {
		// All nodes must choose the same virtual host, even if the definitions add one that sorts
		// first.
		vhost = "/"
	}
	if err := h.grantLoaderAccess(ctx, vhost); err != nil {
		return err
	}
	return r.withSessionContext(ctx, vhost, func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: loadLockQueue, Exclusive: true}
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

func (h *definitionsLoader) unlockedVHosts() []fsm.VHostView {
	return slices.DeleteFunc(h.broker.VHosts(), func(v fsm.VHostView) bool { return v.LockedMillis != 0 })
}

// grantLoaderAccess gives the loader all permissions in a virtual host.
func (h *definitionsLoader) grantLoaderAccess(ctx context.Context, vhost string) error {
	return h.broker.PutPermission(ctx, fsm.PermissionView{VHost: vhost, User: Loader, Configure: ".*", Write: ".*", Read: ".*"})
}

func (r *request) loadFile(d *Definitions, run importFunc) error {
	doc, err := decodeDefinitions(d.Text)
	if err == nil {
		err = run(r, d, doc)
	}
	if apiErr := (*apiError)(nil); errors.As(err, &apiErr) && apiErr.status < nethttp.StatusInternalServerError {
		return fmt.Errorf("%w: %s: %s", ErrDefinitions, d.Name, apiErr.text())
	}
	if err != nil {
		return err
	}
	return r.saveParameter("", "", d.markerName(), fields{"value": d.Name})
}

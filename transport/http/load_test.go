package http

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

func never(context.Context) error { return errors.New("there are users") }

// TestLoad: each content comes in once, so that it does not fight with what people did since.
func TestLoad(t *testing.T) {
	s, _ := startNode(t)
	one := Definitions{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"v"}],"queues":[{"name":"a","vhost":"v"},{"name":"b","vhost":"/"}]}`)}
	two := Definitions{Name: "2.json", Text: []byte(`{"queues":[{"name":"c","vhost":"v"}]}`)}
	load := func(files ...Definitions) {
		t.Helper()
		if err := s.Load(t.Context(), files, never); err != nil {
			t.Fatal(err)
		}
	}
	load(one)
	s.walk(t, []step{
		{"GET", "queues?columns=name", "", 200, `[{"name":"b"},{"name":"a"}]`},
		{"DELETE", "vhosts/v", "", 204, ""},
		{"PUT", "vhosts/v", "", 201, ""},
	})
	load(one, two)
	s.walk(t, []step{
		{"GET", "queues?columns=name", "", 200, `[{"name":"b"},{"name":"c"}]`},
		{"GET", "users?columns=name", "", 200, `[{"name":"guest"}]`}, // nothing is left of the loader
		{"GET", "global-parameters", "", 200, `[{"name":"cluster_tags","value":{}}]`},
		{"GET", "global-parameters/" + one.parameter(), "", 404, ""},
	})
	if exported := s.ask("GET", "definitions", "").Body.String(); strings.Contains(exported, Loader) {
		t.Errorf("definitions that go to another cluster say what was loaded in this one: %s", exported)
	}
}

// TestLoadWhatIsRefused: a file with a fault does not count as loaded, and its error names all that is wrong.
func TestLoadWhatIsRefused(t *testing.T) {
	s, _ := startNode(t)
	bad := Definitions{Name: "bad.json", Text: []byte(`{"queues":[{"name":"a","vhost":"/"}],"bindings":[{"source":"x","destination":"a","destination_type":"queue","vhost":"/","routing_key":"k"}]}`)}
	for range 2 {
		err := s.Load(t.Context(), []Definitions{bad}, never)
		if !errors.Is(err, ErrDefinitions) || !strings.Contains(err.Error(), "bad.json: 1 of 2 definitions were refused, the rest is in: binding of queue 'a' to exchange 'x' with key 'k' in vhost '/': no exchange 'x'") {
			t.Error(err)
		}
	}
	other, _ := startNode(t)
	if err := other.Try(t.Context(), []Definitions{bad}); err != nil {
		t.Errorf("the cluster may have the exchange: %v", err)
	}
}

// hookedBroker runs a test's functions ahead of calls that loading makes.
type hookedBroker struct {
	Broker
	beforeUsers, beforeDeleteUser func()
	beforeOpenSession             func(vhost string)
}

func (b *hookedBroker) Users() []fsm.UserView {
	if b.beforeUsers != nil {
		b.beforeUsers()
	}
	return b.Broker.Users()
}

func (b *hookedBroker) DeleteUser(ctx context.Context, name string) error {
	if b.beforeDeleteUser != nil {
		b.beforeDeleteUser()
	}
	return b.Broker.DeleteUser(ctx, name)
}

func (b *hookedBroker) OpenSession(ctx context.Context, spec broker.SessionSpec, h broker.Handler) (*broker.Session, error) {
	if b.beforeOpenSession != nil {
		b.beforeOpenSession(spec.VHost)
	}
	return b.Broker.OpenSession(ctx, spec, h)
}

// startEmptyNode returns a node without users, as a new cluster with --load-definitions has.
func startEmptyNode(t *testing.T) *broker.Node {
	_, n := startNode(t)
	if err := n.DeleteUser(t.Context(), "guest"); err != nil {
		t.Fatal(err)
	}
	return n
}

// TestLoadersDoNotMakeADefaultUser has a second node start loading just before the first one deletes
// the loader, and count the users just after. It must not take the file's only user for the loader.
func TestLoadersDoNotMakeADefaultUser(t *testing.T) {
	n := startEmptyNode(t)
	files := []Definitions{{Name: "1.json", Text: []byte(`{"users":[{"name":"ann","password_hash":"","tags":""}]}`)}}
	makeDefault := func(context.Context) error {
		t.Error("the default user is made although the definitions have a user")
		return nil
	}
	arrived, deleted := make(chan struct{}), make(chan struct{})
	arrive := sync.OnceFunc(func() { close(arrived) })
	second := New(Default(), &hookedBroker{Broker: n, beforeUsers: func() { arrive(); <-deleted }})
	var loading sync.WaitGroup
	first := New(Default(), &hookedBroker{Broker: n, beforeDeleteUser: func() {
		loading.Go(func() {
			defer arrive()
			_ = second.Load(t.Context(), files, makeDefault) // a node tries again after an error
		})
		<-arrived
	}})
	err := first.Load(t.Context(), files, makeDefault)
	close(deleted)
	loading.Wait()
	if err := errors.Join(err, second.Load(t.Context(), files, makeDefault)); err != nil {
		t.Fatal(err)
	}
	if users := n.Users(); len(users) != 1 || users[0].Name != "ann" {
		t.Errorf("the users are %+v", users)
	}
}

// TestLoadRetriesTheDefaultUser checks that a failure after the last file does not leave a cluster
// without any user.
func TestLoadRetriesTheDefaultUser(t *testing.T) {
	s := New(Default(), startEmptyNode(t))
	files := []Definitions{{Name: "1.json", Text: []byte(`{}`)}}
	if err := s.Load(t.Context(), files, func(context.Context) error { return broker.ErrOutcomeUnknown }); !errors.Is(err, broker.ErrOutcomeUnknown) {
		t.Fatal(err)
	}
	made := false
	if err := s.Load(t.Context(), files, func(context.Context) error { made = true; return nil }); err != nil || !made {
		t.Errorf("the second attempt made the default user: %v, %v", made, err)
	}
}

// TestLosingTheLoaderIsNoFaultOfTheFile covers a node that is cut off while it loads, so that another
// one finishes and deletes the loader. ErrDefinitions would make the first node exit.
func TestLosingTheLoaderIsNoFaultOfTheFile(t *testing.T) {
	n := startEmptyNode(t)
	s := New(Default(), &hookedBroker{Broker: n, beforeOpenSession: func(vhost string) {
		if vhost == "v" {
			_ = n.DeleteUser(t.Context(), Loader)
		}
	}})
	files := []Definitions{{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"v"}],"queues":[{"name":"q","vhost":"v"}]}`)}}
	if err := s.Load(t.Context(), files, never); err == nil || errors.Is(err, ErrDefinitions) {
		t.Errorf("got %v, want an error after which the node tries again", err)
	}
}

// TestEmptyDefinitions covers the empty file that a failed export leaves. Taking it for definitions
// without users would give a new cluster the default administrator.
func TestEmptyDefinitions(t *testing.T) {
	s, _ := startNode(t)
	for _, text := range []string{"", "\uFEFF\r\n"} {
		err := s.Load(t.Context(), []Definitions{{Name: "1.json", Text: []byte(text)}}, never)
		if !errors.Is(err, ErrDefinitions) || !strings.Contains(err.Error(), "1.json: the definitions are empty") {
			t.Errorf("%q: %v", text, err)
		}
		s.walk(t, []step{{"POST", "definitions", text, 400, "the definitions are empty"}})
	}
}

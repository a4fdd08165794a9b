package http

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/logged"
)

// failCreateDefaultUser is the callback for loads that must not create the default user.
func failCreateDefaultUser(context.Context) error { return errors.New("there are users") }

// TestLoad checks that each file is loaded only once, so that a restart does not undo later
// changes.
func TestLoad(t *testing.T) {
	s, _ := startNode(t)
	one := Definitions{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"v"}],"queues":[{"name":"a","vhost":"v"},{"name":"b","vhost":"/"}]}`)}
	two := Definitions{Name: "2.json", Text: []byte(`{"queues":[{"name":"c","vhost":"v"}]}`)}
	load := func(files ...Definitions) {
		t.Helper()
		if err := s.Load(t.Context(), files, failCreateDefaultUser); err != nil {
			t.Fatal(err)
		}
	}
	load(one)
	s.runSteps(t, []step{
		{"GET", "queues?columns=name", "", 200, `[{"name":"b"},{"name":"a"}]`},
		{"DELETE", "vhosts/v", "", 204, ""},
		{"PUT", "vhosts/v", "", 201, ""},
	})
	load(one, two)
	s.runSteps(t, []step{
		{"GET", "queues?columns=name", "", 200, `[{"name":"b"},{"name":"c"}]`},
		// Load has deleted Loader, the temporary user that it imports as.
		{"GET", "users?columns=name", "", 200, `[{"name":"guest"}]`},
		{"GET", "global-parameters", "", 200, `[{"name":"cluster_tags","value":{}}]`},
		{"GET", "global-parameters/" + one.markerName(), "", 404, ""},
	})
	if exported := s.call("GET", "definitions", "").Body.String(); strings.Contains(exported, Loader) {
		t.Errorf("the export contains the loader's markers: %s", exported)
	}
}

// TestLoadRefusedDefinitions checks that a file with a refused entry does not count as loaded, and
// that the error names the entry.
func TestLoadRefusedDefinitions(t *testing.T) {
	s, _ := startNode(t)
	bad := Definitions{Name: "bad.json", Text: []byte(`{"queues":[{"name":"a","vhost":"/"}],"bindings":[{"source":"x","destination":"a","destination_type":"queue","vhost":"/","routing_key":"k"}]}`)}
	for range 2 {
		err := s.Load(t.Context(), []Definitions{bad}, failCreateDefaultUser)
		if !errors.Is(err, ErrDefinitions) || !strings.Contains(err.Error(), "bad.json: 1 of 2 definitions were refused (the others were imported): binding of queue 'a' to exchange 'x' with key 'k' in vhost '/': no exchange 'x'") {
			t.Errorf("Load() = %v, want ErrDefinitions that names the refused binding", err)
		}
	}
	other, _ := startNode(t)
	if err := other.Try(t.Context(), []Definitions{bad}); err != nil {
		t.Errorf("Try() = %v, want nil because the real cluster may already have the exchange", err)
	}
}

func TestTryIgnoresUsersOfTheRealCluster(t *testing.T) {
	s, _ := startNode(t)
	const text = `{"permissions":[{"user":"ann","vhost":"/","configure":"","write":"","read":""}]}`
	if err := s.Try(t.Context(), []Definitions{{Name: "1.json", Text: []byte(text)}}); err != nil {
		t.Errorf("Try() = %v, want nil because the real cluster may have the user", err)
	}
}

func TestWarningsOfAFileAreLoggedOnce(t *testing.T) {
	var log logged.Lines
	s, _ := startNode(t)
	s.log = log.Logger("http")
	text := []byte(`{"exchanges":[{"name":"amq.mine","vhost":"/","type":"direct"}]}`)
	if err := s.Try(t.Context(), []Definitions{{Name: "1.json", Text: text}}); err != nil {
		t.Fatal(err)
	}
	s, _ = startNode(t)
	s.log = log.Logger("http")
	if err := s.Load(t.Context(), []Definitions{{Name: "1.json", Text: text}}, failCreateDefaultUser); err != nil {
		t.Fatal(err)
	}
	if got := log.Count("skipped the exchange 'amq.mine'"); got != 1 {
		t.Errorf("a trial and a load have logged the warning %d times, want once", got)
	}
}

// hookedBroker calls a test's hooks before some of the calls that Load makes.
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
	// The node may open the session before it notices that the hook has canceled the context.
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return b.Broker.OpenSession(ctx, spec, h)
}

// startEmptyNode returns a node whose only user is Loader, as in a new cluster with
// --load-definitions.
func startEmptyNode(t *testing.T) *broker.Node {
	_, n := startNode(t, func(cfg *broker.Config) { cfg.DefaultUser = Loader })
	return n
}

// TestClusterThatHadUsersGetsNoDefaultUser covers a cluster that relies on single sign-on. Its
// first load is interrupted, and leaves Loader as the only user.
func TestClusterThatHadUsersGetsNoDefaultUser(t *testing.T) {
	_, n := startNode(t)
	if err := n.DeleteUser(t.Context(), "guest"); err != nil {
		t.Fatal(err)
	}
	files := []Definitions{{Name: "1.json", Text: []byte(`{}`)}}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	first := New(Default(), &hookedBroker{Broker: n, beforeOpenSession: func(string) { interrupt() }})
	if err := first.Load(ctx, files, failCreateDefaultUser); !errors.Is(err, context.Canceled) {
		t.Fatalf("the interrupted Load returned %v, want context.Canceled", err)
	}
	if users := n.Users(); len(users) != 1 || users[0].Name != Loader {
		t.Fatalf("Users() after the interruption = %+v, want only %s", users, Loader)
	}
	if err := New(Default(), n).Load(t.Context(), files, failCreateDefaultUser); err != nil {
		t.Fatal(err)
	}
	if users := n.Users(); len(users) != 0 {
		t.Errorf("Users() = %+v, want none", users)
	}
}

func TestDefaultUserFollowsACorrectedFile(t *testing.T) {
	s := New(Default(), startEmptyNode(t))
	bad := Definitions{Name: "1.json", Text: []byte(`{"queues":[{"name":"q","vhost":"missing"}]}`)}
	if err := s.Load(t.Context(), []Definitions{bad}, failCreateDefaultUser); !errors.Is(err, ErrDefinitions) {
		t.Fatalf("Load() = %v, want ErrDefinitions", err)
	}
	good, made := Definitions{Name: "1.json", Text: []byte(`{}`)}, false
	err := s.Load(t.Context(), []Definitions{good}, func(context.Context) error { made = true; return nil })
	if err != nil || !made {
		t.Errorf("the second Load returned %v with default user created = %v, want nil and true", err, made)
	}
}

// TestLoadersDoNotMakeADefaultUser starts a second load just before the first one deletes its
// temporary user (Loader), and lets it count the users just after. The second load must not mistake
// the file's only user for the temporary one.
func TestLoadersDoNotMakeADefaultUser(t *testing.T) {
	n := startEmptyNode(t)
	files := []Definitions{{Name: "1.json", Text: []byte(`{"users":[{"name":"ann","password_hash":"","tags":""}]}`)}}
	makeDefault := func(context.Context) error {
		t.Error("Load created the default user although the definitions contain a user")
		return nil
	}
	arrived, deleted := make(chan struct{}), make(chan struct{})
	arrive := sync.OnceFunc(func() { close(arrived) })
	second := New(Default(), &hookedBroker{Broker: n, beforeUsers: func() { arrive(); <-deleted }})
	var loading sync.WaitGroup
	first := New(Default(), &hookedBroker{Broker: n, beforeDeleteUser: func() {
		loading.Go(func() {
			defer arrive()
			// A real node retries after an error, as this test does below.
			_ = second.Load(t.Context(), files, makeDefault)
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
		t.Errorf("Users() = %+v, want only ann", users)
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
		t.Errorf("the second Load returned %v with default user created = %v, want nil and true", err, made)
	}
}

// TestLostLoaderIsRetryable covers a node that is cut off while it loads, so that another node
// finishes and deletes the temporary user (Loader). Load must not return ErrDefinitions, which
// would make the first node exit.
func TestLostLoaderIsRetryable(t *testing.T) {
	n := startEmptyNode(t)
	s := New(Default(), &hookedBroker{Broker: n, beforeOpenSession: func(vhost string) {
		if vhost == "v" {
			_ = n.DeleteUser(t.Context(), Loader)
		}
	}})
	files := []Definitions{{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"v"}],"queues":[{"name":"q","vhost":"v"}]}`)}}
	if err := s.Load(t.Context(), files, failCreateDefaultUser); err == nil || errors.Is(err, ErrDefinitions) {
		t.Errorf("Load() = %v, want a retryable error other than ErrDefinitions", err)
	}
}

// TestEmptyDefinitions checks that the empty file that a failed export leaves is rejected. If it
// were treated as definitions without users, a new cluster would get the default administrator.
func TestEmptyDefinitions(t *testing.T) {
	s, _ := startNode(t)
	for _, text := range []string{"", "\uFEFF\r\n"} {
		err := s.Load(t.Context(), []Definitions{{Name: "1.json", Text: []byte(text)}}, failCreateDefaultUser)
		if !errors.Is(err, ErrDefinitions) || !strings.Contains(err.Error(), "1.json: the definitions are empty") {
			t.Errorf("Load(%q) = %v, want ErrDefinitions for empty definitions", text, err)
		}
		s.runSteps(t, []step{{"POST", "definitions", text, 400, "the definitions are empty"}})
	}
}

func TestOwnQueuesOfTheAPIIgnoreTheMetadataQuota(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "vhost-limits/%2F/max-metadata-bytes", `{"value":0}`, 204, ""},
		{"PUT", "queues/%2F/aliveness-test", `{"durable":true}`, 429, ""},
		{"PUT", "queues/%2F/aliveness-test", `{"durable":false,"arguments":{"a":1}}`, 429, ""},
		{"PUT", "queues/%2F/other", `{"durable":false}`, 429, ""},
		{"GET", "aliveness-test/%2F", "", 200, ""},
	})
	file := Definitions{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"v"}]}`)}
	if err := s.Load(t.Context(), []Definitions{file}, failCreateDefaultUser); err != nil {
		t.Error(err)
	}
}

package http

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type fakeBroker struct {
	Broker // what these tests do not call
	ready  error
	closed bool // to clients
	opens  bool // while it looks for a user
}

func (f *fakeBroker) CatchUp(context.Context) {}
func (f *fakeBroker) Ready() error            { return f.ready }
func (f *fakeBroker) Login(_ context.Context, user, password, _ string) (broker.Identity, error) {
	if user == "ann" && password == "right" {
		return broker.Identity{User: user}, nil
	}
	f.closed = f.closed && !f.opens
	return broker.Identity{}, broker.ErrAccess
}
func (f *fakeBroker) Accepting() (bool, <-chan struct{}) { return !f.closed, nil }
func (f *fakeBroker) HTTPAddrs() []string                { return []string{"10.0.0.2:15672"} }
func (f *fakeBroker) ClusterStatus(context.Context) broker.ClusterStatus {
	return broker.ClusterStatus{Leader: "n2", Term: 7}
}

func ask(s *Server, path, from string, login ...string) (int, string) {
	r := httptest.NewRequest("GET", path, nil)
	r.RemoteAddr = from
	if len(login) == 2 {
		r.SetBasicAuth(login[0], login[1])
	}
	w := httptest.NewRecorder()
	s.http.Handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func TestProbes(t *testing.T) {
	f := &fakeBroker{ready: errors.New("no leader is known")}
	s := New(Default(), f)
	if code, _ := ask(s, "/healthz", "10.1.1.1:5"); code != 200 {
		t.Errorf("healthz %d: a node without a leader is alive", code)
	}
	if code, body := ask(s, "/readyz", "10.1.1.1:5"); code != 503 || !strings.Contains(body, "no leader is known") {
		t.Errorf("readyz without a leader: %d %s", code, body)
	}
	f.ready = nil
	if code, _ := ask(s, "/readyz", "10.1.1.1:5"); code != 200 {
		t.Errorf("readyz: %d", code)
	}
}

func TestANodeThatStartsRefusesNoLogin(t *testing.T) {
	s := New(Default(), &fakeBroker{closed: true})
	if code, body := ask(s, "/api/whoami", "127.0.0.1:9", "bob", "unknown yet"); code != 503 {
		t.Errorf("%d %s, want 503: the node does not know its users yet", code, body)
	}
	if code, body := ask(s, "/api/cluster", "127.0.0.1:9", "bob", "unknown yet"); code != 200 {
		t.Errorf("%d %s, want 200: without a login it would be", code, body)
	}
	if code, body := ask(s, "/api/cluster", "192.0.2.1:9", "bob", "unknown yet"); code != 503 {
		t.Errorf("from elsewhere: %d %s, want 503", code, body)
	}
	if code, body := ask(s, "/api/whoami", "127.0.0.1:9"); code != 401 {
		t.Errorf("without a login: %d %s, want 401", code, body)
	}
	s = New(Default(), &fakeBroker{closed: true, opens: true})
	if code, body := ask(s, "/api/whoami", "127.0.0.1:9", "bob", "unknown yet"); code != 503 {
		t.Errorf("%d %s, want 503: the node learnt of its users while it looked for this one", code, body)
	}
}

func TestClusterNeedsALoginFromElsewhere(t *testing.T) {
	s := New(Default(), &fakeBroker{})
	for _, c := range []struct {
		from  string
		login []string
		want  int
	}{
		{"127.0.0.1:9", nil, 200},
		{"[::1]:9", nil, 200},
		{"192.0.2.1:9", nil, 401},
		{"192.0.2.1:9", []string{"ann", "wrong"}, 401},
		{"192.0.2.1:9", []string{"ann", "right"}, 200},
		{"127.0.0.1:9", []string{"ann", "wrong"}, 401},
	} {
		code, body := ask(s, "/api/cluster", c.from, c.login...)
		if code != c.want {
			t.Errorf("from %s login %v: %d, want %d", c.from, c.login, code, c.want)
		}
		var st struct {
			Leader string `json:"leader"`
			Term   uint64 `json:"term"`
		}
		if code == 200 && (json.Unmarshal([]byte(body), &st) != nil || st.Leader != "n2" || st.Term != 7) {
			t.Errorf("body %s", body)
		}
	}
}

// TestAddressesNeedALoginFromElsewhere: the script that may reach other nodes has their addresses in its policy.
func TestAddressesNeedALoginFromElsewhere(t *testing.T) {
	s := New(Default(), &fakeBroker{})
	for _, path := range []string{"/page/x/prober.js", "/page/0123456789ab/prober.js"} {
		if code, body := ask(s, path, "192.0.2.1:9"); code != 401 {
			t.Errorf("%s without a login: %d %s", path, code, body)
		}
		if code, _ := ask(s, path, "192.0.2.1:9", "ann", "right"); code != 200 {
			t.Errorf("%s with a login: %d", path, code)
		}
	}
	if code, _ := ask(s, "/page/x/page.js", "192.0.2.1:9"); code != 200 {
		t.Errorf("the page itself, where people log in: %d", code)
	}
}

func TestOpenAndClose(t *testing.T) {
	s := New(Default(), &fakeBroker{})
	addr, err := s.Open("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	r, err := nethttp.Get("http://" + addr.String() + "/healthz")
	if err != nil || r.StatusCode != 200 {
		t.Fatalf("%v %v", r, err)
	}
	io.Copy(io.Discard, r.Body)
	r.Body.Close()
	nethttp.DefaultClient.CloseIdleConnections()
	if err := s.Close(t.Context()); err != nil {
		t.Error(err)
	}
}

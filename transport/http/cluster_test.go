package http

import (
	"context"
	"errors"
	"fmt"
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// clusterBroker records cluster changes. Its user ann is an administrator, and bob is not.
type clusterBroker struct {
	fakeBroker
	err   error
	calls []string
}

func (f *clusterBroker) Audit(context.Context, command.Audit) error { return nil }

func (f *clusterBroker) Login(_ context.Context, user, password, _ string) (broker.Identity, error) {
	if password != "right" {
		return broker.Identity{}, broker.ErrAccess
	}
	return broker.Identity{User: user, Tags: map[string][]string{"ann": {tagAdministrator}, "bob": {tagMonitoring}}[user]}, nil
}

func (f *clusterBroker) TransferLeadershipTo(_ context.Context, name string) error {
	f.calls = append(f.calls, "transfer "+name)
	return f.err
}

func (f *clusterBroker) RemoveServer(_ context.Context, name string, force bool) error {
	f.calls = append(f.calls, fmt.Sprintf("remove %s %v", name, force))
	return f.err
}

func (f *clusterBroker) SetClock(context.Context) error {
	f.calls = append(f.calls, "set clock")
	return f.err
}

func (f *clusterBroker) Leave(context.Context) error {
	f.calls = append(f.calls, "leave")
	return f.err
}

// post sends POST /api/cluster/PATH from loopback, and returns the status and body. An empty user
// sends no credentials.
func post(s *Server, path, user, contentType, body string) (int, string) {
	r := httptest.NewRequest("POST", "/api/cluster/"+path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:9"
	if user != "" {
		r.SetBasicAuth(user, "right")
	}
	r.Header.Set("Content-Type", contentType)
	w := httptest.NewRecorder()
	s.dispatchAndValidate(w, r)
	return w.Code, w.Body.String()
}

func TestClusterChanges(t *testing.T) {
	f := &clusterBroker{}
	s := New(Default(), f)
	const json = "application/json; charset=utf-8"
	for _, c := range []struct {
		path, user, contentType, body string
		code                          int
		did                           string // the expected call, or "" for none
	}{
		{"transfer-leader", "ann", json, `{"to":"n2"}`, 204, "transfer n2"},
		{"transfer-leader", "ann", json, ``, 204, "transfer "},
		{"transfer-leader", "ann", json, `{"to":2}`, 400, ""},
		{"remove", "ann", json, `{"node":"n3"}`, 204, "remove n3 false"},
		{"remove", "ann", json, `{"node":"n3","force":true}`, 204, "remove n3 true"},
		{"remove", "ann", json, `{"node":""}`, 400, ""},
		{"remove", "ann", json, `{}`, 400, ""},
		{"remove", "ann", json, `not json`, 400, ""},
		{"leave", "ann", json, `{}`, 204, "leave"},
		{"leave", "ann", "", `{}`, 415, ""},
		{"leave", "ann", "text/plain", `{}`, 415, ""},
		{"leave", "ann", "application/x-www-form-urlencoded", `{}`, 415, ""},
		{"leave", "bob", json, `{}`, 401, ""},
		{"leave", "", json, `{}`, 401, ""}, // A login is needed even from loopback.
	} {
		f.calls = nil
		code, body := post(s, c.path, c.user, c.contentType, c.body)
		if code != c.code || strings.Join(f.calls, "; ") != c.did {
			t.Errorf("request %+v returned %d %s after the calls %q, want %d and %q", c, code, body, f.calls, c.code, c.did)
		}
	}
}

// TestClusterRefusals checks that refused changes and changes with an unknown outcome get different
// statuses.
func TestClusterRefusals(t *testing.T) {
	for err, want := range map[error]int{
		replicated.ErrNoSuchServer: 404, replicated.ErrAmbiguousName: 409, replicated.ErrWouldLoseQuorum: 409, replicated.ErrLastVoter: 409, replicated.ErrServerAlive: 409,
		replicated.ErrServerNotVoter: 409, replicated.ErrNotNow: 503, context.DeadlineExceeded: nethttp.StatusGatewayTimeout, errors.New("the leader went away"): nethttp.StatusGatewayTimeout,
	} {
		f := &clusterBroker{err: fmt.Errorf("particulars: %w", err)}
		code, body := post(New(Default(), f), "remove", "ann", "application/json", `{"node":"n3"}`)
		if code != want || !strings.Contains(body, "particulars") {
			t.Errorf("response for the broker error %q = %d %s, want %d with the error text", err, code, body, want)
		}
	}
}

// laggingBroker accepts logins until it catches up, as if it had not applied the deletion of a user
// yet.
type laggingBroker struct {
	clusterBroker
	caughtUp bool
}

func (f *laggingBroker) CatchUp(context.Context) { f.caughtUp = true }

func (f *laggingBroker) Login(ctx context.Context, user, password, from string) (broker.Identity, error) {
	if f.caughtUp {
		return broker.Identity{}, broker.ErrAccess
	}
	return f.clusterBroker.Login(ctx, user, password, from)
}

func TestUserDeletedAtAnotherNode(t *testing.T) {
	f := &laggingBroker{}
	if code, body := post(New(Default(), f), "leave", "ann", "application/json", "{}"); code != 401 || len(f.calls) > 0 {
		t.Errorf("POST leave as a deleted user = %d %s after the calls %v, want 401 and no calls", code, body, f.calls)
	}
}

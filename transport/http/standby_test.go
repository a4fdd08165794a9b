package http

import (
	"context"
	"fmt"
	nethttp "net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// strandedStandby is a node that behaves like a standby without a leader.
type strandedStandby struct {
	*broker.Node
	t        *testing.T
	switched replicated.SwitchRequest
}

func (*strandedStandby) Inactive() *broker.InactiveError {
	return &broker.InactiveError{Site: "west", ActiveSite: "east"}
}
func (n *strandedStandby) Ready() error                     { return n.Inactive() }
func (*strandedStandby) Accepting() (bool, <-chan struct{}) { return false, nil }
func (*strandedStandby) Connected() (bool, <-chan struct{}) { return false, nil }

func (n *strandedStandby) Audit(context.Context, command.Audit) error {
	n.t.Error("a request waited for the audit log")
	return nil
}

func (n *strandedStandby) BeginSwitch(_ context.Context, request replicated.SwitchRequest) error {
	n.switched = request
	return nil
}

func (*strandedStandby) PlanPromotion(_ context.Context, force bool) (replicated.Promotion, error) {
	if force {
		return replicated.Promotion{Site: "west"}, nil
	}
	return replicated.Promotion{Site: "west"}, fmt.Errorf("too few nodes: %w", replicated.ErrRefused)
}

func (n *strandedStandby) Promote(ctx context.Context, force bool) (replicated.Promotion, error) {
	return n.PlanPromotion(ctx, force)
}

func (*strandedStandby) Rejoin(context.Context) (replicated.Reach, error) {
	return replicated.Reach{}, fmt.Errorf("w1 may have messages: %w", replicated.ErrRefused)
}

func (*strandedStandby) AbandonAndRejoin(context.Context) (replicated.Reach, error) {
	return replicated.Reach{Reached: []string{"w1"}}, nil
}

func startStandby(t *testing.T) (*Server, *strandedStandby) {
	_, node := startNode(t)
	standby := &strandedStandby{Node: node, t: t}
	return New(Default(), standby), standby
}

// callJSON sends a request with a JSON body as guest. path is absolute.
func (s *Server) callJSON(method, path, body string) *httptest.ResponseRecorder {
	r := httptest.NewRequest(method, path, strings.NewReader(body))
	r.RemoteAddr = "127.0.0.1:40000"
	r.Header.Set("Content-Type", "application/json")
	r.SetBasicAuth("guest", "guest")
	w := httptest.NewRecorder()
	s.dispatchAndValidate(w, r)
	return w
}

func TestStandbyIsReadOnly(t *testing.T) {
	s, _ := startStandby(t)
	s.skipValidation(t)
	var allowed []string
	for i := range s.routes {
		rt := &s.routes[i]
		if rt.method == nethttp.MethodGet {
			continue
		}
		rt.handle = func(*request) (response, error) { return noContent() }
		switch w := s.callJSON(rt.method, examplePath(rt), "{}"); {
		case w.Code == nethttp.StatusNoContent:
			allowed = append(allowed, rt.path)
		case w.Code != nethttp.StatusServiceUnavailable || !strings.Contains(w.Body.String(), `"active_site":"east"`):
			t.Errorf("%s %s = %d %s, want 503 with the active site", rt.method, rt.path, w.Code, w.Body)
		}
	}
	want := []string{
		"session", "sign-on", "sign-on/finish", "cluster/transfer-leader", "cluster/remove", "cluster/leave",
		"cluster/voters", "cluster/rename-site", "standby/switch", "standby/promotion", "standby/fence", "standby/rejoin",
		"definitions-check", "definitions-check/{vhost}",
	}
	if got := slices.Compact(allowed); !slices.Equal(got, want) {
		t.Errorf("a standby allows %q, want %q", got, want)
	}
}

func TestRequestsToAStandbyWithoutALeader(t *testing.T) {
	s, standby := startStandby(t)
	for _, c := range []struct {
		request, body string
		status        int
		text          string
	}{
		{"GET /api/queues", "", 200, "[]"},
		{"GET /api/aliveness-test/%2F", "", 503, "the active site east"},
		{"GET /readyz", "", 503, `"inactive":"standby"`},
		{"GET /readyz?standby=ok", "", 200, "ready"},
		{"GET /readyz?standby=yes", "", 400, "standby"},
		{"POST /api/session", `{"user":"guest","password":"guest"}`, 200, "ticket"},
		{"POST /api/session", `{"user":"guest","password":"wrong"}`, 401, "Login failed"},
		{"GET /api/standby", "", 200, `"code":"no_standby"`},
		{"GET /api/standby/promotion", "", 200, `"refused":"too few nodes`},
		{"GET /api/standby/promotion?forse=true", "", 400, "unknown parameter"},
		{"POST /api/standby/promotion", `{}`, 409, "too few nodes"},
		{"POST /api/standby/promotion", `{"forse":true}`, 400, "unknown field"},
		{"POST /api/standby/promotion", `{"force":true}`, 200, `"site":"west"`},
		{"POST /api/standby/rejoin", `{"site":"east"}`, 400, "unknown field"},
		{"POST /api/standby/rejoin", `{}`, 409, "may have messages"},
		{"POST /api/standby/rejoin", `{"abandon_messages":false}`, 409, "may have messages"},
		{"POST /api/standby/rejoin", `{"abandon_messages":"maybe"}`, 400, "not_boolean"},
		{"POST /api/standby/rejoin", `{"abandon_messages":true}`, 200, `"reached":["w1"]`},
		{"PUT /api/standby/fence", `{"lift":true}`, 400, "not in the body"},
		{"PUT /api/cluster/voters", `{"voters":4}`, 400, "3, 5 or 7"},
		{"POST /api/cluster/rename-site", `{"from":"east"}`, 400, "its new name"},
		{"POST /api/cluster/rename-site", `{"to":"east"}`, 400, "must name a site"},
		{"POST /api/cluster/rename-site", `{"form":"west","to":"east"}`, 400, "unknown field"},
		{"POST /api/standby/switch", `{}`, 400, "must name the site"},
		{"POST /api/standby/switch", `{"to":"west","drain":5}`, 400, "unknown field"},
		{"POST /api/standby/switch", `{"to":"west","timeout_ms":9223372036854775807}`, 400, "timeout_ms"},
		{"POST /api/standby/switch", `{"to":"west","timeout_ms":0}`, 400, "must be from 1 to"},
		{"POST /api/standby/switch", `{"to":"west","drain_ms":-1}`, 400, "must be from 0 to"},
		{"POST /api/standby/switch", `{"to":7}`, 400, "must be a string"},
		{"POST /api/standby/switch", `{"to":null}`, 400, "must name the site"},
		{"PUT /api/job-records/%2F?dry_run=true", `{"keep_millis":1}`, 200, `"dry_run":true`},
		{"POST /api/standby/switch", `{"to":"west","drain_ms":0}`, 204, ""},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		w := s.callJSON(method, path, c.body)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.text) {
			t.Errorf("%s %s = %d %s, want %d with %q", c.request, c.body, w.Code, w.Body, c.status, c.text)
		}
	}
	if want := (replicated.SwitchRequest{To: "west", Timeout: time.Minute}); standby.switched != want {
		t.Errorf("the switch is %+v, want %+v", standby.switched, want)
	}
}

// siteBroker is a node whose place in its cluster a test chooses. It counts its audit entries.
type siteBroker struct {
	*broker.Node
	inactive  *broker.InactiveError
	hasLeader bool
	audits    int
}

func (b *siteBroker) Inactive() *broker.InactiveError    { return b.inactive }
func (b *siteBroker) Connected() (bool, <-chan struct{}) { return b.hasLeader, nil }

func (b *siteBroker) Audit(context.Context, command.Audit) error {
	b.audits++
	return nil
}

func (*siteBroker) AbortSwitch(context.Context) error { return nil }

func (*siteBroker) SetFence(context.Context, bool) (replicated.Reach, error) {
	return replicated.Reach{}, nil
}

func TestChangesOfSitesAreAuditedIfPossible(t *testing.T) {
	_, n := startNode(t)
	standby := &broker.InactiveError{Site: "west", ActiveSite: "east"}
	fence, abort := step{"PUT", "standby/fence", "", 200, ""}, step{"DELETE", "standby/switch", "", 204, ""}
	for name, c := range map[string]struct {
		node    siteBroker
		request step
		want    bool
	}{
		"a fence with a leader":                  {siteBroker{hasLeader: true}, fence, true},
		"a fence without a leader does not wait": {siteBroker{}, fence, false},
		"another change waits for an election":   {siteBroker{}, abort, true},
		"a standby with a leader":                {siteBroker{inactive: standby, hasLeader: true}, abort, true},
		"a standby without a leader":             {siteBroker{inactive: standby}, abort, false},
	} {
		c.node.Node = n
		New(Default(), &c.node).runSteps(t, []step{c.request})
		if got := c.node.audits > 0; got != c.want {
			t.Errorf("%s: audited = %v, want %v", name, got, c.want)
		}
	}
}

func TestFencedNodeSaysSo(t *testing.T) {
	_, n := startNode(t)
	fenced := &siteBroker{Node: n, inactive: &broker.InactiveError{Fence: &replicated.Fence{}}}
	New(Default(), fenced).runSteps(t, []step{{"PUT", "queues/%2F/q", "{}", 503, `"error":"fenced"`}})
}

// brokerWithStandby is a node whose cluster also has a standby.
type brokerWithStandby struct{ *broker.Node }

func (b brokerWithStandby) Details(ctx context.Context) []broker.NodeDetails {
	standby := broker.NodeDetails{Node: "w1-x", Name: "w1", Role: broker.RoleStandby}
	return append(slices.Clone(b.Node.Details(ctx)), standby)
}

func TestStandbyIsNoMemberOfAQueue(t *testing.T) {
	_, n := startNode(t)
	New(Default(), brokerWithStandby{n}).runSteps(t, []step{
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"GET", "queues/%2F/q", "", 200, `"members":["n1"],"online":["n1"]`},
	})
}

func TestMisspelledListParameters(t *testing.T) {
	s, _ := startNode(t)
	for _, resource := range []string{"groups", "feeds"} {
		s.runSteps(t, []step{{"GET", resource + "?page=1&name=x", "", 200, ""}})
		for _, path := range []string{"", "/%2F", "/%2F/x"} {
			if w := s.call("GET", resource+path+"?nmae=x", ""); w.Code != 400 {
				t.Errorf("GET %s%s with an unknown parameter = %d, want 400", resource, path, w.Code)
			}
		}
	}
}

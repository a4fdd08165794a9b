package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// fakeSiteNode serves /api/standby for a node of one of two sites, e1 in east and w1 in west.
type fakeSiteNode struct {
	url string

	mu      sync.Mutex // guards the following fields
	status  broker.StandbyStatus
	changes []string
	// onChange may change the status. It returns false to cut the connection.
	onChange func(s *broker.StandbyStatus) bool
	// next holds changes of the status, one of which is made after each read that follows a change.
	next []func(s *broker.StandbyStatus)
}

func newFakeSiteNode(t *testing.T, name string, prepare ...func(n *fakeSiteNode)) *fakeSiteNode {
	n := &fakeSiteNode{status: broker.StandbyStatus{Cluster: "old", Asked: name, Leader: "e1"}}
	n.status.ActiveSite = "east"
	n.status.Nodes = []broker.NodeStatus{
		{ID: "e1", Site: "east", Role: broker.RoleVoter, Voter: true},
		{ID: "w1", Site: "west", Role: broker.RoleStandby},
	}
	own := n.status.Nodes[slices.Index([]string{"e1", "w1"}, name)]
	n.status.Site, n.status.Role = own.Site, own.Role
	for _, f := range prepare {
		f(n)
	}
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	n.url = server.URL
	return n
}

func (n *fakeSiteNode) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	var reply any = n.status
	switch {
	case r.URL.Path == "/readyz":
		w.WriteHeader(http.StatusServiceUnavailable)
		reply = map[string]any{"inactive": n.status.Role}
	case r.Method != http.MethodGet:
		n.changes = append(n.changes, r.Method+" "+r.URL.Path)
		if n.onChange != nil && !n.onChange(&n.status) {
			panic(http.ErrAbortHandler)
		}
		reply = replicated.Reach{Reached: []string{n.status.Asked}}
	case r.URL.Path == "/api/standby/promotion":
		plan := promotion{NowMillis: 1e12}
		plan.Cluster, plan.Site, plan.Chosen = "old", "west", "w1-x"
		plan.Nodes = []replicated.Position{
			{Name: "w1", Server: "w1-x", Site: "west", Reachable: true, Index: 77, EntryAtMillis: 1e12 - 90_000},
			{Name: "w2", Site: "west"},
		}
		reply = plan
	case len(n.changes) > 0 && len(n.next) > 0:
		n.next[0](&n.status)
		n.next = n.next[1:]
	}
	_ = json.NewEncoder(w).Encode(reply)
}

func (n *fakeSiteNode) expectChanges(t *testing.T, want ...string) {
	t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	if !slices.Equal(n.changes, want) {
		t.Errorf("%s got the changes %q, want %q", n.status.Asked, n.changes, want)
	}
}

func promoteFake(s *broker.StandbyStatus) {
	s.Cluster, s.ActiveSite, s.Role, s.Leader, s.Serving = "new", "west", broker.RoleVoter, "w1", true
	s.Nodes = []broker.NodeStatus{{ID: "w1", Site: "west", Role: broker.RoleVoter, Voter: true}}
	s.Forks = []replicated.Fork{{Cluster: "old", Site: "east"}}
}

func expectRun(t *testing.T, urls, line string, code int, texts ...string) {
	t.Helper()
	r := run(t, map[string]string{"TRIAGEMQ_URL": urls}, strings.Fields(line)...)
	printed := strings.Join(strings.Fields(r.stdout+r.stderr), " ")
	if r.code != code {
		t.Errorf("%s exited with %d, want %d: %s", line, r.code, code, printed)
	}
	for _, text := range texts {
		if !strings.Contains(printed, text) {
			t.Errorf("the output of %s lacks %q: %s", line, text, printed)
		}
	}
}

func TestChangesSkipStandbys(t *testing.T) {
	east, west := newFakeSiteNode(t, "e1"), newFakeSiteNode(t, "w1")
	for _, urls := range []string{east.url + "," + west.url, west.url + "," + east.url} {
		expectRun(t, urls, "cluster set --voters 3", exit.OK)
	}
	west.expectChanges(t)
}

func TestSwitchOutcomes(t *testing.T) {
	for undoneBecause, code := range map[string]int{"": exit.OK, "it timed out": exit.Failed} {
		east := newFakeSiteNode(t, "e1", func(n *fakeSiteNode) {
			n.status.LastSwitch = &replicated.SwitchResult{To: "west", AtMillis: 1, Error: "an earlier failure"}
			n.next = []func(*broker.StandbyStatus){
				func(s *broker.StandbyStatus) { s.Switch = &replicated.Switch{To: "west"} },
				func(s *broker.StandbyStatus) { s.Leader = "" },
				func(s *broker.StandbyStatus) {
					s.Leader, s.Switch = "w1", nil
					s.LastSwitch = &replicated.SwitchResult{To: "west", AtMillis: 2, Error: undoneBecause}
					if undoneBecause == "" {
						s.ActiveSite, s.Nodes = "west", []broker.NodeStatus{{ID: "w1", Site: "west", Voter: true}}
					}
				},
			}
		})
		expectRun(t, east.url, "standby switch --to west", code, "Moving the votes", undoneBecause)
	}
}

func TestPromoteSurvivesTheRestart(t *testing.T) {
	east := newFakeSiteNode(t, "e1")
	west := newFakeSiteNode(t, "w1", func(n *fakeSiteNode) {
		n.onChange = func(*broker.StandbyStatus) bool { return false }
		n.next = []func(*broker.StandbyStatus){promoteFake}
	})
	urls := east.url + "," + west.url
	expectRun(t, urls, "standby promote", exit.Usage, "after log entry 77", "(1m30s ago)", "may have more data: w2",
		"Acknowledgements", "redelivered", "may still be serving", "nothing was changed")
	west.expectChanges(t)
	expectRun(t, urls, "standby promote --yes-i-may-lose-data", exit.OK, "The site west is active")
	west.expectChanges(t, "POST /api/standby/promotion")
	east.expectChanges(t)
}

func TestCommandsFindTheOldSite(t *testing.T) {
	east := newFakeSiteNode(t, "e1", func(n *fakeSiteNode) {
		n.onChange = func(s *broker.StandbyStatus) bool {
			s.Fence = &replicated.Fence{}
			return true
		}
	})
	west := newFakeSiteNode(t, "w1", func(n *fakeSiteNode) { promoteFake(&n.status) })
	urls := west.url + "," + east.url
	expectRun(t, urls, "standby status", exit.Unhealthy, "Active site west",
		"has not heard that the site west was promoted")
	expectRun(t, urls, "standby fence", exit.OK, "Fenced these nodes: e1")
	expectRun(t, urls, "standby fence --lift", exit.Refused)
	expectRun(t, urls, "standby rejoin --wait 0", exit.OK)
	east.expectChanges(t, "PUT /api/standby/fence", "POST /api/standby/rejoin")

	hangUp := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	down := httptest.NewServer(http.HandlerFunc(hangUp))
	defer down.Close()
	expectRun(t, west.url+","+down.URL, "standby fence", exit.Failed, "no node of the old site east answered")
	west.expectChanges(t)
}

func TestSiteCommandsOnAnOlderNode(t *testing.T) {
	const (
		rename  = "cluster rename-site esat east"
		abandon = "standby rejoin --wait 0 --abandon-messages"
	)
	for _, c := range []struct {
		line         string
		status       int
		reason, want string
	}{
		{rename, http.StatusNotFound, "Not Found", "the node is too old to rename a site; upgrade the cluster to version 0.6.0"},
		{rename, http.StatusNotFound, "no such node: e2", "no such node: e2"},
		{abandon, http.StatusBadRequest, "the body of this request must be empty or {}",
			"the node is too old to support --abandon-messages; upgrade the cluster to version 0.6.0"},
		{abandon, http.StatusConflict, "the site has not been superseded", "the site has not been superseded"},
	} {
		node := newFakeSiteNode(t, "e1")
		url := serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				node.ServeHTTP(w, r)
				return
			}
			w.WriteHeader(c.status)
			_ = json.NewEncoder(w).Encode(map[string]string{"reason": c.reason})
		})
		expectRun(t, url, c.line, exit.Refused, c.want)
	}
}

func TestRenameSiteReportsWhetherTheNameChanged(t *testing.T) {
	node := newFakeSiteNode(t, "e1")
	expectRun(t, node.url, "cluster rename-site east north", exit.OK, "Renamed the site east to north.")
	expectRun(t, node.url, "cluster rename-site east east", exit.OK, "The site is already named east.")
}

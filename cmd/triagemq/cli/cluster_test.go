package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/testing/faketime"
)

// fakeCluster simulates the management APIs of three nodes. A change takes effect a few status
// requests after it was acknowledged.
type fakeCluster struct {
	mu       sync.Mutex
	leader   string
	nodes    []string           // node names; the server ID of n1 is n1-x
	down     map[string]bool    // nodes that do not respond
	urls     map[string]string  // keyed by node name
	pending  func()             // applies the last change
	lag      int                // status requests until pending is called
	failure  *api.ResponseError // if set, the response to every change
	requests []string           // the changes that were requested
}

func newUnservedCluster() *fakeCluster {
	return &fakeCluster{leader: "n1", nodes: []string{"n1", "n2", "n3"}, down: map[string]bool{}, urls: map[string]string{}}
}

func newFakeCluster(t *testing.T) *fakeCluster {
	f := newUnservedCluster()
	for _, name := range slices.Clone(f.nodes) {
		f.urls[name] = serveHTTP(t, func(w http.ResponseWriter, r *http.Request) { f.serve(name, w, r) })
	}
	return f
}

// inFakeCluster runs a test with a fake clock and a cluster that needs no network, so that a busy
// machine cannot exceed the commands' short timeouts. The test runs them with fakeCluster.run.
func inFakeCluster(t *testing.T, test func(*testing.T, *fakeCluster)) {
	faketime.Test(t, func(t *testing.T) {
		f := newUnservedCluster()
		for i, name := range f.nodes {
			f.urls[name] = fmt.Sprint("http://127.0.0.1:", i+1)
		}
		test(t, f)
	})
}

func (f *fakeCluster) run(t *testing.T, args ...string) result {
	return runOver(t, f, nil, args...)
}

// RoundTrip implements http.RoundTripper.
func (f *fakeCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	for name, url := range f.urls {
		if url == "http://"+r.URL.Host && !f.isDown(name) {
			w := httptest.NewRecorder()
			f.serve(name, w, r)
			return w.Result(), nil
		}
	}
	return nil, io.EOF
}

func (f *fakeCluster) isDown(name string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.down[name]
}

// serve handles a request to the node with the given name.
func (f *fakeCluster) serve(name string, w http.ResponseWriter, r *http.Request) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case f.down[name]:
		panic(http.ErrAbortHandler)
	case r.URL.Path == "/readyz":
	case r.Method == http.MethodGet:
		if f.pending != nil {
			if f.lag--; f.lag < 0 {
				f.pending()
				f.pending = nil
			}
		}
		json.NewEncoder(w).Encode(f.answer(name))
	case f.failure != nil:
		w.WriteHeader(f.failure.Status)
		json.NewEncoder(w).Encode(map[string]string{"error": f.failure.Name, "reason": f.failure.Reason})
	default:
		b, _ := io.ReadAll(r.Body)
		f.change(name, r.URL.Path, b)
		w.WriteHeader(http.StatusNoContent)
	}
}

// answer returns the cluster status as the node named asked reports it.
func (f *fakeCluster) answer(asked string) map[string]any {
	nodes := []map[string]any{}
	for _, n := range f.nodes {
		state := "follower"
		if n == f.leader {
			state = "leader"
		}
		if f.down[n] {
			state = "unreachable"
		}
		nodes = append(nodes, map[string]any{"id": n, "server": n + "-x", "state": state, "voter": true, "http": strings.TrimPrefix(f.urls[n], "http://"), "applied_index": 41})
	}
	warnings := []map[string]string{}
	if 3-len(f.down) < 2 {
		warnings = append(warnings, map[string]string{"code": "no_quorum", "text": "1 of 3 voters answer " + asked + ", and it takes 2"})
	}
	for n := range f.down {
		warnings = append(warnings, map[string]string{"code": "unreachable", "node": n, "text": n + " does not answer " + asked})
	}
	return map[string]any{"asked": asked, "leader": f.leader, "term": 7, "digests": "equal", "nodes": nodes, "warnings": warnings,
		"quorum": map[string]int{"voters": 3, "needed": 2, "reachable": 3 - len(f.down), "may_fail": 1 - len(f.down)}}
}

// change records a request to change the cluster and schedules its effect.
func (f *fakeCluster) change(asked, path string, body []byte) {
	f.requests = append(f.requests, fmt.Sprintf("%s %s", strings.TrimPrefix(path, "/api/cluster/"), body))
	var b struct{ To, Node string }
	json.Unmarshal(body, &b)
	f.lag = 2
	switch path {
	case "/api/cluster/transfer-leader":
		f.pending = func() { f.leader = b.To }
		if b.To == "" {
			f.pending = func() { f.leader = "n2" }
		}
	case "/api/cluster/remove":
		f.pending = func() {
			f.nodes = slices.DeleteFunc(f.nodes, func(n string) bool { return n == strings.TrimSuffix(b.Node, "-x") })
		}
	case "/api/cluster/leave":
		f.down[asked] = true
		f.pending = func() {
			f.nodes = slices.DeleteFunc(f.nodes, func(n string) bool { return n == asked })
			delete(f.down, asked)
		}
	}
}

func TestStatusNamesAHeldFeatureLevel(t *testing.T) {
	for hold, want := range map[int]string{
		0: " 6\n", 6: " 6, held there by feature_level_max\n", 7: " 6; feature_level_max allows up to 7\n",
	} {
		url := fakeNode(t, true, 200, fmt.Sprintf(`{"asked":"n1","feature_level":6,"feature_level_max":%d}`, hold))
		if got := run(t, nil, "cluster", "status", "--url", url); !strings.Contains(got.stdout, want) {
			t.Errorf("cluster status = %+v, want %q", got, want)
		}
	}
}

func TestStatus(t *testing.T) {
	f := newFakeCluster(t)
	got := run(t, nil, "cluster", "status", "--url", f.urls["n1"])
	for _, want := range []string{"n1, term 7", "3 of 3 voters reachable, 2 needed; tolerates 1 node failure", "equal", "Healthy."} {
		if got.code != exit.OK || !strings.Contains(got.stdout, want) {
			t.Errorf("cluster status = %+v, want exit.OK and %q", got, want)
		}
	}
	f.down["n3"] = true
	got = run(t, nil, "cluster", "status", "--url", f.urls["n3"]+","+f.urls["n2"])
	if got.code != exit.Unhealthy || !strings.Contains(got.stdout, "WARNING unreachable: n3 does not answer n2") || got.stderr != "" {
		t.Errorf("cluster status = %+v, want exit.Unhealthy, a warning that n3 is unreachable and empty stderr", got)
	}
	got = run(t, nil, "cluster", "status", "--json", "--url", f.urls["n2"])
	var a api.ClusterStatus
	if err := json.Unmarshal([]byte(got.stdout), &a); err != nil || got.code != exit.Unhealthy || len(a.Nodes) != 3 || a.Warnings[0].Code != "unreachable" {
		t.Errorf("cluster status = %+v (decoding error: %v), want exit.Unhealthy and JSON with 3 nodes and the warning unreachable", got, err)
	}
	delete(f.down, "n3")
	healthy := f.urls["n1"] + "," + f.urls["n2"] + "," + f.urls["n3"]
	if got := run(t, nil, "cluster", "status", "--url", healthy); got.code != exit.OK || !strings.Contains(got.stdout, "Healthy.") {
		t.Errorf("cluster status with the URLs of all nodes = %+v, want exit.OK and a healthy cluster", got)
	}
	// This node belongs to a different cluster.
	beside := fakeNode(t, true, 200, `{"asked":"n1","leader":"n1","nodes":[{"id":"n1","server":"n1-y","state":"leader","voter":true}],"quorum":{"voters":1},"warnings":[]}`)
	for _, c := range []struct{ url, want string }{
		{beside, "WARNING other_cluster: http://"},
		{deadURL(t), "WARNING no_answer: http://"},
		{fakeNode(t, false, 200, `{"asked":"n4","nodes":[],"quorum":{},"warnings":[{"code":"starting","text":"n4 waits"}]}`), "WARNING starting: n4 waits"},
	} {
		got := run(t, nil, "cluster", "status", "--url", healthy+","+c.url)
		if got.code != exit.Unhealthy || !strings.Contains(got.stdout, c.want) {
			t.Errorf("cluster status = %+v, want exit.Unhealthy and %q", got, c.want)
		}
		got = run(t, nil, "cluster", "status", "--json", "--url", healthy+","+c.url)
		if err := json.Unmarshal([]byte(got.stdout), &a); err != nil || got.code != exit.Unhealthy || len(a.Warnings) == 0 {
			t.Errorf("cluster status = %+v (decoding error: %v), want exit.Unhealthy and JSON with a warning", got, err)
		}
	}
	if got := run(t, nil, "cluster", "status", "--watch", "--json"); got.code != exit.Usage {
		t.Errorf("cluster status --watch --json = %+v, want exit.Usage", got)
	}
	if got := run(t, nil, "cluster", "status", "--url", fakeNode(t, true, 200, oneNode)); got.code != exit.Unhealthy || !strings.Contains(got.stdout, "earlier version") {
		t.Errorf("cluster status = %+v, want exit.Unhealthy and a note that the node runs an earlier version", got)
	}
}

func TestMembersTable(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		f.down["n3"] = true
		got := f.run(t, "cluster", "members", "--url", f.urls["n1"])
		lines := strings.Split(got.stdout, "\n")
		if got.code != exit.OK || len(lines) != 5 {
			t.Fatalf("the command returned %+v, want exit.OK and 4 lines of output", got)
		}
		want := [][]string{{"n1", "leader", "leader", "41"}, {"n2", "voter", "follower", "41"}, {"n3", "voter", "unreachable", "-"}}
		for i, w := range want {
			if cells := strings.Fields(lines[i+1]); !slices.Equal(cells[:4], w) || cells[len(cells)-1] != w[0]+"-x" || len(cells) != 12 {
				t.Errorf("line %q, want %v …", lines[i+1], w)
			}
		}
	})
}

func TestTransferLeader(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		for _, c := range []struct {
			args string
			code int
			want string
		}{
			{"--to n3", exit.OK, "n3 is now the leader (term 7). The previous leader was n1."},
			{"--to n3", exit.OK, "n3 is already the leader"},
			{"", exit.OK, "n2 is now the leader (term 7). The previous leader was n3."},
			{"--to n9", exit.Refused, `node "n9" does not exist; the members are n1, n2, n3`},
			{"--timeout 0s", exit.Usage, "--timeout"},
		} {
			got := f.run(t, append([]string{"cluster", "transfer-leader", "--url", f.urls["n1"]}, strings.Fields(c.args)...)...)
			if got.code != c.code || !strings.Contains(got.stdout+got.stderr, c.want) {
				t.Errorf("cluster transfer-leader %s = %+v, want exit code %d and %q", c.args, got, c.code, c.want)
			}
		}
	})
}

func TestRemove(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		f.down["n3"] = true
		got := f.run(t, "cluster", "remove", "n3", "--url", f.urls["n1"])
		if got.code != exit.OK || !strings.Contains(got.stdout, "Removed node n3 from the cluster. The remaining members are n1, n2.") {
			t.Errorf("cluster remove n3 = %+v, want exit.OK with n1 and n2 remaining", got)
		}
		got = f.run(t, "cluster", "remove", "--force", "n2-x", "--url", f.urls["n1"])
		if got.code != exit.OK || !slices.Equal(f.requests, []string{`remove {"force":false,"node":"n3-x"}`, `remove {"force":true,"node":"n2-x"}`}) {
			t.Errorf("cluster remove --force = %+v after the requests %q, want exit.OK and one request each for n3 and, with force, n2", got, f.requests)
		}
		if got := f.run(t, "cluster", "remove", "n7", "--url", f.urls["n1"]); got.code != exit.Refused {
			t.Errorf("cluster remove n7 = %+v, want exit.Refused", got)
		}
	})
}

// TestRefusedAndUnknown checks that a refusal ends the command, and that an unknown outcome makes
// it poll for the effect.
func TestRefusedAndUnknown(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		f.failure = &api.ResponseError{Status: 409, Name: "would_lose_quorum", Reason: "the remaining voters would have no live majority"}
		got := f.run(t, "cluster", "remove", "n3", "--url", f.urls["n1"])
		if got.code != exit.Refused || !strings.Contains(got.stderr, "no live majority") {
			t.Errorf("cluster remove n3 = %+v, want exit.Refused because there is no live majority", got)
		}
		f.failure = &api.ResponseError{Status: 504, Name: "outcome_unknown", Reason: "nobody knows"}
		got = f.run(t, "cluster", "remove", "n3", "--url", f.urls["n1"], "--timeout", "300ms")
		if got.code != exit.Unknown || !strings.Contains(got.stderr, "nobody knows") || !strings.Contains(got.stderr, "not observed within") {
			t.Errorf("cluster remove n3 = %+v, want exit.Unknown with the node's reason and a note about the timeout", got)
		}
		f.pending, f.lag = func() { f.nodes = f.nodes[:2] }, 2
		if got := f.run(t, "cluster", "remove", "n3", "--url", f.urls["n1"]); got.code != exit.OK {
			t.Errorf("the removal took effect, but the command failed: %+v", got)
		}
	})
}

// TestNoChangeWithoutMajority checks that a command fails at once, without sending its request, if
// the cluster has no quorum.
func TestNoChangeWithoutMajority(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		f.down["n1"], f.down["n3"], f.leader = true, true, ""
		for _, args := range []string{"transfer-leader", "transfer-leader --to n1", "remove n3", "remove n3 --force", "leave"} {
			got := f.run(t, append([]string{"cluster"}, append(strings.Fields(args), "--url", f.urls["n2"], "--timeout", "1h")...)...)
			if got.code != exit.Failed || !strings.Contains(got.stderr, "no leader: 1 of 3 voters answer n2") || !strings.Contains(got.stderr, "triagemq recover --help") {
				t.Errorf("cluster %s = %+v, want exit.Failed, a no-leader error and a pointer to triagemq recover", args, got)
			}
		}
		if len(f.requests) > 0 {
			t.Errorf("the commands sent the requests %q, want none", f.requests)
		}
	})
}

// TestChangesAsJSON checks the --json output against changeJSONDetails. Every field is present
// even on errors, and the exit codes are the same as without --json.
func TestChangesAsJSON(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		url := f.urls["n1"]
		for _, c := range []struct {
			args    string
			failure *api.ResponseError
			want    changeReport
		}{
			{"transfer-leader --to n9", nil, changeReport{ExitCode: exit.Refused, Error: "no_such_node", Reason: `node "n9" does not exist; the members are n1, n2, n3`,
				Asked: "n1", LeaderBefore: "n1", Leader: "n1", Term: 7, Members: []string{"n1", "n2", "n3"}}},
			{"transfer-leader --to n2", nil, changeReport{Asked: "n1", Node: "n2", Server: "n2-x", LeaderBefore: "n1", Leader: "n2", Term: 7, Members: []string{"n1", "n2", "n3"}}},
			{"transfer-leader --to n2", nil, changeReport{Asked: "n1", Node: "n2", Server: "n2-x", LeaderBefore: "n2", Leader: "n2", Term: 7, Members: []string{"n1", "n2", "n3"}}},
			{"transfer-leader --timeout 1x", nil, changeReport{ExitCode: exit.Usage, Error: "usage", Members: []string{}}},
			{"remove", nil, changeReport{ExitCode: exit.Usage, Error: "usage", Members: []string{}}},
			{"remove n3", &api.ResponseError{Status: 409, Name: "would_lose_quorum", Reason: "no majority"}, changeReport{ExitCode: exit.Refused, Error: "would_lose_quorum", Reason: "no majority",
				Asked: "n1", Node: "n3", Server: "n3-x", LeaderBefore: "n2", Leader: "n2", Term: 7, Members: []string{"n1", "n2", "n3"}}},
			{"remove n3 --timeout 1ms", &api.ResponseError{Status: 504, Name: "outcome_unknown"}, changeReport{ExitCode: exit.Unknown, Error: "outcome_unknown",
				Asked: "n1", Node: "n3", Server: "n3-x", LeaderBefore: "n2", Leader: "n2", Term: 7, Members: []string{"n1", "n2", "n3"}}},
			{"remove n3", nil, changeReport{Asked: "n1", Node: "n3", Server: "n3-x", LeaderBefore: "n2", Leader: "n2", Term: 7, Members: []string{"n1", "n2"}}},
			{"leave", nil, changeReport{Asked: "n1", Node: "n1", Server: "n1-x", LeaderBefore: "n2", Leader: "n2", Term: 7, Members: []string{"n2"}}},
		} {
			f.failure = c.failure
			c.want.Command, _, _ = strings.Cut(c.args, " ")
			got := f.run(t, append([]string{"cluster"}, append(strings.Fields(c.args), "--url", url, "--json")...)...)
			var fields map[string]any
			var report changeReport
			if err := errors.Join(json.Unmarshal([]byte(got.stdout), &fields), json.Unmarshal([]byte(got.stdout), &report)); err != nil || len(fields) != 11 {
				t.Errorf("cluster %s = %+v with %d JSON fields (decoding error: %v), want 11 fields", c.args, got, len(fields), err)
			}
			if c.want.Reason == "" && c.want.ExitCode != exit.OK && report.Reason != "" {
				c.want.Reason = report.Reason // accept any message
			}
			if got.code != c.want.ExitCode || !reflect.DeepEqual(report, c.want) || got.stderr != "" {
				t.Errorf("cluster %s: exit code %d, stderr %q\n got %+v\nwant %+v", c.args, got.code, got.stderr, report, c.want)
			}
		}
	})
}

func TestFailedChangeAsJSON(t *testing.T) {
	if got := run(t, nil, "cluster", "leave", "--json", "--url", deadURL(t)); got.code != exit.Failed || !strings.Contains(got.stdout, `"error": "failed"`) {
		t.Errorf("cluster leave with an unreachable node = %+v, want exit.Failed and a JSON error", got)
	}
}

func TestLeave(t *testing.T) {
	inFakeCluster(t, func(t *testing.T, f *fakeCluster) {
		got := f.run(t, "cluster", "leave", "--url", f.urls["n2"])
		if got.code != exit.OK || !strings.Contains(got.stdout, "Removed node n2 from the cluster. The remaining members are n1, n3.") {
			t.Errorf("cluster leave = %+v, want exit.OK with n1 and n3 remaining", got)
		}
		if got := f.run(t, "cluster", "leave", "--url", f.urls["n1"]+","+f.urls["n3"]); got.code != exit.Usage {
			t.Errorf("cluster leave with two URLs = %+v, want exit.Usage", got)
		}
	})
}

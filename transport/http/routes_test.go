package http

import (
	"cmp"
	"fmt"
	"io"
	nethttp "net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
)

// The tests in this file iterate over the route table, so they cover every new route. Each handler
// is replaced by one that only counts its calls, so every refusal that a test expects must happen
// before the handler runs.

// walkUsers are the users that each route is tried with. Each user's password is the user name.
var walkUsers = []struct {
	name, tags  string
	permissions bool
}{
	{"untagged", "", true}, {"outsider", tagManagement, false}, {"member", tagManagement, true},
	{"policymaker", tagPolicymaker, true}, {"monitor", tagMonitoring, false}, {"admin", tagAdministrator, true},
}

// routeWalk is a server whose handlers only count their calls.
type routeWalk struct {
	*Server
	t     *testing.T
	calls int
}

func newRouteWalk(t *testing.T) *routeWalk {
	plain, node := startNode(t)
	for _, u := range walkUsers {
		plain.runSteps(t, []step{{"PUT", "users/" + u.name, fmt.Sprintf(`{"password":%q,"tags":%q}`, u.name, u.tags), 201, ""}})
		if u.permissions {
			plain.runSteps(t, []step{{"PUT", "permissions/%2F/" + u.name, `{"configure":".*","write":".*","read":".*"}`, 201, ""}})
		}
	}
	cfg := Default()
	cfg.Profiles, cfg.BodyBytesMax = true, 256<<10
	w := &routeWalk{Server: New(cfg, node), t: t}
	for i := range w.routes {
		w.routes[i].handle = func(*request) (response, error) {
			w.calls++
			return noContent()
		}
	}
	return w
}

var wildcard = regexp.MustCompile(`\{[^}]*\}`)

// examplePath returns a path that the route matches.
func examplePath(rt *route) string {
	path := wildcard.ReplaceAllString(strings.NewReplacer("{vhost}", "%2F", "{$}", "").Replace(rt.path), "x")
	if strings.HasPrefix(path, "/") {
		return path
	}
	return apiPrefix + path
}

// try sends a request from a remote address, and checks that it is audited if and only if it should
// be. It reports whether the handler ran.
func (w *routeWalk) try(rt *route, user, query string, body io.Reader) (ran bool, reply *httptest.ResponseRecorder) {
	w.t.Helper()
	if body == nil && rt.body == definitionsBody {
		body = strings.NewReader("{}")
	}
	r := httptest.NewRequest(rt.method, examplePath(rt)+"?"+query, body)
	r.Header.Set("Content-Type", "application/json")
	if user != "" {
		r.SetBasicAuth(user, user)
	}
	calls, before := w.calls, w.lastAuditEntry()
	reply = httptest.NewRecorder()
	w.dispatch(reply, r)
	ran = w.calls > calls

	dryRun := ran && query == "dry_run=true"
	wantEntry := rt.method != nethttp.MethodGet && !slices.Contains(unauditedRoutes, rt.method+" "+rt.path) && user != "" && !dryRun
	wantRefused := reply.Code
	if ran {
		wantRefused = 0
	}
	switch entry := w.lastAuditEntry(); {
	case !wantEntry && entry.Serial != before.Serial:
		w.t.Errorf("%s %s?%s as %q was audited, want no audit entry", rt.method, rt.path, excerpt(query), user)
	case wantEntry && (entry.Serial == before.Serial || entry.User != user || entry.Path != examplePath(rt) || int(entry.Refused) != wantRefused):
		w.t.Errorf("%s %s?%s as %q returned %d and the last audit entry is %+v, want a new entry for this request", rt.method, rt.path, excerpt(query), user, reply.Code, entry)
	}
	return ran, reply
}

// unauditedRoutes lists the only routes, apart from GET routes, that are not recorded in the audit
// log.
var unauditedRoutes = []string{
	"POST session", "DELETE session", "POST exchanges/{vhost}/{exchange}/publish", "POST queues/{vhost}/{queue}/get", "POST /debug/pprof/symbol",
	"POST exchanges/{vhost}/{exchange}/sns-publish", "POST jobs/{vhost}/progress", "POST jobs/{vhost}",
	"POST sign-on", "POST sign-on/finish",
	"POST definitions-check", "POST definitions-check/{vhost}",
}

func (w *routeWalk) lastAuditEntry() (last fsm.ActView) {
	w.broker.View(func(s *fsm.State) {
		s.Acts(0, func(a *fsm.ActView) bool {
			last = *a
			return false
		})
	})
	return last
}

// wantRejected checks that an administrator's request is rejected with the given reason, and
// that the handler does not run.
func (w *routeWalk) wantRejected(rt *route, query string, body io.Reader, reason string) {
	w.t.Helper()
	status := nethttp.StatusBadRequest
	if rt.body == jobsBody && reason == "payload_too_large" {
		status = nethttp.StatusRequestEntityTooLarge
	}
	if ran, reply := w.try(rt, "admin", query, body); ran || reply.Code != status || !strings.Contains(reply.Body.String(), reason) {
		w.t.Errorf("%s %s?%s = %d %s (handler ran: %t), want %d with %q", rt.method, rt.path, excerpt(query), reply.Code, reply.Body, ran, status, reason)
	}
}

// TestRouteRoles compares who may call each route with a golden file, so that changes show up in
// code review.
func TestRouteRoles(t *testing.T) {
	w := newRouteWalk(t)
	var table strings.Builder
	for i := range w.routes {
		rt := &w.routes[i]
		if (rt.role == nil) != (rt.login == noLogin) || (rt.action != "") != rt.audited() {
			t.Fatalf("%s %s lacks its role or its description for the audit log", rt.method, rt.path)
		}
		var admitted []string
		for _, user := range append([]string{""}, walkUserNames()...) {
			ran, reply := w.try(rt, user, "", nil)
			if ran {
				admitted = append(admitted, cmp.Or(user, "anonymous"))
				continue
			}
			want := nethttp.StatusUnauthorized
			if rt.forApplications && user != "" {
				want = nethttp.StatusForbidden
			}
			if reply.Code != want {
				t.Errorf("%s %s as %q = %d %s, want the handler to run or status %d", rt.method, rt.path, user, reply.Code, reply.Body, want)
			}
		}
		if !slices.ContainsFunc(nextRoutes(), func(next route) bool { return next.path == rt.path }) {
			fmt.Fprintf(&table, "%s %s: %s\n", rt.method, rt.path, strings.Join(admitted, " "))
		}
	}
	const file = "testdata/roles.txt"
	if *update {
		if err := os.WriteFile(file, []byte(table.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got := table.String(); got != string(want) {
		changed := slices.DeleteFunc(strings.Split(got, "\n"), func(line string) bool { return strings.Contains("\n"+string(want), "\n"+line+"\n") })
		t.Errorf("the roles differ from %s (make golden rewrites it):\n%s", file, strings.Join(changed, "\n"))
	}
}

func walkUserNames() (names []string) {
	for _, u := range walkUsers {
		names = append(names, u.name)
	}
	return names
}

// withoutLength hides the length of a body, as chunked encoding does.
func withoutLength(body string) io.Reader { return io.MultiReader(strings.NewReader(body)) }

func TestRouteBodies(t *testing.T) {
	w := newRouteWalk(t)
	for i := range w.routes {
		rt := &w.routes[i]
		limit := rt.body.bytesMax(&w.cfg)
		if rt.login != loginAlways && limit > 4<<10 {
			t.Errorf("%s %s accepts a body of %d bytes without a login, want at most 4 KiB", rt.method, rt.path, limit)
		}
		largest := "{}" + strings.Repeat(" ", limit-2)
		if ran, reply := w.try(rt, "admin", "", withoutLength(largest)); !ran {
			t.Errorf("%s %s with a body at the limit = %d %s, want the handler to run", rt.method, rt.path, reply.Code, reply.Body)
		}
		w.wantRejected(rt, "", strings.NewReader(largest+" "), "payload_too_large")
		w.wantRejected(rt, "", withoutLength(largest+" "), "payload_too_large")
		if rt.method == nethttp.MethodGet || rt.body == textBody {
			continue
		}
		for body, reason := range map[string]string{
			`{"a":`: "not_json", `{} {}`: "not_json", "{\"a\":\"\xff\"}": "not_json", `dry_run=true`: "not_json",
			`{"a":` + strings.Repeat("[", 100) + strings.Repeat("]", 100) + `}`: "nested",
			`{"dry_run":true}`: "",
		} {
			if reason != "" || rt.body != paramsBody || !slices.Contains(rt.paramNames(), "dry_run") {
				w.wantRejected(rt, "", strings.NewReader(body), reason)
			}
		}
	}
	if u := w.port.Usage(); u.MemoryBytes != 0 || u.Overdraft || u.MemoryHolders != 0 {
		t.Errorf("budget after all requests finished = %+v, want nothing in use", u)
	}
}

func TestRouteParameters(t *testing.T) {
	w := newRouteWalk(t)
	for i := range w.routes {
		rt := &w.routes[i]
		hasDryRun := slices.Contains(rt.paramNames(), "dry_run")
		if ran, reply := w.try(rt, "admin", "dry_run=true", nil); ran != hasDryRun || !ran && reply.Code != 400 {
			t.Errorf("%s %s?dry_run=true = %d (handler ran: %t), want the handler to run if the route has a dry run, and 400 otherwise", rt.method, rt.path, reply.Code, ran)
		}
		for _, query := range []string{"dry_run=True", "dry_run=1", "dry_run", "dry-run=true", "dryRun=true", "dry_run=false&dry_run=true"} {
			w.wantRejected(rt, query, nil, "dry_run")
		}
		w.wantRejected(rt, strings.Repeat("a&", 1000), nil, "more than 256 parameters")

		// RabbitMQ's tools send such parameters. They must not keep a change out of the audit log.
		for _, query := range []string{"msg_rates_age=60&pagination=true", "after=1"} {
			if ran, reply := w.try(rt, "admin", query, nil); ran == rt.strict && !slices.Contains(rt.paramNames(), "after") {
				t.Errorf("%s %s?%s = %d %s (handler ran: %t), want the handler to run unless the route is strict", rt.method, rt.path, query, reply.Code, reply.Body, ran)
			}
		}
		for _, name := range rt.paramNames() {
			w.wantRejected(rt, name+"="+strings.Repeat("x,", 5000), nil, "")
			if rt.method != nethttp.MethodGet {
				w.wantRejected(rt, strings.ToUpper(name)+"=true", nil, "did you mean")
				w.wantRejected(rt, name+"=%zz", nil, "not URL-encoded")
			}
		}
	}
}

func TestInvalidConditionsDeleteNothing(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "job")
	s.runSteps(t, []step{
		{"DELETE", "queues/%2F/q?if-empty=True", ``, 400, "must be true or false"},
		{"DELETE", "queues/%2F/q?if-empty=", ``, 400, "must be true or false"},
		{"DELETE", "queues/%2F/q?if_empty=true", ``, 400, `did you mean \"if-empty\"`},
		{"DELETE", "queues/%2F/q?if-emtpy=true", ``, 400, "did you mean"},
		{"DELETE", "queues/%2F/q?if-empt=true", ``, 400, "did you mean"},
		{"DELETE", "queues/%2F/q?dry_rum=true", ``, 400, "no dry run"},
		{"DELETE", "queues/%2F/q/contents?body=other", ``, 400, "affects all messages"},
		{"DELETE", "queues/%2F/q", `{"if-empty":true}`, 400, "in the query"},
		{"POST", "queues/%2F/q/messages/delete?limit=", ``, 400, "must be a number"},
		{"DELETE", "queues/%2F/q?if-empty=true", `null`, 400, "not empty"},
		{"GET", "queues?page=1&use_regex=true&name=" + strings.Repeat("(.*)%7B1000%7D", 100), ``, 400, "too complex"},
		{"GET", "queues?page=9223372036854775807&page_size=500", ``, 400, "Pagination"},
		{"GET", "queues?page=1&page_size=&use_regex=true&name=%5EQ$&sort_reverse=false", ``, 200, `"filtered_count":1`},
	})
	s.expectPayloads(t, "q", "job")
	s.runSteps(t, []step{{"DELETE", "queues/%2F/q", `{"vhost":"/","name":"q","mode":"delete"}`, 204, ""}})
}

package http

import (
	nethttp "net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestMetricsAccess checks that the metrics summary is public, that remote clients need the
// monitoring tag to see queue names, and that profiles always need an administrator.
func TestMetricsAccess(t *testing.T) {
	_, n := startNode(t)
	cfg := Default()
	cfg.Profiles = true
	s := New(cfg, n)
	s.handlers.users.hashPassword = hashCheaply
	s.runSteps(t, []step{
		{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ``},
		{"PUT", "users/watcher", `{"password":"p","tags":"monitoring"}`, 201, ``},
		{"PUT", "users/worker", `{"password":"p","tags":"management"}`, 201, ``},
	})
	const local, remote = "127.0.0.1:40000", "192.0.2.1:40000"
	for _, c := range []struct {
		path, from, user string
		status           int
		body             string
	}{
		{"/metrics", remote, "", 200, "triagemq_queues_without_consumer 0"},
		{"/metrics", remote, "", 200, "go_goroutines"},
		{"/metrics/detailed?family=queue_coarse_metrics", local, "", 200, `rabbitmq_detailed_queue_messages{queue="q",vhost="/"} 0`},
		{"/metrics/detailed?family=queue_coarse_metrics&vhost=other", local, "", 200, `triagemq_queues_left_out 0`},
		{"/metrics/detailed?family=queue_metrics&family=queue_consumer_count", remote, "watcher", 200, `rabbitmq_detailed_queue_consumers{queue="q",vhost="/"} 0`},
		{"/metrics/detailed?family=none", local, "", 200, ""},
		{"/metrics/detailed", remote, "worker", 401, "Not monitor user"},
		{"/metrics/detailed", remote, "", 401, ""},
		{"/metrics/per-object", local, "", 200, `rabbitmq_queue_messages_published_total{queue="q",vhost="/"} 0`},
		{"/debug/pprof/heap?debug=1", local, "guest", 200, "heap profile"},
		{"/debug/pprof/heap", local, "", 401, ""},
		{"/debug/pprof/heap", remote, "watcher", 401, "Not administrator user"},
	} {
		w := getFrom(s, c.path, c.from, c.user)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("GET %s from %s as %q = %d %.600s, want %d with %q", c.path, c.from, c.user, w.Code, w.Body, c.status, c.body)
		}
	}
	if w := getFrom(New(Default(), n), "/debug/pprof/", local, "guest"); w.Code != nethttp.StatusNotFound {
		t.Errorf("GET /debug/pprof/ with profiles disabled = %d, want 404", w.Code)
	}
}

func TestDropsAreInTheMetrics(t *testing.T) {
	_, n := startNode(t)
	s := New(Default(), n)
	publish := step{"POST", "exchanges/%2F/amq.default/publish", `{"routing_key":"q","payload":"","payload_encoding":"string","properties":{}}`, 200, ``}
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ``}, publish, publish, {"DELETE", "queues/%2F/q/contents", "", 204, ``}})
	body := getFrom(s, "/metrics", "127.0.0.1:40000", "").Body.String()
	for _, want := range []string{
		`triagemq_messages_dropped_total{reason="purged"} 2`, `triagemq_messages_dropped_total{reason="expired"} 0`, "triagemq_direct_replies_dropped_total 0",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("/metrics lacks %s", want)
		}
	}
}

// getFrom sends a GET request from the given address. An empty user sends no credentials, and every
// user but guest has the password "p".
func getFrom(s *Server, path, from, user string) *httptest.ResponseRecorder {
	r := httptest.NewRequest("GET", path, nil)
	r.RemoteAddr = from
	switch user {
	case "":
	case "guest":
		r.SetBasicAuth(user, "guest")
	default:
		r.SetBasicAuth(user, "p")
	}
	w := httptest.NewRecorder()
	s.dispatchAndValidate(w, r)
	return w
}

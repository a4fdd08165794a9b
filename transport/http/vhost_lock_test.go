package http

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
)

const (
	rootLock      = "vhosts/%2F/lock"
	lockedRefusal = `{"error":"vhost_locked","reason":"vhost '/' is locked`
)

func TestLockedVHost(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "job")
	const publish = `{"properties":{},"routing_key":"q","payload":"x","payload_encoding":"string"}`
	s.runSteps(t, []step{
		{"GET", rootLock, "", 200, `{"vhost":"/","locked":false,"connections":0,"lost_queues":0,"lost_messages":0}`},
		{"PUT", rootLock + "?dry_run=true", "", 400, "no dry run"},
		{"PUT", rootLock + "?accept_loss=yes", "", 400, "must be true or false"},
		{"PUT", "vhosts/nowhere/lock", "", 404, "vhost 'nowhere' not found"},
		{"GET", "vhosts/nowhere/lock", "", 404, "vhost 'nowhere' not found"},
		{"PUT", rootLock, "", 204, ""},
		{"PUT", rootLock, "", 204, ""},
		{"GET", "vhosts", "", 200, `"locked":true,"locked_at":`},
		{"GET", "audit", "", 200, "lock virtual host /"},

		{"POST", "exchanges/%2F/amq.default/publish", publish, 503, lockedRefusal},
		{"POST", "queues/%2F/q/get", `{"count":1,"ackmode":"ack_requeue_false","encoding":"auto"}`, 503, lockedRefusal},
		{"PUT", "queues/%2F/new", "{}", 503, lockedRefusal},
		{"DELETE", "queues/%2F/q", "", 503, lockedRefusal},
		{"DELETE", "queues/%2F/q/contents", "", 503, lockedRefusal},
		{"PUT", "policies/%2F/p", `{"pattern":"","definition":{"max-length":0}}`, 503, lockedRefusal},
		{"PUT", "schedules/%2F/s", `{"cron":"@hourly","routing_key":"q"}`, 503, lockedRefusal},
		{"POST", "definitions/%2F", `{"queues":[{"name":"new"}]}`, 503, lockedRefusal},

		{"GET", "queues/%2F/q", "", 200, `"messages_ready":1`},
		{"GET", "queues/%2F/q/messages", "", 200, "job"},
		{"PUT", "permissions/%2F/guest", `{"configure":".*","write":".*","read":".*"}`, 204, ""},

		{"DELETE", rootLock, "", 204, ""},
		{"GET", "audit", "", 200, "unlock virtual host /"},
		{"POST", "exchanges/%2F/amq.default/publish", publish, 200, `"routed":true`},
		{"PUT", rootLock, "", 204, ""},
		{"DELETE", "vhosts/%2F", "", 204, ""},
	})
}

func TestLockRefusalIsRetriable(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{{"PUT", rootLock, "", 204, ""}})
	if got := s.call("PUT", "queues/%2F/q", "{}").Header().Get("Retry-After"); got != "5" {
		t.Errorf("Retry-After is %q, want 5", got)
	}
	s.runSteps(t, []step{{"GET", "audit", "", 200, `"refused":503`}})
}

func TestLockWaitsForTheUpgrade(t *testing.T) {
	startAtLevel(t, feature.Level5).runSteps(t, []step{{"PUT", rootLock, "", 409, "a virtual host is refused until all nodes"}})
}

func TestDefinitionsOfALockedVHost(t *testing.T) {
	s, _ := startNode(t)
	s.fillQueue(t, "q", "job")
	s.runSteps(t, []step{
		{"PUT", "vhosts/open", "", 201, ""},
		{"PUT", "vhost-limits/%2F/max-metadata-bytes", `{"value":10000000}`, 204, ""},
		{"PUT", rootLock, "", 204, ""},
	})
	exported := s.call("GET", "definitions", "").Body.String()
	if strings.Contains(exported, "locked") {
		t.Errorf("the export has the lock: %s", exported)
	}
	const file = `{"policies":[{"vhost":"/","name":"p","pattern":"","definition":{"max-length":1}}],
		"queues":[{"vhost":"/","name":"a"},{"vhost":"open","name":"b"}]}`
	s.runSteps(t, []step{
		{"POST", "definitions", exported, 400, "vhost '/' is locked"},
		{"POST", "definitions-check", file, 200, `"create":1,"change":0,"unchanged":0,"refuse":2`},
		{"POST", "definitions", file, 400, "2 of 3 definitions were refused"},
		{"GET", "queues?columns=name", "", 200, `[{"name":"q"},{"name":"b"}]`},
		{"GET", rootLock, "", 200, `"locked":true`},
	})
}

// A node must start whatever its definitions say about a locked virtual host, or nobody could
// unlock that.
func TestLoadSkipsLockedVHosts(t *testing.T) {
	s, _ := startNode(t)
	file := Definitions{Name: "1.json", Text: []byte(`{"queues":[{"name":"a","vhost":"/"},{"name":"b","vhost":"v"}]}`)}
	loadAndExpect := func(queues string) {
		t.Helper()
		if err := s.Load(t.Context(), []Definitions{file}, failCreateDefaultUser); err != nil {
			t.Fatal(err)
		}
		s.runSteps(t, []step{
			{"GET", "queues?columns=name", "", 200, queues},
			{"GET", "users?columns=name", "", 200, `[{"name":"guest"}]`},
		})
	}
	s.runSteps(t, []step{{"PUT", "vhosts/v", "", 201, ""}, {"PUT", rootLock, "", 204, ""}, {"PUT", "vhosts/v/lock", "", 204, ""}})
	loadAndExpect(`[]`)
	s.runSteps(t, []step{{"DELETE", "vhosts/v/lock", "", 204, ""}})
	loadAndExpect(`[{"name":"b"}]`)
	s.runSteps(t, []step{{"DELETE", rootLock, "", 204, ""}})
	loadAndExpect(`[{"name":"a"},{"name":"b"}]`)
}

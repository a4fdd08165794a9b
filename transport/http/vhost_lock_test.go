package http

import (
	"errors"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/logged"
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

func TestImportGoesOnAfterOverridesOfALockedVHost(t *testing.T) {
	s, _ := startNode(t)
	const file = `{"queue_overrides":[{"vhost":"open","name":"q","value":{"max-length":7}},
		{"vhost":"/","name":"q","value":{"max-length":7}}]}`
	s.runSteps(t, []step{
		{"PUT", "vhosts/open", "", 201, ""},
		{"PUT", "queues/open/q", "{}", 201, ""},
		{"PUT", "queues/%2F/q", "{}", 201, ""},
		{"PUT", rootLock, "", 204, ""},
		{"POST", "definitions", file, 400, "1 of 2 definitions were refused"},
		{"GET", "queues/open/q", "", 200, `"overrides":{"max-length":7}`},
	})
}

// A node must start whatever its definitions say about a locked virtual host, or nobody could
// unlock that.
func TestLoadSkipsEverySectionOfALockedVHost(t *testing.T) {
	source := startFeedNode(t)
	source.runSteps(t, []step{
		{"PUT", "queues/%2F/jobs", `{"durable":true}`, 201, ""},
		{"POST", "queues/%2F/jobs/overrides", `{"value":{"max-length":9}}`, 204, ""},
		{"PUT", "exchanges/%2F/x", `{"type":"direct","durable":true}`, 201, ""},
		{"POST", "bindings/%2F/e/x/q/jobs", `{"routing_key":"k"}`, 201, ""},
		{"PUT", "policies/%2F/p", `{"pattern":"^jobs$","definition":{"max-length":5}}`, 201, ""},
		{"PUT", "operator-policies/%2F/p", `{"pattern":"^jobs$","definition":{"max-length":5}}`, 201, ""},
		{"PUT", "vhost-limits/%2F/max-metadata-bytes", `{"value":10000000}`, 204, ""},
		{"PUT", "schedules/%2F/s", `{"cron":"@hourly","routing_key":"jobs"}`, 201, ""},
		{"PUT", feedPath, `{"topic":"t","queue":"jobs"}`, 201, ""},
	})
	file := Definitions{Name: "1.json", Text: source.call("GET", "definitions", "").Body.Bytes()}
	empty, _ := startNode(t)
	for name, s := range map[string]*Server{"existing": source, "missing": empty} {
		s.runSteps(t, []step{{"PUT", "vhosts/open", "", 201, ""}, {"PUT", rootLock, "", 204, ""}})
		if err := s.Load(t.Context(), []Definitions{file}, failCreateDefaultUser); err != nil {
			t.Errorf("Load() with %s objects = %v, want nil", name, err)
		}
	}
}

func TestFileWithSkippedEntriesIsLoadedOnce(t *testing.T) {
	var log logged.Lines
	s, _ := startNode(t)
	s.log = log.Logger("http")
	file := Definitions{Name: "1.json", Text: []byte(`{"vhosts":[{"name":"moved"}],
		"queues":[{"name":"a","vhost":"moved"},{"name":"b","vhost":"/"}]}`)}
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
	s.runSteps(t, []step{{"PUT", "vhosts/moved", "", 201, ""}, {"PUT", "vhosts/moved/lock", "", 204, ""}})
	loadAndExpect(`[{"name":"b"}]`)
	s.runSteps(t, []step{{"DELETE", "vhosts/moved", "", 204, ""}, {"DELETE", "queues/%2F/b", "", 204, ""}})
	loadAndExpect(`[]`)
	s.runSteps(t, []step{{"GET", "vhosts/moved", "", 404, ""}})
	if got := log.Count("1.json", "skipped=2", "queue 'a' in vhost 'moved'", "triagemq definitions import"); got != 1 {
		t.Errorf("the warning about the skipped entries was logged %d times, want once", got)
	}
}

func TestLoadWhileAllVHostsAreLocked(t *testing.T) {
	s, _ := startNode(t)
	files := []Definitions{
		{Name: "1.json", Text: []byte(`{"users":[{"name":"rescue","password":"secret","tags":["administrator"]}]}`)},
		{Name: "2.json", Text: []byte(`{"users":[],"queues":[{"name":"a","vhost":"v"}]}`)},
	}
	s.runSteps(t, []step{{"PUT", "vhosts/v", "", 201, ""}, {"PUT", rootLock, "", 204, ""}, {"PUT", "vhosts/v/lock", "", 204, ""}})
	if err := s.Load(t.Context(), files, failCreateDefaultUser); !errors.Is(err, ErrAllLocked) {
		t.Fatalf("Load() = %v, want ErrAllLocked", err)
	}
	s.runSteps(t, []step{
		{"GET", "users?columns=name", "", 200, `[{"name":"guest"},{"name":"rescue"}]`},
		{"DELETE", "users/rescue", "", 204, ""},
		{"DELETE", "vhosts/v/lock", "", 204, ""},
	})
	if err := s.Load(t.Context(), files, failCreateDefaultUser); err != nil {
		t.Fatal(err)
	}
	s.runSteps(t, []step{
		{"GET", "queues?columns=name", "", 200, `[{"name":"a"}]`},
		{"GET", "users?columns=name", "", 200, `[{"name":"guest"}]`},
	})
}

package http

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/memory"
	"github.com/triagemq/triagemq/testing/faketime"
)

// startExhaustible is like startNode. It also returns a function that makes the node short of
// memory, which raises the memory alarm too.
func startExhaustible(t *testing.T) (s *Server, exhaust func()) {
	var usedBytes atomic.Int64
	s, n := startNode(t, func(cfg *broker.Config) {
		cfg.ReadMemory = func() memory.Usage { return memory.Usage{LimitBytes: 1 << 30, OwnBytes: usedBytes.Load()} }
	})
	return s, func() {
		usedBytes.Store(1 << 30)
		for poll := time.Tick(10 * time.Millisecond); !n.MemoryShort(); {
			<-poll
		}
	}
}

func TestMemoryShort(t *testing.T) {
	s, exhaust := startExhaustible(t)
	large := strings.Repeat("x", 1000)
	const all = `{"configure":".*","write":".*","read":".*"}`
	const existing = `{"queues":[{"name":"q","vhost":"/"}],"exchanges":[{"name":"x","vhost":"/","type":"topic"}],
		"bindings":[{"source":"x","vhost":"/","destination":"q","destination_type":"queue","routing_key":"k"}]}`
	schedule := func(payload string) string {
		return `{"cron":"@every 24h","routing_key":"q","payload":"` + payload + `"}`
	}
	s.createUser(t, "ann", "management", ".*", ".*")
	s.runSteps(t, []step{
		{"POST", "definitions", existing, 204, ""},
		{"PUT", "users/root", `{"password":"root","tags":"administrator"}`, 201, ""},
		{"PUT", "vhosts/v", "{}", 201, ""},
		{"PUT", "topic-permissions/%2F/ann", `{"exchange":"x","write":"a","read":"a"}`, 201, ""},
		{"PUT", "global-parameters/g", `{"value":"` + large + `"}`, 201, ""},
		{"PUT", "schedules/%2F/s", schedule(large), 201, ""},
		{"PUT", eventsQueue, streamType, 201, ""},
		{"PUT", "streams/%2F/events/offsets/old?offset=0&create=true", "", 201, ""},
	})
	s.fillQueue(t, "backlog", "a", "b")
	exhaust()

	for _, refused := range [][3]string{
		{"PUT", "queues/%2F/new", "{}"},
		{"PUT", "exchanges/%2F/new", `{"type":"direct"}`},
		{"POST", "bindings/%2F/e/x/q/q", `{"routing_key":"new"}`},
		{"PUT", "vhosts/new", "{}"},
		{"PUT", "vhosts/v", `{"description":"` + large + `"}`},
		{"PUT", "users/new", `{"password":"p","tags":""}`},
		{"PUT", "users/ann", `{"password":"p","tags":"` + strings.Repeat("tag,", 100) + `last"}`},
		{"PUT", "permissions/v/ann", all},
		{"PUT", "permissions/%2F/ann", `{"configure":"` + large[:300] + `","write":"","read":""}`},
		{"PUT", "topic-permissions/%2F/ann", `{"exchange":"new","write":"a","read":"a"}`},
		{"PUT", "global-parameters/new", `{"value":1}`},
		{"PUT", "global-parameters/g", `{"value":"x` + large + `"}`},
		{"PUT", "schedules/%2F/new", schedule("p")},
		{"PUT", "schedules/%2F/s", schedule("x" + large)},
		{"POST", "access-keys/%2F/ann", "{}"},
		{"PUT", "streams/%2F/events/offsets/new?offset=0&create=true", ""},
		{"POST", "definitions", `{"users":[{"name":"new","password":"p","tags":""}]}`},
		{"POST", "definitions", `{"queues":[{"name":"new","vhost":"/"}]}`},
		{"POST", "definitions", `{"queues":[{"name":"new","vhost":"/","auto_delete":true,"tags":{"a":"b"}}]}`},
	} {
		s.runSteps(t, []step{{refused[0], refused[1], refused[2], 503, "low on memory"}})
	}

	s.runSteps(t, []step{
		{"POST", "definitions", `{"vhosts":[{"name":"new"}]}`, 503, "part of it may have been imported"},

		// Redeclarations and changes that do not grow an object
		{"PUT", "queues/%2F/q", "{}", 204, ""},
		{"PUT", "exchanges/%2F/x", `{"type":"topic"}`, 204, ""},
		{"POST", "bindings/%2F/e/x/q/q", `{"routing_key":"k"}`, 201, ""},
		{"POST", "definitions", existing, 204, ""},
		{"PUT", "vhosts/v", `{"description":"short"}`, 204, ""},
		{"PUT", "users/ann", `{"password":"another","tags":"monitoring"}`, 204, ""},
		{"PUT", "permissions/%2F/ann", all, 204, ""},
		{"PUT", "topic-permissions/%2F/ann", `{"exchange":"x","write":"^a$","read":""}`, 204, ""},
		{"PUT", "global-parameters/g", `{"value":"` + large + `"}`, 204, ""},
		{"PUT", "schedules/%2F/s", schedule(large), 204, ""},
		{"PUT", "streams/%2F/events/offsets/old?offset=0&create=true", "", 204, ""},

		// An operator limits the growth and frees memory.
		{"PUT", "policies/%2F/p", `{"pattern":".","definition":{"max-length":5}}`, 201, ""},
		{"PUT", "vhost-limits/%2F/max-queues", `{"value":5}`, 204, ""},
		{"PUT", "user-limits/ann/max-connections", `{"value":1}`, 204, ""},
		{"PUT", "permissions/%2F/root", all, 201, ""},
	})
	s.runStepsAs(t, "root",
		step{"POST", "queues/%2F/backlog/messages/delete?limit=1", "", 200, ""},
		step{"DELETE", "queues/%2F/backlog/contents", "", 204, ""},
		step{"DELETE", "queues/%2F/backlog", "", 204, ""},
		step{"DELETE", "policies/%2F/p", "", 204, ""},
		step{"DELETE", "schedules/%2F/s", "", 204, ""},
		step{"DELETE", "users/ann", "", 204, ""},
		step{"DELETE", "vhosts/v", "", 204, ""},
	)

	file := Definitions{Name: "start.json", Text: []byte(`{"vhosts":[{"name":"w"}],"queues":[{"name":"a","vhost":"w"}]}`)}
	if err := s.Load(t.Context(), []Definitions{file}, func(context.Context) error { return nil }); err != nil {
		t.Errorf("loading definitions at startup = %v, want nil", err)
	}
}

func TestEveryWayToAddMessagesWaitsForAlarms(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s, exhaust := startExhaustible(t)
		s.fillQueue(t, "q", "only")
		s.runSteps(t, []step{
			{"PUT", eventsQueue, streamType, 201, ""},
			{"POST", "exchanges/%2F/amq.default/publish", publishBody("events", "{}", "m", "string"), 200, ""},
			{"PUT", "schedules/%2F/s", `{"cron":"@every 24h","routing_key":"q","payload":"p"}`, 201, ""},
			{"GET", "aliveness-test/%2F", "", 200, ""},
		})
		exhaust()
		s.runSteps(t, []step{
			{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", "{}", "m", "string"), 503, "alarm"},
			{"POST", "queues/%2F/q/messages/" + s.firstID(t, "q") + "/replay?to=q", `{"payload":"edited"}`, 503, "alarm"},
			enqueueStep("q", "", 503, `"error":"alarm","reason":"the job was not stored`),
			{"POST", "streams/%2F/events/copy", `{"to":"q","offset":0}`, 503, "alarm"},
			{"POST", "schedules/%2F/s/actions", `{"action":"run"}`, 503, "alarm"},
			{"POST", "queues/%2F/q/messages/move?to=q&set_header=a%3D1&background=true", "", 503, "alarm"},
			{"GET", "aliveness-test/%2F", "", 503, "alarm"},
		})
		s.expectPayloads(t, "q", "only")
	})
}

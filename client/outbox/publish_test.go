package outbox

import (
	"context"
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/client"
)

func testMalformedRows(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	faults := []struct{ column, value, want string }{
		{"body", "{", "not a JSON object"},
		{"body", "", "not a JSON object"},
		{"body", "[1]", "not a JSON object"},
		{"queue", "", "must not be empty"},
		{"queue", strings.Repeat("ü", 200), "255"},
		{"message_id", strings.Repeat("ü", 200), "255"},
		{"headers", "[]", "not a JSON object"},
		{"headers", "null", "not a JSON object"},
		{"headers", `{"h": 1.5}`, "must be a string"},
		{"headers", `{"h": {}}`, "must be a string"},
		{"headers", `{"` + strings.Repeat("ü", 2000) + `": null}`, "the header"},
		{"headers", `{"h": "` + strings.Repeat("x", 200_000) + `"}`, ""},
		{"headers", `{"x-producer-seq": 1}`, "set by the relay"},
		{"headers", `{"x-run-at": "soon"}`, "x-run-at"},
		{"headers", `{"x-run-in": true}`, "x-run-in"},
		{"headers", `{"x-run-in": 9223372036854775807}`, ""},
		{"priority", "200", "max-priority"},
		{"job_key", "acme", "does not take keys"},
	}
	var kinds, states []string
	for i, fault := range faults {
		kind := strconv.Itoa(i)
		kinds, states = append(kinds, kind), append(states, kind+" failed")
		s.insert(s.queue, kind)
		s.exec("UPDATE $table SET "+fault.column+" = ? WHERE type = ?", fault.value, kind)
	}
	s.insert(s.queue, "valid")
	s.drain()
	s.expectJobs(s.queue, "valid")
	expectEqual(s.T, "the refusals", s.relay.Stats().Refusals, uint64(len(faults)))
	s.retry()
	s.expectRows(states...)
	for i, fault := range faults {
		s.expectError(kinds[i], fault.want)
	}

	s.exec("UPDATE $table SET queue = ?, body = '{}', message_id = NULL, headers = NULL, priority = 0, job_key = NULL", s.queue)
	s.retry()
	s.expectJobs(s.queue, kinds...)
	s.expectRows()
}

// expectOnlyQueueHeld checks that the scene's queue refuses jobs until repair is called, and that
// the queues before and after it in the alphabet do not wait.
func (s *scene) expectOnlyQueueHeld(reason string, repair func()) {
	before, after := "a."+s.queue, "z."+s.queue
	s.declare(client.Queue{Name: before}, client.Queue{Name: after})
	for _, kinds := range [][]string{{"1", "2"}, {"3"}} {
		for _, queue := range []string{after, s.queue, before} {
			s.insert(queue, kinds...)
		}
		s.retry()
		s.expectJobs(before, kinds...)
		s.expectJobs(after, kinds...)
	}
	s.expectRows("1 refused", "2 refused", "3 new")
	s.expectError("1", reason)
	repair()
	s.retry()
	s.expectJobs(s.queue, "1", "2", "3")
	s.expectRows()
}

func testMissingQueue(s *scene) {
	s.expectOnlyQueueHeld("does not exist", func() { s.declare(client.Queue{Name: s.queue}) })

	// The relay cannot check a priority without the queue.
	s.enqueue("missing_too", "urgent", client.JobOptions{Priority: 1})
	s.insert("missing_too", "plain")
	s.drain()
	s.expectRows("urgent refused", "plain refused")
	s.expectError("urgent", "does not exist")
}

func testFullQueue(s *scene) {
	s.declare(client.Queue{Name: s.queue, LengthMax: 3})
	s.insert(s.queue, "x", "y", "z")
	s.drain()
	s.expectOnlyQueueHeld("full", func() { s.expectJobs(s.queue, "x", "y", "z") })
}

func testForbiddenQueue(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	s.put("users/relay", `{"password": "a long secret", "tags": ""}`)
	s.put("permissions/%2F/relay", `{"configure": "", "write": "^[az]\\.", "read": ""}`)
	url := strings.Replace(s.broker.URL, "guest:guest", "relay:a%20long%20secret", 1)
	c := must(client.Open(s.Context(), client.Config{Endpoints: []string{url}}))(s.T)
	defer c.Close(context.Background())
	s.relay = s.newRelay(c)
	s.expectOnlyQueueHeld("ACCESS_REFUSED", func() {
		s.put("permissions/%2F/relay", `{"configure": "", "write": ".*", "read": ""}`)
	})
}

func testFullKey(s *scene) {
	s.declare(client.Queue{Name: s.queue, Keys: &client.Keys{Header: "tenant", LengthMax: 1}})
	for _, kind := range []string{"a1", "a2", "b1", "c1"} {
		s.exec("INSERT INTO $table (queue, type, job_key) VALUES (?, ?, ?)", s.queue, kind, kind[:1])
		s.drain()
	}
	s.expectRows("a2 failed")
	s.expectError("a2", "key-max-length")
	s.expectJobs(s.queue, "a1", "b1", "c1")
	s.retry()
	s.expectJobs(s.queue, "a2")
}

func testRefusedMember(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	s.enqueue("members", "member", client.JobOptions{Batch: "import"})
	s.enqueue(s.queue, "completion", client.JobOptions{AfterBatch: "import"})
	s.insert(s.queue, "unrelated")
	s.drain()
	s.retry()
	s.expectRows("member refused", "completion waiting")
	s.expectError("completion", `row 1 of the batch "import"`)
	s.expectJobs(s.queue, "unrelated")

	s.declare(client.Queue{Name: "members"})
	s.retry()
	s.expectRows()
	s.expectJobs(s.queue)
	s.expectJobs("members", "member")
	s.expectJobs(s.queue, "completion")
}

// Failed rows do not hold up their queue, so any number of them can later be refused.
func testManyRefusedRows(s *scene) {
	s.declare(client.Queue{Name: s.queue})
	s.fill(s.queue, outstandingRowsMax+10)
	s.exec("UPDATE $table SET state = 'refused', producer = 'many', seq = id")
	s.insert(s.queue, "later")
	expectEqual(s.T, "whether rows are left", must(s.relay.sweep(s.Context()))(s.T), false)
	s.expectCount(s.queue, 1+outstandingRowsMax)
	s.drain()
	s.expectRows()
}

package http

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func TestIdempotencyKey(t *testing.T) {
	s, n := startNode(t)
	s.declareQueue(t, "q", "")
	s.declareQueue(t, "other", "")
	const first = `{"queue":"q","type":"t","args":{"n":1}}`
	// Nodes of all versions must derive this ID.
	const id = `{"id":"cc4ebc21-632c-8b29-afe5-1745d8b85eab",`
	client := guestWith(s, idempotencyHeader, `k"1`)
	client.want(t, "POST", enqueuePath, first, 201, id+`"outcome":"stored"}`)
	guestWith(New(Default(), n), idempotencyHeader, `"k\"1"`).want(t, "POST", enqueuePath, first, 200, id+`"outcome":"duplicate"}`)
	client.want(t, "POST", enqueuePath, jobText("q", `"args":{"n":1},"idempotency_key":"k\"1"`), 200, id)
	s.runSteps(t, []step{enqueueStep("q", `"args":{"n":1},"headers":{"x-job-idempotency-key":"k\"1"}`, 200, id)})
	for _, different := range []string{
		jobText("q", `"args":{"n":2}`), jobText("q", `"args":{"n":1},"id":"a"`), `{"queue":"q","type":"u","args":{"n":1}}`,
	} {
		client.want(t, "POST", enqueuePath, different, 422, `"error":"idempotency_key_reused"`)
	}
	elsewhere := decodeReply[schema.EnqueuedJob](t, client.call("POST", enqueuePath, jobText("other", `"args":{"n":1}`)), 201)
	if `{"id":"`+elsewhere.ID+`",` == id {
		t.Errorf("the key gives the ID %s in two queues", elsewhere.ID)
	}

	client.want(t, "POST", enqueuePath, jobText("q", `"idempotency_key":"k2"`), 400, "differ")
	guestWith(s, idempotencyHeader, `""`).want(t, "POST", enqueuePath, first, 400, "Idempotency-Key must have 1 to 255 bytes")
	guestWith(s, idempotencyHeader, longName).want(t, "POST", enqueuePath, first, 400, "Idempotency-Key must have 1 to 255 bytes")
	guestWith(s, idempotencyHeader, "a", idempotencyHeader, "b").want(t, "POST", enqueuePath, first, 400, "more than once")
	s.expectPayloads(t, "q", `{"n":1}`)
	if headers := s.lastProperties(t, "q")["headers"]; fmt.Sprint(headers) != "map[]" && headers != nil {
		t.Errorf("the stored job has the headers %v, want none", headers)
	}
}

func TestIdempotencyKeyOfAnotherProtocol(t *testing.T) {
	s, n := startNode(t)
	s.declareQueue(t, "q", "")
	s.runSteps(t, []step{publishWithHeaders("q", `{"x-job-idempotency-key":"amqp"}`, 200, "")})
	guestWith(s, idempotencyHeader, "amqp").want(t, "POST", enqueuePath, jobText("q", `"id":"a"`), 200, `{"id":"a","outcome":"duplicate"}`)

	sqsID, headers := job.UUID{1}.AsVersion4(), content.Table{{Name: content.HeaderIdempotencyKey, Value: "sqs"}}
	properties := (&content.Properties{Has: content.HasHeaders, Headers: headers}).Append(nil)
	entry := command.SendEntry{MessageID: sqsID, Copies: []command.SendCopy{{Properties: properties}}}
	who := broker.Principal{VHost: "/", User: "guest"}
	if _, err := n.SendAdmitted(t.Context(), who, &command.Send{Name: "q", Entries: []command.SendEntry{entry}}); err != nil {
		t.Fatal(err)
	}
	guestWith(s, idempotencyHeader, "sqs").want(t, "POST", enqueuePath, jobText("q", ""), 200, uuidText(sqsID))
}

func TestRepeatedArrayStoresTheRest(t *testing.T) {
	s, _ := startNode(t)
	s.declareQueue(t, "full", holdsOneJob)
	s.declareQueue(t, "done", "")
	member, own := jobText("full", `"batch":"b"`), jobText("done", `"idempotency_key":"own"`)
	body := arrayOf(member, member, jobText("done", `"after_batch":"b"`), own)
	client := guestWith(s, idempotencyHeader, "k")
	expectOutcomes(t, client.call("POST", enqueuePath, body), 429, "stored", "not_stored queue_full", "not_stored skipped", "stored")
	expectOutcomes(t, client.call("POST", enqueuePath, body), 429, "duplicate", "not_stored queue_full", "not_stored skipped", "duplicate")
	s.settle(t, "full", 1, "ack_requeue_false")
	stored := decodeReply[[]schema.EnqueuedJob](t, client.call("POST", enqueuePath, body), 201)
	repeated := decodeReply[[]schema.EnqueuedJob](t, client.call("POST", enqueuePath, body), 200)
	for i, want := range []string{"duplicate", "stored", "stored", "duplicate"} {
		if stored[i].Outcome != want || repeated[i].ID != stored[i].ID {
			t.Errorf("job %d is %+v and then %+v, want it %s with one ID", i, stored[i], repeated[i], want)
		}
	}
	s.runSteps(t, []step{
		{"POST", enqueuePath, own, 200, stored[3].ID},
		{"GET", "queues/%2F/done/messages", "", 200, `"awaited_batch":"b"`},
	})
	s.expectPayloads(t, "full", "{}")
	s.expectPayloads(t, "done", "{}", "{}")
	guestWith(s, idempotencyHeader, "k2").want(t, "POST", enqueuePath, arrayOf(jobText("done", "")), 201, "stored")
	expectOutcomes(t, client.call("POST", enqueuePath, arrayOf(jobText("full", `"id":"new"`), member)), 422,
		"not_stored idempotency_key_reused", "duplicate")
}

func TestUniqueAndDebouncedJobs(t *testing.T) {
	s, _ := startNode(t)
	s.declareQueue(t, "q", "")
	s.declareQueue(t, "dedup", `"x-message-deduplication":true`)
	s.declareQueue(t, "debounced", "")
	const debounce = `"debounce_id":"d","debounce_for":"1h","debounce_max":"2h"`
	s.runSteps(t, []step{
		enqueueStep("q", `"id":"a","unique_key":"u"`, 201, ""),
		enqueueStep("q", `"id":"b","unique_key":"u"`, 200, `{"id":"a","outcome":"duplicate"}`),
		enqueueStep("q", `"unique_key":"u","idempotency_key":"k"`, 200, `{"id":"a","outcome":"duplicate"}`),
		enqueueStep("dedup", `"id":"a","deduplication_id":"d"`, 201, ""),
		enqueueStep("dedup", `"id":"b","deduplication_id":"d"`, 200, `{"id":"b","outcome":"duplicate"}`),
		enqueueStep("debounced", debounce+`,"args":{"n":1}`, 201, ""),
		enqueueStep("debounced", debounce+`,"args":{"n":2}`, 201, ""),
		{"POST", enqueuePath, arrayOf(jobText("q", ""), jobText("q", `"unique_key":"v","after_batch":"b"`)), 400, "cannot be combined"},
	})
	s.expectPayloads(t, "q", "{}")
	s.expectPayloads(t, "debounced", `{"n":2}`)
}

// A FIFO queue answers a duplicate with the receipt of its original.
func TestDuplicatesInAFIFOQueue(t *testing.T) {
	s, _ := startNode(t)
	s.runSteps(t, []step{
		{"PUT", "job-records/%2F", `{"keep_millis":86400000}`, 204, ""},
		{"POST", "definitions", `{"queues":[{"name":"q.fifo","vhost":"/","attributes":{"FifoQueue":"true"}}]}`, 204, ""},
	})
	generated := decodeReply[schema.EnqueuedJob](t, s.call("POST", enqueuePath, jobText("q.fifo", `"key":"g","deduplication_id":"1"`)), 201)
	s.runSteps(t, []step{
		enqueueStep("q.fifo", `"key":"g","deduplication_id":"1"`, 200, generated.ID),
		enqueueStep("q.fifo", `"key":"g","deduplication_id":"2","id":"a","idempotency_key":"k"`, 201, ""),
		enqueueStep("q.fifo", `"key":"g","deduplication_id":"2","id":"b"`, 200, `{"id":"b",`),
		{"GET", statusPath + "q.fifo&id=b", "", 200, `"state":"duplicate"`},
	})
}

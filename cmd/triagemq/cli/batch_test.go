package cli

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func (s *jobScene) publishWithHeaders(queue, id, headers string) {
	s.t.Helper()
	properties := `{"message_id":"` + id + `","type":"row","headers":{` + headers + `}}`
	s.call("POST", "exchanges/%2F/amq.default/publish",
		`{"routing_key":"`+queue+`","properties":`+properties+`,"payload":"","payload_encoding":"string"}`)
}

// failMember publishes a member of the batch a/b to the empty queue emails, and rejects it.
func (s *jobScene) failMember(id string) {
	s.t.Helper()
	s.publishWithHeaders("emails", id, `"x-batch":"a/b"`)
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	err := s.client.Consume(ctx, "emails", func(context.Context, *client.Delivery) error {
		stop()
		return client.Reject(errors.New("bad address"))
	})
	if err != nil {
		s.t.Fatal(err)
	}
	// Consume does not wait long for the reject. Each query is a round trip through the log.
	for {
		state, err := s.client.QueueState(s.t.Context(), "emails")
		if err != nil {
			s.t.Fatal(err)
		}
		if state.Unacknowledged == 0 {
			return
		}
	}
}

func TestFollowAndRepairABatch(t *testing.T) {
	s := newJobScene(t)
	s.call("PUT", "queues/%2F/done", `{"durable":true}`)
	s.call("PUT", "queues/%2F/dead", `{"durable":true}`)
	const deadLettering = `{"pattern":"^emails$","priority":9,"definition":{"dead-letter-exchange":"","dead-letter-routing-key":"dead"`
	s.call("PUT", "policies/%2F/dead", deadLettering+`}}`)
	s.expect("batch list", exit.OK, `No batches found\.\n$`)
	s.expect("batch show a/b", exit.Refused, `has no batch 'a/b'`)
	s.expect("batch cancel a/b", exit.Refused, `has no batch 'a/b'`)
	s.expect("batch replay a/b --vhost none", exit.Refused, `virtual host .none. does not exist`)
	s.failMember("one")
	s.failMember("two")
	s.expect("batch show a/b --limit 1", exit.OK, `State +open\n.*waiting for its completion job.*The batch has 2 dead letters\. --limit`)

	const seal = `"x-after-batch":"a/b","x-batch-await-replay":true`
	s.publishWithHeaders("done", "mail", seal)
	s.expect("batch show a/b", exit.OK, `Progress +2 of 2 finished \(100%\)\n.*Times out.*waiting for a replay of 2 dead letters`+
		`.*\none +row +emails +dead +\S+ +bad address\ntwo [^\n]+\n\nTo replay the dead letters: triagemq batch replay a/b\n$`)
	s.expect("batch show a/b --json", exit.OK, `^\{\n  "batch": \{\n    "name": "a/b".*"failed": \{.*"error": "bad address"`)
	undo := s.expect("batch replay a/b", exit.OK, `^Replayed 2 dead letters of batch a/b\.\nTo undo: triagemq ([^\n]+)\n$`)[1]
	s.expect(undo, exit.OK, `Returned 2 messages`)
	s.call("PUT", "policies/%2F/dead", deadLettering+`,"max-length":1}}`)
	s.expect("batch replay a/b", exit.Unhealthy, `^Replayed 1 dead letter of batch a/b\.\nSkipped 1 dead letter\.`)
	s.expect("batch cancel a/b --yes", exit.OK, `^Canceled 1 member of batch a/b\.\nMembers that are published later will be canceled too[^\n]+\n`+
		`The completion job is waiting for a replay of 1 dead letter[^\n]+\n$`)
	s.expect("batch replay a/b --json", exit.OK, `^\{\n  "replayed": 1,.*\}\n$`)
	s.expect("batch cancel a/b --json", exit.OK, `^\{\n  "canceled": 1,.*"outcome": "incomplete".*\}\n$`)

	s.publishWithHeaders("done", "three", `"x-batch":"a/b"`)
	s.publishWithHeaders("done", "mail", seal)
	s.expect("batch show a/b", exit.OK, `Outcome +incomplete\n.*Canceled +\S[^\n]+ by guest\n.*The batch was canceled.*`+
		`leave out 1 member .*drops such members.*dropped 1 further completion job.*reused the name`)
	s.publishWithHeaders("done", "four", `"x-batch":"next"`)
	s.expect("batch list", exit.OK, `^NAME +STATE[^\n]+\nnext +open +1 +1 +0 +0 +0 [^\n]+\na/b +incomplete +2 +0 +0 +0 +2 [^\n]+\n$`)
	s.expect("batch list --limit 1", exit.OK, `There are more batches`)
	s.expect("batch list --state sealed --json", exit.OK, `^\{\n  "items": \[\],\n  "more": false\n\}\n$`)
}

func TestShowAndCancelNestedBatches(t *testing.T) {
	s := newJobScene(t)
	s.call("PUT", "queues/%2F/done", `{"durable":true}`)
	for _, name := range []string{"1", "2", "3", "4", "5", "6"} {
		s.publishWithHeaders("emails", "row", `"x-batch":"file-`+name+`"`)
		s.publishWithHeaders("done", "file", `"x-batch":"all","x-after-batch":"file-`+name+`"`)
	}
	s.publishWithHeaders("emails", "own", `"x-batch":"all"`)
	s.expect("batch show all", exit.OK, `PENDING IN +READY +RUNNING +DELAYED\ndone +0 +0 +6\nemails +1 +0 +0\n$`)
	s.expect("batch cancel all --yes", exit.OK, `^Canceled 7 members of batch all\.\n`+
		`Also canceled the pending members of its inner batches: file-1, file-2, file-3, file-4, file-5 and 1 more\.\n`)
	s.expect("message list emails --json", exit.OK, `^\[\]\n$`)
}

func TestBatchStatus(t *testing.T) {
	for want, b := range map[string]schema.Batch{
		"waiting for 2 pending members.":                       {State: schema.BatchSealed, Pending: 2, DeadLetters: 1},
		"1 pending member, and for a replay of 3 dead letters": {State: schema.BatchSealed, Pending: 1, DeadLetters: 3, AwaitReplay: true},
		"unless it has been deleted":                           {State: schema.BatchSealed, AwaitReplay: true},
		"has timed out":                                        {State: schema.BatchEnded, Outcome: "timed-out", Pending: 1},
	} {
		if got := batchStatus(&b); !strings.Contains(got, want) {
			t.Errorf("the status of %+v is %q, want %q in it", b, got, want)
		}
	}
}

func TestInterruptedBatchCommandSaysHowToContinue(t *testing.T) {
	s := &deadScene{t, serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			panic(http.ErrAbortHandler)
		}
		_, _ = w.Write([]byte(`{}`))
	})}
	s.expect("batch cancel b", exit.Unknown, `To continue, run: triagemq batch cancel b\n$`)
	s.expect("batch replay b", exit.Unknown, `^To undo: triagemq message undo \w+\n.*To continue, run: triagemq batch replay b\n$`)
}

// batchStub answers for a batch with three dead letters that are not listed, and gives every change
// the same response.
func batchStub(t *testing.T, status int, response string) *deadScene {
	return &deadScene{t, serveHTTP(t, func(w http.ResponseWriter, r *http.Request) {
		body := `{"dead_letters":3}`
		if r.Method == http.MethodPost {
			w.WriteHeader(status)
			body = response
		}
		_, _ = w.Write([]byte(body))
	})}
}

func TestPartlyCompletedBatchCommandReportsItsProgress(t *testing.T) {
	const replayed = `^Replayed 2 dead letters of batch b\.\nTo undo: triagemq message undo \w+\n`
	s := batchStub(t, 403, `{"reason":"no access","replayed":2,"canceled":1}`)
	s.expect("batch replay b", exit.Refused, replayed+`.*no access`)
	s.expect("batch cancel b", exit.Refused, `^Canceled 1 member of batch b\.\n.*no access`)
	s = batchStub(t, 503, `{"reason":"the outcome is unknown","replayed":2}`)
	s.expect("batch replay b", exit.Unknown, replayed+`.*To continue`)
	s = batchStub(t, 403, `{"reason":"no access"}`)
	s.expect("batch replay b", exit.Refused, `^[^\n]*no access`)
	s.expect("batch cancel b", exit.Refused, `^[^\n]*no access`)
}

func TestBatchCommandsExplainDeadLettersThatTheyDoNotFind(t *testing.T) {
	s := batchStub(t, 200, `{"replayed":1,"batch":{"dead_letters":2}}`)
	s.expect("batch replay b", exit.Unhealthy, `did not find 2 dead letters.*that you may read`)
	s.expect("batch show b", exit.OK, `lacks 3 dead letters.*may not read its queue, or if it has just left`)
	// A member has failed again at once.
	batchStub(t, 200, `{"replayed":3,"batch":{"dead_letters":1}}`).expect("batch replay b", exit.OK, `undo \w+\n$`)
	// Someone else has deleted the other dead letters.
	batchStub(t, 200, `{"replayed":1}`).expect("batch replay b", exit.OK, `undo \w+\n$`)
}

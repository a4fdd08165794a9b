package http

import (
	"fmt"
	"testing"
)

func TestDryRunsRespectKeyMaxLength(t *testing.T) {
	s, _ := startNode(t)
	declare := func(name, keyFrom string, limit int) {
		body := fmt.Sprintf(`{"arguments":{"x-key-from":%q,"x-key-max-length":%d}}`, keyFrom, limit)
		s.runSteps(t, []step{{"PUT", "queues/%2F/" + name, body, 201, ""}})
	}
	publish := func(queue, keys string) {
		for _, key := range keys {
			body := publishBody(queue, fmt.Sprintf(`{"headers":{"k":"%c"}}`, key), "job", "string")
			s.runSteps(t, []step{{"POST", "exchanges/%2F/amq.default/publish", body, 200, `{"routed":true}`}})
		}
	}
	s.fillQueue(t, "source")
	publish("source", "aaabbbc")
	declare("by-header", "header:k", 2)
	publish("by-header", "a")
	declare("by-route", "routing-key", 2)
	publish("by-route", "a")

	// A move can change the key, by a change of headers or by giving the message a new routing key.
	s.expectOutcome(t, "POST", "queues/%2F/source/messages/move?to=by-header&set_header=k%3Dz&dry_run=true", counts{"moved": 2})
	s.expectOutcome(t, "POST", "queues/%2F/source/messages/move?to=by-route&dry_run=true", counts{"moved": 1})
	s.expectOutcome(t, "POST", "queues/%2F/source/messages/move?to=by-header&dry_run=true", counts{"moved": 4})
	s.expectOutcome(t, "POST", "queues/%2F/source/messages/move?to=by-header", counts{"moved": 4})
	s.expectOutcome(t, "POST", "queues/%2F/source/messages/move?to=by-route", counts{"moved": 1})

	s.runInBackground(t, "queues/%2F/by-header/messages/delete?", "m")
	publish("by-header", "aab")
	s.expectUndo(t, counts{"moved": 2, "returned": 2, "no_room": 3})
}

package http

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/feature"
)

func publishWithDueTime(value string, status int, want string) []step {
	properties := `{"headers":{"x-run-in":` + value + `}}`
	schedule := `{"cron":"0 3 * * *","routing_key":"q","payload":"a","properties":` + properties + `}`
	steps := []step{{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", properties, "a", "string"), status, want}}
	if status != 200 {
		steps = append(steps, step{"PUT", "schedules/%2F/s", schedule, status, want})
	}
	return steps
}

func TestPublishWithDueTime(t *testing.T) {
	s := startAtLevel(t, feature.Level6)
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""}})
	s.runSteps(t, publishWithDueTime(`"1h"`, 400, "invalid header 'x-run-in': expected a number of milliseconds"))
	s.runSteps(t, publishWithDueTime("3600000", 200, `"routed":true`))
	s.runSteps(t, []step{{"GET", "queues/%2F/q/messages", ``, 200, `"job_state":"scheduled"`}})
}

func TestDueTimeNeedsLevel6(t *testing.T) {
	s := startAtLevel(t, feature.Level5)
	s.runSteps(t, []step{{"PUT", "queues/%2F/q", `{"durable":true}`, 201, ""}})
	s.runSteps(t, publishWithDueTime("1", 409, "x-run-at is refused until all nodes"))
}

func TestDryRunOfAMoveCountsJobsThatWouldRunEarly(t *testing.T) {
	const delayQueue = `{"arguments":{"x-message-ttl":3600000,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"r"}}`
	for level, want := range map[uint32]string{
		feature.MovesKeepDueTimes - 1: `"to":{"r":3},"early":1}`, feature.MovesKeepDueTimes: `"to":{"r":3}}`,
	} {
		s := startAtLevel(t, level)
		s.fillQueue(t, "q", "ready")
		s.runSteps(t, publishWithDueTime("3600000", 200, ""))
		s.runSteps(t, []step{
			{"POST", "exchanges/%2F/amq.default/publish", publishBody("q", `{"headers":{"x-batch":"b"}}`, "a", "string"), 200, ""},
			{"PUT", "queues/%2F/r", `{}`, 201, ""},
			{"POST", "queues/%2F/q/messages/move?to=r&dry_run=true", `{}`, 200, want},
			{"POST", "queues/%2F/q/messages/delete?dry_run=true", `{}`, 200, `"to":{}}`},

			{"PUT", "queues/%2F/done", `{}`, 201, ""},
			{"POST", "exchanges/%2F/amq.default/publish", publishBody("done", `{"headers":{"x-after-batch":"b"}}`, "a", "string"), 200, ""},
			{"POST", "queues/%2F/done/messages/move?to=r&dry_run=true", `{}`, 200, `"to":{"r":1}}`},

			{"PUT", "queues/%2F/wait", delayQueue, 201, ""},
			{"POST", "exchanges/%2F/amq.default/publish", publishBody("wait", `{}`, "a", "string"), 200, ""},
			{"POST", "queues/%2F/wait/messages/move?to=r&dry_run=true", `{}`, 200, `"early":1}`},
		})
	}
}

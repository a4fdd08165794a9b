package findings

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

func TestFailureFindings(t *testing.T) {
	retryingIn := func(places ...fsm.WaitingPlace) queueChange {
		return func(q *queueFacts) { q.Jobs.Retrying, q.WaitingIn = 5, places }
	}
	backOffQueue := func(n int) fsm.WaitingPlace { return fsm.WaitingPlace{Queue: "back-off", Retrying: true, Messages: n} }
	scheduled := fsm.WaitingPlace{Queue: "later", Messages: 9}
	undeleted := func(failures int, first, last time.Duration) fsm.JobView {
		return fsm.JobView{Failures: failures, FirstReceivedMillis: millisAt(first), ReceivedMillis: millisAt(last)}
	}
	old, fresh := -10*time.Minute, -time.Second
	runQueueCases(t, []queueCase{
		{name: "most retries wait in a delay queue", rounds: once(retryingIn(backOffQueue(3), scheduled)), codes: "failing", text: "back-off"},
		{name: "most retries wait in the queue", rounds: once(retryingIn(backOffQueue(2))), codes: "failing", absent: "back-off"},
		{name: "an SQS message keeps returning", rounds: once(returned(undeleted(3, old, fresh))), codes: "never_deleted"},
		{name: "an SQS message returns once", rounds: once(returned(undeleted(1, old, fresh)))},
		{name: "beside it, an AMQP job fails", rounds: once(returned(undeleted(1, old, fresh), fsm.JobView{Failures: 1}))},
		{name: "an SQS message has returned for only seconds", rounds: once(returned(undeleted(3, -5*time.Second, fresh)))},
		{name: "SQS messages have not returned", rounds: once(returned(undeleted(0, old, fresh), undeleted(0, old, fresh)))},
		{
			name:   "the SQS workers have gone",
			rounds: once(oldBacklog(1, 0), returned(undeleted(3, old, -5*time.Minute))), codes: "no_consumer",
		},
		{
			name:   "the next SQS message returns too",
			rounds: []queueChange{returned(undeleted(3, old, -time.Minute)), returned(undeleted(1, fresh, fresh))},
			codes:  "never_deleted",
		},
	})
}

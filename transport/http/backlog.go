package http

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// Why a queue has messages that wait. Each is a word for programs, and a sentence for people.
const (
	backlogNone       = ""            // nothing waits, or it is about to be delivered
	backlogPaused     = "paused"      // somebody has paused the queue
	backlogNobody     = "no_consumer" // nobody consumes it
	backlogStuck      = "stuck"       // consumers have as much as they may, and settle nothing
	backlogFailing    = "failing"     // most deliveries are repetitions
	backlogRetrying   = "retrying"    // all that there is failed, and waits before it is delivered again
	backlogKept       = "kept"        // it is the broker's own, and keeps what failed or was deleted
	backlogSlow       = "slow"        // more comes than consumers settle
	backlogCatchingUp = "catching_up" // consumers settle more than comes
)

// backlogFields say when a queue will be empty, and why it is not.
func backlogFields(q *fsm.QueueDetail, rates *broker.Rates) object {
	why, text := backlog(q, rates)
	return object{{"drain_time", drainSeconds(q, rates)}, {"backlog", why}, {"backlog_reason", text}}
}

// drainSeconds is how long it takes until nothing waits if all goes on as in the last seconds; null: it does not get less.
func drainSeconds(q *fsm.QueueDetail, rates *broker.Rates) any {
	switch {
	case q.Ready == 0:
		return 0
	case rates.Ready >= 0 || q.Consumers == 0 || q.Paused: // the rates are some seconds old
		return nil
	}
	return math.Ceil(float64(q.Ready) / -rates.Ready)
}

func backlog(q *fsm.QueueDetail, rates *broker.Rates) (why, text string) {
	in := rates.Counts[fsm.PublishCount]
	done := rates.Counts[fsm.AckCount] + rates.Counts[fsm.DeliverNoAckCount] + rates.Counts[fsm.GetNoAckCount]
	out := max(in-rates.Ready, 0) // whatever became of it: acknowledged, rejected or expired
	delivered := rates.Counts[fsm.DeliverCount] + rates.Counts[fsm.GetCount]
	switch {
	case q.Paused:
		return backlogPaused, "it is paused"
	case q.Ready == 0 && q.Delayed == 1:
		return backlogRetrying, "1 message failed and waits for its next attempt" + because(q)
	case q.Ready == 0 && q.Delayed > 0:
		return backlogRetrying, fmt.Sprintf("%d messages failed and wait for their next attempt", q.Delayed) + because(q)
	case q.Ready == 0:
		return backlogNone, ""
	case q.Consumers == 0 && q.Name == fsm.DeadQueue:
		return backlogKept, "it keeps what failed for good"
	case q.Consumers == 0 && q.Name == fsm.DeletedQueue:
		return backlogKept, "it keeps what was deleted for ten minutes"
	case q.Consumers == 0:
		return backlogNobody, "nobody consumes it"
	case !q.Takes && done == 0 && delivered == 0:
		return backlogStuck, fmt.Sprintf("consumers have as many unacknowledged messages as they may (%d), and settled none in the last seconds", q.Held)
	case delivered > 0 && rates.Counts[fsm.RedeliverCount] > delivered/2:
		return backlogFailing, "most deliveries are repetitions: jobs fail and come back" + because(q)
	case rates.Ready > 0:
		return backlogSlow, fmt.Sprintf("more comes than goes: %.1f a second in, %.1f out", in, out)
	case rates.Ready < 0:
		return backlogCatchingUp, fmt.Sprintf("consumers catch up: %.1f a second in, %.1f out", in, out)
	}
	return backlogNone, ""
}

// because tells why the last message failed, where that is known.
func because(q *fsm.QueueDetail) string {
	if q.Failure == "" {
		return ""
	}
	return "; the last one: " + q.Failure
}

package cli

import (
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/importer"
)

const (
	// backlogWarningAge is how long messages may wait before that is a problem. It is long enough
	// for consumers to restart, and short enough for someone who is looking into an incident.
	backlogWarningAge = 15 * time.Second
	// growthWarningAge applies instead while a queue without consumers grows. A worker that polls
	// an idle queue comes back sooner.
	growthWarningAge = 5 * time.Second
	// abandonedAge is the age from which doctor mentions that an unconsumed queue can be deleted.
	abandonedAge = 5 * time.Minute
	// outageJobsMin is the number of failing jobs from which they probably have a common cause.
	outageJobsMin = 5

	// These are the codes of notes, which are not problems.
	codeLongJob   = "long_job"
	codeUnusedCap = "unused_cap"
)

// diagnoseFailures reports a queue's failing jobs. It returns an empty finding if there are none.
func (d *doctorRun) diagnoseFailures(q *queueHealth) finding {
	if q.retrying() == 0 && q.Backlog != "failing" {
		return finding{}
	}
	if q.retrying() == 0 {
		return finding{
			Code: "failing", What: fmt.Sprintf("queue %s is failing: %s", q.label(), q.Why), Means: "requeued messages are retried at once until they succeed or reach the delivery limit. A dependency of the consumers may be down",
		}.withCommand("list the failing messages", d.command("message list", q.VHost, []string{q.Name}, "--failures 1"))
	}
	f := finding{Code: "failing", What: fmt.Sprintf("queue %s is retrying %s", q.label(), output.Count(q.retrying(), "failed job"))}
	if last := q.lastError(); last != "" {
		f.What += "; last error: " + output.OneLine(last, 300)
	}
	switch {
	case q.isOutage():
		f.Means = "no job has succeeded in the last few seconds, so a dependency of the consumers is probably down. The jobs are kept and retried"
	case q.retrying() >= outageJobsMin:
		f.Means = "other jobs succeed, so the cause is probably in these jobs (poison messages) or in a dependency that only they need. The jobs are kept and retried"
	default:
		f.Means = "when only a few jobs fail, the cause is usually in the job itself (a poison message), unless the error names a dependency. Other jobs are not blocked"
	}
	// The jobs wait in the queue itself, in retry queues, or in both.
	here, elsewhere, most := q.retrying(), "", 0
	for _, place := range q.WaitingIn {
		if place.State == "retrying" {
			if here -= place.Messages; place.Messages > most {
				elsewhere, most = place.Queue, place.Messages
			}
		}
	}
	if most > here {
		return f.withCommand("look at the jobs and fix the cause", d.command("message list", q.VHost, []string{elsewhere}))
	}
	state := "--state retrying"
	if q.Retrying == nil { // Earlier versions do not know that state.
		state = "--state delayed"
	}
	return f.withCommand("look at the jobs and fix the cause", d.command("message list", q.VHost, []string{q.Name}, state))
}

func (q *queueHealth) isOutage() bool { return q.retrying() >= outageJobsMin && !q.succeeds() }

// lastError returns the latest failure reason. Earlier versions have it only in the explanation.
func (q *queueHealth) lastError() string {
	if q.Retrying != nil {
		return q.LastError
	}
	_, last, _ := strings.Cut(q.Why, "; last error: ")
	return last
}

// diagnoseBacklog reports why a queue's messages wait. It returns an empty finding if they wait by
// design, or not for long.
func (d *doctorRun) diagnoseBacklog(q *queueHealth) finding {
	switch {
	case q.Paused:
		return finding{
			Code: "paused", What: fmt.Sprintf("queue %s is paused (%s)", q.label(), q.readyText()), Means: "messages are kept but not delivered",
		}.withCommand("resume the queue", d.command("queue resume", q.VHost, []string{q.Name}))
	case q.Backlog == "scheduled" || q.Backlog == "kept" || q.Backlog == "limited" || strings.HasPrefix(q.Name, "triagemq.") || importer.IsJournal(q.Name):
		return finding{}
	case q.Backlog == "no_consumer" && q.Unacked > 0:
		q.Why = "its workers poll with basic.get, and have finished no job in the last few seconds"
		return d.diagnoseStuck(q)
	case q.Backlog == "no_consumer":
		return d.diagnoseNoConsumer(q)
	case q.Backlog == "stuck":
		return d.diagnoseStuck(q)
	case q.Backlog == "failing" || q.Backlog == "retrying" || q.isOutage():
		return finding{} // more consumers would not help
	}
	return q.diagnoseLoad()
}

func (d *doctorRun) diagnoseNoConsumer(q *queueHealth) finding {
	growing := q.Growth.Rate > 0
	// Earlier versions do not recognize a user's own dead-letter queue.
	keepsDeadLetters := q.Retrying == nil && d.holdsDeadLetters[[2]string{q.VHost, q.Name}]
	if late := q.hasWaited(backlogWarningAge) || growing && q.hasWaited(growthWarningAge); !late || keepsDeadLetters {
		return finding{}
	}
	backlog := q.readyText()
	if growing {
		backlog += fmt.Sprintf(", growing by %.1f per second", q.Growth.Rate)
	}
	f := finding{
		Code: "no_consumer", What: fmt.Sprintf("queue %s has no consumers (%s)", q.label(), backlog), Means: "messages are kept but not processed",
	}.withCommand("start its consumers. To see which messages are waiting, run", d.command("message list", q.VHost, []string{q.Name}))
	if !growing && q.hasWaited(abandonedAge) {
		return f.withCommand("if the queue and its messages are no longer needed, delete it", d.command("queue delete", q.VHost, []string{q.Name}))
	}
	return f
}

// diagnoseStuck looks at a queue whose consumers have stopped acknowledging. The broker cannot tell
// a stuck consumer from a long job, so this is a problem only if other messages have to wait.
func (d *doctorRun) diagnoseStuck(q *queueHealth) finding {
	if q.Ready > q.Limited && !q.hasWaited(backlogWarningAge) {
		return finding{}
	}
	longest := d.longestUnacked(q)
	if longest != nil && longest.HeldSeconds < backlogWarningAge.Seconds() {
		return q.diagnoseLoad() // the jobs take longer than the interval of the rates
	}
	f := finding{
		Code: "stuck", What: fmt.Sprintf("queue %s is stalled (%s): %s", q.label(), q.readyText(), q.Why), Means: "messages are waiting for consumers that are stuck or very slow",
	}
	if q.Ready == 0 && q.Unacked <= max(q.Consumers, 1) {
		f = finding{
			Code: codeLongJob, What: fmt.Sprintf("queue %s has %s and no recent acknowledgement", q.label(), output.Count(q.Unacked, "unacked message")),
			Means: "no other messages are waiting. This is normal for long jobs; otherwise the consumer is stuck",
		}
	}
	f = f.withCommand("see which messages the consumers hold", d.command("message list", q.VHost, []string{q.Name}, "--state unacked"))
	if longest == nil || longest.ConsumerTag == "" {
		return f
	}
	f.What += fmt.Sprintf("; consumer %s has held a message for %s", output.OneLine(longest.ConsumerTag, 100), output.Seconds(&longest.HeldSeconds))
	return f.withCommand("if that consumer is stuck, restart it, or cancel it and requeue its messages", d.command("consumer release", q.VHost, []string{q.Name, longest.ConsumerTag}))
}

// diagnoseLoad looks at a queue whose consumers work.
func (q *queueHealth) diagnoseLoad() finding {
	switch {
	case q.Ready <= q.Limited: // more consumers would not help
	case q.Growth.Rate < 0:
		drain := float64(q.Ready-q.Limited) / -q.Growth.Rate
		if drain >= backlogWarningAge.Seconds() && q.hasWaited(growthWarningAge) {
			return finding{
				Code: "spike", What: fmt.Sprintf("queue %s is working off a spike (%s), which shrinks by %.1f per second", q.label(), q.readyText(), -q.Growth.Rate),
				Means: fmt.Sprintf("the consumers are working, and will catch up in about %s", output.Seconds(&drain)), Do: "wait, or start more consumers to catch up sooner",
			}
		}
	case q.Backlog == "slow" && q.hasWaited(backlogWarningAge):
		return finding{Code: "slow", What: fmt.Sprintf("queue %s is growing (%s): %s", q.label(), q.readyText(), q.Why), Means: "messages wait longer and longer", Do: "start more consumers"}
	case q.hasWaited(backlogWarningAge):
		return finding{
			Code: "slow", What: fmt.Sprintf("queue %s has a backlog that is not shrinking (%s)", q.label(), q.readyText()), Means: "the consumers are too slow to catch up", Do: "start more consumers",
		}
	}
	return finding{}
}

// hasWaited reports whether the oldest ready message has at least the given age.
func (q *queueHealth) hasWaited(age time.Duration) bool { return q.Oldest >= age.Seconds() }

func (q *queueHealth) label() string { return queueLabel(q.VHost, q.Name) }

// queueLabel names a queue in a sentence, with its virtual host unless that is the default one.
func queueLabel(vhost, name string) string {
	if vhost == "/" {
		return output.OneLine(name, 100)
	}
	return output.OneLine(name, 100) + " in virtual host " + output.OneLine(vhost, 100)
}

func (q *queueHealth) readyText() string {
	if q.Ready == 0 {
		return "no ready messages"
	}
	if q.Limited > 0 {
		return fmt.Sprintf("%s ready, %d of them held back by order or a limit", output.Messages(q.Ready), q.Limited)
	}
	return fmt.Sprintf("%s ready, oldest %s", output.Messages(q.Ready), output.Seconds(&q.Oldest))
}

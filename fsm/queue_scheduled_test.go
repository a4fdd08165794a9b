package fsm

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// scheduledWays has the ways in which the job "a" waits in "q" for five seconds.
var scheduledWays = map[string]batchStep{
	"x-run-in":  applyStep(jobWithHeaders("q", "a", content.HeaderRunIn, int32(5000))),
	"SQS delay": applyStep(sendWithDelay(jobFor("q", "a"), 5000)),
	"due-from": func(d *batchDriver) {
		d.setQueuePolicy("q", arguments.PolicyDueFrom, "header:when")
		d.apply(jobWithHeaders("q", "a", "when", time.UnixMilli(d.nowMillis+5000).UTC().Format("2006-01-02 15:04:05 MST")))
	},
	"debounce": func(d *batchDriver) {
		d.debounce(5000, 0)
		d.apply(jobWithHeaders("q", "a", content.HeaderDebounceID, "x"))
	},
}

func TestQueueTTLStartsWhenAJobIsDue(t *testing.T) {
	for name, schedule := range scheduledWays {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t, "x-message-ttl", int32(1000))
			schedule(d)
			d.advance(4999)
			d.wantQueue("q", "a waits")
			d.advance(60_000) // No entry was applied at the due time.
			d.advance(999)
			d.wantQueue("q", "a")
			d.advance(1)
			d.wantQueue("q", "")
		})
	}
}

func TestScheduledJobReachesAWaitingConsumerWithATTLOfZero(t *testing.T) {
	d := newNewestBatchDriver(t, "x-message-ttl", int32(0))
	d.apply(consumeAll("q"))
	scheduledWays["x-run-in"](d)
	d.advance(5000)
	d.requireCounts("q", 0, 1)
}

func expiringIn(expiration string, p *command.Publish) *command.Publish {
	properties, _ := content.DecodeProperties(p.Properties)
	properties.Has, properties.Expiration = properties.Has|content.HasExpiration, expiration
	p.Properties = properties.Append(nil)
	return p
}

func TestOwnExpirationRunsWhileAJobWaits(t *testing.T) {
	d := newNewestBatchDriver(t, "x-message-ttl", int32(1000))
	d.apply(expiringIn("3000", jobWithHeaders("q", "a", content.HeaderRunIn, int32(5000))),
		expiringIn("5500", jobWithHeaders("q", "b", content.HeaderRunIn, int32(5000))))
	d.advance(3000)
	d.wantQueue("q", "b waits")
	d.advance(2000)
	d.advance(500)
	d.wantQueue("q", "")
}

func TestJobScheduledAtLevel6OutlivesItsQueueTTL(t *testing.T) {
	d := newBatchDriver(t, "x-message-ttl", int32(1000))
	scheduledWays["x-run-in"](d)
	d.applyItems(command.AppendFeatureLevel(nil, feature.LimitsFromDueTime))
	d.advance(1000)
	d.advance(4000)
	d.wantQueue("q", "a")
	d.advance(1000)
	d.wantQueue("q", "")
}

func TestDueFromDoesNotLengthenADelayQueue(t *testing.T) {
	for queue, want := range map[string]string{"celery_delayed_0": "", "declared": "", "unused": "a waits"} {
		d := newNewestBatchDriver(t)
		d.nowMillis = 1_800_000_000_000
		d.declare(queue, deadLettersTo("q", "x-message-ttl", int32(1000)))
		policy := []any{arguments.PolicyDueFrom, "header:when"}
		if queue == "declared" {
			policy = append(policy, arguments.PolicyDelayQueue, true)
		}
		d.setQueuePolicy(queue, policy...)
		d.apply(jobWithHeaders(queue, "a", "when", d.nowMillis+5000))
		d.advance(1000)
		d.wantQueue(queue, want)
	}
}

func TestUndoIntoAnOrderedQueueKeepsTheAgeFromTheDueTime(t *testing.T) {
	d := newNewestBatchDriver(t, orderedByRoutingKey()...)
	d.apply(attributeChange("q", AttributeRetention, "60"), jobWithHeaders("q", "a", content.HeaderRunIn, int64(dayMillis)))
	d.advance(dayMillis)
	d.editFirst("q", "q")
	d.wantQueue("q", "edited")
	d.moveFirst(DeletedQueue, command.WayBack, "")
	d.advance(59_999)
	d.wantQueue("q", "a")
	d.advance(1)
	d.wantQueue("q", "")
}

func TestRetentionStartsWhenAJobIsDue(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(attributeChange("q", AttributeRetention, "60"), jobWithHeaders("q", "reminder", content.HeaderRunIn, int64(30*dayMillis)))
	d.advance(30*dayMillis - 30_000)
	if got := d.messages("q")[0].ExpiryMillis(); got != 0 {
		t.Errorf("ExpiryMillis() = %d before the job is due, want 0", got)
	}
	d.apply(jobFor("q", "ordinary"))
	d.advance(30_000)
	d.wantQueue("q", "reminder, ordinary")
	d.advance(31_000)
	d.wantQueue("q", "reminder")
	d.advance(28_999)
	d.wantQueue("q", "reminder")
	d.advance(1)
	d.wantQueue("q", "")
}

func TestRedrivenJobKeepsTheAgeFromItsDueTime(t *testing.T) {
	d := newNewestBatchDriver(t)
	d.apply(attributeChange("done", AttributeRetention, "60"), attributeChange("q", AttributeDeadLetterQueue, "done", AttributeMaxReceives, "1"))
	d.apply(jobWithHeaders("q", "a", content.HeaderRunIn, int64(dayMillis)))
	d.advance(dayMillis)
	for range 2 {
		d.apply(&command.Receive{Ref: driverSession, Queue: "q", Messages: 1})
		d.advance(1000)
	}
	d.wantQueue("done", "a")
	d.advance(58_000)
	d.wantQueue("done", "")
}

func TestQueueWithAScheduledJobDoesNotExpire(t *testing.T) {
	d := newNewestBatchDriver(t, "x-expires", int32(1000))
	scheduledWays["x-run-in"](d)
	d.advance(1000)
	d.advance(4000)
	d.advance(999)
	d.wantQueue("q", "a")
	d.advance(1)
	if d.state.QueueSerial("/", "q") != 0 {
		t.Error("the queue still exists a whole period after its job was due")
	}
}

func TestRunNowUpdatesTheDueHeaders(t *testing.T) {
	const later = "2030-01-31T09:00:00Z"
	headers := []any{content.HeaderRunAt, int64(1_900_000_000_000), "when", later, headerETA, later, "other", later}
	for name, from := range map[string]string{"queue": "q", "delayed exchange": DelayedPrefix + "later"} {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t)
			d.nowMillis = 1_800_000_000_000
			d.setQueuePolicy("q", arguments.PolicyDueFrom, "header:when")
			d.delayTo("q")
			task := celeryTask("t", 0, append(headers, headerDelay, int32(1000))...)
			if from != "q" {
				task.Exchange = []byte("later")
			}
			d.apply(task)
			d.moveFirst(from, command.WayNow, "")
			d.wantQueue("q", "t0")
			p, _ := content.DecodeProperties(d.messages("q")[0].Properties)
			const now = "2027-01-15T08:00:00+00:00"
			for name, want := range map[string]any{content.HeaderRunAt: d.nowMillis, "when": now, headerETA: now, "other": later} {
				if got, _ := p.Headers.Get(name); got != want {
					t.Errorf("header %s = %v, want %v", name, got, want)
				}
			}
		})
	}
}

func TestLimitsStartWhenAScheduledJobStopsHoldingUpItsKey(t *testing.T) {
	for name, limit := range map[string]batchStep{
		"TTL":       policyStep("q", "message-ttl", int32(60_000)),
		"retention": applyStep(attributeChange("q", AttributeRetention, "60")),
	} {
		t.Run(name, func(t *testing.T) {
			d := newNewestBatchDriver(t, orderedByRoutingKey()...)
			limit(d)
			d.apply(jobWithHeaders("q", "a", content.HeaderRunIn, int64(dayMillis)), jobFor("q", "b"),
				jobWithHeaders("q", "c", content.HeaderRunIn, int32(1000)), jobFor("q", "d"))
			d.advance(1000)
			d.advance(dayMillis - 1000)
			d.advance(59_999)
			d.wantQueue("q", "a, b, c, d")
			d.advance(1)
			d.wantQueue("q", "")
		})
	}
}

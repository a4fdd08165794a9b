package findings

import (
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file has the findings about single keys. A FIFO group of SQS is a key.

// checkPausedKeys reports the keys that a rule pauses and that have messages, and whether it did.
func (c *queueCheck) checkPausedKeys() bool {
	keys, b := c.work.PausedKeys, c.depth()
	if len(keys) == 0 {
		return false
	}
	var names []string
	waiting, count := 0, len(keys)
	for i, key := range keys {
		waiting += key.Ready
		if i < pausedKeysShownMax {
			names = append(names, shorten(string(key.Text), nameRunesMax))
		}
	}
	c.report(PausedKeys, Warning, "paused keys", 0, func(d *Description) {
		d.summarize("%s has %s", b.Object, phrase.Count(count, "paused key"))
		if d.mayRead {
			d.Summary += ": " + strings.Join(names, ", ")
		}
		d.Summary += fmt.Sprintf(" (%s waiting)", messages(waiting))
		d.Impact = "messages with these keys, or in these SQS message groups, are kept but not delivered"
		d.suggest("remove concurrency 0 from their rules in key-rules. To see which policy sets the rules, run",
			b.command("queue show"))
		d.suggest("to see how many messages wait for each key, run", b.command("queue keys"))
		d.privateFact("keys", strings.Join(names, ", "))
		d.fact("waiting", waiting)
	})
	return true
}

const pausedKeysShownMax = 10

// blockedKey is a key whose blocker has held it back for too long.
type blockedKey struct {
	fsm.Blocker
	sinceMillis int64
}

// checkBlockedKeys reports the key that has been blocked for longest, and whether it did.
func (c *queueCheck) checkBlockedKeys() bool {
	defer c.memory.blockers.endRound()
	var worst blockedKey
	blocked, behind := map[store.KeyID]bool{}, 0
	for _, blocker := range c.work.Blockers {
		sinceMillis, isLate := c.blockedSince(&blocker.Job)
		if !isLate || blocked[blocker.Key.ID] {
			continue
		}
		blocked[blocker.Key.ID] = true
		behind += blocker.Behind
		if worst.sinceMillis == 0 || sinceMillis < worst.sinceMillis {
			worst = blockedKey{blocker, sinceMillis}
		}
	}
	if len(blocked) == 0 {
		return false
	}
	object, age, keys, lastError := c.object, c.age(worst.sinceMillis), len(blocked), c.Failure
	c.report(KeyBlocked, Warning, "key blocked", worst.sinceMillis, func(d *Description) {
		worst.describe(d, object, age)
		if keys > 1 {
			d.Impact += fmt.Sprintf(". At least %d keys are blocked, with %s behind them", keys, messages(behind))
		}
		if worst.Job.Failures > 0 {
			d.addLastError(lastError)
		}
		d.suggest("to see all keys, run", object.command("queue keys"))
		d.fact("blocked_keys_at_least", keys)
	})
	return true
}

// blockedSince returns when a job began to block its key, and whether that is too long ago.
func (c *queueCheck) blockedSince(job *fsm.JobView) (millis int64, isLate bool) {
	if job.Failures == 0 {
		return job.HeldMillis, c.isHung(job)
	}
	// The state has the time of the first attempt only for a lease.
	first := c.memory.blockers.of(job.ID)
	if *first == 0 {
		*first = c.now.UnixMilli()
	}
	for _, earlier := range []int64{job.FirstReceivedMillis, job.HeldMillis} {
		if earlier != 0 {
			*first = min(*first, earlier)
		}
	}
	return *first, c.age(*first) >= c.hungAfter()
}

func (k blockedKey) describe(d *Description, queue Object, age time.Duration) {
	job, id, noun := k.Job, k.Job.ID.Text(), "key"
	if job.ReceivedMillis != 0 {
		noun = "message group"
	}
	cause := "has not been acknowledged"
	switch {
	case job.ReceivedMillis != 0:
		cause = "has been received but not deleted"
	case job.Failures > 0:
		cause = "has failed " + phrase.Count(job.Failures, "time")
	case job.Consumer != "":
		cause = "consumer " + job.Consumer + " has not acknowledged"
	}
	d.summarize("%s of %s has been blocked for %s by message %s, which %s (%s behind it)",
		d.named(noun, string(k.Key.Text)), queue, phrase.Duration(age), id, cause, messages(k.Behind))
	d.Impact = "the later messages of that " + noun + " wait until this one has finished, so more consumers " +
		"would not help"
	d.suggest("look at the message", queue.command("message show", id))
	switch {
	case job.Failures > 0:
		d.advise("fix the cause of its failure. You can also delete the message, or edit it without changing its key")
		if job.ReceivedMillis != 0 || job.HeldMillis != 0 {
			d.suggest("a message cannot be deleted or edited while a worker has it. Pause the queue, wait until the "+
				"worker returns the message or its visibility timeout ends, and resume the queue afterward",
				queue.command("queue pause"))
		}
	case job.Consumer != "":
		d.suggest("if the consumer is stuck, restart it, or cancel it and requeue its messages",
			queue.command("consumer release", job.Consumer))
	default:
		d.advise("if its worker is stuck, restart the worker")
	}
	d.privateFact("key", string(k.Key.Text))
	d.fact("message_id", id)
	d.fact("behind", k.Behind)
	d.fact("failures", job.Failures)
	d.fact("blocked_seconds", seconds(age))
	if job.Consumer != "" {
		d.fact("consumer_tag", job.Consumer)
	}
}

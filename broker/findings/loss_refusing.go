package findings

import (
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// refusingLinger is how long after a refusal a queue counts as overloaded. Its backlog cannot grow,
// so its trend alone would often look healthy.
const refusingLinger = time.Minute

func isRefusing(q *fsm.QueueDetail, now time.Time) bool {
	return q.Ready > 0 && now.Sub(time.UnixMilli(q.RefusedMillis)) < refusingLinger
}

const refusedImpact = "these messages are not stored. Their publishers get an error or a nack, and have to send them again"

// readFullness sets isFull. The finding outlasts its cause by minutes, so only the state can
// justify the present tense.
func (c *lossCheck) readFullness(node Node) {
	if c.Cause == fsm.LossQueueFull {
		node.View(func(s *fsm.State) { c.isFull = s.IsFull(c.VHost, c.Target) })
	}
}

// refusing returns the finding for refused publishes. A cause that only a newer node knows counts
// as a limit.
func (c *lossCheck) refusing() *Finding {
	f := &Finding{Code: Refusing, Severity: Warning, Label: "refused publishes"}
	if c.isFull {
		f.Label = "refusing publishes"
	}
	var explain func(d *Description, object Object)
	switch c.Cause {
	case fsm.LossQueueFull:
		f.Object, f.Part = c.objectOf(KindQueue)
		f.blames, explain = c.Target, c.explainFullQueue
	case fsm.LossInvalidBatch:
		f.Object, f.Part = c.objectOf(KindStream)
		explain = c.explainInvalidBatch
	case fsm.LossQuota:
		f.Object, f.Part, explain = vhostObject(c.VHost), c.Target, c.explainQuota
	default:
		f.Object, f.Part, explain = vhostObject(c.VHost), string(c.Cause), c.explainLimit
	}
	object := f.Object
	f.describe = func(d *Description) {
		d.Impact = refusedImpact
		explain(d, object)
		c.addRoutingKey(d)
		c.addEvidence(d)
	}
	return f
}

// addReason appends the text of the last refusal, which may quote a message, to the summary.
func (c *lossCheck) addReason(d *Description) {
	if d.mayRead && c.Reason != "" {
		d.Summary += "; last refusal: " + shorten(c.Reason, errorRunesMax)
	}
}

func (c *lossCheck) explainFullQueue(d *Description, object Object) {
	d.Impact = "these messages are not in the queue. A publisher that uses neither confirms nor transactions does not notice"
	if object.Kind == KindVHost {
		d.summarize("further queues of %s were full, and refused %s %s", object, c.countText(), c.timeText())
		d.suggest("start more consumers, or raise the limits. To see the queues, run", listIn(c.VHost, "queue list"))
		return
	}
	remedy := "drain the queue faster, or raise the limit. To see its limits, run"
	if c.isFull {
		d.summarize("%s is at a limit, and refused %s %s", object, c.countText(), c.timeText())
	} else {
		d.summarize("%s refused %s %s", object, c.countText(), c.timeText())
		remedy = "if this happens again, " + remedy
	}
	if limit := describeQueueLimit(c.Limit); limit != "" && d.mayRead {
		d.Summary += "; the limit was " + limit
	}
	d.suggest(remedy, object.command("queue show"))
	if c.Reason != "" {
		d.privateFact("last_refusal", shorten(c.Reason, errorRunesMax))
	}
}

// describeQueueLimit returns a text such as "max-length 20", or "" if the limit is not known. The
// refusal itself is in the present tense, which may no longer be true.
func describeQueueLimit(limit fsm.QueueLimit) string {
	switch limit.Kind {
	case fsm.QueueLimitIDs:
		return "the number of IDs for deduplication"
	case fsm.QueueLimitKeyLength:
		return fmt.Sprint("key-max-length ", limit.Messages)
	case fsm.QueueLimitLength:
		var settings []string
		if limit.Messages >= 0 {
			settings = append(settings, fmt.Sprint("max-length ", limit.Messages))
		}
		if limit.Bytes >= 0 {
			settings = append(settings, fmt.Sprint("max-length-bytes ", limit.Bytes))
		}
		return strings.Join(settings, " or ")
	}
	return ""
}

func (c *lossCheck) explainInvalidBatch(d *Description, object Object) {
	d.summarize("%s refused %s of Kafka producers %s", object, c.countText(), c.timeText())
	d.advise("correct the producer, or change the setting that the refusal names")
	if object.Kind == KindStream {
		c.addReason(d)
	}
}

func (c *lossCheck) explainQuota(d *Description, vhost Object) {
	d.summarize("the quota %s of %s refused %s %s", c.Target, vhost, c.countText(), c.timeText())
	d.suggest("if the publishers need more, an administrator can raise the quota",
		&Command{Name: "vhost quota set", Args: []string{vhost.Name, c.Target, "VALUE"}})
}

func (c *lossCheck) explainLimit(d *Description, vhost Object) {
	d.summarize("a limit of %s refused %s %s", vhost, c.countText(), c.timeText())
	c.addReason(d)
	d.advise("look for the refusal in the publisher's log, and stay within the limit that it names")
}

// addToQuotaFinding adds the count to the description of a finding about the same quota.
func (c *lossCheck) addToQuotaFinding(d *Description) {
	d.Summary += "; it refused " + c.countText() + " " + c.timeText()
	d.fact("refused", c.Messages)
	d.fact("last_refused_at", time.UnixMilli(c.LastMillis).UTC().Format(time.RFC3339))
}

// takeRefusals returns the refusals by a quota, or nil. They then get no finding of their own.
func (w *workRound) takeRefusals(vhost, quota string) *lossCheck {
	for _, s := range w.losses {
		if s.Cause == fsm.LossQuota && s.VHost == vhost && s.Target == quota {
			w.countedByQuota[s.Subject] = true
			return &lossCheck{Series: s, now: w.now}
		}
	}
	return nil
}

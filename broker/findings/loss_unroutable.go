package findings

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm"
)

// LossSeverity returns the severity of lost publishes. A name that does not exist is a warning. An
// exchange that has no binding for a message is a note, because publish/subscribe drops messages by
// design. So is a reply to a client that has gone.
func LossSeverity(cause fsm.LossCause) Severity {
	if cause == fsm.LossNoBinding || cause == fsm.LossNoReplyQueue {
		return Info
	}
	return Warning
}

const unroutableImpact = "these messages are not stored. An AMQP publisher does not notice unless it sets the mandatory flag"

// unroutable returns the finding for unroutable publishes, or nil if the series is of refusals.
func (c *lossCheck) unroutable() *Finding {
	f := &Finding{Code: Unroutable, Severity: LossSeverity(c.Cause), Label: "unroutable"}
	f.Object, f.Part = c.objectOf(KindExchange)
	object := f.Object
	var explain func(d *Description)
	switch c.Cause {
	case fsm.LossNoQueue:
		explain = func(d *Description) { c.explainMissing(d, "queue", "queue list") }
	case fsm.LossNoTopic:
		explain = func(d *Description) { c.explainMissing(d, "topic", "stream list") }
	case fsm.LossNoExchange:
		explain = func(d *Description) { c.explainMissing(d, "exchange", "exchange list") }
	case fsm.LossNoReplyQueue:
		explain = c.explainReplies
	case fsm.LossNoBinding:
		explain = func(d *Description) { c.explainNoBinding(d, object) }
	default:
		return nil
	}
	f.describe = func(d *Description) {
		d.Impact = unroutableImpact
		explain(d)
		c.addEvidence(d)
	}
	return f
}

// inVHost returns the words that name the virtual host, unless that is the default one.
func (c *lossCheck) inVHost() string {
	if c.VHost == "/" {
		return ""
	}
	return " in virtual host " + c.VHost
}

// explainMissing describes publishes to a queue, a topic or an exchange that does not exist.
func (c *lossCheck) explainMissing(d *Description, noun, listCommand string) {
	d.summarize("%s%s reached no queue %s, because ", c.countText(), c.inVHost(), c.timeText())
	remedy := "correct the name in the publisher, or create the " + noun
	if d.mayRead {
		d.Summary += c.missingText(noun)
	} else {
		d.Summary += "the " + noun + " did not exist"
	}
	switch {
	case d.mayRead && c.existsNow:
		remedy = "declare the " + noun + " before you publish to it"
	case d.mayRead && c.Cause == fsm.LossNoQueue && c.mainName() == "":
		remedy = "set the routing key to the name of a queue, or name an exchange"
	}
	if c.Cause != fsm.LossNoQueue {
		d.Impact = "these messages are not stored. Their publishers get an error"
	}
	d.suggest(remedy+", and publish the messages again. To see the names, run", listIn(c.VHost, listCommand))
}

// missingText says which names did not exist.
func (c *lossCheck) missingText(noun string) string {
	last, _ := c.MissingName()
	switch {
	case c.hasCommonest():
		text := fmt.Sprintf("the %s did not exist; at least %d were for %s%s",
			noun, c.Commonest.Messages, c.destination(noun, c.Commonest.Name), c.hint())
		if last != c.Commonest.Name {
			text += ", and the last one was for " + c.destination(noun, last)
		}
		return text
	case c.HasOthers:
		return "the " + noun + " did not exist; the last one was for " + c.destination(noun, last) + c.hint()
	case last == "" && c.Cause == fsm.LossNoQueue:
		return "the default exchange needs the name of a queue as the routing key, and that was empty"
	}
	return c.destination(noun, last) + " did not exist" + c.hint()
}

func (c *lossCheck) destination(noun, name string) string {
	switch {
	case name != "":
		return noun + " " + shorten(name, nameRunesMax)
	case c.Cause == fsm.LossNoQueue:
		return "the default exchange with an empty routing key"
	}
	return "the " + noun + " with an empty name"
}

// hint returns a remark about mainName, or "".
func (c *lossCheck) hint() string {
	switch {
	case c.nearest != "":
		return " (did you mean " + shorten(c.nearest, nameRunesMax) + "?)"
	case c.existsNow:
		return " (it exists now)"
	}
	return ""
}

func (c *lossCheck) explainReplies(d *Description) {
	d.summarize("%s%s reached no queue %s, because a queue with a generated name no longer existed",
		c.countText(), c.inVHost(), c.timeText())
	c.addRoutingKey(d)
	d.Impact = "these messages are not stored. This is normal for replies to clients that have gone"
	d.advise("if clients miss their replies, check that they stay connected for long enough")
}

func (c *lossCheck) explainNoBinding(d *Description, object Object) {
	subject := object.String()
	if object.Kind == KindVHost {
		subject = "further exchanges of " + subject
	}
	d.summarize("%s had no queue for %s %s", subject, c.countText(), c.timeText())
	c.addRoutingKey(d)
	d.Impact = "these messages are not stored. This is normal for events that nobody subscribes to"
	d.suggest("if they are needed, bind a queue or correct the routing key. To see the bindings, run",
		listIn(c.VHost, "binding list"))
}

package findings

import "github.com/triagemq/triagemq/fsm"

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
		explain = func(d *Description) { c.explainMissing(d, "queue", c.RoutingKey, "queue list") }
	case fsm.LossNoTopic:
		explain = func(d *Description) { c.explainMissing(d, "topic", c.RoutingKey, "stream list") }
	case fsm.LossNoExchange:
		explain = func(d *Description) { c.explainMissing(d, "exchange", c.Exchange, "exchange list") }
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
func (c *lossCheck) explainMissing(d *Description, noun, name, listCommand string) {
	d.summarize("%s%s reached no queue %s, because ", c.countText(), c.inVHost(), c.timeText())
	switch {
	case !d.mayRead || name == "":
		d.Summary += "the " + noun + " did not exist"
	case c.HasOthers:
		d.Summary += "the " + noun + " did not exist; the last one was for " + d.named(noun, name)
	default:
		d.Summary += d.named(noun, name) + " did not exist"
	}
	remedy := "correct the name in the publisher, or create the " + noun
	switch {
	case d.mayRead && c.nearest != "":
		d.Summary += " (did you mean " + shorten(c.nearest, nameRunesMax) + "?)"
	case d.mayRead && c.existsNow:
		d.Summary += " (it exists now)"
		remedy = "declare the " + noun + " before you publish to it"
	}
	if c.Cause != fsm.LossNoQueue {
		d.Impact = "these messages are not stored. Their publishers get an error"
	}
	d.suggest(remedy+", and publish the messages again. To see the names, run", listIn(c.VHost, listCommand))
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

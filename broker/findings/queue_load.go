package findings

import (
	"cmp"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// This file has the findings about a late backlog whose workers are working.

// A spike that drains is reported only if it is old, and its end is still far away.
const (
	spikeAgeMin   = 15 * time.Minute
	spikeDrainMin = time.Hour
)

// checkLoad reports a backlog that will not go away by itself.
func (c *queueCheck) checkLoad() {
	b := c.depth()
	flow, overloaded := c.memory.backlog.backlogChange(b.oldest, c.was(Slow, LimitTooLow))
	overloaded = overloaded || isRefusing(c.QueueDetail, c.now)
	switch {
	case c.waitsForWorkers() && overloaded:
		c.addSlow(flow)
	case c.waitsForWorkers():
		c.checkSpike(flow)
	case c.Ready > c.Limited && !c.hasWorkers(): // The limit is not what holds the queue back.
	case c.Limited > 0 && overloaded && (flow.level > max(flow.arrived/20, 1) || c.was(LimitTooLow)):
		c.addLimitTooLow(flow)
	}
}

func addFlowEvidence(d *Description, flow change) {
	d.fact("in_per_second", rounded(flow.arrivals()))
	d.fact("out_per_second", rounded(flow.departures()))
	d.fact("window_seconds", seconds(flow.span))
}

func (c *queueCheck) addSlow(flow change) {
	b, isSingle, isOutranked := c.depth(), c.ActiveConsumer != "", c.work.IsOutranked
	refuses := isRefusing(c.QueueDetail, c.now)
	c.report(Slow, Warning, "falling behind", c.work.OldestMillis, func(d *Description) {
		state := "is growing"
		d.Impact = "messages wait longer and longer"
		if flow.level <= 0 {
			state, d.Impact = "has a backlog that is not shrinking", "the consumers are too slow to catch up"
		}
		d.summarize("%s %s (%s): %s", b.Object, state, b.readyText(), flowText(flow))
		if refuses {
			d.summarize("the consumers of %s are too slow for its publishers (%s): they finish %s",
				b.Object, b.readyText(), rate(flow.departures()))
			d.Impact = "the queue stays full"
		}
		if isOutranked {
			d.Impact += ". The oldest messages wait behind newer ones that have a higher priority"
		}
		if isSingle {
			d.advise("make the consumer faster. The queue has a single active consumer, so more would not help")
		} else {
			d.advise("start more consumers")
		}
		addFlowEvidence(d, flow)
		b.addEvidence(d)
	})
}

func (c *queueCheck) checkSpike(flow change) {
	b, drainMin := c.depth(), spikeDrainMin
	if c.was(Spike) {
		drainMin /= 2
	}
	left := timeToCover(float64(c.Ready-c.Limited), -flow.growth())
	if b.oldest < spikeAgeMin || left < drainMin || left == forever && !c.was(Spike) {
		return
	}
	c.report(Spike, Warning, "catching up slowly", c.work.OldestMillis, func(d *Description) {
		d.summarize("%s is working off a spike slowly (%s): %s", b.Object, b.readyText(), flowText(flow))
		d.Impact = "the consumers are working, but new messages wait for a long time"
		if left != forever {
			d.Impact += ". They will catch up in about " + roughly(left)
			d.fact("seconds_left", seconds(left))
		}
		d.advise("wait, or start more consumers to catch up sooner")
		addFlowEvidence(d, flow)
		b.addEvidence(d)
	})
}

// bindingLimit returns the name and the value of the setting that holds the oldest message back. If
// that message happens to be deliverable, it returns the first limit that the queue has.
func (c *queueCheck) bindingLimit() (name, value string) {
	key := &c.work.OldestKey
	switch c.work.OldestWait {
	case fsm.WaitsForKeyRate:
		return "key-rate", key.Rate
	case fsm.WaitsForKeyConcurrency:
		return "key-concurrency", fmt.Sprint(key.Concurrency)
	case fsm.WaitsForQueueRate:
		name = "rate"
	case fsm.WaitsForQueueConcurrency:
		name = "concurrency"
	}
	for _, candidate := range []string{name, "key-ordered", "rate", "key-rate", "concurrency", "key-concurrency"} {
		setting, has := c.Scheduling.Settings.Get(candidate)
		if has {
			return candidate, fmt.Sprint(setting)
		}
	}
	return "key-rules", cmp.Or(key.Rate, fmt.Sprint(key.Concurrency))
}

func (c *queueCheck) addLimitTooLow(flow change) {
	b, key, keyReady := c.depth(), string(c.work.OldestKey.Text), c.work.OldestKey.Ready
	name, value := c.bindingLimit()
	hasRules := c.Scheduling.RuleCount() > 0
	c.report(LimitTooLow, Warning, "limit too low", c.work.OldestMillis, func(d *Description) {
		limit := "its " + name + " limit of " + value
		remedy, command := "publish less, or raise the limit", b.set(name, "VALUE")
		switch name {
		case "key-rate", "key-concurrency":
			if hasRules { // A rule for the key would replace the limit that the flag sets.
				remedy = "publish less, or raise the limit, which may come from key-rules. To see the queue's settings, run"
				command = b.command("queue show")
			}
		case "key-rules":
			remedy, command = "raise key-rules, or publish less. To see what sets the rules, run", b.command("queue show")
		case "key-ordered":
			limit, command = "the order of its keys", b.command("queue show")
			remedy = "make the jobs faster, or spread them over more keys. To see the queue's settings, run"
		}
		d.summarize("%s gets messages faster than %s allows (%s): %s", b.Object, limit, b.readyText(), flowText(flow))
		d.Impact = "the backlog can only grow, and more consumers would not help"
		if name != "rate" && name != "concurrency" {
			d.Impact += fmt.Sprintf(". The oldest message belongs to %s, which has %s waiting",
				d.named("key", key), messages(keyReady))
			d.privateFact("key", key)
		}
		d.suggest(remedy, command)
		d.fact("limit", name)
		d.fact("limit_value", value)
		addFlowEvidence(d, flow)
		b.addEvidence(d)
	})
}

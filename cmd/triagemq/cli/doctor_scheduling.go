package cli

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// schedulesLevel is the feature level from which a cluster can have schedules.
const schedulesLevel = 4

// checkSchedules reports the schedules whose last run failed, whose run is being held, or whose
// cron expression has a warning.
func (d *doctorRun) checkSchedules() error {
	if d.featureLevel < schedulesLevel {
		return nil
	}
	var all []scheduleInfo
	if err := d.Get(d.ctx, api.Path("schedules"), &all); err != nil {
		return fmt.Errorf("listing schedules: %w", err)
	}
	for _, s := range all {
		f := finding{VHost: s.VHost, Schedule: s.Name}
		switch label := queueLabel(s.VHost, s.Name); s.state() {
		case "failing":
			f.Code, f.What = "schedule_failing", fmt.Sprintf("schedule %s last ran %s", label, output.OneLine(s.lastRun(), 300))
			f.Means = "that run published no message, and it is not repeated"
			d.findings = append(d.findings, f.withCommand("check its destination and its owner", d.command("schedule show", s.VHost, []string{s.Name})).
				withCommand("fix the cause, then run the schedule manually", d.command("schedule run", s.VHost, []string{s.Name})))
		case "overdue":
			f.Code, f.What = "schedule_overdue", fmt.Sprintf("schedule %s is overdue", label)
			f.Means, f.Do = "its run waits until the cluster accepts messages again", "clear the memory or disk alarm"
			d.findings = append(d.findings, f)
		}
		for _, w := range s.Warnings {
			d.findings = append(d.findings, d.diagnoseCron(&s, w))
		}
	}
	return nil
}

// diagnoseUnusedSettings reports key settings that have no effect.
func (d *doctorRun) diagnoseUnusedSettings(q *queueHealth) finding {
	if len(q.Unused) == 0 {
		return finding{}
	}
	code := "unused_settings"
	if q.OperatorPolicy != "" { // it may cap the keys of all queues, including those that have none
		code = codeUnusedCap
	}
	return finding{
		Code: code, What: fmt.Sprintf("queue %s has settings without effect: %s", q.label(), strings.Join(q.Unused, ", ")),
		Means: "messages are delivered as if these settings did not exist",
	}.withCommand(unusedAdvice(q.Unused, q.Scheduling != nil && q.Scheduling.KeyFrom != "")+". To see the queue's arguments and policies, run", d.command("queue show", q.VHost, []string{q.Name}))
}

// diagnosePausedKeys reports the keys that a rule pauses. Only the object of a single queue has the
// rules. A failed request is no error, because the queue may have been deleted meanwhile.
func (d *doctorRun) diagnosePausedKeys(q *queueHealth) finding {
	if q.KeyRules == 0 || q.Limited == 0 {
		return finding{}
	}
	var detail struct{ Scheduling schedulingInfo }
	if d.ruleLookups++; d.ruleLookups > lookupsMax || d.Get(d.ctx, api.Path("queues", q.VHost, q.Name)+"?columns=scheduling", &detail) != nil {
		return finding{}
	}
	rules := detail.Scheduling.KeyRules
	paused := slices.DeleteFunc(slices.Sorted(maps.Keys(rules)), func(key string) bool { return rules[key].cell("concurrency") != "0" })
	if len(paused) == 0 {
		return finding{}
	}
	return finding{
		Code: "paused_keys", What: fmt.Sprintf("queue %s has %s: %s", q.label(), output.Count(len(paused), "paused key"), output.OneLine(strings.Join(paused, ", "), 200)),
		Means: "messages with these keys are kept but not delivered",
	}.withCommand("remove concurrency 0 from their rules in key-rules. To see how many messages wait, run", d.command("queue keys", q.VHost, []string{q.Name}))
}

// consumerHealth holds the fields of a consumer that doctor reads.
type consumerHealth struct {
	Tag      string `json:"consumer_tag"`
	Acks     bool   `json:"ack_required"`
	Prefetch int    `json:"prefetch_count"`
	Queue    struct{ Name, VHost string }
	Channel  struct{ Name string } `json:"channel_details"`
}

// checkConsumerSettings reports consumers whose settings defeat the keys or limits of their queue.
// It reports one consumer for each queue.
func (d *doctorRun) checkConsumerSettings(queues []queueHealth) error {
	unchecked := map[[2]string]*queueHealth{}
	for i := range queues {
		if q := &queues[i]; q.Scheduling != nil && q.Consumers > 0 {
			unchecked[[2]string{q.VHost, q.Name}] = q
		}
	}
	if len(unchecked) == 0 {
		return nil
	}
	var consumers []consumerHealth
	if err := d.Get(d.ctx, api.Path("consumers")+"?columns=consumer_tag,ack_required,prefetch_count,queue,channel_details.name", &consumers); err != nil {
		return fmt.Errorf("listing consumers: %w", err)
	}
	var channels []struct {
		Name     string
		Prefetch int `json:"global_prefetch_count"`
	}
	if err := d.Get(d.ctx, api.Path("channels")+"?columns=name,global_prefetch_count", &channels); err != nil {
		return fmt.Errorf("listing channels: %w", err)
	}
	// A channel that is hidden from the user may have a shared limit, so it does not count.
	unlimited := map[string]bool{}
	for _, ch := range channels {
		unlimited[ch.Name] = ch.Prefetch == 0
	}
	for _, c := range consumers {
		name := [2]string{c.Queue.VHost, c.Queue.Name}
		if q := unchecked[name]; q != nil {
			if f := q.diagnoseConsumer(&c, unlimited[c.Channel.Name]); f.Code != "" {
				f.VHost, f.Queue = q.VHost, q.Name
				d.findings = append(d.findings, f)
				delete(unchecked, name)
			}
		}
	}
	return nil
}

func (q *queueHealth) diagnoseConsumer(c *consumerHealth, channelIsUnlimited bool) finding {
	s, who := q.Scheduling, fmt.Sprintf("consumer %s of queue %s", output.OneLine(c.Tag, 100), q.label())
	needsAcks := s.KeyOrdered || s.KeyConcurrency > 0 || s.Concurrency > 0
	// A limit keeps the backlog in the queue, where the keys can take turns.
	needsPrefetch := s.KeyFrom != "" && !needsAcks && s.KeyRate == "" && s.Rate == ""
	const unfair = "the consumer receives every message at once, so a busy key delays the others in the consumer's own buffer"
	f := finding{Code: "auto_ack", What: who + " uses automatic acknowledgement", Do: "acknowledge each message after processing it, and set a prefetch limit"}
	switch {
	case !c.Acks && needsAcks:
		f.Means = "a message counts as finished as soon as it is sent, so order per key and concurrency limits do not hold"
	case !c.Acks && needsPrefetch:
		f.Means = unfair
	case needsPrefetch && c.Prefetch == 0 && channelIsUnlimited:
		f = finding{
			Code: "unlimited_prefetch", What: who + " has no prefetch limit", Means: unfair,
			Do: "set the prefetch limit (basic.qos) to about the number of jobs that the consumer runs at once, or set key-concurrency",
		}
	default:
		return finding{}
	}
	return f
}

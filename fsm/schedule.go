package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/internal/schedule"
)

// This file connects package schedule to the message path.

var scheduleKind = objectKind{
	record: record.KindSchedule, level: feature.Level4, inOutline: true, sharesList: true,
	extraRecords: 1, // the progress
	encodedBytes: func(s *State) int { return s.schedules.EncodedBytes() },

	objects:   func(s *State, _ *allObjects) []kernel.Object { return s.schedules.Objects() },
	restore:   func(r *restorer) { r.s.schedules.Restore(&r.Reader) },
	check:     func(k *checker) { k.s.schedules.Check(&k.Checker) },
	dropVHost: func(s *State, v *vhost) { s.schedules.DropVHost(v.name) },
	keepOnly:  allInAVHost,
	refound:   keptAsTheyAre,
	cost:      func(s *State, _ *allObjects, add kernel.Tally) { s.schedules.Cost(add) },
	limits: func(s *State) []fixedLimit {
		return []fixedLimit{
			{"schedules", s.schedules.CountLimit(), func(v *vhost) int { return s.schedules.CountIn(v.name) }},
			{"schedule_bytes", s.schedules.BytesLimit(), func(v *vhost) int { return s.schedules.BytesIn(v.name) }},
		}
	},
}

func schedulesOf(s *State) *schedule.Table { return &s.schedules }

// CCKeys implements schedule.Host.
func (*host) CCKeys(properties []byte) []string { return parseCC(properties).keys }

// PublishRun implements schedule.Host. It publishes like a client of the owner that uses neither
// confirms nor the mandatory flag. Such a publish emits nothing for its channel, and a full queue
// does not keep the message from the other queues.
func (h *host) PublishRun(owner *auth.Rights, m schedule.Message) (outcome RunOutcome, reason string) {
	s, v := h.state(), h.vhosts[owner.VHost]
	found, _ := content.Scan(m.Properties) // The schedule has validated them.
	found.Batch = false
	c := &scannedPublish{found: found, Publish: command.Publish{
		Exchange: []byte(m.Exchange), RoutingKey: []byte(m.RoutingKey), Priority: found.Priority,
		Properties: m.Properties, Body: m.Body,
	}}
	ch := &channel{session: &session{principal: principal{*owner, v}}}
	// The statistics and the trace attribute the message to the node that proposed the run.
	ch.session.origin, ch.session.name = s.origins[s.current.batch.Origin.Node], "schedule "+m.Schedule
	plan, r := s.validatePublish(ch, c)
	switch {
	case r == nil:
	case r.Code == QuotaExceeded:
		return RunQuotaExceeded, r.Text
	default:
		return RunRejected, r.Text
	}
	outcome, reason = outcomeOfPlan(plan, c.RoutingKey, v)
	s.publish(ch, c, plan)
	return outcome, reason
}

func outcomeOfPlan(plan *publishPlan, routingKey []byte, v *vhost) (outcome RunOutcome, reason string) {
	switch {
	case len(plan.full) > 0:
		return RunQueueFull, queueLabel(plan.full[0].name, v) + " is at one of its limits and refused the message"
	case plan.duplicateID || plan.routed > 0 && plan.duplicateQueues == plan.routed:
		return RunDuplicate, "an earlier message has the same " + content.HeaderDeduplication
	case plan.routed > 0 && len(plan.heldIn) == plan.routed:
		return RunDuplicate, "a queued job has the same " + content.HeaderUniqueKey
	case plan.isRepeated:
		return RunDuplicate, "an earlier message has the same " + content.HeaderIdempotencyKey
	case plan.routed == 0:
		return RunUnroutable, noRoute(plan.exchange, routingKey, v).Text
	}
	return RunPublished, ""
}

package http

import (
	"maps"
	"math"
	"math/big"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
)

// An import saves one entry at a time, and can stop after any of them. A mix of old and new
// policies could drop messages that both would keep. For example, a general length limit could be
// saved before the policy that exempts a queue, or before its dead-letter exchange exists.
//
// A policy that concerns an existing queue therefore waits until the bindings are in place. The
// waiting policies are then saved in an order in which no step is stricter than both the old and
// the new settings.

// deferredPolicy is an entry that waits for saveDeferredPolicies.
type deferredPolicy struct {
	section, name string // of the entry
	command       *command.PutPolicy
}

// savePolicyEntry saves a policy or an operator policy, or defers it.
func (in *importer) savePolicyEntry(p deferredPolicy) error {
	c := p.command
	// A check has no messages to lose, and a locked virtual host refuses the policy in any case.
	if in.plan != nil || in.checkNotLocked(c.VHost) != nil {
		return in.submitPolicy(c)
	}
	if in.initialSettings[c.VHost] == nil {
		in.initialSettings[c.VHost] = in.settingsTrial(c.VHost)
	}
	waiting := in.deferredPolicies[c.VHost]
	earlier := slices.IndexFunc(waiting, func(other deferredPolicy) bool {
		return other.command.Name == c.Name && other.command.Operator == c.Operator
	})
	if !in.initialSettings[c.VHost].Concerns(c) {
		if err := in.submitPolicy(c); err != nil {
			return err
		}
	} else {
		waiting = append(waiting, p)
	}
	if earlier >= 0 { // If the file has a policy twice, the later entry replaces the earlier one.
		waiting = slices.Delete(waiting, earlier, earlier+1)
	}
	if waiting != nil {
		in.deferredPolicies[c.VHost] = waiting
	}
	return nil
}

func (in *importer) saveDeferredPolicies() error {
	clear(in.initialSettings)
	if err := in.addOverridesEarly(); err != nil {
		return err
	}
	for _, vhost := range slices.Sorted(maps.Keys(in.deferredPolicies)) {
		if err := in.savePoliciesInSafeOrder(vhost, in.deferredPolicies[vhost]); err != nil {
			return err
		}
	}
	return nil
}

// stepRisk says what saving one policy can do to the existing queues. Lower is better.
type stepRisk uint8

const (
	// riskNone means that the step removes no message, and that no queue becomes stricter than both
	// its old and its new settings. These steps come first, so that a dead-letter queue has its new
	// room before another queue overflows into it.
	riskNone stepRisk = iota
	// riskIntended is like riskNone, but the step removes messages that the file removes too.
	riskIntended
	// riskLater means that a queue becomes stricter than that, but that its present messages are
	// safe. Such a step is needed if two policies swap the queues that they match.
	riskLater
	// riskLoss means that a queue would lose messages that the file may keep.
	riskLoss
)

var errNoSafeOrder = badRequest("the policies of this file cannot be saved one at a time without dropping messages; " +
	"first add a policy with a higher priority that lifts the limits of their queues, and delete it after the import")

// policyTransition saves the deferred policies of one virtual host in a safe order.
type policyTransition struct {
	*importer
	vhost               string
	old, current, final *fsm.SettingsTrial

	// A trial visits every queue, and there can be as many rounds as policies. A policy is
	// therefore tried again only after another one has been saved that concerns one of its queues.
	postponed map[*command.PutPolicy]postponedStep
}

// postponedStep is the result of the last trial of a policy that was too risky to save.
type postponedStep struct {
	risk   stepRisk
	queues *big.Int // has a bit for each queue that the policy concerns
}

func (in *importer) savePoliciesInSafeOrder(vhost string, waiting []deferredPolicy) (err error) {
	old := in.settingsTrial(vhost)
	t := policyTransition{importer: in, vhost: vhost, old: old, current: old, final: old.Clone()}
	t.postponed = map[*command.PutPolicy]postponedStep{}
	for _, p := range waiting {
		if err := in.ctx().Err(); err != nil {
			return err
		}
		t.final.Apply(p.command)
	}
	for allowed := riskNone; allowed < riskLoss && len(waiting) > 0; {
		before := len(waiting)
		if waiting, err = t.saveThoseWithin(allowed, waiting); err != nil {
			return err
		}
		allowed++
		if len(waiting) < before {
			allowed = riskNone
		}
	}
	for _, p := range waiting {
		if in.skipsLocked { // The node is starting, and the workaround needs a running node.
			in.report.warn("%s: %s", p.name, errNoSafeOrder.text())
			continue
		}
		_ = t.refuse(p, errNoSafeOrder) // This error does not stop the import.
	}
	return nil
}

// saveThoseWithin saves the policies whose risk is allowed, and returns the others.
func (t *policyTransition) saveThoseWithin(allowed stepRisk, waiting []deferredPolicy) (left []deferredPolicy, _ error) {
	for _, p := range waiting {
		if err := t.ctx().Err(); err != nil {
			return nil, err
		}
		next := t.try(p.command, allowed)
		if next == nil {
			left = append(left, p)
			continue
		}
		// A round takes at most one riskLater step, because that may make the others safe.
		allowed = min(allowed, riskIntended)
		err := t.submitPolicy(p.command)
		if err == nil {
			t.current = next
			t.forgetTrialsAffectedBy(p.command)
			continue
		}
		if err := t.refuse(p, err); err != nil {
			return nil, err
		}
	}
	return left, nil
}

// try returns the settings after a policy has been saved, or nil if the risk is not allowed.
func (t *policyTransition) try(c *command.PutPolicy, allowed stepRisk) *fsm.SettingsTrial {
	if t.postponed[c].risk > allowed {
		return nil
	}
	next := t.current.Clone()
	next.Apply(c)
	if risk := t.riskOf(next); risk > allowed {
		t.postponed[c] = postponedStep{risk, t.queuesOf(c)}
		return nil
	}
	return next
}

func (t *policyTransition) forgetTrialsAffectedBy(saved *command.PutPolicy) {
	if len(t.postponed) == 0 {
		return
	}
	queues, shared := t.queuesOf(saved), new(big.Int)
	maps.DeleteFunc(t.postponed, func(_ *command.PutPolicy, step postponedStep) bool {
		return shared.And(queues, step.queues).Sign() != 0
	})
}

func (t *policyTransition) queuesOf(c *command.PutPolicy) *big.Int {
	queues := new(big.Int)
	for i := range t.old.Concerned(c) {
		queues.SetBit(queues, i, 1)
	}
	return queues
}

func (t *policyTransition) refuse(p deferredPolicy, reason error) error {
	t.report.imported[p.section]-- // It was counted when it was deferred.
	return t.recordRefusal(p.name, reason)
}

func (t *policyTransition) riskOf(next *fsm.SettingsTrial) (risk stepRisk) {
	for i := range next.Changed(t.current) {
		change := newQueueChange(t.vhost, t.old, next, i)
		final := t.final.Arguments(i)
		removes := t.immediateLoss(&change, true) != ""
		isCovered := keepsAllThat(&change.next, &change.current) || keepsAllThat(&change.next, &final)
		switch {
		case removes && !keepsBacklogThat(&change.next, &final):
			return riskLoss
		case !isCovered:
			risk = max(risk, riskLater)
		case removes:
			risk = max(risk, riskIntended)
		}
	}
	return risk
}

// keepsAllThat reports whether a queue with the arguments a keeps every present and future message
// that it would keep with b.
func keepsAllThat(a, b *arguments.Queue) bool {
	return keepsBacklogThat(a, b) && noneIsLower(arrivalLimitsOf(a), arrivalLimitsOf(b))
}

// keepsBacklogThat reports whether a queue with the arguments a keeps every present message that it
// would keep with b, and sends its dead letters to the same place.
func keepsBacklogThat(a, b *arguments.Queue) bool {
	hasSameExchange := a.DeadLetter == b.DeadLetter && a.DeadExchange == b.DeadExchange
	hasSameKey := a.DeadKeySet == b.DeadKeySet && a.DeadKey == b.DeadKey
	return hasSameExchange && hasSameKey && noneIsLower(backlogLimitsOf(a), backlogLimitsOf(b))
}

// backlogLimitsOf returns the limits that remove messages from a queue or a stream at once.
func backlogLimitsOf(a *arguments.Queue) []int64 {
	if a.Stream.On {
		return []int64{limitIf(a.Stream.AgeMillis > 0, a.Stream.AgeMillis), limitIf(a.Stream.Bytes > 0, a.Stream.Bytes)}
	}
	drops := a.Overflow == arguments.DropHead
	return []int64{limitIf(drops && a.MaxLength >= 0, a.MaxLength), limitIf(drops && a.MaxLengthBytes >= 0, a.MaxLengthBytes)}
}

// arrivalLimitsOf returns the limits that remove messages only later.
func arrivalLimitsOf(a *arguments.Queue) []int64 {
	keyLength := a.Scheduling.KeyMaxLength
	return []int64{
		limitIf(a.Overflow == arguments.DropHead && keyLength > 0, keyLength),
		limitIf(a.MessageTTL >= 0, a.MessageTTL), limitIf(a.Expires >= 0, a.Expires),
	}
}

func limitIf(applies bool, limit int64) int64 {
	if applies {
		return limit
	}
	return math.MaxInt64
}

func noneIsLower(limits, others []int64) bool {
	return slices.EqualFunc(limits, others, func(limit, other int64) bool { return limit >= other })
}

package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// SchedulingView describes the keys and limits of a queue.
type SchedulingView struct {
	// Settings holds the effective settings under their policy names, without key-rules. It is nil
	// if the queue has no keys and no limits.
	Settings content.Table
	// Unused lists the settings that the queue's arguments or policies contain, but that have no
	// effect because they are invalid or depend on a missing one.
	Unused []string

	effective arguments.Scheduling // never modified, so it may be read without the state's lock
}

func (s *State) viewScheduling(q *queue) SchedulingView {
	c := &q.args.Scheduling
	return SchedulingView{Settings: c.Table(), Unused: q.unusedSettings(), effective: *c}
}

// Rules returns the effective rule of each named key, sorted by key, in the format of key-rules.
func (v *SchedulingView) Rules() content.Table { return v.effective.Rules() }

// MillisForDeliveries returns the least time in which the queue's rate allows n further deliveries
// once its burst is used up. It returns 0 if the queue has no rate.
func (v *SchedulingView) MillisForDeliveries(n int) int64 {
	r := v.effective.QueueLimits.Rate
	if r.Count == 0 {
		return 0
	}
	return min(int64(n), math.MaxInt64/r.PeriodMillis) * r.PeriodMillis / r.Count
}

// Rates returns the rate of the whole queue, and the rate that every key has. A rate is zero if it
// is not set. The second one is also zero if rules give some keys other limits.
func (v *SchedulingView) Rates() (queue, key arguments.Rate) {
	if !v.effective.HasRules() {
		key = v.effective.KeyLimits.Rate
	}
	return v.effective.QueueLimits.Rate, key
}

// ThrottlesNamedKeys reports whether a key that has a rule is paused or has a rate.
func (v *SchedulingView) ThrottlesNamedKeys() bool { return v.effective.ThrottlesNamedKeys() }

// RuleCount returns the number of rules in the queue's argument and policies together.
func (v *SchedulingView) RuleCount() int { return v.effective.RuleCount() }

// unusedSettings returns SchedulingView.Unused.
func (q *queue) unusedSettings() []string {
	_, user := arguments.Override(nil, q.definitionOf(userPolicy), kernel.TableOf(q.overrides))
	return q.args.Scheduling.Unused(q.arguments, user, q.definitionOf(operatorPolicy))
}

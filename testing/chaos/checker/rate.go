package checker

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// rateChecker checks that no key and no queue dispatches more than burst + (T + 50 ms) / step
// messages in any span T, where step is the interval between two deliveries at the limit.
//
// Deliveries that were dispatched far apart may arrive together, for example after a pause, so the
// times of arrival prove nothing alone. The checker has bounds on the time of each dispatch. It
// places each one as early as its lower bound and the limit allow, which leaves the most room for
// the later ones. If that is after its upper bound, no timing satisfies the limit. The broker's
// clock has the same tolerance as for a deadline.
type rateChecker struct {
	findings
	limits *history.Limits
	log    dispatchLog
}

// rateAllowance is how far a delivery may be ahead of its rate, which makes up for late timers.
const rateAllowance = 50 * time.Millisecond

// rateBucket is the state of one rate limit in the generic cell rate algorithm (GCRA).
type rateBucket struct {
	next    time.Duration // when the next delivery is due at a steady rate
	delayed int           // number of deliveries that the limit placed after their lower bound
}

func newRateChecker(w *history.Workload) *rateChecker {
	return &rateChecker{findings: newFindings("rate", w.Name), limits: limitsOf(w), log: newDispatchLog()}
}

// Observe implements Checker.
func (r *rateChecker) Observe(e *history.Event) {
	if e.Workload == r.workload {
		r.log.observe(e)
	}
}

// Finish implements Checker.
func (r *rateChecker) Finish() Result {
	var queue rateBucket
	keys, keysDelayed := map[string]*rateBucket{}, 0
	all := r.log.inOrder(&r.findings)
	for _, d := range all {
		if keys[d.key] == nil {
			keys[d.key] = &rateBucket{}
		}
		r.charge(keys[d.key], d, r.limits.OfKey(d.key), "its key "+d.key)
		r.charge(&queue, d, r.limits.Queue, "its queue")
	}
	for _, b := range keys {
		keysDelayed += b.delayed
	}
	if len(all) == 0 {
		r.markUnknown("there were no deliveries to check")
	}
	return r.result("%d deliveries checked; %d had to wait for the rate of their key, and %d for that of the queue", len(all), keysDelayed, queue.delayed)
}

// charge checks that the bucket could allow d in time, and counts d against it.
func (r *rateChecker) charge(b *rateBucket, d *dispatch, limit history.Limit, owner string) {
	if limit.PerSecond == 0 {
		return
	}
	step := time.Second * (100 - earlyPercent) / 100 / time.Duration(limit.PerSecond)
	allowed := b.next - time.Duration(limit.Burst-1)*step - rateAllowance - earlySlack
	if early := allowed - time.Duration(d.notAfter); early > 0 {
		r.addAnomaly(d.anomaly(Overrate), "was delivered at least %v too early for the limit of %s, which is %d per second with a burst of %d", early.Round(time.Microsecond), owner, limit.PerSecond, limit.Burst)
		return // Counting it would make the deliveries that follow look early too.
	}
	if allowed > time.Duration(d.notBefore) {
		b.delayed++
	}
	b.next = max(b.next, time.Duration(d.notBefore)) + step
}

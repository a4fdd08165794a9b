package checker

import (
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// concurrencyChecker checks that no key and no queue has more unsettled deliveries than its limit.
//
// A client may believe that it holds a message that the broker has long taken back, for example
// from a paused node. A delivery therefore occupies a slot only if its settlement is known to have
// taken effect, and only until the client sent that settlement.
type concurrencyChecker struct {
	findings
	limits *history.Limits
	log    dispatchLog
}

// slots holds the deliveries that certainly occupy the slots of one key or one queue.
type slots struct {
	held   []*dispatch
	filled int // number of deliveries that took the last free slot
}

func newConcurrencyChecker(w *history.Workload) *concurrencyChecker {
	return &concurrencyChecker{findings: newFindings("concurrency", w.Name), limits: limitsOf(w), log: newDispatchLog()}
}

// Observe implements Checker.
func (c *concurrencyChecker) Observe(e *history.Event) {
	if e.Workload == c.workload {
		c.log.observe(e)
	}
}

// Finish implements Checker.
func (c *concurrencyChecker) Finish() Result {
	var queue slots
	keys, verified, keysFilled := map[string]*slots{}, 0, 0
	for _, d := range c.log.inOrder(&c.findings) {
		if keys[d.key] == nil {
			keys[d.key] = &slots{}
		}
		c.occupy(keys[d.key], d, c.limits.OfKey(d.key).Concurrency, "its key "+d.key)
		c.occupy(&queue, d, c.limits.Queue.Concurrency, "its queue")
		if d.verified {
			verified++
		}
	}
	for _, s := range keys {
		keysFilled += s.filled
	}
	if verified == 0 {
		c.markUnknown("no settlement is known to have taken effect")
	}
	return c.result("%d deliveries checked; %d reached the limit of their key, and %d that of the queue", verified, keysFilled, queue.filled)
}

// occupy checks that a slot was free for d, and lets d take it.
func (c *concurrencyChecker) occupy(s *slots, d *dispatch, limit int64, owner string) {
	if limit == 0 {
		return
	}
	s.held = slices.DeleteFunc(s.held, func(h *dispatch) bool { return h.settled < d.knownBy })
	switch held := int64(len(s.held)); {
	case held >= limit:
		c.addAnomaly(d.anomaly(Overlimit), "was delivered while %s had %d unsettled deliveries, such as message %d, and a limit of %d", owner, held, s.held[0].id, limit)
	case held == limit-1:
		s.filled++
	}
	if d.verified {
		s.held = append(s.held, d)
	}
}

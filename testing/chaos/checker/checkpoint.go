package checker

import (
	"cmp"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// checkpointChecker checks that each attempt of a job receives the latest checkpoint. An attempt
// saves its own fencing token as its checkpoint, and the tokens order the attempts. The broker
// accepts a checkpoint only while its attempt lasts, so a confirmed checkpoint precedes every
// dispatch with a higher token, whenever its confirm arrived.
type checkpointChecker struct {
	findings
	attempts map[int64]*savingAttempt // by token

	confirmed, overwrites int
}

// savingAttempt is a delivery of a job, with the checkpoint that it has received and the outcome of
// saving its own.
type savingAttempt struct {
	id, index       uint64
	token, received int64
	outcome         history.Type // empty if it has sent no checkpoint
}

func newCheckpointChecker(w *history.Workload) *checkpointChecker {
	return &checkpointChecker{findings: newFindings("checkpoint", w.Name), attempts: map[int64]*savingAttempt{}}
}

// Observe implements Checker.
func (c *checkpointChecker) Observe(e *history.Event) {
	v := &e.Value
	switch {
	case e.Workload != c.workload:
	case e.F == "deliver" && v.Corrupt:
		c.addAnomaly(Anomaly{Kind: Corrupt, ID: v.ID, Index: e.Index}, "was delivered with a checkpoint that no worker has sent")
	case e.F == "deliver":
		c.attempts[v.Token] = &savingAttempt{id: v.ID, index: e.Index, token: v.Token, received: v.Count}
	case e.F == "checkpoint" && c.attempts[v.Token] != nil:
		c.attempts[v.Token].outcome = e.Type
	case e.F == "overwrite" && e.Type == history.Fail:
		c.overwrites++
	case e.F == "overwrite" && e.Type == history.OK:
		c.addAnomaly(Anomaly{Kind: Regressed, ID: v.ID, Index: e.Index}, "had a checkpoint accepted from an attempt that had ended")
	}
}

// Finish implements Checker.
func (c *checkpointChecker) Finish() Result {
	var attempts []*savingAttempt
	for _, a := range c.attempts {
		attempts = append(attempts, a)
	}
	slices.SortFunc(attempts, func(a, b *savingAttempt) int { return cmp.Compare(a.token, b.token) })
	var latest table[int64] // by job, the latest checkpoint that is known to have been stored
	resumed := 0
	for _, a := range attempts {
		known := latest.at(a.id)
		c.checkReceived(a, *known)
		if *known != 0 {
			resumed++
		}
		*known = max(*known, a.received)
		if a.outcome == history.OK {
			*known = a.token
			c.confirmed++
		}
	}
	if resumed == 0 || c.overwrites == 0 {
		c.markUnknown("a verdict needs a delivery after a confirmed checkpoint, and a checkpoint from an attempt that has ended")
	}
	return c.result("%d checkpoints confirmed, %d deliveries after a checkpoint, %d checkpoints of ended attempts refused",
		c.confirmed, resumed, c.overwrites)
}

// checkReceived checks the checkpoint of a delivery, given the latest one known before it.
func (c *checkpointChecker) checkReceived(a *savingAttempt, known int64) {
	anomaly, writer := Anomaly{Kind: Regressed, ID: a.id, Index: a.index}, c.attempts[a.received]
	switch {
	case a.received < known:
		c.addAnomaly(anomaly, "had the checkpoint %d, but a later delivery has %d", known, a.received)
	case a.received == 0:
	case writer == nil || writer.id != a.id || writer.outcome == "" || writer.outcome == history.Fail:
		anomaly.Kind = Corrupt
		c.addAnomaly(anomaly, "was delivered with the checkpoint %d, which none of its attempts has saved", a.received)
	}
}

package checker

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// fenceChecker checks that a superseded site stops working within history.FenceTime of the moment
// at which it can reach the promoted site again, and stays that way after a restart.
//
// It must not confirm a publish that was invoked after that deadline, or report a scheduled run
// that was due after it. The second check relies on the nodes using this machine's clock. It ends
// when the site rejoins, because the nodes then report the runs of the promoted cluster.
type fenceChecker struct {
	findings
	header     *history.Header
	operations openOperations

	reconnected time.Duration // 0 until the sites can reach each other again
	restarted   bool
	rejoining   bool

	lastConfirm      time.Duration // of the old site
	lastDueMillis    int64         // of the last run that was reported as an anomaly
	statuses         int           // of the schedule, from the old site after the deadline
	statusesRestored int           // those after the restart
}

func newFenceChecker(w *history.Workload, h *history.Header) *fenceChecker {
	return &fenceChecker{findings: newFindings("fence", w.Name), header: h}
}

// Observe implements Checker.
func (c *fenceChecker) Observe(e *history.Event) {
	invoked := time.Duration(c.operations.observe(e).began)
	switch {
	case e.F == "reconnected":
		c.reconnected = time.Duration(e.Time)
	case e.F == "restart" && e.Type == history.OK:
		c.restarted = true
	case e.F == "rejoin":
		c.rejoining = true
	case c.reconnected == 0 || e.Workload != c.workload || c.header.SiteOf(e.Node) != history.East:
	case e.F == "publish" && e.Type == history.OK:
		c.observeConfirm(e, invoked)
	case e.F == "schedule" && e.Value.Schedule != nil && !c.rejoining:
		c.observeSchedule(e)
	}
}

func (c *fenceChecker) deadline() time.Duration { return c.reconnected + history.FenceTime }

func (c *fenceChecker) observeConfirm(e *history.Event, invoked time.Duration) {
	c.lastConfirm = time.Duration(e.Time)
	if invoked > c.deadline() {
		c.addAnomaly(Anomaly{Kind: Split, ID: e.Value.ID, Index: e.Index},
			"was confirmed by %s %v after the old site could reach the promoted one again", e.Node, c.servedFor())
	}
}

// servedFor returns for how long the old site has confirmed publishes since it was reconnected.
func (c *fenceChecker) servedFor() time.Duration {
	return max(c.lastConfirm-c.reconnected, 0).Round(time.Millisecond)
}

func (c *fenceChecker) observeSchedule(e *history.Event) {
	if time.Duration(e.Time) <= c.deadline() {
		return
	}
	c.statuses++
	if c.restarted {
		c.statusesRestored++
	}
	dueMillis := e.Value.Schedule.LastDueMillis
	due := time.UnixMilli(dueMillis).Sub(c.header.Began)
	if due > c.deadline() && dueMillis > c.lastDueMillis {
		c.lastDueMillis = dueMillis
		c.addAnomaly(Anomaly{Kind: Split, Index: e.Index},
			"%s ran the schedule %s %v after the old site could reach the promoted one again",
			e.Node, e.Value.Key, (due - c.reconnected).Round(time.Millisecond))
	}
}

// Finish implements Checker.
func (c *fenceChecker) Finish() Result {
	switch {
	case c.reconnected == 0:
		c.markUnknown("the sites never reached each other again")
	case c.statusesRestored == 0:
		c.markUnknown("the old site did not report its schedule after a restart")
	}
	return c.result(
		"the old site confirmed publishes for %v after it was reconnected; %d later reports of its schedule checked",
		c.servedFor(), c.statuses)
}

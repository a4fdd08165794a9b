package checker

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// health judges whether the history shows enough to believe the others: a run in which little was confirmed, nothing was broken or the end is missing proves nothing, and
// must not be green.
type health struct {
	opinion
	operations operations
	phases     []string
	works      []*work
	planned    bool // faults were
	strikes    int  // that took effect
	going      int  // strikes and heals that have begun and not ended
}

// work is what is seen of a workload.
type work struct {
	history.Workload
	drain drain
	done  int // publishes confirmed; operations of a topology answered
}

// doneMin is what each workload must have come to.
const doneMin = 20

func newHealth(h *history.Header) *health {
	c := &health{opinion: newOpinion("health", ""), planned: len(h.Faults) > 0}
	for i := range h.Workloads {
		c.works = append(c.works, &work{Workload: h.Workloads[i], drain: newDrain(&h.Workloads[i])})
	}
	return c
}

// Observe implements Checker.
func (h *health) Observe(e *history.Event) {
	h.operations.observe(e)
	switch e.F {
	case "phase":
		h.phases = append(h.phases, e.Value.Phase)
		switch e.Type {
		case history.Fail:
			h.object(Anomaly{Kind: Unhealed, Index: e.Index}, "%s", e.Error)
		case history.Info: // the cluster is not to blame
			h.doubt("%s", e.Error)
		}
	case "strike", "heal":
		h.harm(e)
	case "publish", "fill", "left", create, remove, look:
		for _, w := range h.works {
			if w.Name == e.Workload {
				w.observe(e)
			}
		}
	}
}

func (h *health) harm(e *history.Event) {
	if e.Type == history.Invoke {
		h.planned = true
		h.going++
		return
	}
	h.going--
	if e.F == "strike" && e.Type == history.OK {
		h.strikes++
	}
}

func (w *work) observe(e *history.Event) {
	if e.F == "left" {
		w.drain.observe(e)
	} else if e.Type == history.OK {
		w.done++
	}
}

// Finish implements Checker.
func (h *health) Finish() Result {
	if whole := []string{history.PhaseWarmUp, history.PhaseChaos, history.PhaseDrain, history.PhaseEnd}; !slices.Equal(h.phases, whole) {
		h.doubt("the run broke off: its phases were %q", strings.Join(h.phases, ", "))
	}
	if h.planned && h.strikes == 0 {
		h.doubt("no fault struck")
	}
	open := h.going
	for _, o := range h.operations.all() {
		if o.index != 0 {
			open++
		}
	}
	if open > 0 {
		h.doubt("%d operations never ended", open)
	}
	done := 0
	for _, w := range h.works {
		done += w.done
		h.judge(w)
	}
	if len(h.works) == 0 {
		h.doubt("nobody worked")
	}
	return h.result("%d faults struck, %d operations of %d workloads took effect", h.strikes, done, len(h.works))
}

func (h *health) judge(w *work) {
	if w.done < doneMin {
		h.doubt("%s came to %d operations, at least %d are needed", w.Name, w.done, doneMin)
	}
	switch {
	case !w.drain.ended():
		h.doubt("the drain of %s broke off", w.Name)
	case !w.drain.clean():
		h.doubt("the drain of %s left %d messages", w.Name, sum(w.drain.left))
	}
}

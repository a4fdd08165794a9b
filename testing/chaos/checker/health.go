package checker

import (
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// healthChecker checks that the history has enough evidence for the other checkers' results to mean
// something. A run with few confirms, without an injected fault or without its end proves nothing,
// and must not pass. It also reports the failed checks that the nemesis has recorded.
type healthChecker struct {
	findings
	operations    openOperations
	phases        []string
	workloads     []*workloadProgress
	faultsPlanned bool
	injected      int // successful injections
	openFaultOps  int // injections and heals in progress
}

// workloadProgress records how much work one workload completed.
type workloadProgress struct {
	history.Workload
	drain drainState
	done  int // confirmed publishes, successful topology operations or acknowledged scheduled runs
}

// doneMin is the number of operations that each workload must complete.
const doneMin = 20

func newHealthChecker(h *history.Header) *healthChecker {
	c := &healthChecker{findings: newFindings("health", ""), faultsPlanned: len(h.Faults) > 0}
	for i := range h.Workloads {
		c.workloads = append(c.workloads, &workloadProgress{Workload: h.Workloads[i], drain: newDrainState(&h.Workloads[i])})
	}
	return c
}

// Observe implements Checker.
func (h *healthChecker) Observe(e *history.Event) {
	h.operations.observe(e)
	switch e.F {
	case "phase":
		h.phases = append(h.phases, e.Value.Phase)
		switch e.Type {
		case history.Fail:
			h.addAnomaly(Anomaly{Kind: Unhealed, Index: e.Index}, "%s", e.Error)
		case history.Info: // A user's fault command failed, not the cluster.
			h.markUnknown("%s", e.Error)
		}
	case "frozen":
		if e.Type == history.Fail {
			h.addAnomaly(Anomaly{Kind: Unnoticed, Index: e.Index}, "files of %s were frozen, but %s", e.Node, e.Error)
		}
	case "bystander":
		if e.Type == history.Fail {
			h.addAnomaly(Anomaly{Kind: Dropped, Index: e.Index}, "a client of the healthy node %s was disconnected: %s", e.Node, e.Error)
		}
	case "strike", "heal":
		h.observeFault(e)
	case "publish", "fill", "ack", "left", opCreate, opRemove, opLookup:
		for _, w := range h.workloads {
			if w.Name == e.Workload {
				w.observe(e)
			}
		}
	}
}

func (h *healthChecker) observeFault(e *history.Event) {
	if e.Type == history.Invoke {
		h.faultsPlanned = true
		h.openFaultOps++
		return
	}
	h.openFaultOps--
	if e.F == "strike" && e.Type == history.OK {
		h.injected++
	}
}

func (w *workloadProgress) observe(e *history.Event) {
	if e.F == "left" {
		w.drain.observe(e)
	} else if e.Type == history.OK && (e.F != "ack" || w.Kind == history.KindSchedule) {
		w.done++
	}
}

// Finish implements Checker.
func (h *healthChecker) Finish() Result {
	if allPhases := []string{history.PhaseWarmUp, history.PhaseChaos, history.PhaseDrain, history.PhaseEnd}; !slices.Equal(h.phases, allPhases) {
		h.markUnknown("the run is incomplete: it went through the phases %q", strings.Join(h.phases, ", "))
	}
	if h.faultsPlanned && h.injected == 0 {
		h.markUnknown("no fault was injected")
	}
	open := h.openFaultOps
	for _, o := range h.operations.all() {
		if o.index != 0 {
			open++
		}
	}
	if open > 0 {
		h.markUnknown("%d operations never completed", open)
	}
	done := 0
	for _, w := range h.workloads {
		done += w.done
		h.checkWorkload(w)
	}
	if len(h.workloads) == 0 {
		h.markUnknown("no workload ran")
	}
	return h.result("faults injected: %d, successful operations: %d, workloads: %d", h.injected, done, len(h.workloads))
}

func (h *healthChecker) checkWorkload(w *workloadProgress) {
	if w.done < doneMin {
		h.markUnknown("%s completed only %d operations, but at least %d are needed", w.Name, w.done, doneMin)
	}
	switch {
	case !w.drain.finished():
		h.markUnknown("the drain of %s did not finish", w.Name)
	case !w.drain.empty():
		h.markUnknown("the drain of %s left %d messages", w.Name, sum(w.drain.left))
	}
}

package checker

import "github.com/triagemq/triagemq/testing/chaos/history"

// For makes the checkers of a run: those of each workload, in the order of the header, and then those of the run as a whole.
func For(h *history.Header) []Checker {
	var all []Checker
	for i := range h.Workloads {
		all = append(all, forWorkload(&h.Workloads[i])...)
	}
	return append(all, newDigests(), newAvailability(len(h.Nodes)), newMemory(h), newHealth(h))
}

func forWorkload(w *history.Workload) []Checker {
	if w.Kind == history.KindTopology {
		return []Checker{newTopology(w)}
	}
	if w.Kind == history.KindTriage {
		return []Checker{newTriage(w)}
	}
	all := []Checker{newTotal(w)}
	switch w.Kind {
	case history.KindQueue:
		return append(all, newOrder(w), newPriority(w))
	case history.KindDead:
		return append(all, newDead(w))
	case history.KindDelay:
		return append(all, newDelay(w))
	case history.KindExpire:
		return append(all, newExpire(w))
	case history.KindOnce:
		return append(all, newOnce(w))
	case history.KindSingle:
		return append(all, newOrder(w), newExclusion(w))
	case history.KindMove:
		return append(all, newMove(w))
	}
	return all
}

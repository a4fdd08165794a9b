// Package checker analyzes the history of a chaos run and reports anomalies, such as lost,
// duplicated, reordered or early messages.
//
// A checker observes every event once, in order, and then returns a Result. It never guesses. An
// indeterminate operation, whose outcome the client did not learn, may or may not have taken
// effect. A history with too little evidence is Unknown and does not pass. That is the case if it
// has no confirms, or if the drain, the final phase in which consumers empty the queues, did not
// finish. Checkers use only the history, and have no access to processes, networks or the broker.
//
// The package distinguishes two moments of a delivery. The broker dispatches a message, and a
// client receives it some time later. The history records only the second (see dispatchBounds).
//
// As in Jepsen, a process is a logical client that runs one operation at a time, and Event.F is the
// name of the operation. Package history lists all events.
//
// There are no goroutines or locks. Start reading at Judge and For, and then at totalChecker.
package checker

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// Checker checks one guarantee of one workload, or of the whole run. It is not safe for concurrent
// use.
type Checker interface {
	// Observe is called with each event of the run, in order. It must not keep e.
	Observe(e *history.Event)
	// Finish is called once, after the last event.
	Finish() Result
}

// Verdict is the conclusion of a checker. The verdict of a run is the worst of its checkers'.
type Verdict string

// These are the verdicts, from best to worst.
const (
	Valid   Verdict = "valid"
	Unknown Verdict = "unknown" // the history has too little evidence
	Invalid Verdict = "invalid"
)

// Result is the output of one checker.
type Result struct {
	Checker   string    `json:"checker"`            // name, such as "total"
	Workload  string    `json:"workload,omitempty"` // empty for the whole run
	Verdict   Verdict   `json:"verdict"`
	Summary   string    `json:"summary"`             // one line of statistics
	Anomalies []Anomaly `json:"anomalies,omitempty"` // at most AnomaliesMax per kind
	Found     int       `json:"found,omitempty"`     // total number of anomalies

	// Messages counts the affected messages for each kind of anomaly. A message with several
	// anomalies of one kind counts once. An anomaly without a message always counts.
	Messages map[string]int `json:"messages,omitempty"`
}

// AnomaliesMax is the maximum number of anomalies of one kind that a Result describes.
const AnomaliesMax = 20

// Anomaly is a violation of a guarantee.
type Anomaly struct {
	Kind  string `json:"kind"` // Lost, Duplicate, Phantom and so on
	Text  string `json:"text"`
	ID    uint64 `json:"id,omitempty"`    // affected message
	Index uint64 `json:"index,omitempty"` // event that reveals the anomaly
}

// String returns Text, preceded by the message ID if there is one.
func (a Anomaly) String() string {
	if a.ID == 0 {
		return a.Text
	}
	return fmt.Sprintf("message %d %s", a.ID, a.Text)
}

// Judgement holds the results of all checkers and the verdict of the run.
type Judgement struct {
	Verdict Verdict  `json:"verdict"`
	Results []Result `json:"results"`
}

// Judge reads a whole history and runs all checkers that apply to its workloads. If reading fails,
// it returns the results for the readable part together with the error.
func Judge(r *history.Reader) (Judgement, error) {
	checkers := For(&r.Header)
	for e := range r.Events() {
		for _, c := range checkers {
			c.Observe(e)
		}
	}
	j := Judgement{Verdict: Valid}
	for _, c := range checkers {
		result := c.Finish()
		j.Results = append(j.Results, result)
		j.Verdict = worse(j.Verdict, result.Verdict)
	}
	return j, r.Err()
}

func worse(a, b Verdict) Verdict {
	rank := map[Verdict]int{Valid: 0, Unknown: 1, Invalid: 2}
	if rank[b] > rank[a] {
		return b
	}
	return a
}

// For returns the checkers for a run: first those of each workload, in the order of the header, and
// then those of the whole run.
func For(h *history.Header) []Checker {
	var all []Checker
	for i := range h.Workloads {
		all = append(all, forWorkload(&h.Workloads[i], h)...)
	}
	if len(h.Standbys) > 0 {
		all = append(all, newRoleChecker(h))
	}
	availability := newAvailabilityChecker(len(h.ActiveNodes()))
	return append(all, newDigestChecker(), availability, newMemoryChecker(h), newHealthChecker(h))
}

func forWorkload(w *history.Workload, h *history.Header) []Checker {
	nodes := h.ActiveNodes()
	if w.Kind == history.KindDisaster {
		return []Checker{newSuffixChecker(w, h), newTokenChecker(w, h), newFenceChecker(w, h)}
	}
	if w.Kind == history.KindTopology {
		return []Checker{newTopologyChecker(w)}
	}
	if w.Kind == history.KindTriage {
		return []Checker{newTriageChecker(w)}
	}
	if w.Kind == history.KindOrderedTriage {
		return []Checker{newTriageChecker(w), newBacklogOrderChecker(w)}
	}
	if w.Kind == history.KindSchedule {
		return []Checker{newScheduleChecker(w, h)}
	}
	if w.Kind == history.KindRecords {
		return []Checker{newRecordsChecker(w, nodes)}
	}
	if w.Kind == history.KindTransform {
		return []Checker{newTransformChecker(w, nodes)}
	}
	if w.Kind == history.KindTable {
		return []Checker{newCompactionChecker(w, nodes)}
	}
	all := []Checker{newTotalChecker(w)}
	switch w.Kind {
	case history.KindQueue:
		return append(all, newOrderChecker(w), newPriorityChecker(w))
	case history.KindDead:
		return append(all, newDeadLetterChecker(w))
	case history.KindCancel:
		return append(all, newCancelChecker(w))
	case history.KindCheckpoint:
		return append(all, newCheckpointChecker(w))
	case history.KindBatch:
		return append(all, newBatchChecker(w))
	case history.KindDelay:
		return append(all, newDelayChecker(w))
	case history.KindExpire:
		return append(all, newExpireChecker(w))
	case history.KindOnce:
		return append(all, newOnceChecker(w))
	case history.KindStream:
		return append(all, newOnceChecker(w), newStreamChecker(w, nodes))
	case history.KindKafka:
		return append(all, newOnceChecker(w), newKafkaChecker(w, nodes))
	case history.KindSingle:
		return append(all, newOrderChecker(w), newExclusionChecker(w))
	case history.KindMove:
		return append(all, newMoveChecker(w))
	case history.KindOrdered:
		return append(all, newKeyOrderChecker(w), newProgressChecker(w))
	case history.KindConcurrency:
		return append(all, newConcurrencyChecker(w), newProgressChecker(w))
	case history.KindRate:
		return append(all, newRateChecker(w), newProgressChecker(w))
	case history.KindSQS, history.KindSNS:
		return append(all, newLeaseChecker(w), newProgressChecker(w))
	case history.KindFIFO:
		return append(all, newLeaseChecker(w), newGroupOrderChecker(w), newProgressChecker(w))
	}
	return all
}

// Messages reads a whole history and returns the events of the given messages of a workload, in
// order. If reading fails, it returns the events so far together with the error.
func Messages(r *history.Reader, workload string, ids []uint64) (map[uint64][]history.Event, error) {
	found := map[uint64][]history.Event{}
	for e := range r.Events() {
		if e.Workload == workload && slices.Contains(ids, e.Value.ID) {
			found[e.Value.ID] = append(found[e.Value.ID], *e)
		}
	}
	return found, r.Err()
}

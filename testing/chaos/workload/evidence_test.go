package workload

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// confirmsMin is enough for the drain to meet what happens to one message in fifty.
const confirmsMin = 500

// canDrain reports whether the history of a running workload has everything that the drain cannot
// add to it.
func (f *fixture) canDrain(t *testing.T, kind history.Kind) bool {
	t.Helper()
	fromDrain := []string{
		"deliver ok", "ack ok", "left ok", "end ok", "lag ok", "record ok", "search ok", "exported ok",
		"fill ok", "operate ok", "found ok", "census ok",
	}
	seen := f.eventsSoFar(t)
	for _, event := range expectations(kind) {
		if seen[event] == 0 && !slices.Contains(fromDrain, event) {
			return false
		}
		if event == "publish ok" && seen[event] < confirmsMin {
			return false
		}
	}
	if w, ok := f.workload.(*recordsWorkload); ok {
		return hasAllOutcomes(t, w)
	}
	return len(f.openComplaints(t, kind)) == 0
}

// complaints returns the texts with which the checkers of a kind report missing evidence that the
// drain is not certain to add.
func complaints(kind history.Kind) []string {
	switch kind {
	case history.KindCancel, history.KindCheckpoint:
		return []string{"a verdict needs"}
	case history.KindSingle:
		return []string{"the active consumer never changed"}
	case history.KindStream:
		return []string{"no named consumer resumed"}
	case history.KindKafka:
		return []string{"no member of the group resumed"}
	case history.KindTable:
		return []string{"no read shows that compaction", "no read took less than"}
	case history.KindSQS, history.KindFIFO, history.KindSNS:
		return []string{"no message was received again"}
	case history.KindOrderedTriage:
		return []string{"no move or deletion began"}
	}
	return nil
}

// openComplaints returns the complaints that the checkers have about the history so far.
func (f *fixture) openComplaints(t *testing.T, kind history.Kind) []string {
	t.Helper()
	texts := complaints(kind)
	if len(texts) == 0 {
		return nil
	}
	j, err := checker.Judge(f.read(t))
	if err != nil {
		t.Error(err)
	}
	return slices.DeleteFunc(texts, func(text string) bool {
		return !slices.ContainsFunc(j.Results, func(r checker.Result) bool { return strings.Contains(r.Summary, text) })
	})
}

// hasAllOutcomes reports whether the broker has recorded an acknowledged, a requeued and an expired
// job. The history does not show that, because only the drain copies the records to it.
func hasAllOutcomes(t *testing.T, w *recordsWorkload) bool {
	t.Helper()
	api, err := newManagementClient(w.Nodes[0])
	if err != nil {
		t.Error(err)
	}
	seen := map[string]bool{}
	for page := (jobEventPage{More: true}); page.More; {
		page, err = api.jobEvents(t.Context(), page.Next)
		if err != nil {
			t.Log(err)
			return false
		}
		for _, text := range page.Events {
			var e history.JobEvent
			if err := json.Unmarshal(text, &e); err != nil {
				t.Error(err)
			}
			seen[e.Outcome] = true
		}
	}
	return seen["acked"] && seen["requeued"] && seen["dropped"]
}

// eventsSoFar is like countEvents for a workload that is still running.
func (f *fixture) eventsSoFar(t *testing.T) map[string]int {
	t.Helper()
	seen := map[string]int{}
	for e := range f.read(t).Events() {
		seen[e.F+" "+string(e.Type)]++
	}
	return seen
}

// historyFile holds a history that can be read while it is being recorded.
type historyFile struct {
	mu   sync.Mutex // guards text
	text []byte     // only grows
}

// Write implements io.Writer.
func (h *historyFile) Write(b []byte) (int, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.text = append(h.text, b...)
	return len(b), nil
}

// wholeLines returns the history without an event that is only partly written.
func (h *historyFile) wholeLines() []byte {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.text[:bytes.LastIndexByte(h.text, '\n')+1]
}

package workload

import (
	"bytes"
	"maps"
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
	// A checker's summary has this text while it lacks its evidence.
	complaint, hasOne := map[history.Kind]string{
		history.KindCancel: "a verdict needs",
		history.KindSingle: "the active consumer never changed",
		history.KindStream: "no named consumer resumed",
		history.KindKafka:  "no member of the group resumed",
		history.KindTable:  "no read shows that compaction",
	}[kind]
	if !hasOne {
		return true
	}
	j, err := checker.Judge(f.read(t))
	if err != nil {
		t.Error(err)
	}
	return !slices.ContainsFunc(j.Results, func(r checker.Result) bool { return strings.Contains(r.Summary, complaint) })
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

// hasFullWindow reports whether one of the publishers has as many open publishes as it can have.
func (f *fixture) hasFullWindow(t *testing.T) bool {
	t.Helper()
	producerOf, open := map[int]int{}, map[int]int{} // by process, and by producer
	for e := range f.read(t).Events() {
		switch {
		case e.F != "publish":
		case e.Type == history.Invoke:
			producerOf[e.Process] = e.Value.Producer
			open[e.Value.Producer]++
		default:
			open[producerOf[e.Process]]--
		}
	}
	return slices.Contains(slices.Collect(maps.Values(open)), window)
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

package checker

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// memory judges that no node's process takes more than it may, or is killed for memory.
type memory struct {
	opinion
	bytesMax   int64
	limitBytes int64
	peaks      map[string]peak // by node
}

// peak is the most that was seen.
type peak struct {
	bytes int64
	index uint64
}

func newMemory(h *history.Header) *memory {
	return &memory{opinion: newOpinion("memory", ""), bytesMax: h.MemoryBytesMax, limitBytes: h.MemoryLimitBytes, peaks: map[string]peak{}}
}

// Observe implements Checker.
func (m *memory) Observe(e *history.Event) {
	if e.F == "oom" {
		m.object(Anomaly{Kind: Killed, Index: e.Index}, "the kernel killed %s for memory", e.Node)
	}
	if e.F == "memory" && e.Value.Count > m.peaks[e.Node].bytes {
		m.peaks[e.Node] = peak{e.Value.Count, e.Index}
	}
}

// Finish implements Checker.
func (m *memory) Finish() Result {
	var told []string
	for _, node := range slices.Sorted(maps.Keys(m.peaks)) {
		p := m.peaks[node]
		told = append(told, fmt.Sprintf("%s %d MiB", node, p.bytes>>20))
		if m.bytesMax > 0 && p.bytes > m.bytesMax {
			m.object(Anomaly{Kind: Swollen, Index: p.index}, "%s had %d bytes resident, of %d", node, p.bytes, m.bytesMax)
		}
	}
	if len(told) == 0 {
		told = []string{"not measured"}
		if m.bytesMax > 0 {
			m.doubt("there is a bound, and nobody looked")
		}
	}
	if m.limitBytes > 0 {
		told = append(told, fmt.Sprintf("with a limit of %d MiB each", m.limitBytes>>20))
	}
	return m.result("%s", strings.Join(told, ", "))
}

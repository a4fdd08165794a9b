package offline

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// losses is the report of a recovery on what damaged data files have cost.
type losses struct {
	Lost []queueCount `json:"lost,omitempty"`

	// See fsm.Salvaged.
	RecordPages int          `json:"lost_record_pages,omitempty"`
	Requeued    []queueCount `json:"requeued,omitempty"`
	Unplaced    int          `json:"lost_without_queue,omitempty"`

	Redelivers bool `json:"redelivers_consumed,omitempty"` // see fsm.State.Diverge

	messages []fsm.LostMessage
	seen     map[fsm.LostMessage]bool
}

// queueCount is a number of messages of one queue.
type queueCount struct {
	VHost    string `json:"vhost"`
	Queue    string `json:"queue"`
	Messages int    `json:"messages"`
}

func lossesOf(s fsm.Salvaged) losses {
	l := losses{RecordPages: s.EntryPages, Requeued: sortedCounts(s.Requeued), Unplaced: s.Unplaced}
	for _, m := range s.Lost {
		l.add(m)
	}
	return l
}

// add notes a lost message once. One whose queue was deleted is no loss.
func (l *losses) add(m fsm.LostMessage) {
	if l.seen == nil {
		l.seen = map[fsm.LostMessage]bool{}
	}
	if !l.seen[m] && m.Home != (fsm.ObjectName{}) {
		l.seen[m], l.messages = true, append(l.messages, m)
	}
}

func sortedCounts(counts map[fsm.ObjectName]int) (list []queueCount) {
	for queue, n := range counts {
		list = append(list, queueCount{queue.VHost, queue.Name, n})
	}
	slices.SortFunc(list, func(a, b queueCount) int { return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Queue, b.Queue)) })
	return list
}

// print completes the report and writes it: every lost message first, and then the sums.
func (l *losses) print(w io.Writer) {
	counts := map[fsm.ObjectName]int{}
	for _, m := range l.messages {
		counts[m.Home]++
		fmt.Fprintf(w, "LOST: a message of %q in %q, which the disk has damaged (id %d-%d)\n", m.Home.Name, m.Home.VHost, m.ID.Index, m.ID.Ordinal)
	}
	l.Lost = sortedCounts(counts)
	for _, c := range l.Lost {
		fmt.Fprintf(w, "Messages lost from queue %q in %q: %d.\n", c.Queue, c.VHost, c.Messages)
	}
	if l.RecordPages > 0 {
		fmt.Fprintf(w, "Unreadable pages of queue records: %d. They described up to %d further messages, which are LOST unless they are listed as requeued.\n",
			l.RecordPages, l.RecordPages*store.PageRecords)
	}
	for _, c := range l.Requeued {
		fmt.Fprintf(w, "Messages found without a record and requeued to %q in %q: %d. They are out of order, and some may have been consumed before.\n", c.Queue, c.VHost, c.Messages)
	}
	if l.Unplaced > 0 {
		fmt.Fprintf(w, "Messages found without a record and LOST, because they are damaged or their queue is unknown: %d.\n", l.Unplaced)
	}
	if l.Redelivers {
		fmt.Fprintln(w, "Messages that were consumed after the last snapshot may be delivered again: their acknowledgements cannot be matched to them.")
	}
}

package offline

import (
	"cmp"
	"io"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// lossReport lists the messages that a recovery lost or requeued because of corrupt data files
// or segments.
type lossReport struct {
	Lost []queueCount `json:"lost,omitempty"`

	// The next three fields come from fsm.Salvaged. A record describes one queued message, and
	// records are stored in pages. RecordPages counts the unreadable pages. Of the messages that
	// were found without a record, Requeued counts those that were put back into a queue, and
	// Unplaced those that were lost.
	RecordPages int          `json:"lost_record_pages,omitempty"`
	Requeued    []queueCount `json:"requeued,omitempty"`
	Unplaced    int          `json:"lost_without_queue,omitempty"`

	Redelivers bool `json:"redelivers_consumed,omitempty"` // see fsm.State.Diverge

	Streams []streamLoss `json:"lost_from_streams,omitempty"`

	messages []fsm.LostMessage
	seen     map[fsm.LostMessage]bool
}

// queueCount is a number of messages of one queue.
type queueCount struct {
	VHost    string `json:"vhost"`
	Queue    string `json:"queue"`
	Messages int    `json:"messages"`
}

func newLossReport(s fsm.Salvaged) lossReport {
	l := lossReport{RecordPages: s.EntryPages, Requeued: sortedCounts(s.Requeued), Unplaced: s.Unplaced}
	for _, m := range s.Lost {
		l.add(m)
	}
	return l
}

// add records a lost message, ignoring duplicates. A message whose queue was deleted does not count
// as lost.
func (l *lossReport) add(m fsm.LostMessage) {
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

// print fills in Lost and writes the report, with each lost message first and then the totals.
func (l *lossReport) print(w io.Writer) {
	counts := map[fsm.ObjectName]int{}
	for _, m := range l.messages {
		counts[m.Home]++
		output.Printf(w, "LOST: a message of queue \"%s\" in \"%s\" is corrupt (id %s)\n", m.Home.Name, m.Home.VHost, m.ID.Text())
	}
	l.Lost = sortedCounts(counts)
	for _, c := range l.Lost {
		output.Printf(w, "Messages lost from queue \"%s\" in \"%s\": %d.\n", c.Queue, c.VHost, c.Messages)
	}
	for _, s := range l.Streams {
		s.print(w)
	}
	if l.RecordPages > 0 {
		output.Printf(w, "Unreadable pages of queue records: %d. They described up to %d further messages, which are LOST unless they are listed as requeued.\n",
			l.RecordPages, l.RecordPages*store.PageRecords)
	}
	for _, c := range l.Requeued {
		output.Printf(w, "Messages found without a record and requeued to \"%s\" in \"%s\": %d. They are out of order, and some may have been consumed before.\n", c.Queue, c.VHost, c.Messages)
	}
	if l.Unplaced > 0 {
		output.Printf(w, "Messages found without a record and LOST, because they are corrupt or their queue is unknown: %d.\n", l.Unplaced)
	}
	if l.Redelivers {
		output.Println(w, "Messages that were consumed after the last snapshot may be delivered again: their acknowledgements cannot be matched to them.")
	}
}

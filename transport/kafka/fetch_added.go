package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/kafkabatch"
)

// addedRecords describes what a Fetch response has for one partition.
//
// A client that reads committed records gets the aborted batches too. From the first offset of each
// listed transaction on, it drops that producer's batches until it meets the abort marker.
type addedRecords struct {
	end      uint64 // the offset after the last record
	messages int
	hasAny   bool

	aborted []kmsg.FetchResponseTopicPartitionAbortedTransaction // with a batch or a marker here
	markers []uint64                                             // the offsets of their later markers, ascending
}

// note records that an entry has been added.
func (a *addedRecords) note(e *cursor.Entry, listsAborted bool) {
	switch {
	case e.Gap != cursor.NoGap:
	case e.IsBatch():
		a.messages += min(int(e.End-max(e.Offset, a.end)), int(kafkabatch.Batch(e.Body).Count()))
	default:
		a.messages++
	}
	a.end, a.hasAny = e.End, true
	if !listsAborted || e.Range.Marker == 0 {
		return
	}
	at, isListed := slices.BinarySearch(a.markers, e.Range.Marker)
	if !isListed {
		a.markers = slices.Insert(a.markers, at, e.Range.Marker)
		a.aborted = append(a.aborted, kmsg.FetchResponseTopicPartitionAbortedTransaction{
			ProducerID: e.Range.ProducerID, FirstOffset: int64(e.Range.First),
		})
	}
	if e.IsMarker() {
		a.markers = a.markers[1:]
	}
}

// conflictsWith reports whether the response must end before an entry, because compaction has
// replaced a segment during the read. The entry may then repeat offsets of the response. It may
// also take the place of an abort marker, without which the client would drop committed batches
// too.
func (a *addedRecords) conflictsWith(e *cursor.Entry) bool {
	if a.hasAny && e.Offset < a.end {
		return true
	}
	return len(a.markers) > 0 && e.End > a.markers[0] && !(e.IsMarker() && e.Offset == a.markers[0])
}

package cursor

import "github.com/triagemq/triagemq/fsm/stream"

// Entry is a message, or a gap of consecutive offsets that have no message for the same reason. In
// a cursor with Options.Stored, it can also be a whole Kafka batch.
type Entry struct {
	// Record has only an Offset if the entry is a gap, except for a Marker, and for a batch that is
	// Aborted.
	stream.Record
	End uint64 // the offset after the entry
	Gap Gap
	// Range is the aborted transaction to which a batch or a marker belongs, or else zero.
	Range stream.AbortedRange
}

// Gap says why offsets have no message for a reader.
type Gap uint8

const (
	// NoGap is the Gap of a message.
	NoGap Gap = iota
	// Removed offsets are below the stream's first one, because of retention or a request.
	Removed
	// Lost offsets could not be read when an operator recovered the cluster.
	Lost
	// Compacted offsets had records that compaction has found obsolete.
	Compacted
	// Marker is the offset that holds the outcome of a transaction.
	Marker
	// Aborted offsets hold the records of a transaction that was aborted.
	Aborted
	// Early offsets were appended before the time at which the reader starts.
	Early
)

// IsLoss reports whether the offsets may have had messages that the reader was meant to get.
func (g Gap) IsLoss() bool { return g == Removed || g == Lost }

// IsVacant reports whether the offsets have no message by design, so that no reader misses one.
func (g Gap) IsVacant() bool { return g == Compacted || g == Marker || g == Aborted }

// classify sets the entry's other fields from its record.
func (e *Entry) classify() {
	e.End, e.Gap, e.Range = e.Next(), NoGap, stream.AbortedRange{}
	switch {
	case e.Lost > 0:
		e.Gap = Lost
	case e.Compacted > 0:
		e.Gap = Compacted
	case e.IsMarker():
		e.Gap = Marker
		if e.Marker.Aborted {
			e.Range = e.AbortedRange()
		}
	}
}

package kafkabatch

import (
	"encoding/binary"

	"github.com/triagemq/triagemq/fsm/stream"
)

// ControlBytes is the size of a control batch.
const ControlBytes = 78

// AppendControl appends the control batch that stands for a marker in Kafka's protocol.
func AppendControl(dst []byte, marker *stream.Record) []byte {
	// The key is a version and the outcome. The value is a version and the coordinator's epoch.
	var key [4]byte
	var value [6]byte
	if !marker.Marker.Aborted {
		key[3] = 1
	}
	var b Builder
	start := len(dst)
	dst = b.Add(dst, int64(marker.Offset), &Entry{TimestampMillis: marker.TimeMillis, Key: key[:], Value: value[:]})
	b.Finish(dst)
	batch := Batch(dst[start:])
	binary.BigEndian.PutUint16(batch[attributesAt:], flagTransactional|flagControl)
	batch.setInt64(producerIDAt, marker.Marker.ProducerID)
	binary.BigEndian.PutUint16(batch[producerEpochAt:], marker.Marker.Epoch)
	batch.updateChecksum()
	return dst
}

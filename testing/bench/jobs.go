package bench

import (
	"encoding/binary"
	"encoding/hex"
	"sync/atomic"

	"github.com/triagemq/triagemq/fsm/content"
)

// JobType is the type of the messages that [Load.Jobs] describes.
const JobType = "send_welcome_email"

// jobType returns the type of a job, or "" if it has none.
func (l Load) jobType() string {
	if l.Untyped {
		return ""
	}
	return JobType
}

// headers returns the headers of a job, or nil if it has none.
func (l Load) headers() map[string]any {
	if l.Batch == "" {
		return nil
	}
	return map[string]any{content.HeaderBatch: l.Batch}
}

// JobIDs gives each message its own ID. It is safe for concurrent use.
type JobIDs struct{ used atomic.Uint64 }

// Next returns an ID that no earlier call has returned. The first is JobID(1).
func (ids *JobIDs) Next() string { return JobID(ids.used.Add(1)) }

// appendNext appends the result of Next without allocating it.
func (ids *JobIDs) appendNext(dst []byte) []byte { return appendJobID(dst, ids.used.Add(1)) }

// JobID returns the ID with the given number. Like the IDs of most job libraries, it has the form
// of a random UUID.
func JobID(number uint64) string { return string(appendJobID(nil, number)) }

func appendJobID(dst []byte, number uint64) []byte {
	var id [16]byte
	// The factors are odd, so no two numbers have the same product.
	binary.BigEndian.PutUint64(id[:8], number*0x9e3779b97f4a7c15)
	binary.BigEndian.PutUint64(id[8:], number*0xbf58476d1ce4e5b9)
	for _, group := range [...][]byte{id[:4], id[4:6], id[6:8], id[8:10]} {
		dst = append(hex.AppendEncode(dst, group), '-')
	}
	return hex.AppendEncode(dst, id[10:])
}

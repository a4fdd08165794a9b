package kafka

import (
	"maps"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
)

const (
	// cursorBytes is the memory of a fetchCursor with its reader. The cursors of all connections
	// together may use Config.BudgetBytes.
	cursorBytes = 768
	// cursorIdleTime is how long a connection keeps a cursor that its client does not use.
	cursorIdleTime = time.Minute
)

// fetchCursor is a consumer's place in a partition. It saves a seek if the next Fetch continues
// where the last one ended, and it tells a replay from new records. It holds no buffer.
type fetchCursor struct {
	serial uint64
	topic  uint64               // the serial under which reads are counted, or 0 until it is needed
	next   uint64               // the offset at which reader continues
	reader *broker.StreamReader // nil until the first read
	placed bool                 // reader has found its position in a segment

	replay   cursor.Replay
	resumeAt time.Time // when the replay limit allows the next read
	paused   bool      // the last result of isPaused

	usedAt   time.Time // when the client last named the partition
	servedAt time.Time // when it last got records
}

// fetchCursors are the cursors of a connection, by the serial of their partition. They belong to
// its reader.
type fetchCursors struct {
	server    *Server
	bySerial  map[uint64]*fetchCursor
	expiredAt time.Time
}

// get returns a cursor at an offset. If the node has too many, the cursor lasts for one request.
func (cs *fetchCursors) get(c *call, view *fsm.PartitionView, offset uint64) *fetchCursor {
	old := cs.bySerial[view.Serial]
	// If the request names a partition twice, each mention needs its own cursor.
	if old != nil && old.next == offset && !old.usedAt.Equal(c.started) {
		old.usedAt = c.started
		return old
	}
	cur := &fetchCursor{serial: view.Serial, next: offset, replay: cursor.Replay{End: view.Next}, usedAt: c.started}
	cur.resumeAt = c.node.StreamLimits().Charge(&cur.replay, offset)
	if old != nil {
		cur.servedAt = old.servedAt
	}
	if old != nil || cs.makeRoom(c.server) {
		cs.bySerial[view.Serial] = cur
	}
	return cur
}

func (cs *fetchCursors) makeRoom(s *Server) bool {
	if s.cursors.Add(1) > int64(s.config.BudgetBytes/cursorBytes) {
		s.cursors.Add(-1)
		return false
	}
	if cs.bySerial == nil {
		cs.server, cs.bySerial = s, map[uint64]*fetchCursor{}
	}
	return true
}

// expire occasionally drops the cursors of partitions that the client no longer reads.
func (cs *fetchCursors) expire(now time.Time) {
	if now.Sub(cs.expiredAt) >= cursorIdleTime {
		cs.expiredAt = now
		cs.drop(func(cur *fetchCursor) bool { return now.Sub(cur.usedAt) >= cursorIdleTime })
	}
}

// close drops all cursors.
func (cs *fetchCursors) close() { cs.drop(func(*fetchCursor) bool { return true }) }

func (cs *fetchCursors) drop(selected func(*fetchCursor) bool) {
	before := len(cs.bySerial)
	maps.DeleteFunc(cs.bySerial, func(_ uint64, cur *fetchCursor) bool { return selected(cur) })
	if before > 0 {
		cs.server.cursors.Add(int64(len(cs.bySerial) - before))
	}
}

// isPaused reports whether the replay limit keeps the consumer from reading now.
func (cur *fetchCursor) isPaused() bool {
	cur.paused = !cur.resumeAt.IsZero() && time.Now().Before(cur.resumeAt)
	return cur.paused
}

// read returns the next stored record. The caller must then advance next or unread the record.
func (cur *fetchCursor) read(c *call) (r stream.Record, ok bool, err error) {
	if cur.reader == nil {
		cur.reader, err = c.node.ReadStream(cur.serial, stream.Position{Offset: cur.next})
		if err != nil {
			return r, false, err
		}
	}
	r, ok, err = cur.reader.TryNextRaw(c.ctx)
	cur.placed = ok
	return r, ok, err
}

// release gives up the reader's buffer.
func (cur *fetchCursor) release() {
	if cur.reader != nil {
		cur.reader.Release()
	}
}

// forget makes the next read seek again.
func (cur *fetchCursor) forget() {
	cur.release()
	cur.reader, cur.placed = nil, false
}

// bytesAhead returns the stored size of the records from the cursor on.
func (cur *fetchCursor) bytesAhead(c *call, view *fsm.PartitionView) (int64, error) {
	if !cur.placed {
		turn, err := c.node.StreamLimits().AwaitTurn(c.ctx)
		if err != nil {
			return 0, err
		}
		defer turn.End()
		_, ok, err := cur.read(c)
		if !ok {
			cur.forget()
			return 0, err
		}
		cur.reader.Unread()
	}
	return cur.reader.BytesAhead(view), nil
}

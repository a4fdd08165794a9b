package pipeline

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// Lane queues the commands of one connection, or of the node's operator calls, until they are put
// into a batch. The zero value is ready to use. All fields are guarded by Pipeline.mu.
type Lane struct {
	buf     []byte        // encoded commands; those before head are already in batches
	head    int           // offset of the first pending command
	lastSeq uint64        // number of the batch that took this lane's latest commands
	space   chan struct{} // wakes a blocked Submit; capacity 1, created on first use
	blocked bool          // a Submit is waiting on space
	drained chan struct{} // closed when all commands are applied; nil if no one is waiting
	closing bool          // PushLast was called, so no more commands are accepted
	closed  bool          // the session has ended

	barrierBytes int // pending bytes for which the current barrier is waiting

	// These fields track the lane's share of the window (share.go).
	windowWeight int       // weight of the lane's commands in the window
	turn         poolTurn  // for the next command, if the lane came from a pool
	busy         bool      // the lane is in Pipeline.busy
	busyIndex    int       // its position there
	list         *laneList // the ring, that of a pool, or nil
	next         *Lane     // in that list

	// These fields hold the lane's deficit round robin state while it is in the ring.
	deficit    int  // bytes that the lane may still move in this round
	gotQuantum bool // deficit already includes this round's quantum
}

// quantumBytes is the amount that a lane may move into batches in each round, in addition to what
// it carried over from earlier rounds.
const quantumBytes = 16 << 10

func (l *Lane) pendingBytes() int { return len(l.buf) - l.head }

// add appends commands. It moves the pending commands to the front of the buffer before it grows
// the buffer.
func (l *Lane) add(commands []byte) {
	if l.head > 0 && len(l.buf)+len(commands) > cap(l.buf) {
		l.buf = l.buf[:piecewise.Copy(l.buf, l.buf[l.head:])]
		l.head = 0
	}
	l.buf = piecewise.Append(l.buf, commands)
	if l.list != nil {
		l.list.pendingBytes += len(commands)
	}
}

// nextCommand returns the first pending command.
func (l *Lane) nextCommand() []byte {
	encoded, _, ok := command.Next(l.buf[l.head:])
	if !ok {
		panic("broker: a connection submitted a malformed command sequence")
	}
	return encoded
}

// take removes whole commands from a lane in the ring: at most room bytes, at most the rest of its
// share, and no more than its turn allows unless it is alone in the ring. If first is set, a single
// command may exceed room. The result aliases the lane's buffer.
func (l *Lane) take(room, share int, alone, first bool) (part []byte, partWeight int) {
	size := 0
	for {
		encoded, _, ok := command.Next(l.buf[l.head+size:])
		if !ok || l.windowWeight+partWeight+weight(encoded) > share {
			break
		}
		end := size + len(encoded)
		if end > l.deficit && !alone || end > room && (!first || size > 0) {
			break
		}
		size = end
		partWeight += weight(encoded)
	}
	part = l.buf[l.head : l.head+size]
	l.head += size
	l.list.pendingBytes -= size
	l.windowWeight += partWeight
	l.deficit = max(0, l.deficit-size) // the only lane in the ring may exceed it without penalty
	return part, partWeight
}

// leaveList removes the lane from its list, if it is in one, and ends its turn.
func (l *Lane) leaveList() {
	if l.list != nil {
		l.list.remove(l)
	}
	l.deficit, l.gotQuantum = 0, false
}

// LaneBytesMin is the amount that a lane may always have pending, however many other lanes are in
// use.
const LaneBytesMin = 64 << 10

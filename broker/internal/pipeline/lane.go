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

	// These fields link the lane into the ring, which is the list of lanes with pending commands,
	// and hold its deficit round robin state.
	next       *Lane
	inRing     bool
	deficit    int  // bytes that the lane may still move in this round
	gotQuantum bool // deficit already includes this round's quantum

	turnPublishes int // publishes that the lane may still move in this round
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
}

// take removes whole commands from the lane: at most room bytes and publishRoom publishes, and no
// more than the lane's turn allows unless it is alone in the ring. If first is set, a single
// command may exceed room. The result aliases the lane's buffer.
func (l *Lane) take(room, publishRoom int, alone, first bool) (part []byte, publishes int) {
	if !alone {
		publishRoom = min(publishRoom, l.turnPublishes)
	}
	size := 0
	for publishes < publishRoom {
		encoded, _, ok := command.Next(l.buf[l.head+size:])
		end := size + len(encoded)
		if !ok || end > l.deficit && !alone || end > room && (!first || size > 0) {
			break
		}
		size = end
		switch command.KindOf(encoded) {
		case command.KindPublish, command.KindSend, command.KindAppendBatches:
			publishes++
		}
	}
	part = l.buf[l.head : l.head+size]
	l.head += size
	l.deficit = max(0, l.deficit-size) // the only lane in the ring may exceed it without penalty
	l.turnPublishes -= publishes
	return part, publishes
}

// LaneBytesMin is the amount that a lane may always have pending, however many other lanes are in
// use.
const LaneBytesMin = 64 << 10

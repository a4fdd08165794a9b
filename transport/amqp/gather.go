package amqp

import (
	"net"
	"time"
)

// Most clients write each publish and each acknowledgement by itself, and a wake-up for it costs more than all else that a node does with a message. So a socket on which
// they come in quick succession wakes nobody: it is read once a millisecond, until that finds nothing.
//
//	waking ── gatherReads reads within gatherPause, or one after a burst ──▶ gathering ── nothing has come ──▶ waking
//
// A client that waits for an answer before it writes again does not get there this way, but it may
// be put on the beat for a trial (steady.go).
//
// SO_RCVLOWAT keeps the socket from waking anybody, at a price: below that mark Linux acknowledges every second packet at once. Above it the acknowledgement waits for the
// read, which costs both ends less, but each packet wakes a thread. So the mark is low, and a socket that gets beyond it is detached from the poller while it gathers.
const (
	gatherReads = 12 // and so many messages in a gathering are a burst
	gatherPause = time.Millisecond
	burstLong   = 48 // messages: the first of them waits for the others, or it would go to the leader alone
)

// gatherer reads a socket. One goroutine at a time.
type gatherer struct {
	input     input
	steady    steadiness
	onBeat    bool
	gathering bool
	found     bool // something, in this gathering
	messages  int  // in it
	burst     int  // the most that recent ones had; it is halved with each
	lastBytes int  // that have come in the last pause
	mostBytes int  // in one of the recent ones, halved like burst
	more      bool // the last read has filled its buffer
	reads     int  // that have not, since then
	since     time.Time
}

// count is told of each publish and acknowledgement.
func (g *gatherer) count() {
	g.steady.messages++
	g.messages++
}

func (g *gatherer) read(socket net.Conn, b []byte) (n int, err error) {
	if n = g.gather(socket, b); n > 0 {
		return n, nil
	}
	g.input.end()
	n, err = socket.Read(b) // an error that gather met comes again
	g.input.begin()
	if g.more = n == len(b); err != nil || g.more {
		return n, err
	}
	if now := time.Now(); now.Sub(g.since) > gatherPause {
		g.reads, g.since = 0, now
	}
	if g.reads++; g.reads == gatherReads || g.burst >= gatherReads {
		g.gathering, g.found, g.messages = setWaking(socket, wakeWhenFull), false, 0
	}
	if g.burst >= burstLong {
		n += g.gather(socket, b[n:])
	}
	return n, nil
}

// gather reads what comes in a pause. Where that is nothing, the socket wakes its reader again.
func (g *gatherer) gather(socket net.Conn, b []byte) (n int) {
	pause := g.pause(socket)
	if !g.gathering {
		return 0
	}
	g.input.pause()
	if !g.more {
		if g.mostBytes >= wakeWhenFull {
			detach(socket)
		}
		time.Sleep(pause)
		g.lastBytes = 0
	}
	g.input.begin()
	if n = readNow(socket, b); n > 0 {
		g.found, g.more, g.lastBytes = true, n == len(b), g.lastBytes+n
		g.mostBytes = max(g.mostBytes, g.lastBytes)
		return n
	}
	if g.burst /= 2; g.found { // what came in one write is no burst
		g.burst = max(g.burst, g.messages)
	}
	g.gathering, g.lastBytes, g.mostBytes = false, 0, g.mostBytes/2
	setWaking(socket, wakeAlways)
	return 0
}

// pause is the time until the next read, should it gather. It begins and ends the gathering of a steady client.
func (g *gatherer) pause(socket net.Conn) time.Duration {
	now, was := time.Now(), g.onBeat
	if g.onBeat = g.steady.onBeat(now); g.onBeat {
		g.gathering = g.gathering || setWaking(socket, wakeWhenFull)
		return untilBeat(now)
	}
	if was {
		g.gathering, g.burst = false, 0
		setWaking(socket, wakeAlways)
	}
	return gatherPause
}

// How many bytes wake a reader.
const (
	wakeAlways   = 1
	wakeWhenFull = 20 << 10
)

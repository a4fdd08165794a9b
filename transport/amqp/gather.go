package amqp

import (
	"net"
	"time"
)

// Most clients write each publish and each acknowledgement by itself, and a wake-up for it costs more than all else that a node does with a message. So a socket on which
// they come in quick succession wakes nobody: it is read once a millisecond, until that finds nothing.
//
//	waking ── gatherReads reads within gatherPause ──▶ gathering ── nothing has come ──▶ waking
//
// A client that waits for an answer before it writes again never gets there.
const (
	gatherReads   = 12
	regatherReads = 3 // where the last gathering has spared as many wake-ups as it takes to begin one
	gatherPause   = time.Millisecond
)

// gatherer reads a socket. One goroutine at a time.
type gatherer struct {
	steady    steadiness
	onBeat    bool
	gathering bool
	gathered  int  // bytes, the last time
	more      bool // the last read has filled its buffer
	reads     int  // that have not, since then
	since     time.Time
}

func (g *gatherer) read(socket net.Conn, b []byte) (n int, err error) {
	pause := g.pause(socket)
	if g.gathering {
		if !g.more {
			time.Sleep(pause)
		}
		if n = readNow(socket, b); n > 0 {
			g.gathered += n
			g.more = n == len(b)
			return n, nil
		}
		g.gathering = false
		setWaking(socket, wakeAlways) // an error comes again with the read
	}
	n, err = socket.Read(b)
	if g.more = n == len(b); err != nil || g.more {
		return n, err
	}
	if now := time.Now(); now.Sub(g.since) > gatherPause {
		g.reads, g.since = 0, now
	}
	if g.reads++; g.reads == gatherReads || g.reads == regatherReads && g.gathered >= gatherReads*n {
		g.gathering, g.gathered = setWaking(socket, wakeWhenFull), 0
	}
	return n, nil
}

// pause is the time until the next read, should it gather. It begins and ends the gathering of a steady client.
func (g *gatherer) pause(socket net.Conn) time.Duration {
	now, was := time.Now(), g.onBeat
	if g.onBeat = g.steady.onBeat(now); g.onBeat {
		g.gathering = g.gathering || setWaking(socket, wakeWhenFull)
		return untilBeat(now)
	}
	if was {
		g.gathering, g.gathered = false, 0
		setWaking(socket, wakeAlways)
	}
	return gatherPause
}

// How many bytes wake a reader.
const (
	wakeAlways   = 1
	wakeWhenFull = 64 << 10
)

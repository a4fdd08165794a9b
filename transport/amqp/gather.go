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
	gathering bool
	gathered  int  // bytes, the last time
	more      bool // the last read has filled its buffer
	reads     int  // that have not, since then
	since     time.Time
}

func (g *gatherer) read(socket net.Conn, b []byte) (n int, err error) {
	if g.gathering {
		if !g.more {
			time.Sleep(gatherPause)
		}
		if n = readNow(socket, b); n > 0 {
			g.gathered += n
			g.more = n == len(b)
			return n, nil
		}
		g.gathering = false
		setWaking(socket, wakeAlways) // an error comes again with the read
	}
	if n, err = socket.Read(b); err != nil || n == len(b) {
		return n, err
	}
	if now := time.Now(); now.Sub(g.since) > gatherPause {
		g.reads, g.since = 0, now
	}
	if g.reads++; g.reads == gatherReads || g.reads == regatherReads && g.gathered >= gatherReads*n {
		g.gathering, g.more, g.gathered = setWaking(socket, wakeWhenFull), false, 0
	}
	return n, nil
}

// How many bytes wake a reader.
const (
	wakeAlways   = 1
	wakeWhenFull = 64 << 10
)

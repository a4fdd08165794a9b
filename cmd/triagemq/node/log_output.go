package node

import (
	"io"
	"sync"
	"time"
)

const (
	// logWaitMax is how long a goroutine waits for its log line to be written.
	logWaitMax = 250 * time.Millisecond
	// logBufferBytes limits the lines that are kept while the output is blocked.
	logBufferBytes = 1 << 20
)

// logOutput keeps a blocked log from blocking the node. Standard error can be a pipe that nobody
// reads or a file on a disk that hangs, and Raft logs from the goroutines that commit entries.
//
// Write normally returns once the line is written, so that a crash loses no line. After one write
// has timed out, lines are only buffered until the output has caught up. Lines that do not fit in
// the buffer are dropped and counted.
//
// A goroutine runs only while there is something to write. Nothing joins it, because it may be
// blocked permanently.
type logOutput struct {
	w io.Writer
	// reportDropped writes a line directly to w.
	reportDropped func(lines int)

	mu      sync.Mutex // guards the fields below
	pending []byte
	dropped int
	drained chan struct{} // closed when the goroutine has written everything; nil if none runs
	blocked bool
}

func (o *logOutput) Write(line []byte) (int, error) {
	drained := o.add(line)
	if drained == nil {
		return len(line), nil
	}
	timeout := time.NewTimer(logWaitMax)
	defer timeout.Stop()
	select {
	case <-drained:
	case <-timeout.C:
		o.mu.Lock()
		o.blocked = o.drained == drained
		o.mu.Unlock()
	}
	return len(line), nil
}

// add buffers a line. It returns the channel to wait for, or nil if the output is blocked.
func (o *logOutput) add(line []byte) chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.pending) < logBufferBytes {
		o.pending = append(o.pending, line...)
	} else {
		o.dropped++
	}
	if o.drained == nil {
		o.drained = make(chan struct{})
		go o.drain()
	}
	if o.blocked {
		return nil
	}
	return o.drained
}

func (o *logOutput) drain() {
	for lines, dropped := o.take(); len(lines) > 0; lines, dropped = o.take() {
		_, _ = o.w.Write(lines) // There is nowhere to report an error.
		if dropped > 0 {
			o.reportDropped(dropped)
		}
	}
}

// take empties the buffer. If it is already empty, the calling goroutine must end.
func (o *logOutput) take() (lines []byte, dropped int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	lines, dropped = o.pending, o.dropped
	o.pending, o.dropped = nil, 0
	if len(lines) == 0 {
		close(o.drained)
		o.drained, o.blocked = nil, false
	}
	return lines, dropped
}

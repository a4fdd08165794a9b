package amqp

import "time"

// output returns the output buffer, to which the caller appends frames. The caller must hold c.mu.
func (c *connection) output() *buffer {
	if c.out == nil {
		c.out = getBuffer()
	}
	return c.out
}

// addOutput adds encoded frames to the output, and takes over their buffer. It links a large buffer
// instead of copying it, so that the lock is held only briefly. The caller must hold c.mu.
func (c *connection) addOutput(frames *buffer) {
	const copyBytesMax = 32 << 10
	if len(frames.b) <= copyBytesMax && frames.body == nil {
		out := c.output()
		out.b = append(out.b, frames.b...)
		frames.free()
		return
	}
	c.earlierBytes = c.unsentBytes() - c.writingBytes + len(frames.b)
	if frames.body != nil {
		c.earlierBytes += frames.body.wireBytes
	}
	frames.earlier, c.out = c.out, getBuffer()
	c.out.earlier = frames
}

// unsentBytes returns the amount of output that has not been written to the socket yet. The caller
// must hold c.mu.
func (c *connection) unsentBytes() int {
	if c.out == nil {
		return c.writingBytes
	}
	return c.writingBytes + c.earlierBytes + len(c.out.b)
}

func (c *connection) signalWriter() { notify(c.writerSignal) }

// stopWriter makes the writer exit once all output is written. If closeWrite is true, the writer
// then half-closes the socket. The deadline set by drainAndClose bounds this.
func (c *connection) stopWriter(closeWrite bool) {
	c.mu.Lock()
	c.writerStopping, c.closeWriteOnStop = true, closeWrite
	c.mu.Unlock()
	c.signalWriter()
}

func (c *connection) startWriter() {
	c.mu.Lock()
	c.writerStarted = true
	c.mu.Unlock()
	go c.writeLoop()
}

// writeLoop is the writer goroutine. It takes the whole output buffer and writes it to the socket.
// The confirms and deliveries of a log entry, and of all entries applied during the previous write,
// therefore share one write. It also sends heartbeats.
func (c *connection) writeLoop() {
	defer close(c.writerDone)
	interval := c.heartbeatInterval() / 2
	wakeup := time.NewTimer(interval)
	defer wakeup.Stop()
	if interval == 0 {
		wakeup.Stop()
	}
	var delivered []*consumer // reused across iterations
	written := time.Now()
	for {
		b, finish := c.takeOutput(&delivered)
		if b != nil {
			err := c.write(b)
			c.finishWrite(b, delivered)
			if err != nil {
				c.cancel(err)
				c.abort()
				return
			}
			written = time.Now()
			continue
		}
		if finish {
			if c.closeWriteOnStop { // constant by now, so no lock is needed
				c.closeWrite()
			}
			return
		}
		select {
		case <-c.writerSignal:
		case now := <-wakeup.C:
			wait := untilHeartbeat(now, written, interval)
			if wait <= 0 {
				c.sendHeartbeat()
				wait = untilHeartbeat(now, now, interval)
			}
			wakeup.Reset(wait)
		}
	}
}

// write writes a buffer to the socket, after those that precede it.
func (c *connection) write(b *buffer) (err error) {
	if b.earlier != nil {
		err = c.write(b.earlier)
	}
	if err == nil && len(b.b) > 0 {
		_, err = c.socket.Write(b.b)
	}
	if err == nil && b.body != nil {
		err = c.writeBody(b.body)
	}
	return err
}

// discardOutput frees the output that remains after the writer has exited. That output may hold an
// open segment file.
func (c *connection) discardOutput() {
	c.mu.Lock()
	b := c.out
	c.out, c.earlierBytes = nil, 0
	c.mu.Unlock()
	if b != nil {
		b.free()
	}
}

// takeOutput takes the output buffer, which may be nil, and stores the consumers that have
// deliveries in it in *delivered. It also reports whether the writer should stop.
func (c *connection) takeOutput(delivered *[]*consumer) (b *buffer, finish bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b = c.out
	c.out = nil
	if b != nil {
		c.writingBytes, c.earlierBytes = c.earlierBytes+len(b.b), 0
	}
	*delivered, c.consumersInOutput = c.consumersInOutput, (*delivered)[:0]
	for _, consumer := range *delivered {
		consumer.beginWrite()
	}
	return b, c.writerStopping
}

// finishWrite updates the consumers' credit windows (consumer.go) after the buffer from takeOutput
// has been written. It wakes the reader goroutine if a consumer needs more credit, or if the reader
// was waiting for the output to drain.
func (c *connection) finishWrite(b *buffer, delivered []*consumer) {
	b.free()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.server.metrics.bytesOut.Add(uint64(c.writingBytes))
	c.writingBytes = 0
	for _, consumer := range delivered {
		if consumer.finishWrite() {
			c.creditDue = append(c.creditDue, consumer)
		}
	}
	if len(c.creditDue) > 0 || c.readerState == readerInSignalWait && c.unsentBytes() <= c.config.OutputBytesMax {
		c.wakeReader()
	}
	notify(c.streams.room)
}

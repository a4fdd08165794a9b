package amqp

import (
	"context"
	"time"
)

// Acks only change a cursor's progress. The reader then sends one CommitOffset per changed cursor
// before its next request or submit, and so before any cancel or close.

// commitDelay is how long an offset that has advanced without an ack may wait for its commit.
// Otherwise, each message that a filter skips would cost a log entry.
const commitDelay = 500 * time.Millisecond

// lastCommitTimeout limits the wait for room in the session when a connection ends.
const lastCommitTimeout = 5 * time.Second

// markChanged lists the cursor for flushStreams. The caller must hold connection.mu.
func (cur *streamCursor) markChanged() {
	if s := &cur.consumer.channel.conn.streams; !cur.listed {
		cur.listed, s.changed = true, append(s.changed, cur)
		s.anyChanged.Store(true)
	}
}

// commitLater makes the reader store an offset that the feed has advanced, even if the client sends
// nothing. The caller must hold connection.mu.
func (cur *streamCursor) commitLater() {
	if _, due := cur.progress.Commit(); !due {
		return
	}
	cur.markChanged()
	if c := cur.consumer.channel.conn; c.streams.commitTimer == nil {
		c.streams.commitTimer = time.AfterFunc(commitDelay, func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			if c.streams.commitTimer = nil; !c.streams.ended {
				c.streams.commitDue = true
				c.wakeReader()
			}
		})
	}
}

// flushStreams does the work that the acks of one socket read share. For each changed cursor, it
// queues a commit and wakes the feed. It runs on the reader goroutine.
func (c *connection) flushStreams() {
	if !c.streams.anyChanged.Load() {
		return
	}
	b := c.beginCommand()
	c.mu.Lock()
	changed := c.streams.changed
	c.streams.changed = nil
	c.streams.anyChanged.Store(false)
	acks := make([]int, len(changed))
	var woken *channel
	for i, cur := range changed {
		acks[i], cur.acks, cur.listed = cur.acks, 0, false
		ch := cur.consumer.channel
		if commit, ok := cur.progress.Commit(); ok && !ch.closeSubmitted {
			b.b = commit.Append(b.b)
			cur.progress.Committed(commit.Offset)
			c.streams.unsubmitted = append(c.streams.unsubmitted, commit)
		}
		if cur.consumer.wake(); ch.prefetchShared != 0 && ch != woken {
			ch.wakeStreams()
			woken = ch
		}
	}
	notify(c.streams.room)
	c.mu.Unlock()
	for i, cur := range changed {
		if acks[i] > 0 {
			c.session.CountStreamReads(cur.serial, 0, acks[i])
		}
	}
}

// submitLastCommits submits the remaining commits of a connection that is ending. They include
// those of a submit that the loss of the socket has interrupted.
func (c *connection) submitLastCommits() {
	c.flushStreams()
	var commands []byte
	for _, commit := range c.streams.unsubmitted {
		commands = commit.Append(commands)
	}
	if len(commands) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lastCommitTimeout)
	defer cancel()
	if err := c.session.Submit(ctx, commands); err != nil {
		c.log.Debug("cannot store the last stream offsets, so some messages will be delivered again", "error", err)
	}
}

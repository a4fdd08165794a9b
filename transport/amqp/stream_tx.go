package amqp

import (
	"slices"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/wire"
)

// A transaction takes the translated tags that it settles out of the channel's tagTable, and holds
// them until it ends. Its command includes the resulting stream offsets, which are therefore stored
// atomically with its publishes.

// heldSettlement is a settlement of translated tags that waits for the commit.
type heldSettlement struct {
	taken []run
	outcome
}

// holdInTx adds a settlement of translated tags to the transaction. cmd may be nil.
func (ch *channel) holdInTx(s *settlement, taken []run, cmd command.Command) *exception {
	t := ch.tx
	if len(taken) > 0 {
		t.held = append(t.held, heldSettlement{slices.Clone(taken), s.outcome})
		t.held[len(t.held)-1].reason = "" // Only cmd needs it, and only cmd counts toward the limits.
	}
	if s.multiple {
		t.settledUpTo = ch.tags.Load().base
	}
	if cmd == nil {
		ch.txStats.acks.Add(1)
		return nil
	}
	return ch.addToTx(s.method, cmd.Append(nil))
}

// addOffsetsToTx adds the commits that the held settlements cause, and returns their offsets.
func (ch *channel) addOffsetsToTx() (map[*streamCursor]uint64, *exception) {
	if len(ch.tx.held) == 0 {
		return nil, nil
	}
	offsets := make(map[*streamCursor]uint64)
	for cur, commit := range ch.heldCommits() {
		if exc := ch.addToTx(wire.IDTxCommit, commit.Append(nil)); exc != nil {
			return nil, exc
		}
		offsets[cur] = commit.Offset
	}
	return offsets, nil
}

func (ch *channel) heldCommits() map[*streamCursor]command.CommitOffset {
	ch.conn.mu.Lock()
	defer ch.conn.mu.Unlock()
	after := make(map[*streamCursor]*cursor.Progress)
	for _, h := range ch.tx.held {
		for _, r := range h.taken {
			if r.Source == nil || h.requeue {
				continue
			}
			progress := after[r.Source]
			if progress == nil {
				progress = r.Source.progress.Clone()
				after[r.Source] = progress
			}
			for offset := range r.Values() {
				progress.Processed(offset)
			}
		}
	}
	commits := make(map[*streamCursor]command.CommitOffset)
	for cur, progress := range after {
		// Even a commit that does not advance the offset lets the state machine detect a takeover.
		if progress.Stored() {
			commits[cur], _ = progress.Commit()
		}
	}
	return commits
}

// settleHeld waits for the outcome of the commit, and applies the held settlements if it succeeded.
// offsets is the result of addOffsetsToTx.
func (ch *channel) settleHeld(offsets map[*streamCursor]uint64) error {
	c, t := ch.conn, ch.tx
	if len(t.held) == 0 {
		return nil
	}
	if err := c.submitAndAwait(); err != nil || t.count > 0 && !ch.isCommitted() {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for cur, offset := range offsets {
		cur.progress.Committed(offset)
	}
	for _, h := range t.held {
		ch.tags.Load().settle(h.taken, h.outcome)
	}
	t.held = nil
	return nil
}

// restoreHeld makes the tags unacked again that a transaction has settled but not committed.
func (ch *channel) restoreHeld() {
	var taken []run
	for _, h := range ch.tx.held {
		taken = append(taken, h.taken...)
	}
	if len(taken) == 0 {
		return
	}
	ch.conn.mu.Lock()
	defer ch.conn.mu.Unlock()
	if t := ch.tags.Load(); !t.released {
		t.unacked.Restore(taken)
	}
}

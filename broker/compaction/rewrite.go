package compaction

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// turnRewritesMax limits a turn over tiny segments. Each rewrite waits for three commits, however
// few bytes it has.
const turnRewritesMax = 32

// rewrite replaces the first of some segments, and those after it that fit, with one segment. It
// returns the offset after that segment.
func (p *pass) rewrite(ctx context.Context, segments []stream.Segment) (next uint64, err error) {
	first := segments[0].First
	if err := p.change(ctx, command.ChangeCompaction{Action: command.CompactionBeginStaging, Offset: first}); err != nil {
		return 0, err
	}
	done, err := p.stage(ctx, segments)
	if err != nil {
		return 0, err
	}
	if err := p.compare(ctx, first, done); err != nil {
		return 0, err
	}
	err = p.propose(ctx, func(ref command.Ref) command.Command {
		return &command.SwapCompaction{
			Ref: ref, CompactionTarget: p.target, SourcesCRC: done.SourcesCRC,
			Next: done.Next, RecordsEnd: done.RecordsEnd, Bytes: done.Bytes, CRC: done.CRC, Messages: done.Messages,
		}
	})
	if err != nil {
		return 0, err
	}
	p.target.Version++
	p.overtaken = 0
	p.turnEnd -= p.limits.turnBytes / turnRewritesMax
	return done.Next, p.refresh()
}

// stage sends the remaining messages of one or more segments to the staging segment.
func (p *pass) stage(ctx context.Context, segments []stream.Segment) (done stream.Rewritten, err error) {
	out := newOutput(segments[0], p.view.Settings.Topic.BatchBytesMax())
	count := 0
	for joins := true; joins; {
		if err := p.copyRemaining(ctx, segments[count], out); err != nil {
			return done, err
		}
		count++
		if count == len(segments) || p.isTurnOver() {
			break
		}
		joins, err = p.shouldJoin(ctx, segments[0], out.sizeBytes(), segments[count])
		if err != nil {
			return done, err
		}
	}
	if err := out.flush(); err != nil {
		return done, err
	}
	done = out.file.Finish(segments[:count])
	return done, p.send(ctx, out)
}

func (p *pass) copyRemaining(ctx context.Context, s stream.Segment, out *output) error {
	return p.read(ctx, s.First, s.Next, out, func(e *cursor.Entry) error {
		if p.staysWhole(ctx, e) {
			return out.addWhole(&e.Record)
		}
		return p.expand(ctx, e, func(m *message) error {
			if p.isObsolete(m) {
				return nil
			}
			return out.add(m)
		})
	})
}

// staysWhole reports whether an entry is a compressed batch that loses no record, and is too large
// to gain from merging. Its producer may have compressed it better than the leader would.
func (p *pass) staysWhole(ctx context.Context, e *cursor.Entry) bool {
	if e.Gap != cursor.NoGap || !e.IsBatch() || e.Offset < p.view.Log.First() {
		return false
	}
	if kafkabatch.Batch(e.Body).Codec() == kafkabatch.Uncompressed {
		return false
	}
	var sizeBytes int64
	err := p.expand(ctx, e, func(m *message) error {
		sizeBytes += m.sizeBytes
		if p.isObsolete(m) {
			return errEnough
		}
		return nil
	})
	return err == nil && sizeBytes >= mergedBytesMax/2 // The caller meets any other error again.
}

// errNoDiskRoom ends a rewrite before it raises the disk alarm, which would block all publishers.
// The size of a rewritten segment is not known earlier, and is often far below that of its sources.
var errNoDiskRoom = errors.New("a node does not have enough free disk space for the rewritten segment")

// send proposes the bytes that are pending in out, one step at a time.
func (p *pass) send(ctx context.Context, out *output) error {
	for data := range slices.Chunk(out.file.Take(), p.limits.stepBytes) {
		// The log has a second copy of the staged bytes, which the room may not reflect yet.
		if p.node.DiskRoomBytes() < int64(out.sentBytes)+2*int64(len(data)) {
			return errNoDiskRoom
		}
		began := time.Now()
		err := p.propose(ctx, func(ref command.Ref) command.Command {
			return &command.StepCompaction{Ref: ref, CompactionTarget: p.target, Position: out.sentBytes, Data: data}
		})
		if err != nil {
			return err
		}
		out.sentBytes += uint32(len(data))
		if err := p.pace.waitAfterStep(ctx, len(data), time.Since(began), p.node.IsBusy()); err != nil {
			return err
		}
	}
	return nil
}

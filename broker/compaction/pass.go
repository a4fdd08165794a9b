package compaction

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// pass is the leader's part of a stream.Pass. It lasts for one or more consecutive turns.
type pass struct {
	*Runner
	target command.CompactionTarget // has the version that this pass's last command has produced
	view   fsm.CompactionView       // as of that version

	keys          *keyMap // for the offsets from view.Cleaned to the end of the pass; nil until built
	hasTombstones bool    // among those offsets
	isMapping     bool    // keys is being built
	turnEnd       int64   // the value of pace.spent at which the turn is over
	overtaken     int     // how often retention has interrupted the pass since its last swap

	surveyed   stream.SegmentID // the last segment that needsCleaning has read
	wasUnclean bool
}

// takeTurn continues or begins the pass, if that is due. It reports whether it needs another turn.
func (p *pass) takeTurn(ctx context.Context) (needsMore bool, err error) {
	if p.view.HasStaging() { // An earlier leader has left it.
		discard := command.ChangeCompaction{Action: command.CompactionDiscard, Failure: p.view.Failure}
		if err := p.change(ctx, discard); err != nil {
			return false, err
		}
	}
	if p.view.SealDue {
		seal := command.ChangeCompaction{Action: command.CompactionSeal, Offset: p.view.Log.Tail.First}
		if err := p.change(ctx, seal); err != nil {
			return false, err
		}
	}
	if !p.view.PassDue {
		return false, nil
	}
	began := p.pace.spent
	if p.keys == nil {
		if err := p.prepare(ctx); err != nil {
			return false, err
		}
	}
	// A turn is at least as long as it took to build the key map, which the next may have to
	// repeat.
	p.turnEnd = p.pace.spent + max(p.limits.turnBytes, p.pace.spent-began)
	for {
		needsMore, err = p.visitSegments(ctx)
		if !errors.Is(err, errInterrupted) || !p.followRetention() {
			return needsMore, err
		}
		p.overtaken++
		if p.overtaken >= overtakenMax {
			return false, errOvertaken
		}
	}
}

// overtakenMax ends a pass whose every rewrite is thrown away, so that the delay after a failure
// keeps it from loading the log without pause.
const overtakenMax = 5

var errOvertaken = errors.New("retention removes the oldest segments faster than compaction can rewrite them")

// followRetention updates the view, and returns true, if the pass has only lost its oldest
// segments. The key map is still valid then. A busy topic at its retention would otherwise never be
// compacted.
func (p *pass) followRetention() bool {
	v, ok := p.describe(p.target.Stream)
	pass := v.Pass
	pass.At = p.view.Pass.At
	if !ok || pass != p.view.Pass || v.Cleaned != p.view.Cleaned || v.Log.First() == p.view.Log.First() {
		return false
	}
	p.target, p.view = targetOf(&v), v
	return true
}

// prepare builds the key map, and begins the replicated pass unless it is in progress.
func (p *pass) prepare(ctx context.Context) error {
	end, bytesMax := p.view.CleanableEnd, p.limits.mappedBytes
	if p.view.Pass.InProgress() {
		end, bytesMax = p.view.Pass.End, math.MaxInt64
	}
	end, err := p.mapKeys(ctx, end, bytesMax)
	if err != nil || end == p.view.Pass.End {
		return err
	}
	return p.change(ctx, command.ChangeCompaction{Action: command.CompactionBeginPass, Offset: end})
}

// errEnough ends a read early.
var errEnough = errors.New("enough has been read")

// mapKeys reads the uncleaned records before end into the key map. It returns the offset at which
// it has stopped, which is lower if the map is full or about bytesMax have been read.
func (p *pass) mapKeys(ctx context.Context, end uint64, bytesMax int64) (uint64, error) {
	from := min(max(p.view.Cleaned, p.view.Log.First()), end)
	p.keys, p.isMapping = newKeyMap(p.limits.keys), true
	defer func() { p.isMapping = false }()
	var readBytes int64
	err := p.readMessages(ctx, from, end, func(m *message) error {
		if readBytes >= bytesMax || m.replaces && !p.keys.put(m.key, m.offset) {
			end = m.offset
			return errEnough
		}
		readBytes += m.sizeBytes
		p.hasTombstones = p.hasTombstones || m.isTombstone
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return end, err
}

// visitSegments rewrites or passes over the segments in order, until the pass or the turn is over.
// The order matters: a marker goes only after the aborted batches before it, and a tombstone only
// after the values before it.
func (p *pass) visitSegments(ctx context.Context) (needsMore bool, err error) {
	for at := p.view.Pass.At; ; {
		remaining := p.segmentsFrom(at)
		if len(remaining) == 0 {
			return false, p.complete(ctx)
		}
		if p.isTurnOver() {
			advance := command.ChangeCompaction{Action: command.CompactionAdvance, Offset: remaining[0].First}
			return true, p.change(ctx, advance)
		}
		isWorthwhile, err := p.isWorthRewriting(ctx, remaining)
		if err != nil {
			return false, err
		}
		at = remaining[0].Next
		if isWorthwhile {
			at, err = p.rewrite(ctx, remaining)
		}
		if err != nil {
			return false, err
		}
	}
}

func (p *pass) isTurnOver() bool { return p.pace.spent >= p.turnEnd }

// segmentsFrom returns the segments from a boundary on that have offsets before the end of the
// pass.
func (p *pass) segmentsFrom(at uint64) []stream.Segment {
	log := &p.view.Log
	from, to := log.SealedBefore(at), log.SealedBefore(p.view.Pass.End)
	if to < len(log.Sealed) && log.Sealed[to].First < p.view.Pass.End {
		to++
	}
	return log.Sealed[min(from, to):to]
}

// isWorthRewriting reports whether the first of some segments has something to remove, or should be
// merged with the second.
func (p *pass) isWorthRewriting(ctx context.Context, segments []stream.Segment) (bool, error) {
	first := segments[0]
	isUnclean, err := p.needsCleaning(ctx, first)
	if isUnclean || err != nil || len(segments) == 1 || !p.isSmall(int64(first.Bytes)) {
		return isUnclean, err
	}
	return p.shouldJoin(ctx, first, int64(first.Bytes), segments[1])
}

// shouldJoin reports whether a segment should be added to a rewrite that began with first, and has
// sizeBytes so far.
func (p *pass) shouldJoin(ctx context.Context, first stream.Segment, sizeBytes int64, next stream.Segment) (bool, error) {
	retention := p.view.Settings.Retention
	switch {
	case next.Next-first.First > math.MaxUint32 || retention.IsFullAfter(next.LastMillis-first.FirstMillis):
		return false, nil
	case !p.isSmall(sizeBytes) && sizeBytes+int64(next.Bytes) > retention.FullBytes(&p.view.Log):
		return false, nil
	case p.isSmall(int64(next.Bytes)):
		return true, nil
	}
	return p.needsCleaning(ctx, next)
}

// isSmall reports whether a segment is worth copying only to have one file less.
func (p *pass) isSmall(sizeBytes int64) bool {
	const smallDivisor = 8
	return sizeBytes < p.view.Settings.FullBytes(&p.view.Log)/smallDivisor
}

// needsCleaning reports whether a segment has an obsolete record, or anything of a transaction.
func (p *pass) needsCleaning(ctx context.Context, s stream.Segment) (bool, error) {
	if p.surveyed == s.SegmentID {
		return p.wasUnclean, nil
	}
	err := p.read(ctx, s.First, s.Next, nil, func(e *cursor.Entry) error {
		if _, inTransaction := e.Transaction(); inTransaction || e.Gap == cursor.Marker || e.Gap == cursor.Aborted {
			return errEnough
		}
		return p.expand(ctx, e, func(m *message) error {
			if p.isObsolete(m) {
				return errEnough
			}
			return nil
		})
	})
	if err != nil && !errors.Is(err, errEnough) {
		return false, err
	}
	p.surveyed, p.wasUnclean = s.SegmentID, err != nil
	return p.wasUnclean, nil
}

func (p *pass) complete(ctx context.Context) error {
	err := p.change(ctx, command.ChangeCompaction{Action: command.CompactionComplete, HasTombstones: p.hasTombstones})
	if err == nil {
		p.logger.Debug("compacted a partition", "vhost", p.view.VHost, "topic", p.view.Topic,
			"partition", p.view.Partition, "cleaned_offset", p.view.Cleaned, "bytes", p.view.Log.Bytes)
	}
	return err
}

// change proposes a ChangeCompaction, and updates the view.
func (p *pass) change(ctx context.Context, c command.ChangeCompaction) error {
	c.CompactionTarget = p.target
	err := p.propose(ctx, func(ref command.Ref) command.Command {
		c.Ref = ref
		return &c
	})
	if err != nil {
		return err
	}
	if c.Action != command.CompactionSeal {
		p.target.Version++
	}
	return p.refresh()
}

func (p *pass) propose(ctx context.Context, build func(command.Ref) command.Command) error {
	if err := p.node.Propose(ctx, build); err != nil {
		return fmt.Errorf("%w: %w", errInterrupted, err)
	}
	return nil
}

// refresh updates the view. The key map belongs to one replicated pass, so the version must be the
// one that this pass has produced.
func (p *pass) refresh() error {
	v, ok := p.describe(p.target.Stream)
	if !ok || v.Version != p.target.Version {
		return fmt.Errorf("%w: the partition has changed", errInterrupted)
	}
	p.view = v
	return nil
}

package compaction

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/maphash"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A swap deletes the sources on every node, so a mistake in a rewrite would destroy all copies. The
// leader therefore reads its staging file back and decodes it, reads the sources again, and
// compares the two. It reads one after the other and compares digests, so that it never holds the
// memory for one record while it waits for that of another.

// errMismatch is wrapped by the error about a staging segment that must not be swapped in.
var errMismatch = errors.New("the compacted segment does not match its sources")

// compare returns an error unless the staging segment has exactly the messages from first on that
// are not obsolete.
func (p *pass) compare(ctx context.Context, first uint64, done stream.Rewritten) error {
	seed := maphash.MakeSeed()
	staged, wanted := newDigest(seed), newDigest(seed)
	newest := 0
	err := p.node.ReadStaging(ctx, p.target.Stream, done, func(r *stream.Record) error {
		if r.Compacted > 0 {
			return nil
		}
		err := p.expandRecord(ctx, r, func(m *message) error {
			staged.add(m)
			if offset, ok := p.keys.newest(m.key); m.replaces && ok && offset == m.offset {
				newest++
			}
			return checkPlace(m)
		})
		p.pace.chargeRead(int64(len(r.Body)))
		if err == nil && p.pace.shouldWait() {
			err = p.pace.wait(ctx)
		}
		return err
	})
	if err != nil {
		return readError(err)
	}
	err = p.readMessages(ctx, first, done.Next, func(m *message) error {
		if !p.isObsolete(m) {
			wanted.add(m)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if staged.count != wanted.count || staged.count != done.Messages || staged.sum.Sum64() != wanted.sum.Sum64() {
		return fmt.Errorf("%w: it has %d messages where %d must remain, or their content differs",
			errMismatch, staged.count, wanted.count)
	}
	// This check does not depend on isObsolete, nor on reading the sources correctly.
	if want := p.keys.countBetween(max(first, p.view.Log.First()), done.Next); newest != want {
		return fmt.Errorf("%w: it has the newest record of %d keys instead of %d", errMismatch, newest, want)
	}
	return nil
}

// checkPlace verifies that readers will find a staged message at its offset.
func checkPlace(m *message) error {
	r := m.stored
	_, inTransaction := r.Transaction()
	isMoved := r.IsBatch() && uint64(kafkabatch.Batch(r.Body).BaseOffset()) != r.Offset
	if inTransaction || isMoved || m.offset < r.Offset || m.offset >= r.Next() {
		return fmt.Errorf("%w: the batch at offset %d is invalid", errMismatch, r.Offset)
	}
	return nil
}

// digest sums up everything that a consumer can see of some messages.
type digest struct {
	count uint32
	sum   maphash.Hash
}

func newDigest(seed maphash.Seed) *digest {
	d := new(digest)
	d.sum.SetSeed(seed)
	return d
}

func (d *digest) add(m *message) {
	d.count++
	d.addNumber(int64(m.offset))
	r := m.stored
	if !r.IsBatch() {
		d.addNumber(r.TimeMillis)
		d.addFields(r.Exchange, r.RoutingKey, r.Properties, r.Body)
		return
	}
	d.addNumber(r.TimeMillis / mergePeriodMillis)
	d.addNumber(m.record.TimestampMillis)
	maphash.WriteComparable(&d.sum, kafkabatch.Batch(r.Body).HasAppendTime())
	d.addFields(m.record.Key, m.record.Value)
	for h := range m.record.Headers() {
		d.addFields(h.Name, h.Value)
	}
}

func (d *digest) addFields(fields ...[]byte) {
	for _, field := range fields {
		if field == nil {
			d.addNumber(-1)
			continue
		}
		d.addNumber(int64(len(field)))
		d.sum.Write(field)
	}
}

func (d *digest) addNumber(n int64) {
	var encoded [8]byte
	binary.LittleEndian.PutUint64(encoded[:], uint64(n))
	d.sum.Write(encoded[:])
}

package http

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file copies a range of a stream into a queue. A request copies as much as its time allows,
// and says where the next request continues.
//
// The copies are published in transactions, in the order of their offsets, by a producer that the
// copy's ID names. A message's sequence number is its offset plus one. A transaction is applied
// completely or not at all, so the producer's highest number says exactly how far the copy has got.
// A repeated request skips the messages up to there, and the state machine discards any duplicates
// from a request that runs at the same time.

var (
	copyIDParam = nonEmpty(textParam("id", command.ShortStringBytesMax))
	copyParams  = slices.Concat(rangeParams, []parameter{toParam, copyIDParam, moveLimitParam, dryRunParam})
)

// A transaction ends with the message that reaches one of these limits.
const (
	copyBatchMessages = 500
	copyBatchBytes    = 256 << 10
)

// copyRoomInterval is how often a copy checks whether consumers have made room in a full queue.
const copyRoomInterval = 20 * time.Millisecond

// streamCopy holds the parameters and the progress of one request.
type streamCopy struct {
	*request
	admitter publishAdmitter
	scan     *streamScan
	to       fsm.ObjectName
	producer string
	limit    int
	// resumeAt is the offset after the last message that earlier requests have copied.
	resumeAt uint64
	// plainHeaders is set if the copies keep the job headers, as ordinary headers.
	plainHeaders bool

	copyProgress
}

// copyProgress describes the part of a range that has been copied.
type copyProgress struct {
	next    uint64
	matched int // copied or skipped
	skipped int // below resumeAt
	missed  uint64
	vacant  uint64
}

func (h *streamHandlers) copyMessages(r *request) (response, error) {
	s, err := r.readablePartition()
	if err != nil {
		return response{}, err
	}
	c := &streamCopy{request: r, admitter: h.broker, limit: moveLimitParam.get(r)}
	c.plainHeaders = r.hasPlainHeaders(r.vhost())
	if c.to, err = r.copyDestination(); err != nil {
		return response{}, err
	}
	if !offsetParam.isSet(r) && !sinceParam.isSet(r) {
		return response{}, badRequest(`give "offset" or "since"; the offset "first" is the oldest message`)
	}
	offsets, err := h.copyRange(r, &s)
	if err != nil {
		return response{}, err
	}
	id := cmp.Or(copyIDParam.get(r), rand.Text()[:10])
	c.next, c.producer = offsets.start, c.producerID(&s, id)
	r.view(func(state *fsm.State) { c.resumeAt = state.LastSequence(r.vhost(), c.producer) })
	c.scan = h.scanRange(r, &s, offsets)
	defer c.scan.close()
	if dryRunParam.get(r) {
		err = c.count()
	} else {
		err = r.withSession(r.vhost(), c.run)
	}
	// The client must learn of any progress. If the error lasts, the next request reports it.
	if err != nil && c.next == offsets.start {
		return response{}, err
	}
	return ok(objectOf(schema.CopyResult{
		Copied: c.matched - c.skipped, Skipped: c.skipped, Missed: c.missed, DryRun: dryRunParam.get(r),
		NextOffset: c.next, EndOffset: offsets.end, Done: c.next == offsets.end, ID: id, Vacant: c.vacant,
	}))
}

// copyRange is like rangeOf, but refuses bounds that an open transaction hides. The copy would
// otherwise report success without those messages.
func (h *streamHandlers) copyRange(r *request, s *namedStream) (streamRange, error) {
	offsets, err := h.requestedRange(r, s)
	if err != nil {
		return offsets, err
	}
	hasEnd := endOffsetParam.isSet(r) || untilParam.isSet(r)
	if end := s.ReadableEnd(); offsets.start < offsets.end && (offsets.start > end || hasEnd && offsets.end > end) {
		const format = "an open Kafka transaction hides the offsets from %d on; repeat the copy when it has ended"
		return offsets, conflict(fmt.Sprintf(format, end))
	}
	return offsets.readablePart(s), nil
}

// copyDestination returns the queue that a copy goes to, if the user may publish to it.
func (r *request) copyDestination() (fsm.ObjectName, error) {
	name := toParam.get(r)
	if name == "" {
		return fsm.ObjectName{}, badRequest(`"to" is missing; set it to the name of a queue`)
	}
	if refused := r.writeDenied("amq.default"); refused != "" {
		return fsm.ObjectName{}, notAuthorized(refused)
	}
	to, exists := r.lookupQueue(name)
	if !exists {
		return to, r.explainMissingQueue(name)
	}
	return to, r.refuseStream(name, adviceTarget)
}

// producerID names the producer of a copy. It covers everything that selects the messages except
// the range, so an ID that is used again for another queue or filter starts a new copy.
func (c *streamCopy) producerID(s *namedStream, id string) string {
	filter := slices.Compact(slices.Sorted(slices.Values(streamFilterParam.get(c.request))))
	sum := sha256.Sum256(fmt.Appendf(nil, "%d %d %q %q %q", s.name.Serial, c.to.Serial, c.identity.User, id, filter))
	return fmt.Sprintf("stream-copy-%x", sum[:16])
}

// count is the dry run. Without a filter, a limit or vacant offsets, it does not have to read any
// message.
func (c *streamCopy) count() error {
	if len(streamFilterParam.get(c.request)) == 0 && !moveLimitParam.isSet(c.request) && c.scan.stream.Vacant == 0 {
		end := c.scan.end
		first := min(max(c.next, c.scan.stream.First()), end)
		c.copyProgress = copyProgress{next: end, matched: int(end - first), skipped: int(min(max(c.resumeAt, first), end) - first), missed: first - c.next}
		return nil
	}
	for c.hasMore() {
		record, found, err := c.scan.read()
		if err != nil {
			return err
		}
		c.copyProgress = c.advanced(c.copyProgress, record.Offset, found)
	}
	return nil
}

// hasMore reports whether the range, the limit and the time allow another read.
func (c *streamCopy) hasMore() bool {
	return !c.scan.done() && c.matched < c.limit && !c.scan.late()
}

// advanced returns the progress after the scan's latest read.
func (c *streamCopy) advanced(p copyProgress, offset uint64, found bool) copyProgress {
	p.next, p.missed, p.vacant = c.scan.next, c.scan.missed, c.scan.vacant
	if found {
		if p.matched++; offset < c.resumeAt {
			p.skipped++
		}
	}
	return p
}

// copyBatch holds copies that have not been published yet.
type copyBatch struct {
	messages  []store.Content
	progress  []copyProgress // once the message with the same index is in the queue
	end       copyProgress   // once all messages are in the queue
	sizeBytes int
}

// run copies batches until the range, the limit or the time ends.
func (c *streamCopy) run(ctx context.Context, ses *session) error {
	for c.hasMore() {
		batch, readErr := c.readBatch(ctx)
		c.scan.reader.Release() // Other readers may need its buffer while this request waits.
		err := c.publish(ctx, ses, &batch)
		c.exchange.Memory.Add(-batch.sizeBytes * copyMemoryFactor)
		if err := cmp.Or(err, readErr); err != nil {
			return err
		}
	}
	return nil
}

// copyMemoryFactor accounts for a message in its batch, in the transaction and in the submitted
// command.
const copyMemoryFactor = 3

// readBatch reads the next messages. After an error, the batch has those that precede it.
func (c *streamCopy) readBatch(ctx context.Context) (b copyBatch, err error) {
	b.end = c.copyProgress
	for more := true; more; {
		record, found, err := c.scan.read()
		if err != nil {
			return b, err
		}
		progress := c.advanced(b.end, record.Offset, found)
		if found && record.Offset >= c.resumeAt {
			m, err := c.copyOf(&record)
			if err != nil {
				return b, err
			}
			sizeBytes := len(m.Properties) + len(m.Body)
			if err := c.exchange.Memory.Acquire(ctx, sizeBytes*copyMemoryFactor); err != nil {
				return b, err
			}
			m.Body = piecewise.Clone(m.Body)
			b.messages, b.progress, b.sizeBytes = append(b.messages, m), append(b.progress, progress), b.sizeBytes+sizeBytes
		}
		b.end = progress
		more = found && progress.matched < c.limit && len(b.messages) < copyBatchMessages && b.sizeBytes < copyBatchBytes && !c.scan.late()
	}
	return b, nil
}

// publish publishes a batch, in several transactions if the queue or a quota has no room for all of
// it. It does not wait for the publish rate, because the request holds one of the node's few slots
// for scans.
func (c *streamCopy) publish(ctx context.Context, ses *session, b *copyBatch) error {
	txMessagesMax := len(b.messages)
	for sent := 0; sent < len(b.messages); {
		n, err := c.awaitRoom(ctx, ses, b.messages[sent:])
		if err != nil {
			return err
		}
		if n, err = c.admitter.AdmitPublishes(c.vhost(), min(n, txMessagesMax)); err != nil {
			return err
		}
		_, err = ses.do(ctx, func(ref command.Ref) command.Command { return transactionOf(ref, b.messages[sent:sent+n]) })
		var refusal *broker.Refusal
		switch refused := errors.As(err, &refusal); {
		case refused && refusal.Code == fsm.QuotaExceeded && n > 1:
			txMessagesMax = n / 2
			continue
		case refused && refusal.Code == fsm.PreconditionFailed:
			return c.conflict(refusal.Text)
		case err != nil:
			return err
		}
		sent += n
		c.copyProgress = b.progress[sent-1]
	}
	c.copyProgress = b.end
	return nil
}

// awaitRoom returns how many of the messages may be published now, which is at least one. A copy
// never overflows its queue, because drop-head would discard jobs or earlier copies.
func (c *streamCopy) awaitRoom(ctx context.Context, ses *session, messages []store.Content) (n int, err error) {
	ctx, cancel := context.WithDeadline(ctx, c.scan.deadline)
	defer cancel()
	for {
		if err := ses.awaitPublish(ctx); err != nil {
			return 0, err
		}
		if c.view(func(s *fsm.State) { n = s.RoomFor(c.to, messages) }); n > 0 {
			return n, nil
		}
		q, _ := c.viewQueue(c.to.Name)
		if q.Serial != c.to.Serial {
			return 0, queueNotFound(c.to)
		}
		if q.Consumers == 0 || q.Paused || ctx.Err() != nil {
			return 0, c.conflict(fmt.Sprintf("queue '%s' has reached its length limit", c.to.Name))
		}
		select {
		case <-time.After(copyRoomInterval):
		case <-ctx.Done():
		}
	}
}

// conflict returns the error for a copy that the queue does not accept at the moment.
func (c *streamCopy) conflict(reason string) error {
	return conflict(reason + "; repeat the request later to continue the copy")
}

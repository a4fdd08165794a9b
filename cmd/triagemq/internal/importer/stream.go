package importer

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/output"
)

// A stream is copied, and the source keeps it. Its messages have offsets, so the record only needs
// the last one that was copied. As for a queue, the record is replaced in the transaction that
// publishes the messages. It stays when the import ends, so that a later run adds only new
// messages.

// streamRecord is the state of one stream's import.
type streamRecord struct {
	Last   int64  `json:"last"`   // the source's offset of the last message that was dealt with
	Digest string `json:"digest"` // of that message, to notice a stream that was created again
	Copied int    `json:"copied"` // the number of messages that the target has received
}

// next returns the offset at which the import continues. r may be nil.
func (r *streamRecord) next() int64 {
	if r == nil {
		return 0
	}
	return r.Last + 1
}

// digestOf covers only what an upgrade of the source cannot change.
func digestOf(d *amqp.Delivery) string {
	return fmt.Sprintf("%.12x", sha256.Sum256(append([]byte(d.RoutingKey+"\x00"), d.Body...)))
}

// tailTimeout limits how long a stream is followed once its last chunk has been reached. Without
// it, the import would never finish while messages are being published.
const tailTimeout = 5 * time.Second

var (
	errStreamSilent = errors.New("the source stopped delivering the stream before its end")
	errNotAStream   = permanentError{errors.New("it is a stream on the source, but a queue in this cluster")}
)

// streamTransfer is one attempt to copy a stream.
type streamTransfer struct {
	imp     *importer
	q       *sourceQueue
	source  streamSource
	journal *journal
	record  *streamRecord // nil if nothing has been copied

	txMessages int // the limit on messages per transaction, which shrinks after failures
}

// copyStream makes one attempt to copy the messages of a stream that earlier runs have not copied.
func (imp *importer) copyStream(ctx context.Context, q *sourceQueue) error {
	t := &streamTransfer{
		imp: imp, q: q, source: imp.streamSource(q), txMessages: batchMessages,
		journal: &journal{imp: imp, vhost: q.VHost, queue: q.Name, name: journalName(q.Name)},
	}
	defer t.journal.close()
	last, found, err := t.source.lastChunk(ctx)
	if replyCode(err) == amqp.NotFound {
		return nil // it was deleted. If it is only unavailable, the final inventory reports it.
	}
	if err != nil || !found {
		return err
	}
	if err := t.resume(ctx, last); err != nil {
		return err
	}
	defer func() { imp.streams[q.queueKey] = t.record }()
	err = t.copyThrough(ctx, last)
	if errors.As(err, new(rejection)) {
		imp.reasons[q.queueKey] = "this cluster rejects the message named above: use --force to skip it"
		return nil
	}
	return err
}

// resume reads the record of earlier runs, and checks that it still describes both streams.
func (t *streamTransfer) resume(ctx context.Context, last int64) error {
	target, stored, err := t.journal.begin(ctx)
	switch t.record = stored.Stream; {
	case err != nil:
		return err
	case target.Stream == nil:
		return errNotAStream
	case t.record == nil:
		return nil
	case target.Stream.Next < t.record.Copied:
		return permanentError{fmt.Errorf("the stream in this cluster was created again after an earlier import: to copy it from the start, delete the queue %s", t.journal.name)}
	}
	m, err := t.source.first(t.record.Last)
	switch {
	case err != nil:
		return err
	case m == nil && last > t.record.Last:
		return errStreamSilent
	case m == nil && t.source.hasHad(ctx, t.record.Last):
		return nil
	case m == nil || m.offset == t.record.Last && digestOf(m.Delivery) != t.record.Digest:
		return permanentError{fmt.Errorf("an earlier import copied another stream of this name: to append this one from its start, delete the queue %s", t.journal.name)}
	case m.offset > t.record.next():
		t.imp.warn("The source has removed offsets %d to %d of the stream %s since the last import.", t.record.next(), m.offset-1, output.OneLine(t.q.Name, 255))
	}
	return nil
}

// copyThrough copies the messages up to an offset, and then the rest of that offset's chunk. Until
// that offset has arrived, silence means a slow source, and never the end of the stream.
func (t *streamTransfer) copyThrough(ctx context.Context, last int64) error {
	var reached time.Time
	for size := batchMessagesMin; ctx.Err() == nil; {
		wanted := size
		if left := last - t.record.next() + 1; left > 0 {
			wanted = int(min(int64(size), left)) // so that the request does not wait for more
		} else if t.source.exact {
			return nil
		} else if reached.IsZero() {
			reached = time.Now()
		}
		expired := func() bool { return !reached.IsZero() && time.Since(reached) > tailTimeout }
		count, bytes, err := t.copyBatch(ctx, wanted, func(offset int64) bool {
			return t.source.exact && offset >= last || expired() // Not every offset has a message.
		})
		switch {
		case err != nil:
			return err
		case count < wanted && t.record.next() > last || expired():
			return nil
		case count == 0:
			return errStreamSilent
		}
		size = min(max(batchBytes/(bytes/count+1), batchMessagesMin), batchMessages)
		t.imp.progress.Show(t.imp.moved, t.imp.moved+int(last-t.record.Last)+t.imp.remaining)
	}
	return nil
}

// copyBatch receives up to n messages or until isLast, and publishes them in parts of about
// batchBytes.
func (t *streamTransfer) copyBatch(ctx context.Context, n int, isLast func(offset int64) bool) (count, bytes int, err error) {
	var part []streamMessage
	partBytes := 0
	for m, err := range t.source.read(t.record.next(), n) {
		if err != nil {
			return count, bytes, err
		}
		if partBytes+m.sizeBytes > batchBytes {
			if err := t.publish(ctx, part); err != nil {
				return count, bytes, err
			}
			part, partBytes = nil, 0
		}
		part, partBytes, count, bytes = append(part, m), partBytes+m.sizeBytes, count+1, bytes+m.sizeBytes
		if count == n || isLast(m.offset) {
			break
		}
	}
	return count, bytes, t.publish(ctx, part)
}

// publish commits messages in order. It stops at a message that the target rejects, because a later
// run could not insert it. With --force, it skips that message instead.
func (t *streamTransfer) publish(ctx context.Context, part []streamMessage) error {
	for len(part) > 0 {
		n, err := t.commitSome(ctx, part)
		if errors.As(err, new(rejection)) {
			t.imp.warn("This cluster rejects %s at offset %d of the stream %s: %v", part[0], part[0].offset, output.OneLine(t.q.Name, 255), err)
			if t.imp.force {
				n, err = 1, t.skip(ctx, part[0])
			}
		}
		if err != nil {
			return err
		}
		part = part[n:]
	}
	return nil
}

// commitSome commits the first n messages of a part. After a failure it tries half as many.
func (t *streamTransfer) commitSome(ctx context.Context, part []streamMessage) (n int, err error) {
	err = t.journal.commitHalving(ctx, &t.txMessages, func() (int, error) {
		n = min(len(part), t.txMessages)
		copies := make([]amqp.Publishing, n)
		for i, m := range part[:n] {
			copies[i] = copyOfStreamMessage(t.q.Name, m, t.imp.copyOptions(&targetQueue{}))
		}
		return n, t.journal.commit(copies, importRecord{Stream: t.recordAfter(part[n-1], n)})
	})
	if err != nil {
		return 0, err
	}
	t.record, t.imp.fromStreams = t.recordAfter(part[n-1], n), t.imp.fromStreams+n
	for _, m := range part[:n] {
		t.imp.countMoved(m.Delivery)
	}
	return n, nil
}

func (t *streamTransfer) skip(ctx context.Context, m streamMessage) error {
	after := t.recordAfter(m, 0)
	if err := t.journal.save(ctx, importRecord{Stream: after}); err != nil {
		return err
	}
	t.record = after
	return nil
}

// recordAfter returns the record for when n more messages have been copied, up to and including m.
func (t *streamTransfer) recordAfter(m streamMessage, n int) *streamRecord {
	if t.record != nil {
		n += t.record.Copied
	}
	return &streamRecord{Last: m.offset, Digest: digestOf(m.Delivery), Copied: n}
}

// countUncopied returns how many messages of a stream no import has copied yet. The result is 0
// only if there are none. Otherwise it is an estimate, unless the source is TriageMQ.
func (imp *importer) countUncopied(ctx context.Context, q *sourceQueue, reported int) (int, error) {
	record, known := imp.streams[q.queueKey]
	if !known {
		stored, err := imp.storedRecord(ctx, q)
		if err != nil {
			return 0, err
		}
		record = stored.Stream
	}
	source := imp.streamSource(q)
	last, found, err := source.lastChunk(ctx)
	if err != nil || !found || source.exact && last < record.next() {
		return 0, err
	}
	m, err := source.first(record.next())
	switch {
	case err != nil:
		return 0, err
	case m == nil && last < record.next():
		return 0, nil
	case m == nil:
		return 0, errStreamSilent
	case record != nil:
		reported = 0 // it includes the messages that have been copied
	}
	return max(int(last-m.offset)+1, reported, 1), nil
}

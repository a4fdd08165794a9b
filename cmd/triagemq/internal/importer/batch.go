package importer

import (
	"context"
	"errors"
	"fmt"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/output"
)

// copyMessages receives up to n messages from the source broker and publishes them to the target
// cluster. It works in parts of at most batchBytes, or of one larger message, so that neither its
// memory use nor the size of a transaction depends on n. It returns errors of the source, and
// stores errors of the target in t.targetErr.
func (t *transfer) copyMessages(ctx context.Context, n int) error {
	if err := t.source.request(n); err != nil {
		return err
	}
	t.lastRedelivered = false
	var part []sourceMessage
	var partBytes, allBytes, count int
	for {
		d, err := t.source.next()
		if err != nil {
			return err
		}
		if d == nil {
			t.averageBytes = allBytes / max(count, 1)
			return t.copyPart(ctx, part)
		}
		m := newSourceMessage(d)
		t.taken, count, allBytes = t.taken+1, count+1, allBytes+m.sizeBytes
		t.batchCount = max(t.batchCount, deliveryCount(d))
		if t.lastRedelivered = d.Redelivered; d.Redelivered {
			t.nextCount = max(t.nextCount, deliveryCount(d))
		} else {
			t.nextCount = 0
		}
		if partBytes+m.sizeBytes > batchBytes {
			if err := t.copyPart(ctx, part); err != nil {
				return err
			}
			part, partBytes = nil, 0
		}
		part, partBytes = append(part, m), partBytes+m.sizeBytes
	}
}

// copyPart publishes the messages that are not in the target yet. Messages that cannot be published
// are kept at the source.
func (t *transfer) copyPart(ctx context.Context, part []sourceMessage) error {
	t.resolveAck(part)
	part = slices.DeleteFunc(part, t.skipIfCopied)
	var unpublished []sourceMessage
	for len(part) > 0 && t.targetErr == nil && t.stopReason != fullReason {
		n, err := t.publish(ctx, part)
		switch {
		case errors.As(err, new(rejection)):
			t.imp.warn("This cluster rejects %s from the queue %s: %v", part[0], output.OneLine(t.q.Name, 255), err)
			unpublished, part = append(unpublished, part[0]), part[1:]
			t.rejected++
		case err != nil:
			t.targetErr = err
		case n == 0:
			t.stopReason = fullReason
		}
		for _, m := range part[:n] {
			t.copied, t.copiedTags = append(t.copied, m.fingerprint), append(t.copiedTags, m.DeliveryTag)
			t.imp.countMoved(m.Delivery)
		}
		part = part[n:]
	}
	for _, m := range append(unpublished, part...) {
		if err := t.keep(m); err != nil {
			return err
		}
	}
	return nil
}

// resolveAck determines whether the last acknowledgement of an earlier attempt reached the source.
func (t *transfer) resolveAck(part []sourceMessage) {
	if !t.ackInDoubt {
		return
	}
	// Messages that the earlier attempt left unacked on purpose are redelivered whether or not the
	// acknowledgement arrived, so they are no evidence.
	part = slices.DeleteFunc(slices.Clone(part), func(m sourceMessage) bool { return slices.Contains(t.ack.Kept, m.fingerprint) })
	switch t.ack.resolve(part, t.startDepth) {
	case ackUndecided:
		return
	case ackLost:
		t.expected.add(t.ack.Messages)
	case ackUnknowable:
		t.imp.warn("Up to %s of %s may be copied twice: the source queue changed during an interruption, "+
			"and these messages have no ID that tells them apart.", output.Messages(len(t.ack.Messages)), output.OneLine(t.q.Name, 255))
	}
	t.ack, t.ackInDoubt = pendingAck{}, false
}

// skipIfCopied reports whether an earlier attempt copied the message, which then only needs to be
// acknowledged. A first delivery cannot have been copied, even if its fingerprint matches.
func (t *transfer) skipIfCopied(m sourceMessage) bool {
	if !m.Redelivered || !t.expected.take(m.fingerprint) {
		return false
	}
	t.copied, t.copiedTags = append(t.copied, m.fingerprint), append(t.copiedTags, m.DeliveryTag)
	t.imp.skipped++
	return true
}

// publish commits the first n messages of a part. It returns 0 and no error if the queue is full.
func (t *transfer) publish(ctx context.Context, part []sourceMessage) (n int, err error) {
	err = t.journal.commitHalving(ctx, &t.txMessages, func() (int, error) {
		if n = min(len(part), t.txMessages); t.target.hasLengthLimit() {
			if err := t.refreshTarget(ctx); err != nil {
				return 0, err
			}
			if n = t.target.countFitting(part[:n]); n == 0 {
				return 0, nil
			}
		}
		return n, t.commit(part[:n])
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

func (t *transfer) commit(part []sourceMessage) error {
	// Declaring a queue resets its expiry timer, but publishing to it does not.
	if t.target.limit("expires") != unlimited {
		if _, err := t.imp.targetConn.inspect(t.q.Name); err != nil {
			t.journal.close()
			return err
		}
	}
	record, copies := t.record(), make([]amqp.Publishing, len(part))
	for i, m := range part {
		copies[i] = copyOf(t.q.Name, m.Delivery, t.imp.copyOptions(&t.target))
		record.Copied = append(record.Copied, m.fingerprint)
	}
	return t.journal.commit(copies, record)
}

// refreshTarget fetches the current length of the target queue. It also works after an interrupt,
// so that the current batch can finish.
func (t *transfer) refreshTarget(ctx context.Context) error {
	q, err := t.imp.targetQueue(context.WithoutCancel(ctx), t.q.VHost, t.q.Name)
	if err == nil {
		t.target = q
	}
	return err
}

// keep leaves a message at the source. It stays unacknowledged, so that the messages behind it can
// be delivered, and returns to the queue when the channel closes.
func (t *transfer) keep(m sourceMessage) error {
	count := deliveryCount(m.Delivery)
	if count < t.deliveryLimit {
		t.kept, t.keptCount = append(t.kept, m.fingerprint), max(t.keptCount, count)
		return nil
	}
	if err := t.source.putBack(m.Delivery); err != nil {
		return permanentError{fmt.Errorf("%s has reached the source's delivery limit and could not be put back, so the source may drop it: %w", m, err)}
	}
	t.putBack++
	if t.stopReason == "" { // otherwise the import would receive the copy again
		t.stopReason = "a message that had reached the source's delivery limit was published again at the end of the queue"
	}
	return nil
}

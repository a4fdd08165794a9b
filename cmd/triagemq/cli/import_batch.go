package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	amqp "github.com/rabbitmq/amqp091-go"
)

// copyMessages takes up to n messages and publishes them. It works in parts of at most batchBytes,
// or of one larger message, so that neither its memory nor a transaction depends on n. It returns
// errors of the source, and leaves those of the target in t.targetErr.
func (t *transfer) copyMessages(ctx context.Context, n int) error {
	if err := t.source.request(n); err != nil {
		return err
	}
	t.amongReturned = false
	var part []takenMessage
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
		m := newTakenMessage(d)
		t.taken, count, allBytes = t.taken+1, count+1, allBytes+m.sizeBytes
		t.batchCount = max(t.batchCount, deliveryCount(d))
		if t.amongReturned = d.Redelivered; d.Redelivered {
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

// copyPart publishes the messages that are not in the target yet, and keeps those that it cannot.
func (t *transfer) copyPart(ctx context.Context, part []takenMessage) error {
	t.judgeAck(part)
	part = slices.DeleteFunc(part, t.skipIfCopied)
	var stay []takenMessage
	for len(part) > 0 && t.targetErr == nil && t.stopReason != fullReason {
		n, err := t.publish(ctx, part)
		switch {
		case errors.As(err, new(rejection)):
			t.m.warn("This cluster rejects %s from the queue %s: %v", part[0], oneLine(t.q.Name, 255), err)
			stay, part = append(stay, part[0]), part[1:]
			t.rejected++
		case err != nil:
			t.targetErr = err
		case n == 0:
			t.stopReason = fullReason
		}
		for _, m := range part[:n] {
			t.copied, t.copiedTags = append(t.copied, m.fingerprint), append(t.copiedTags, m.DeliveryTag)
			t.m.countMoved(m.Delivery)
		}
		part = part[n:]
	}
	for _, m := range append(stay, part...) {
		if err := t.keep(m); err != nil {
			return err
		}
	}
	return nil
}

// judgeAck finds out whether the last acknowledgement of an earlier attempt reached the source.
func (t *transfer) judgeAck(part []takenMessage) {
	if !t.ackInDoubt {
		return
	}
	// Messages that the earlier attempt kept come back in any case, so they are no evidence.
	part = slices.DeleteFunc(slices.Clone(part), func(m takenMessage) bool { return slices.Contains(t.ack.Kept, m.fingerprint) })
	switch t.ack.judge(part, t.startDepth) {
	case ackUndecided:
		return
	case ackLost:
		t.expected.add(t.ack.Messages)
	case ackUnknowable:
		t.m.warn("Up to %s of %s may be copied twice: the source queue changed during an interruption, "+
			"and these messages have no ID that tells them apart.", messages(len(t.ack.Messages)), oneLine(t.q.Name, 255))
	}
	t.ack, t.ackInDoubt = pendingAck{}, false
}

// skipIfCopied reports whether an earlier attempt copied the message, which then only needs its
// acknowledgement. A first delivery cannot have been copied, whatever it looks like.
func (t *transfer) skipIfCopied(m takenMessage) bool {
	if !m.Redelivered || !t.expected.take(m.fingerprint) {
		return false
	}
	t.copied, t.copiedTags = append(t.copied, m.fingerprint), append(t.copiedTags, m.DeliveryTag)
	t.m.known++
	return true
}

// rejection is the target's answer to a transaction with only one message.
type rejection struct{ error }

// publish commits the first n messages of a part. n is 0 without an error if the queue is full.
// After a failure it tries half as many, which finds a message that the target rejects, and gets
// through a connection that keeps breaking.
func (t *transfer) publish(ctx context.Context, part []takenMessage) (n int, err error) {
	err = t.m.retry(ctx, func() error {
		for {
			if committed, err := t.journal.open(ctx); err != nil || committed {
				return err
			}
			if n = min(len(part), t.txMessages); t.target.hasLengthLimit() {
				if err := t.refreshTarget(ctx); err != nil {
					return err
				}
				if n = t.target.fitting(part[:n]); n == 0 {
					return nil
				}
			}
			err := t.commit(part[:n])
			if err == nil {
				t.txMessages = min(t.txMessages+t.txMessages/4+1, batchMessages)
				return nil
			}
			t.txMessages = max(n/2, 1)
			if code := replyCode(err); code != amqp.PreconditionFailed && code != amqp.FrameError && code != amqp.SyntaxError {
				return err
			}
			if n == 1 {
				return finalError{rejection{err}}
			}
		}
	})
	if err != nil {
		return 0, err
	}
	return n, nil
}

func (t *transfer) commit(part []takenMessage) error {
	if t.target.limit("expires") != unlimited { // a declaration keeps it from expiring; a publish does not
		if _, err := t.m.target.inspect(t.q.Name); err != nil {
			t.journal.close()
			return err
		}
	}
	record, copies := t.record(), make([]amqp.Publishing, len(part))
	for i, m := range part {
		copies[i] = republished(t.q.Name, m.Delivery, t.m.republishing(&t.target))
		record.Copied = append(record.Copied, m.fingerprint)
	}
	return t.journal.commit(copies, record)
}

// refreshTarget reads how full the target queue is. It also works after an interrupt, so that the
// current batch can finish.
func (t *transfer) refreshTarget(ctx context.Context) error {
	q, err := t.m.targetQueue(context.WithoutCancel(ctx), t.q.VHost, t.q.Name)
	if err == nil {
		t.target = q
	}
	return err
}

// keep leaves a message at the source. It stays unacknowledged, so that the messages behind it can
// be delivered, and returns to the queue when the channel closes.
func (t *transfer) keep(m takenMessage) error {
	count := deliveryCount(m.Delivery)
	if count < t.deliveryLimit {
		t.kept, t.keptCount = append(t.kept, m.fingerprint), max(t.keptCount, count)
		return nil
	}
	if err := t.source.putBack(m.Delivery); err != nil {
		return finalError{fmt.Errorf("%s has reached the source's delivery limit and could not be put back, so the source may drop it: %w", m, err)}
	}
	t.putBack++
	if t.stopReason == "" { // the import would meet the copy again
		t.stopReason = "a message that had reached the source's delivery limit was published again at the end of the queue"
	}
	return nil
}

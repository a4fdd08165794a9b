package importer

import (
	"context"
	"errors"
	"fmt"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

// A queue is moved from the source broker to the target cluster in batches. Progress is saved in a
// record (importRecord), which is stored in a journal queue in the target. Each batch takes these
// steps:
//
//  1. The record notes that messages are about to be received, which may raise their delivery
//     counts.
//  2. The messages are received from the source, and published to the target in one or more
//     transactions. Each transaction adds its messages to the record.
//  3. The record notes that the batch is about to be acknowledged.
//  4. The batch is acknowledged at the source.
//
// If the import is killed, the source delivers the batch again, and the next run skips the messages
// that the record lists. If only the target fails, the import keeps the batch and retries, because
// the source may count every requeue against a delivery limit.

const (
	batchMessages    = 1000
	batchMessagesMin = 4 // a batch of one message is hard to recognize after an interruption
	batchBytes       = 4 << 20

	// batchRequestsMax limits the requests of a batch that grows to cover all requeued messages.
	batchRequestsMax = 16

	// rejectedMax limits how many messages of one queue stay unacked because the target rejects
	// them.
	rejectedMax = 1000
)

var errWithheld = permanentError{errors.New("the source does not deliver its messages: the queue is paused, or another consumer has precedence")}

// transfer is one attempt to move a queue. It lasts as long as its channel to the source.
type transfer struct {
	imp     *importer
	q       *sourceQueue
	source  *sourceReader
	journal *journal
	target  targetQueue

	startDepth int               // ready messages at the source when the attempt began
	expected   fingerprintCounts // copied by earlier attempts, and not yet delivered again
	ack        pendingAck
	ackInDoubt bool // ack is from an earlier attempt, and its outcome is unresolved

	copied     []fingerprint // the messages of the current batch that are in the target
	copiedTags []uint64
	kept       []fingerprint // messages that stay at the source, unacked until the channel closes
	rejected   int           // messages that the target rejected
	putBack    int           // messages that were replaced by a copy at the end of the source queue

	// The source drops a message that is requeued with a delivery count of deliveryLimit. Requeued
	// messages are delivered first, so all counts are 0 from the first new message on.
	deliveryLimit   int
	nextCount       int  // the highest delivery count expected among the ready messages
	lastRedelivered bool // the last message was redelivered
	batchCount      int  // the highest delivery count in the current batch
	keptCount       int  // the highest delivery count among the kept messages

	ready        int    // messages that were ready at the source at the last count
	taken        int    // messages received in this attempt
	averageBytes int    // the average message size in the last batch
	txMessages   int    // the limit on messages per transaction, which shrinks after failures
	stopReason   string // why the rest of the queue stays at the source
	targetErr    error  // why the target cannot be used any more
}

// moveQueue makes one attempt to move a queue, and records in imp.reasons why messages stay behind.
func (imp *importer) moveQueue(ctx context.Context, q *sourceQueue) error {
	source, err := openSourceReader(imp.sourceConn, q)
	if err != nil {
		return err
	}
	defer source.close()
	t := &transfer{
		imp: imp, q: q, source: source, deliveryLimit: imp.src.deliveryLimit(q), txMessages: batchMessages,
		journal: &journal{imp: imp, vhost: q.VHost, queue: q.Name, name: journalName(q.Name)},
	}
	defer t.journal.close()
	err = t.run(ctx)
	imp.reasons[q.queueKey] = t.reason()
	if isPermanent(err) {
		return err
	}
	return closeReason(err, source.closed)
}

func (t *transfer) run(ctx context.Context) error {
	state, err := t.source.state()
	if replyCode(err) == amqp.NotFound {
		// The queue was deleted. If it is only unavailable, the final inventory reports it.
		return nil
	}
	if err != nil || state.Messages == 0 && !t.imp.journals[queueKey{t.q.VHost, t.journal.name}] {
		return err
	}
	t.q.Consumers = state.Consumers
	if err := t.resume(ctx, state.Messages); err != nil {
		return err
	}
	err = t.moveBatches(ctx)
	if t.targetErr != nil {
		return errors.Join(t.targetErr, err)
	}
	if err == nil || errors.Is(err, errWithheld) || t.taken == 0 && replyCode(err) == amqp.AccessRefused {
		return errors.Join(err, t.finish(ctx))
	}
	return err
}

// resume reads the target queue's settings and the record of earlier attempts.
func (t *transfer) resume(ctx context.Context, ready int) error {
	target, record, err := t.journal.begin(ctx)
	if err != nil {
		return err
	}
	t.target = target
	t.expected, t.ack, t.nextCount = countFingerprints(record.Copied), record.Ack, record.Returns
	t.ackInDoubt = len(t.ack.Messages) > 0
	// The source may still be requeueing the messages of the connection that was lost.
	for range 10 {
		if ready >= len(record.Copied) && (t.ack.Confirmed || ready >= t.ack.Depth) {
			break
		}
		sleep.For(ctx, 50*time.Millisecond)
		state, err := t.source.state()
		if err != nil {
			return err
		}
		ready = state.Messages
	}
	t.startDepth, t.ready = ready, ready
	return nil
}

// moveBatches moves batches until no message is ready, or until there is a reason to stop.
func (t *transfer) moveBatches(ctx context.Context) error {
	pass, passEnd, empty := t.ready, t.ready, 0
	for t.ready > 0 && ctx.Err() == nil {
		if t.taken >= passEnd {
			if t.ready >= pass {
				break // publishers are at least as fast as the import
			}
			pass, passEnd = t.ready, t.taken+t.ready
		}
		if t.stopReason = t.blockingReason(); t.stopReason != "" {
			break
		}
		before := t.taken
		if err := t.copyBatch(ctx); err != nil || t.targetErr != nil {
			return err
		}
		if err := t.acknowledgeBatch(ctx); err != nil || t.stopReason != "" {
			return err
		}
		t.imp.progress.Show(t.imp.moved+t.imp.skipped, t.imp.moved+t.imp.skipped+t.ready+t.imp.remaining)
		if empty++; t.taken > before {
			empty = 0
		} else if empty == 3 && t.ready > 0 {
			return errWithheld
		}
	}
	return nil
}

// blockingReason returns why no further batch may be received, or "" if the transfer can go on.
func (t *transfer) blockingReason() string {
	risk := t.target.expiryRisk(t.q)
	switch {
	case t.nextCount >= t.deliveryLimit && !t.imp.force:
		return lastDeliveryReason(t.deliveryLimit)
	case risk != "" && !t.imp.force:
		return risk
	case t.capacity() == 0:
		return fullReason
	case t.rejected >= rejectedMax:
		return "the import did not try the others"
	}
	return ""
}

// capacity returns the number of messages that are worth receiving. Messages that are already
// copied need no room in the target.
func (t *transfer) capacity() int {
	messages, bytes := t.target.capacity()
	if bytes == 0 {
		messages = 0
	}
	messages = min(messages, batchMessages) + len(t.expected.list())
	if t.ackInDoubt && !t.ack.Confirmed {
		messages += len(t.ack.Messages)
	}
	return messages
}

func (t *transfer) requestSize() int {
	if t.deliveryLimit != unlimited && (t.taken == 0 || t.nextCount >= t.deliveryLimit) {
		return 1 // only a delivery shows the delivery count, so the first one is a probe
	}
	average := max(t.averageBytes, t.q.Bytes/max(t.q.Ready, 1))
	if average == 0 {
		return min(batchMessagesMin, t.capacity())
	}
	return min(max(batchBytes/average, batchMessagesMin), batchMessages, t.capacity())
}

// copyBatch receives a batch and publishes it (steps 1 and 2).
//
// A quorum queue puts requeued messages behind those that were requeued earlier. Its batch
// therefore grows until no requeued message is left, so that after a kill the batch is the first to
// be redelivered.
func (t *transfer) copyBatch(ctx context.Context) error {
	for range batchRequestsMax {
		if err := t.journal.save(ctx, t.record()); err != nil {
			return err
		}
		if err := t.copyMessages(ctx, min(t.requestSize(), t.ready)); err != nil || t.targetErr != nil {
			return err
		}
		state, err := t.source.state()
		if t.ready = state.Messages; err != nil {
			return err
		}
		if t.target.hasLengthLimit() {
			if err := t.imp.retry(ctx, func() error { return t.refreshTarget(ctx) }); err != nil {
				return err
			}
		}
		grows := t.q.Type == "quorum" && t.lastRedelivered && t.nextCount < t.deliveryLimit && !t.q.hasSingleConsumer()
		if !grows || t.ready == 0 || t.stopReason != "" || t.blockingReason() != "" {
			break
		}
	}
	return nil
}

// acknowledgeBatch removes the copied messages from the source (steps 3 and 4).
func (t *transfer) acknowledgeBatch(ctx context.Context) error {
	if len(t.copied) == 0 {
		return nil
	}
	t.ack = pendingAck{Messages: t.copied, Kept: t.kept, Depth: t.ready + len(t.copied) + len(t.kept)}
	t.copied, t.ackInDoubt = nil, false
	if err := t.journal.save(ctx, t.record()); err != nil {
		return err
	}
	if err := t.source.acknowledge(t.copiedTags...); err != nil {
		return err
	}
	t.ack.Confirmed, t.copiedTags, t.batchCount = true, nil, 0
	return nil
}

// record returns the record to store while the import has unacked messages, or is about to.
func (t *transfer) record() importRecord {
	return importRecord{
		Copied: append(t.expected.list(), t.copied...), Ack: t.ack,
		Returns: max(t.nextCount, t.batchCount, t.keptCount) + 1,
	}
}

// finish removes the journal, unless the next run needs it.
func (t *transfer) finish(ctx context.Context) error {
	r := t.record()
	if r.Returns = t.nextCount; t.ready <= t.putBack {
		r.Returns = 0 // only new copies are ready
	}
	if len(t.kept) > 0 {
		r.Returns = max(r.Returns, t.keptCount+1)
	}
	remain := t.ready+len(t.kept) > 0
	mayReturn := remain || t.q.notReady()+t.q.Consumers > 0 || t.q.delaysReturns()
	if remain && t.deliveryLimit != unlimited && r.Returns > 0 ||
		remain && t.ackInDoubt || mayReturn && len(r.Copied) > 0 {
		return t.journal.save(ctx, r)
	}
	return t.imp.retry(ctx, func() error {
		if _, err := t.journal.open(ctx); err != nil {
			return err
		}
		return t.journal.remove(ctx)
	})
}

// reason returns why messages stay at the source, or "".
func (t *transfer) reason() string {
	if t.rejected == 0 {
		return t.stopReason
	}
	reason := fmt.Sprintf("this cluster rejects %s, named above", output.Messages(t.rejected))
	if t.stopReason != "" {
		reason += "; " + t.stopReason
	}
	return reason
}

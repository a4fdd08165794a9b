package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
)

// Delivery is a message in a handler's hands.
type Delivery struct {
	Message            // as it was published
	Queue       string // that it was taken from
	Redelivered bool   // somebody may have seen it before
	Failures    int    // how often it came back to its queue: because it failed, or because its consumer ended or was lost, which does not count for Queue.DeliveryLimit

	codec   Codec
	tag     uint64
	from    *inflow
	fault   error    // it cannot be read
	outputs []output // published with its acknowledgement

	outputBytes int
}

// newDelivery reads what came. Headers that belong to one sending of a message become fields, or are left out. A handler that passes its message on with the headers that it came with
// must not repeat them: the broker would take the copy for the message that it had, confirm it and put it into no queue, or not delay it.
func newDelivery(codec Codec, x link.Content) *Delivery {
	d := &Delivery{codec: codec}
	d.Message, d.fault = readMessage(x.Exchange, x.Key, x.Properties, x.Body)
	failures, _ := d.Headers[headerFailures].(int64)
	d.Failures = int(failures)
	d.DeduplicationID, _ = d.Headers[headerDeduplication].(string)
	for _, header := range []string{headerDeduplication, headerProducer, headerEpoch, headerSequence, headerFailures, headerAcquired, headerDelay} {
		delete(d.Headers, header)
	}
	return d
}

// The broker's counts of a queue: the next one begins anew.
const (
	headerFailures = "x-delivery-count"
	headerAcquired = "x-acquired-count" // with those that were lost with a node
)

// Publish publishes messages together with the acknowledgement of this delivery, in one transaction: all of them are in their queues and the delivery is done, or nothing has happened
// and the delivery comes again. Its consumer must be Transactional, and one goroutine calls it. Nothing is sent before the handler returns nil. Where the broker refuses the messages then,
// because no queue takes one or a queue is full, the delivery has failed for that reason, as if the handler had returned it. With other brokers than
// TriageMQ the messages go before the acknowledgement: what is published may be published again, but the delivery is not done before.
func (d *Delivery) Publish(ctx context.Context, messages ...Message) error {
	if !d.Transactional() {
		return errors.New("client: Delivery.Publish needs ConsumerConfig.Transactional")
	}
	for _, m := range messages {
		o, err := d.from.c.output(ctx, m, nil)
		if err != nil {
			return err
		}
		if d.outputBytes += o.size(); d.outputBytes > transactionMax && d.from.patient {
			return fmt.Errorf("client: a delivery publishes more than %d MiB: the broker takes no larger transaction", transactionMax>>20)
		}
		d.outputs = append(d.outputs, o)
	}
	return nil
}

// transactionMax is a little less than TriageMQ's 32 MiB, beyond which it closes the channel, with all that other handlers have in hand.
const transactionMax = 31 << 20

// Transactional tells whether its consumer is, and Publish can be called.
func (d *Delivery) Transactional() bool { return d.from != nil && d.from.crew.conf.Transactional }

// Tag returns the AMQP delivery tag, which numbers the deliveries of one channel. It is for logs and
// traces: it does not identify a message, and a redelivery has another one.
func (d *Delivery) Tag() uint64 { return d.tag }

// Reply answers a request, see Client.Request. Key, Exchange and CorrelationID of the answer are the client's business. Where nobody waits for it any more, it is dropped, and that is no error:
// the request would come again.
func (d *Delivery) Reply(ctx context.Context, answer Message) error {
	if d.ReplyTo == "" {
		return errors.New("client: the message wants no answer: it has no ReplyTo")
	}
	if d.from == nil {
		return errors.New("client: Delivery.Reply is for handlers of a Consumer")
	}
	answer.Exchange, answer.Key, answer.CorrelationID, answer.Optional = "", d.ReplyTo, cmp.Or(d.CorrelationID, d.ID), true
	return d.from.c.Publish(ctx, answer)
}

// FailureReason is what the consumer said that gave a dead letter up, where the broker keeps that: the text of the error that its handler returned.
func (d *Delivery) FailureReason() string {
	reason, _ := d.Headers[headerFailureReason].(string)
	return reason
}

const headerFailureReason = "x-failure-reason"

// Handler deals with a delivery. nil acknowledges it: the message is done. An error brings it back after a pause (ConsumerConfig.Retry), until the queue's delivery limit
// moves it to the dead letters; Reject moves it there at once, RetryAfter chooses the pause. A panic is an error. ctx ends at ConsumerConfig.Timeout, and when the
// message is taken away because its connection was lost: another worker has it by then.
type Handler func(ctx context.Context, d *Delivery) error

// Middleware puts something around a Handler.
type Middleware func(next Handler) Handler

// Reject is the error of a handler that cannot ever deal with its message: the message goes to the dead letters at once. nil is an error too. To drop a message, return nil instead.
func Reject(reason error) error {
	if reason == nil {
		reason = errors.New("rejected without a reason")
	}
	return &verdict{cause: reason, reject: true}
}

// RetryAfter is the error of a handler that knows when it is worth another try, at most 49 days later. It counts as a failure, as any error does: what may be put off for
// ever is published again with Message.Delay, by Delivery.Publish.
func RetryAfter(pause time.Duration, reason error) error {
	if reason == nil {
		reason = errors.New("put off")
	}
	return &verdict{cause: reason, pause: max(pause, 0)}
}

// verdict is what a handler wants to become of its message.
type verdict struct {
	cause  error
	reject bool
	pause  time.Duration
}

func (v *verdict) Error() string { return v.cause.Error() }
func (v *verdict) Unwrap() error { return v.cause }

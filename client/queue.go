package client

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/triagemq/triagemq/transport/wire"
)

// QueueState describes a queue at one point in time.
type QueueState struct {
	// Ready is the number of messages that are waiting for a consumer. It excludes delayed messages
	// and messages that are waiting for a retry.
	Ready int

	// Unacknowledged is the number of messages that have been delivered but not yet acknowledged.
	// It is always 0 with RabbitMQ.
	Unacknowledged int

	// Consumers is the number of consumers.
	Consumers int

	// OldestAge is how long the oldest ready message has been in the queue, which makes it a good
	// signal for scaling workers. It is accurate to one second, or to about 3% for long waits. It
	// is 0 if no message is ready, and always 0 with RabbitMQ.
	OldestAge time.Duration
}

// QueueState returns the current state of a queue. If the queue does not exist, it returns a
// [*Refusal] with code 404.
func (c *Client) QueueState(ctx context.Context, queue string) (state QueueState, err error) {
	err = c.consumeConn.do(ctx, func(conn *connection) error {
		if !conn.Server.Has(capabilityInspect) {
			var found wire.QueueDeclareOk
			err := callOnNewChannel(ctx, conn, describeQueue(queue), &wire.QueueDeclare{Queue: queue, Passive: true}, &found)
			state = QueueState{Ready: int(found.MessageCount), Consumers: int(found.ConsumerCount)}
			return err
		}
		var found wire.QueueInspectOk
		err := callOnNewChannel(ctx, conn, describeQueue(queue), &wire.QueueInspect{Queue: queue}, &found)
		state = QueueState{int(found.Ready), int(found.Unacknowledged), int(found.Consumers), time.Duration(found.OldestAge) * time.Millisecond}
		return err
	})
	return state, err
}

// Purge permanently removes the waiting messages from a queue, and returns how many it removed. It
// does not affect unacknowledged messages.
func (c *Client) Purge(ctx context.Context, queue string) (removed int, err error) {
	var purged wire.QueuePurgeOk
	err = c.call(ctx, describeQueue(queue), &wire.QueuePurge{Queue: queue}, &purged)
	return int(purged.MessageCount), err
}

// DeleteQueue deletes a queue or a stream and all its messages. It is not an error if there is none
// of that name.
func (c *Client) DeleteQueue(ctx context.Context, queue string) error {
	if queue == "" {
		return errors.New("client: DeleteQueue requires a queue name")
	}
	c.mu.Lock()
	// Forget the declarations, or the next connection would recreate the queue.
	maps.DeleteFunc(c.topology, func(_ string, d declaration) bool { return d.queueName() == queue })
	c.mu.Unlock()
	return c.call(ctx, describeQueue(queue), &wire.QueueDelete{Queue: queue}, &wire.QueueDeleteOk{})
}

// call sends one idempotent method and waits for its reply. It retries if the connection is lost.
func (c *Client) call(ctx context.Context, description string, request, answer wire.Method) error {
	return c.consumeConn.do(ctx, func(conn *connection) error { return callOnNewChannel(ctx, conn, description, request, answer) })
}

// callOnNewChannel sends one method on a single-use channel and waits for its reply.
func callOnNewChannel(ctx context.Context, conn *connection, description string, request, answer wire.Method) error {
	ch, err := conn.Start(noEvents{})
	if err != nil {
		return err
	}
	err = ch.Call(ctx, request, answer)
	ch.Abandon()
	if err != nil {
		return fmt.Errorf("client: %s: %w", description, asRefusal(err))
	}
	return nil
}

package client

import (
	"context"
	"sync"

	"github.com/triagemq/triagemq/transport/wire"
)

// messageLimit implements ConsumerConfig.Limit for one Consumer.Run. It keeps the prefetch limit at
// or below the number of messages that are still wanted, so the broker never sends a further one.
type messageLimit struct {
	stop context.CancelFunc // ends the run

	// mu guards remaining. It is held until an ack has been sent, because a concurrent ack must not
	// overtake the lower prefetch limit.
	mu        sync.Mutex
	remaining int
}

// prefetch returns the prefetch limit for a new channel. l may be nil.
func (l *messageLimit) prefetch(configured int) int {
	if l == nil {
		return configured
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return min(configured, max(l.remaining, 1))
}

// ack acknowledges a delivery, after making sure that the ack frees no slot beyond the limit.
func (l *messageLimit) ack(cc *consumeChannel, d *Delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remaining--
	switch {
	case l.remaining <= 0:
		l.stop() // sendSettlement now cancels the consumer first.
	case l.remaining < cc.pool.conf.Prefetch:
		ctx, cancel := context.WithTimeout(cc.ctx, cc.client.conf.DialTimeout)
		defer cancel()
		// After an error, the channel has ended or the connection is unresponsive.
		_ = cc.ch.Call(ctx, &wire.BasicQos{PrefetchCount: uint16(l.remaining)}, &wire.BasicQosOk{})
	}
	cc.sendSettlement(&wire.BasicAck{DeliveryTag: d.tag})
}

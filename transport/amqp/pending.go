package amqp

import (
	"sync/atomic"

	"github.com/triagemq/triagemq/broker"
)

// txFigures is what the management API shows of a channel's transaction. The reader writes it.
type txFigures struct {
	selected        atomic.Bool
	publishes, acks atomic.Int32 // not committed yet; acks include nacks and rejects
}

// pending reports what the connection has under way. Any goroutine.
func (c *connection) pending() broker.Pending {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := broker.Pending{UnsentBytes: c.unwritten()}
	for number, ch := range c.channels {
		if one := ch.pending(); one != (broker.ChannelPending{}) && ch.state() == channelOpen {
			if p.Channels == nil {
				p.Channels = map[uint16]broker.ChannelPending{}
			}
			p.Channels[number] = one
		}
	}
	return p
}

// pending is called with mu held.
func (ch *channel) pending() broker.ChannelPending {
	return broker.ChannelPending{
		Transactional:        ch.txFigures.selected.Load(),
		UncommittedPublishes: int(ch.txFigures.publishes.Load()),
		UncommittedAcks:      int(ch.txFigures.acks.Load()),
		Unconfirmed:          int(ch.published.Load() - ch.answered),
		Unanswered:           len(ch.expected.list) - ch.expected.head,
	}
}

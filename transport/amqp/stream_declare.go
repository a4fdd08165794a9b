package amqp

import (
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/wire"
)

// checkStreamLevel refuses the declaration of a stream while the cluster's feature level is too
// low. The state machine would refuse it too, but only as an unsupported queue type.
func (c *connection) checkStreamLevel(m *wire.QueueDeclare) *exception {
	why := fsm.StreamEarly(fsm.DeclaredQueueType(m.Arguments), c.server.broker.FeatureLevel())
	if why == "" || m.Passive {
		return nil
	}
	return exceptionf(preconditionFailed, m.ID(), "%s", why)
}

// inspectStream handles stream.inspect and stream.inspect-partition, which are TriageMQ extensions.
// The reply comes from this node's state, after it has applied the connection's earlier commands.
func (ch *channel) inspectStream(method wire.MethodID, name string, partition uint32) (exc *exception, err error) {
	c := ch.conn
	if err := c.submitAndAwait(); err != nil {
		return nil, err
	}
	var reply wire.StreamInspectOk
	c.server.broker.View(func(s *fsm.State) {
		v, code, text := s.InspectPartition(c.principal(), stripNewlines(name), partition)
		if reply = (wire.StreamInspectOk{Serial: v.Serial, First: v.First(), Next: v.Next}); code != fsm.OK {
			exc = &exception{replyCodeOf(code), text, method}
		}
	})
	if exc != nil {
		return exc, nil
	}
	return nil, ch.replyLocally(&reply)
}

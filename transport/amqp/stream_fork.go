package amqp

import (
	"slices"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/transport/wire"
)

// inspectFork handles stream.inspect-fork, which is a TriageMQ extension. A promoted cluster reuses
// the offsets that the old cluster assigned after the fork. The reply has the first such offset in
// place of the stream's end, so that a reader of the old cluster knows where to continue.
func (ch *channel) inspectFork(m *wire.StreamInspectFork) (*exception, error) {
	c := ch.conn
	view, exc, err := ch.viewStream(m.ID(), m.Queue, m.Partition)
	if exc != nil || err != nil {
		return exc, err
	}
	forks := c.server.broker.Layout().Forks
	i := slices.IndexFunc(forks, func(f replicated.Fork) bool { return f.Cluster == m.Cluster })
	if i < 0 {
		return exceptionf(notFound, m.ID(), "this cluster has not superseded the cluster '%s'", m.Cluster), nil
	}
	options := cursor.Options{Stored: true, Uncommitted: true}
	reader := cursor.At(c.server.broker.ReadStream, view.Serial, stream.Position{}, options)
	offset, err := reader.FindSince(c.ctx, &view, forks[i].ClockMillis+1)
	if err != nil {
		const format = "cannot read stream '%s' in vhost '%s': %v"
		return exceptionf(internalError, m.ID(), format, m.Queue, c.vhost, err), nil
	}
	return nil, ch.replyLocally(&wire.StreamInspectOk{Serial: view.Serial, First: view.First(), Next: offset})
}

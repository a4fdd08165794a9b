package amqp

import (
	"slices"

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
	offset, err := c.firstOffsetSince(&view, forks[i].ClockMillis+1)
	if err != nil {
		const format = "cannot read stream '%s' in vhost '%s': %v"
		return exceptionf(internalError, m.ID(), format, m.Queue, c.vhost, err), nil
	}
	return nil, ch.replyLocally(&wire.StreamInspectOk{Serial: view.Serial, First: view.First(), Next: offset})
}

// firstOffsetSince returns the offset of the first message that was appended at or after a time, or
// the end of the stream if there is none.
func (c *connection) firstOffsetSince(view *stream.View, timeMillis int64) (uint64, error) {
	from := view.Since(timeMillis)
	if from.TimeMillis == 0 {
		return from.Offset, nil
	}
	reader, err := c.server.broker.ReadStream(view.Serial, from)
	if err != nil {
		return 0, err
	}
	defer reader.Release()
	record, ok, err := reader.TryNext(c.ctx)
	if !ok {
		return view.Next, err
	}
	return record.Offset, nil
}

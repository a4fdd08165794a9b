package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/stream"
)

// streamCommand draws a command on streams. Some have the names of queues, so that the other
// commands of a history also dead-letter to them and misuse them.
func (g *entryGenerator) streamCommand(o command.Origin, ref command.Ref) command.Command {
	name := oneOf(g, []string{"s", "s", "s", "s", "dlq", "dlq", "x1"})
	var q *queue
	if v := g.state.vhosts["/"]; v != nil {
		q = v.queues[name]
	}
	if q == nil || q.stream == nil {
		return g.streamDeclaration(ref, name)
	}
	if record := g.state.origins[o.Node]; record != nil && record.channel(ref) != nil && record.channel(ref).prefetchEach == 0 && g.chance("prefetch", 90) {
		return &command.SetQos{Ref: ref, Count: 3}
	}
	consumerName := oneOf(g, []string{"m", "m", "n", "o"})
	switch g.n("stream command", 1, 12) {
	case 1:
		return &command.Bind{Ref: ref, Source: "amq.fanout", Destination: name}
	case 2, 3, 4:
		newest := content.Timestamp(q.stream.log.View().Tail.LastMillis / 1000)
		start := oneOf(g, []any{"first", "last", "next", int64(2), "1s", newest, newest})
		arguments := table(stream.ArgOffset, start)
		if g.chance("named", 75) {
			arguments = arguments.With(stream.ArgConsumerName, consumerName)
		}
		if q.stream.PartitionCount() > 1 && g.chance("partition", 90) {
			arguments = arguments.With(stream.ArgPartition, int64(g.n("partition", 0, 2)))
		}
		return &command.Consume{Ref: ref, Queue: name, Tag: fmt.Sprint("s", g.n("tag", 1, 1000)), Arguments: arguments.Append(nil), GrantMessages: 9, GrantBytes: 99}
	case 5:
		commit := &command.CommitOffset{Ref: ref, Queue: name, Name: consumerName, Offset: uint64(g.n("offset", 0, 6))}
		if o, _ := q.stream.findOffset(consumerName); o != nil {
			commit.Epoch = o.epoch
		}
		if g.flag("in a transaction") {
			return &command.Tx{Ref: ref, Commands: g.settleUpTo(ref).Append(commit.Append(nil))}
		}
		return commit
	case 6:
		return &command.ResetOffset{Ref: ref, Queue: name, Name: consumerName, Offset: uint64(g.n("offset", 0, 6)), Create: true, Delete: g.chance("delete", 10)}
	case 7:
		return g.settleUpTo(ref)
	}
	return &command.Publish{Ref: ref, RoutingKey: []byte(name), Properties: []byte{0, 0}, Body: make([]byte, oneOf(g, []int{1, 1, 5000}))}
}

func (g *entryGenerator) streamDeclaration(ref command.Ref, name string) command.Command {
	limit := oneOf(g, []content.Table{nil, table(argMaxAge, "3s"), table(argMaxLengthBytes, int64(12_000)), table(argMaxAge, "1h", argSegmentBytes, int64(1))})
	return &command.DeclareQueue{Ref: ref, Name: name, Durable: true, Arguments: limit.With(argQueueType, queueTypeStream).Append(nil)}
}

func (g *entryGenerator) settleUpTo(ref command.Ref) command.Command {
	return &command.SettleUpTo{Ref: ref, Tag: g.tag(ref), Nack: g.flag("nack"), Requeue: g.flag("requeue")}
}

package mutants

import (
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
)

// nodeMutants returns bugs in how a node serves its clients when it or another node fails.
func nodeMutants() []Mutant {
	return []Mutant{
		{
			Name: "no-requeue", About: "unacked messages are dropped when their consumer's node is lost",
			Bug:   []Edit{{"fsm/origin.go", "s.endSessions(sessions, nodeLost, command.LossNode)", "s.endSessions(sessions, acked, command.LossNode)"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill"}, Length: 30 * time.Second, Checkers: []string{"total"}, Short: true},
		},
		{
			Name: "batch-twice", About: "publishes and acknowledgements that a node resends to a new leader are applied twice",
			Bug: []Edit{
				{"fsm/apply.go", " || it.Seq <= o.lastBatch {", " {"},
				{"fsm/apply.go", "if it.Seq != o.lastBatch+1 {", "if it.Seq > o.lastBatch+1 {"},
			},
			Stage: slowThirdNode,
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"transfer"}, Length: time.Minute, Checkers: []string{"total"}},
		},
		{
			Name: "unknown-refused", About: "publishes in flight during a failover are nacked, but the new leader applies them",
			Bug: []Edit{
				{"broker/sender.go", "\t\"time\"\n", "\t\"time\"\n\n\t\"github.com/triagemq/triagemq/fsm\"\n\t\"github.com/triagemq/triagemq/fsm/command\"\n"},
				{"broker/sender.go", "\tdefer stream.Close()\n", "\tdefer stream.Close()\n\tdefer n.refuseUnconfirmed()\n"},
				{"broker/sender.go", "func (n *Node) sendLoop(ctx context.Context) {\n", `
func (n *Node) refuseUnconfirmed() {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	for _, s := range n.sessions {
		if s.isOpen && !s.muted.Load() {
			s.handler.Effect(&fsm.Effect{Kind: fsm.Published, Ref: command.Ref{Conn: s.conn}, Code: fsm.ResourceError, Confirm: ^uint64(0)})
		}
	}
}

func (n *Node) sendLoop(ctx context.Context) {
`},
				{"transport/amqp/effect.go", "\tch := c.channels[e.Ref.Channel]\n", `
	if e.Kind == fsm.Published && e.Confirm == ^uint64(0) {
		c.refuseUnconfirmed()
		return
	}
	ch := c.channels[e.Ref.Channel]
`},
				{"transport/amqp/effect.go", "func (ch *channel) handleEffect(e *fsm.Effect) {\n", `
func (c *connection) refuseUnconfirmed() {
	if c.phase != phaseRunning {
		return
	}
	for _, ch := range c.channels {
		if !ch.confirmMode || ch.state() != channelOpen {
			continue
		}
		ch.flushConfirms()
		for n := max(ch.confirms.nextUnsent, 1); n <= ch.publishSeq.Load(); n++ {
			b := c.output()
			b.b = (&wire.BasicNack{DeliveryTag: n}).AppendFrame(b.b, ch.id())
		}
	}
	c.signalWriter()
}

func (ch *channel) handleEffect(e *fsm.Effect) {
`},
			},
			Stage: slowThirdNode,
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"transfer"}, Length: time.Minute, Checkers: []string{"total"}, Anomaly: checker.Aborted},
		},
		{
			Name: "read-local", About: "a node serves reads from its local state, even if that state is stale",
			Bug: []Edit{{"cluster/readindex.go", "func (g *Group) ReadIndex(ctx context.Context) (uint64, error) { return g.reads.Await(ctx) }\n", `
func (g *Group) ReadIndex(ctx context.Context) (uint64, error) {
	if applied := g.fsm.applied.Load(); applied > 0 {
		return applied, nil
	}
	return g.reads.Await(ctx)
}
`}},
			Stage: slowThirdNode,
			Trial: Trial{Workloads: []string{"topology"}, Length: 20 * time.Second, Checkers: []string{"topology"}},
		},
	}
}

// slowThirdNode delays log entries to n3 by 100 ms. That node then lags behind the other two, which
// form a majority without it.
var slowThirdNode = []Edit{
	{"cluster/guard/transport_send.go", "\trest := *args\n\tfor {\n", `
	if len(args.Entries) > 0 && id[:2] == "n3" {
		time.Sleep(100 * time.Millisecond)
	}
	rest := *args
	for {
`},
}

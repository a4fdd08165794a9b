package mutants

import "time"

// ofNodes are bugs in what a node does with its clients when it, or another one, is lost.
func ofNodes() []Mutant {
	return []Mutant{
		{
			Name: "no-requeue", About: "what the consumers of a lost node held is gone with them",
			Bug:   []Edit{{"fsm/origin.go", "s.endSessions(ending, lostByNode)", "s.endSessions(ending, acked)"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill"}, Length: 30 * time.Second, Checkers: []string{"total"}, Short: true},
		},
		{
			Name: "batch-twice", About: "what a node sends again to a new leader is carried out again: publishes, and acknowledgements whose delivery tags are settled",
			Bug: []Edit{
				{"fsm/origin.go", " || it.Seq <= o.last {", " {"},
				{"fsm/origin.go", "if it.Seq != o.last+1 {", "if it.Seq > o.last+1 {"},
			},
			Stage: thirdIsFar,
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"transfer"}, Length: time.Minute, Checkers: []string{"total"}},
		},
		{
			Name: "unknown-refused", About: "publishes whose outcome is open when the leader is lost are refused, and carried out by the next one",
			Bug: []Edit{
				{"broker/sender.go", "\t\"github.com/triagemq/triagemq/fsm/command\"\n", "\t\"github.com/triagemq/triagemq/fsm\"\n\t\"github.com/triagemq/triagemq/fsm/command\"\n"},
				{"broker/sender.go", "\tdefer n.pipe.detach(stream)\n", "\tdefer n.refuseOpen()\n\tdefer n.pipe.detach(stream)\n"},
				{"broker/sender.go", "func (p *pipeline) hasBoot() bool {\n", `
func (n *Node) refuseOpen() {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	for _, s := range n.sessions {
		if s.isOpen && !s.mute.Load() {
			s.handler.Effect(&fsm.Effect{Kind: fsm.Published, Ref: command.Ref{Conn: s.conn}, Code: fsm.ResourceError, Confirm: ^uint64(0)})
		}
	}
}

func (p *pipeline) hasBoot() bool {
`},
				{"transport/amqp/effect.go", "\tch := c.channels[e.Ref.Channel]\n", `
	if e.Kind == fsm.Published && e.Confirm == ^uint64(0) {
		c.refuseOpen()
		return
	}
	ch := c.channels[e.Ref.Channel]
`},
				{"transport/amqp/effect.go", "func (ch *channel) effect(e *fsm.Effect) {\n", `
func (c *connection) refuseOpen() {
	if c.phase != phaseRunning {
		return
	}
	for _, ch := range c.channels {
		if !ch.confirms || ch.state() != channelOpen {
			continue
		}
		ch.flushConfirms()
		for n := max(ch.run.next, 1); n <= ch.published.Load(); n++ {
			b := c.encoder()
			b.b = (&wire.BasicNack{DeliveryTag: n}).AppendFrame(b.b, ch.id())
		}
	}
	c.signalWriter()
}

func (ch *channel) effect(e *fsm.Effect) {
`},
			},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill"}, Length: 30 * time.Second, Checkers: []string{"total"}},
		},
		{
			Name: "read-local", About: "a node answers questions from its own state, however old that is",
			Bug: []Edit{{"cluster/readindex.go", "func (g *Group) ReadIndex(ctx context.Context) (uint64, error) { return g.reads.Await(ctx) }\n", `
func (g *Group) ReadIndex(ctx context.Context) (uint64, error) {
	if applied := g.fsm.applied.Load(); applied > 0 {
		return applied, nil
	}
	return g.reads.Await(ctx)
}
`}},
			Stage: thirdIsFar,
			Trial: Trial{Workloads: []string{"topology"}, Length: 20 * time.Second, Checkers: []string{"topology"}},
		},
	}
}

// thirdIsFar has log entries on their way to n3 for 100 ms, so that it knows less than the others, who are a majority without it.
var thirdIsFar = []Edit{
	{"cluster/guard/transport_send.go", "\trest := *args\n\tfor {\n", `
	if len(args.Entries) > 0 && id[:2] == "n3" {
		time.Sleep(100 * time.Millisecond)
	}
	rest := *args
	for {
`},
}

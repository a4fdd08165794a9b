package mutants

import "time"

// ofOutcomes are bugs in what becomes of a message: one that is lost, comes early or late, or is in two places or in none.
func ofOutcomes() []Mutant {
	return []Mutant{
		{
			Name: "confirmed-dropped", About: "one publish in a hundred is confirmed and in no queue",
			Bug: []Edit{{"fsm/publish.go", `
	if len(d.queues) > 0 {
		s.enqueue(d.queues, m, terms)
`, `
	if len(d.queues) > 0 && s.index%97 != 0 {
		s.enqueue(d.queues, m, terms)
`}},
			Trial: Trial{Workloads: []string{"queue"}, Length: 10 * time.Second, Checkers: []string{"total"}},
		},
		{
			Name: "expired-vanishes", About: "one message in ten that expires is dropped instead of dead-lettered",
			Bug: []Edit{{"fsm/expiry.go", `
		s.remove(p, e, s.deadLetter(p.queue, &info, death{reason: reasonExpired}))
`, `
		if s.index%10 != 0 {
			s.deadLetter(p.queue, &info, death{reason: reasonExpired})
		}
		s.remove(p, e, exitForwarded)
`}},
			Trial: Trial{Workloads: []string{"expire"}, Length: 20 * time.Second, Checkers: []string{"total"}},
		},
		{
			Name: "delay-early", About: "a delay ends after three quarters of its time",
			Bug:   []Edit{{"fsm/delay.go", "later(s.nowMillis, spanMillis)", "later(s.nowMillis, spanMillis*3/4)"}},
			Trial: Trial{Workloads: []string{"delay"}, Length: 20 * time.Second, Checkers: []string{"delay"}},
		},
		{
			Name: "delay-late", About: "every delayed message is routed 4 s late",
			Bug:   []Edit{{"fsm/delay.go", "later(s.nowMillis, spanMillis)", "later(s.nowMillis, spanMillis+4000)"}},
			Trial: Trial{Workloads: []string{"delay"}, Faults: []string{"kill", "pause"}, Length: 20 * time.Second, Checkers: []string{"delay"}},
		},
		{
			Name: "dead-letter-in-two-steps", About: "a rejected message is acknowledged at once and published as a dead letter 200 ms later, unless its consumer's node is lost meanwhile",
			Bug: []Edit{
				{"fsm/settle.go", `
		s.remove(p, e, s.deadLetter(p.queue, &info, d))
`, `
		if d.reason == reasonRejected {
			s.owed = append(s.owed, owed{ch.session.origin, ch.session.origin.boot, p, e, s.nowMillis + 200})
			break
		}
		s.remove(p, e, s.deadLetter(p.queue, &info, d))
`},
				{"fsm/settle.go", `
// release gives a consumer its credit back.
`, `
// owed is a dead letter whose message has been acknowledged.
type owed struct {
	origin    *origin
	boot      uint64
	part      *part
	entry     store.Entry
	dueMillis int64
}

func (s *State) payOwed() {
	for len(s.owed) > 0 && s.owed[0].dueMillis <= s.nowMillis {
		o := s.owed[0]
		s.owed = s.owed[1:]
		if o.origin.open && o.origin.boot == o.boot && o.part.queue != nil {
			info := s.store.Info(o.entry)
			s.deadLetter(o.part.queue, &info, death{reason: reasonRejected})
		}
		s.remove(o.part, o.entry, exitForwarded)
		s.trim(o.part)
	}
}

// release gives a consumer its credit back.
`},
				{"fsm/state.go", "\twoken   []*queue\n", "\twoken   []*queue\n\towed    []owed\n"},
				{"fsm/state.go", "\tfor {\n\t\tit, ok, err := items.Next()\n", "\ts.payOwed()\n\tfor {\n\t\tit, ok, err := items.Next()\n"},
			},
			Trial: Trial{Workloads: []string{"dead"}, Faults: []string{"kill"}, Length: time.Minute, Checkers: []string{"dead"}},
		},
		{
			Name: "move-without-ack", About: "one transaction in a thousand publishes and does not acknowledge",
			Bug: []Edit{{"fsm/tx.go", `
			s.settleTags(ch, &w)
`, `
			if kind != command.KindAck || s.index%997 != 0 {
				s.settleTags(ch, &w)
			}
`}},
			Trial: Trial{Workloads: []string{"move"}, Faults: []string{"kill"}, Length: time.Minute, Checkers: []string{"move"}},
		},
		{
			Name: "redelivery-unmarked", About: "a message that comes back from a node that was lost is delivered again as if for the first time",
			Bug:   []Edit{{"fsm/store/queue.go", "\tr.redelivered = true\n", "\tr.redelivered = r.redelivered || cause != ReturnNode\n"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill"}, Length: time.Minute, Checkers: []string{"order"}},
		},
		{
			Name: "newest-first", About: "of the messages that wait, the newest is handed out first",
			Bug:   []Edit{{"fsm/store/priority.go", "\tif len(l.returned.nodes) == 0 {\n\t\treturn l.fifo.first\n", "\tif len(l.returned.nodes) == 0 {\n\t\treturn l.fifo.last\n"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill-all"}, Length: time.Minute, Checkers: []string{"order"}},
		},
		{
			Name: "priority-inverted", About: "what is of a low priority is handed out first",
			Bug:   []Edit{{"fsm/publish.go", "q.args.clamp(t.priority)", "q.args.clamp(255 - t.priority)"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill-all"}, Length: time.Minute, Checkers: []string{"priority"}},
		},
	}
}

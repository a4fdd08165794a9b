package mutants

import "time"

// outcomeMutants returns bugs that lose, duplicate or reorder messages, or deliver them at the
// wrong time.
func outcomeMutants() []Mutant {
	return []Mutant{
		{
			Name: "confirmed-dropped", About: "1% of publishes are confirmed but never enqueued",
			Bug: []Edit{{"fsm/publish.go", `
	s.enqueue(&plan.arrival)
`, `
	if s.index%97 != 0 {
		s.enqueue(&plan.arrival)
	}
`}},
			Trial: Trial{Workloads: []string{"queue"}, Length: 10 * time.Second, Checkers: []string{"total"}},
		},
		{
			Name: "expired-vanishes", About: "10% of expired messages are dropped instead of dead-lettered",
			Bug: []Edit{{"fsm/queue_expiry.go", `
		s.deadLetter(gen, e, &info, deathCause{reason: reasonExpired})
`, `
		if s.index%10 != 0 {
			s.deadLetter(gen, e, &info, deathCause{reason: reasonExpired})
		} else {
			s.remove(gen, e, departure{reason: removedForwarded})
		}
`}},
			Trial: Trial{Workloads: []string{"expire"}, Length: 20 * time.Second, Checkers: []string{"total"}},
		},
		{
			Name: "delay-early", About: "delayed messages are routed after 75% of their delay",
			Bug:   []Edit{{"fsm/exchange_delayed.go", "kernel.AddMillis(s.env.NowMillis, spanMillis)", "kernel.AddMillis(s.env.NowMillis, spanMillis*3/4)"}},
			Trial: Trial{Workloads: []string{"delay"}, Length: 20 * time.Second, Checkers: []string{"delay"}},
		},
		{
			Name: "run-early", About: "a message with x-run-in is ready after 75% of its wait",
			Bug:   []Edit{{"fsm/publish_due.go", "return max(untilDueMillis, ", "return max(untilDueMillis*3/4, "}},
			Trial: Trial{Workloads: []string{"delay"}, Length: 20 * time.Second, Checkers: []string{"delay"}},
		},
		{
			Name: "delay-late", About: "every delayed message is routed 4 s late",
			Bug:   []Edit{{"fsm/exchange_delayed.go", "kernel.AddMillis(s.env.NowMillis, spanMillis)", "kernel.AddMillis(s.env.NowMillis, spanMillis+4000)"}},
			Trial: Trial{Workloads: []string{"delay"}, Faults: []string{"kill", "pause"}, Length: 20 * time.Second, Checkers: []string{"delay"}},
		},
		{
			// The gap must outlast the time that a busy leader needs to notice the loss of a node.
			Name: "dead-letter-in-two-steps", About: "a rejected message is removed at once and dead-lettered 2 s later, so losing a node in between loses it",
			Bug: []Edit{
				{"fsm/delivery_settle.go", `
		s.deadLetter(gen, e, &info, d)
`, `
		if d.reason == reasonRejected {
			s.pendingDead = append(s.pendingDead, deferredDeath{ch.session.origin, ch.session.origin.boot, gen, e, s.env.NowMillis + 2000})
			break
		}
		s.deadLetter(gen, e, &info, d)
`},
				{"fsm/delivery_settle.go", `
func (s *State) settleTags(ch *channel, req *settleRequest) {
`, `
// deferredDeath is a rejected message that has not been dead-lettered yet.
type deferredDeath struct {
	origin    *origin
	boot      uint64
	gen       *generation
	entry     store.Entry
	dueMillis int64
}

func (s *State) deadLetterDeferred() {
	for len(s.pendingDead) > 0 && s.pendingDead[0].dueMillis <= s.env.NowMillis {
		o := s.pendingDead[0]
		s.pendingDead = s.pendingDead[1:]
		if o.origin.open && o.origin.boot == o.boot && o.gen.queue != nil {
			info := s.store.Info(o.entry)
			s.sendDeadLetter(o.gen.queue, o.entry, &info, deathCause{reason: reasonRejected}, false)
		}
		s.remove(o.gen, o.entry, departure{reason: removedForwarded})
		s.dropIfEmpty(o.gen)
	}
}

func (s *State) settleTags(ch *channel, req *settleRequest) {
`},
				{"fsm/state.go", "\tdispatchList []*queue\n", "\tdispatchList []*queue\n\tpendingDead []deferredDeath\n"},
				{"fsm/apply.go", "\ts.applyItems(items)\n", "\ts.deadLetterDeferred()\n\ts.applyItems(items)\n"},
			},
			Trial: Trial{Workloads: []string{"dead"}, Faults: []string{"kill"}, Length: time.Minute, Checkers: []string{"dead"}},
		},
		{
			Name: "move-without-ack", About: "one transaction in a thousand publishes without acknowledging",
			Bug: []Edit{{"fsm/tx_retry.go", `
	s.settleTags(ch, req)
`, `
	if s.index%997 != 0 {
		s.settleTags(ch, req)
	}
`}},
			// On a busy machine, one minute may have too few transactions to trigger the bug.
			Trial: Trial{Workloads: []string{"move"}, Faults: []string{"kill"}, Length: 3 * time.Minute, Checkers: []string{"move"}},
		},
		{
			Name: "redelivery-unmarked", About: "messages requeued from a lost node are delivered without the redelivered flag",
			Bug: []Edit{{
				"fsm/store/queue.go", "\tr.redelivered = true\n",
				"\tr.redelivered = r.redelivered || cause != ReturnNode && cause != ReturnNodeCounted\n",
			}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill"}, Length: time.Minute, Checkers: []string{"order"}},
		},
		{
			Name: "newest-first", About: "the newest ready message is delivered first",
			Bug:   []Edit{{"fsm/store/priority.go", "\tif l.requeued.first == 0 {\n\t\treturn l.fifo.first\n", "\tif l.requeued.first == 0 {\n\t\treturn l.fifo.last\n"}},
			Trial: Trial{Workloads: []string{"queue"}, Faults: []string{"kill-all"}, Length: time.Minute, Checkers: []string{"order"}},
		},
		{
			Name: "priority-inverted", About: "low-priority messages are delivered first",
			Bug: []Edit{{"fsm/admission_enqueue.go", "q.args.ClampPriority(a.priority)", "q.args.ClampPriority(255 - a.priority)"}},
			// Priorities matter only in a backlog, which is rare with a large prefetch.
			Stage: []Edit{{"fsm/consumer.go", "ch.prefetchEach = c.Count", "ch.prefetchEach = min(c.Count, 4)"}},
			Trial: Trial{Workloads: []string{"queue"}, Length: 5 * time.Second, Checkers: []string{"priority"}},
		},
	}
}

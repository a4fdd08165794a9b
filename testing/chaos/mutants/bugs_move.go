package mutants

import "time"

// moveMutants returns bugs in replaying, moving, deleting, editing and undoing.
func moveMutants() []Mutant {
	trial := Trial{Workloads: []string{"triage"}, Length: 10 * time.Second, Checkers: []string{"triage"}}
	ordered := Trial{
		Workloads: []string{"ordered-triage"}, Faults: []string{"kill", "transfer"}, Length: 15 * time.Second,
		Checkers: []string{"backlog-order"},
	}
	return []Mutant{
		{
			Name: "move-loses", About: "1% of moved messages leave their queue and never arrive",
			Bug: []Edit{{"fsm/move.go", "\ts.enqueueMoved(p.vhost, &m)\n", `	if c.Way != command.WayTo || e%100 != 7 {
		s.enqueueMoved(p.vhost, &m)
	}
`}},
			Trial: trial,
		},
		{
			Name: "undo-doubles", About: "undoing a move duplicates 1% of the messages",
			Bug: []Edit{{"fsm/move.go", "\ts.enqueueMoved(p.vhost, &m)\n", `	s.enqueueMoved(p.vhost, &m)
	if c.Way == command.WayBack && e%100 == 7 {
		s.enqueueMoved(p.vhost, &m)
	}
`}},
			Trial: trial,
		},
		{
			Name: "replay-skips", About: "a replay counts 1% of the messages as replayed without moving them",
			Bug: []Edit{{"fsm/move.go", "\ts.enqueueMoved(p.vhost, &m)\n", `	if c.Way == command.WayHome && e%100 == 7 {
		return true
	}
	s.enqueueMoved(p.vhost, &m)
`}},
			Trial: trial,
		},
		{
			Name: "move-reorders-key", About: "a move takes the jobs of an ordered key by priority, and those that wait for a retry last",
			Bug:   []Edit{{"broker/browse/order.go", "start.Message.ByArrival = s.MovesByArrival(", "_ = s.MovesByArrival("}},
			Trial: ordered,
		},
		{
			Name: "undo-reorders-key", About: "an undo returns a job to the back of its ordered key",
			Bug: []Edit{{
				"fsm/move_message.go", "m.place = &keptPlace{id: id, firstDueMillis: integerField(note, noteFirstDue)}",
				"m.place = nil",
			}},
			Trial: ordered,
		},
		{
			Name: "edit-reorders-key", About: "an edited job goes to the back of its ordered key",
			Bug:   []Edit{{"fsm/move_edit.go", "plan.copy.place = s.placeOfCopy(", "_ = s.placeOfCopy("}},
			Trial: ordered,
		},
	}
}

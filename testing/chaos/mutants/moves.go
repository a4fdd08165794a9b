package mutants

import "time"

// ofMoves are bugs in replaying, moving, deleting and undoing.
func ofMoves() []Mutant {
	trial := Trial{Workloads: []string{"triage"}, Length: 10 * time.Second, Checkers: []string{"triage"}}
	return []Mutant{
		{
			Name: "move-loses", About: "one message in a hundred that is moved leaves its queue and does not arrive",
			Bug: []Edit{{"fsm/move.go", "\ts.put(ses.vhost, &m)\n", `	if c.Way != command.WayTo || e%100 != 7 {
		s.put(ses.vhost, &m)
	}
`}},
			Trial: trial,
		},
		{
			Name: "undo-doubles", About: "one message in a hundred returns twice when a move is undone",
			Bug: []Edit{{"fsm/move.go", "\ts.put(ses.vhost, &m)\n", `	s.put(ses.vhost, &m)
	if c.Way == command.WayBack && e%100 == 7 {
		s.put(ses.vhost, &m)
	}
`}},
			Trial: trial,
		},
		{
			Name: "replay-skips", About: "a replay counts one message in a hundred as replayed and leaves it where it is",
			Bug: []Edit{{"fsm/move.go", "\ts.put(ses.vhost, &m)\n", `	if c.Way == command.WayHome && e%100 == 7 {
		return true
	}
	s.put(ses.vhost, &m)
`}},
			Trial: trial,
		},
	}
}

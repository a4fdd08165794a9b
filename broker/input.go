package broker

import "sync"

// inputs tracks what connections have read from their sockets and not yet submitted. A reader holds
// a share in the current period while it has such input. A caller of submitted ends the period, and
// waits for it and all earlier ones to lose their readers.
type inputs struct {
	mu      sync.Mutex
	current *inputPeriod
	ended   []*inputPeriod // oldest first; the first one still has readers
}

type inputPeriod struct {
	readers int
	done    chan struct{} // made when the period ends
}

func (in *inputs) enter() *inputPeriod {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.current == nil {
		in.current = &inputPeriod{}
	}
	in.current.readers++
	return in.current
}

// leave gives up a share, which may be nil.
func (in *inputs) leave(period *inputPeriod) {
	if period == nil {
		return
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	period.readers--
	for len(in.ended) > 0 && in.ended[0].readers == 0 {
		close(in.ended[0].done)
		in.ended = in.ended[1:]
	}
}

// submitted returns a channel that is closed when all input announced so far has been submitted. It
// returns nil if there is none.
func (in *inputs) submitted() <-chan struct{} {
	in.mu.Lock()
	defer in.mu.Unlock()
	if period := in.current; period != nil && period.readers > 0 {
		period.done = make(chan struct{})
		in.ended, in.current = append(in.ended, period), nil
	}
	if len(in.ended) == 0 {
		return nil
	}
	return in.ended[len(in.ended)-1].done
}

// BeginInput announces that the connection is reading commands. AwaitEarlier of other sessions
// waits for them, and for those announced before, until PauseInput or EndInput is called.
func (s *Session) BeginInput() {
	share := s.node.inputs.enter()
	if s.olderInput == nil {
		s.olderInput = s.input
	} else {
		s.node.inputs.leave(s.input) // the older share keeps everybody waiting who waits for this one
	}
	s.input = share
}

// PauseInput announces that the connection leaves its socket unread for a few milliseconds, to read
// more at once. Sessions that began to wait after its latest read also wait for its next one.
func (s *Session) PauseInput() {
	if s.input == nil {
		s.input = s.node.inputs.enter()
	}
	s.node.inputs.leave(s.olderInput)
	s.olderInput = nil
}

// EndInput announces that the connection has submitted all that it can for now. It must be called
// before the reader waits for its client, and when it stops.
func (s *Session) EndInput() {
	s.node.inputs.leave(s.olderInput)
	s.node.inputs.leave(s.input)
	s.olderInput, s.input = nil, nil
}

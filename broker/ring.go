package broker

import "github.com/triagemq/triagemq/fsm/command"

// The ring: a queue whose front lane has the turn.

// line gives a lane its place, before commands are added to it. A consumer gets nothing new until its acks and nacks are applied, so behind the turns of hundreds of publishers it
// would starve. A lane with nothing but such commands goes next, with credit for these alone: there are no more of them than deliveries. It does not pass the front
// lane, whose large command may be waiting for an empty window.
func (p *pipeline) line(l *lane, commands []byte) {
	switch {
	case l.inRing:
		if l.ahead = l.ahead && feedsConsumers(commands); l.ahead {
			l.credit += len(commands)
		}
	case p.first != nil && feedsConsumers(commands):
		l.inRing, l.next, p.first.next = true, p.first.next, l
		if l.next == nil {
			p.tail = l
		}
		l.ahead, l.credit, l.credited = true, len(commands), true
		p.lanes++
	default:
		p.enqueue(l)
	}
}

func feedsConsumers(commands []byte) bool {
	for ok := true; len(commands) > 0; {
		if !ok {
			return false
		}
		switch command.KindOf(commands) {
		case command.KindAck, command.KindNack, command.KindNackBecause, command.KindGrant:
			_, commands, ok = command.Next(commands)
		default:
			return false
		}
	}
	return true
}

func (p *pipeline) enqueue(l *lane) {
	l.inRing, l.next, l.ahead = true, nil, false
	if p.first == nil {
		p.first = l
	} else {
		p.tail.next = l
	}
	p.tail = l
	p.lanes++
}

// dequeue takes the front lane out; what it could still have moved in its turn is lost, as it has nothing to move.
func (p *pipeline) dequeue() {
	l := p.first
	p.first = l.next
	if p.first == nil {
		p.tail = nil
	}
	l.next, l.inRing, l.credit, l.credited = nil, false, 0, false
	p.lanes--
}

// rotate ends the front lane's turn; it keeps the credit that its next command was too large for.
func (p *pipeline) rotate() {
	l := p.first
	credit := l.credit
	p.dequeue()
	p.enqueue(l)
	l.credit = credit
}

// unlink takes a lane out of wherever it stands in the ring.
func (p *pipeline) unlink(l *lane) {
	if p.first == l {
		p.dequeue()
		return
	}
	before := p.first
	for before.next != l {
		before = before.next
	}
	before.next = l.next
	if p.tail == l {
		p.tail = before
	}
	l.next, l.inRing, l.credit, l.credited = nil, false, 0, false
	p.lanes--
}

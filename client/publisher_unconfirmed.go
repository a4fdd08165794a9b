package client

import (
	"slices"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/fsm/content"
)

// publication is a message that is being published, from Send until its result is known.
type publication struct {
	message       outgoing
	properties    content.Properties // without the sequence and delay headers
	due           time.Time          // when a delayed message is due; zero otherwise
	sequence      uint64             // producer sequence number; never 0 once it is queued
	maybeReceived bool               // it was passed to a connection, so the broker may have it
	sendCount     int                // number of channels on which it has been sent
	withdrawn     bool               // the caller has given up, but the confirm is still to come
	returned      *link.Return       // the basic.return that preceded the confirm, if any
	hooks         []func(error)      // callbacks returned by Config.OnPublish; may contain nil
	done          latch              // set after err
	err           error
	receipt       Receipt // what Send returns, which would otherwise be allocated separately

	// batch is the batch of which the message is a member, or "". It is a copy, because the caller
	// may change the headers after Send has returned.
	batch string
	// forgotten is closed when a withdrawn message is confirmed or its channel ends. It is nil
	// unless withdrawn is set, and does not change after done is set.
	forgotten chan struct{}
	// checkMembers, unless it is nil, can keep a completion job from being sent; see PublishAll.
	checkMembers func(batch string) error
}

func newPublication(m *Message) *publication {
	return &publication{sequence: m.Sequence, batch: m.memberOf()}
}

func (p *publication) size() int { return len(p.message.Body) }

// unconfirmedSet tracks a Publisher's messages that are waiting for a confirm, in publish order. It
// is guarded by Publisher.mu.
//
//	add ──▶ waiting ──next──▶ sent ──settle──▶ removed
//	           ▲               │
//	           └─ channelLost ─┘
//
// When a channel is lost, its sent messages return to the front of waiting in their original order.
// A message that is withdrawn after it was sent stays in sent until the broker responds, because a
// basic.return or an exception may refer to it and it still occupies buffers.
type unconfirmedSet struct {
	waiting  []*publication
	sent     []*publication // sent[i] has delivery tag firstTag+i; nil once it is settled
	firstTag uint64
	count    int // messages in waiting and sent, not counting nils
	bytes    int
	freed    bool // room may have become free; reset by Publisher.admitWaiters
}

func (s *unconfirmedSet) add(p *publication) {
	s.waiting = append(s.waiting, p)
	s.count++
	s.bytes += p.size()
}

// next moves the oldest waiting publication to sent and returns it. It returns nil if none is
// waiting.
func (s *unconfirmedSet) next() *publication {
	if len(s.waiting) == 0 {
		return nil
	}
	p := s.waiting[0]
	s.waiting = dropFirst(s.waiting)
	p.maybeReceived, p.sendCount = true, p.sendCount+1
	s.sent = append(s.sent, p)
	return p
}

// dropFirst removes the first element of a queue. A queue that becomes empty keeps room for one
// element, which is all that it needs as long as each is taken before the next one is added.
func dropFirst[T any](queue []*T) []*T {
	queue[0] = nil
	if len(queue) == 1 {
		return queue[:0]
	}
	return queue[1:]
}

// settle removes the publications that an ack or nack covers, and returns those that were not
// withdrawn, oldest first. It ignores tags that are unknown or already settled.
func (s *unconfirmedSet) settle(tag uint64, multiple bool) (settled []*publication) {
	if tag < s.firstTag || tag >= s.firstTag+uint64(len(s.sent)) {
		return nil
	}
	last := int(tag - s.firstTag)
	i := last
	if multiple {
		i = 0
	}
	for ; i <= last; i++ {
		p := s.sent[i]
		if p == nil {
			continue
		}
		s.sent[i] = nil
		s.uncount(p)
		if !p.withdrawn {
			settled = append(settled, p)
		}
	}
	s.trim()
	return settled
}

func (s *unconfirmedSet) uncount(p *publication) {
	s.count--
	s.bytes -= p.size()
	s.freed = true
	if p.forgotten != nil {
		close(p.forgotten)
	}
}

// trim drops the settled entries at the front of sent.
func (s *unconfirmedSet) trim() {
	n := 0
	for n < len(s.sent) && s.sent[n] == nil {
		n++
	}
	s.firstTag += uint64(n)
	if s.sent = s.sent[n:]; len(s.sent) == 0 {
		s.sent = nil
	}
}

// unsettled returns the sent publications that the broker has not acked or nacked, oldest first.
func (s *unconfirmedSet) unsettled() (list []*publication) {
	for _, p := range s.sent {
		if p != nil {
			list = append(list, p)
		}
	}
	return list
}

// channelLost moves the sent publications back to the front of waiting, and drops those that were
// withdrawn. Delivery tags restart at 1 for the next channel.
func (s *unconfirmedSet) channelLost() {
	var resend []*publication
	for _, p := range s.unsettled() {
		if p.withdrawn {
			s.uncount(p)
			continue
		}
		p.returned = nil
		resend = append(resend, p)
	}
	s.waiting = append(resend, s.waiting...)
	s.sent, s.firstTag = nil, 1
}

// withdraw removes a waiting publication, or marks a sent one as withdrawn. It returns false if the
// publication has already been settled or withdrawn.
func (s *unconfirmedSet) withdraw(p *publication) bool {
	if i := slices.Index(s.waiting, p); i >= 0 {
		s.waiting = slices.Delete(s.waiting, i, i+1)
		s.uncount(p)
		return true
	}
	if p.withdrawn || !slices.Contains(s.sent, p) {
		return false
	}
	p.withdrawn, p.forgotten = true, make(chan struct{})
	return true
}

// finish sets the result and runs the hooks.
func (p *publication) finish(outcome error) {
	p.setResult(outcome)
	p.runHooks()
}

// setResult stores the result and unblocks the Receipt.
func (p *publication) setResult(outcome error) {
	p.err = outcome
	p.done.set()
}

// runHooks passes the result to the OnPublish callbacks, in reverse order.
func (p *publication) runHooks() {
	for _, hook := range slices.Backward(p.hooks) {
		if hook != nil {
			hook(p.err)
		}
	}
}

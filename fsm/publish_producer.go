package fsm

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// These constants define how long an idle producer (a publisher that numbers its messages) is
// remembered. After that, a message that it sends again counts as new. The shorter time applies
// once a virtual host has more than half of the allowed producers, or they exceed their reserve of
// max-metadata-bytes. Otherwise, short-lived processes that are each a producer would use up all
// room, and new producers would be refused.
const (
	producerIdleMillis        = 24 * 60 * 60 * 1000
	producerIdleCrowdedMillis = 15 * 60 * 1000
)

func (s *State) producerIdleLimit(v *vhost) int64 {
	if len(v.producers) > s.limits.producers/2 || v.meter.ExceedsReserve(kernel.Producers) {
		return producerIdleCrowdedMillis
	}
	return producerIdleMillis
}

// producer is a virtual host's record of a publisher that numbers its messages (see Sequence).
type producer struct {
	kernel.DigestState
	kernel.Timer // when the producer may have been idle for too long
	sequenceWindow

	serial     uint64
	vhost      *vhost
	id         string
	usedMillis int64 // time of its last accepted or duplicate message

	prev, next *producer // sorted by serial
}

// producerList links all producers in order of serial, which is the order of creation. There can be
// so many producers that sorting them for each snapshot would delay Apply.
type producerList struct {
	first, last *producer
	count       int
}

func (l *producerList) add(p *producer) {
	l.count++
	if p.prev = l.last; p.prev == nil {
		l.first = p
	} else {
		p.prev.next = p
	}
	l.last = p
}

func (l *producerList) remove(p *producer) {
	l.count--
	if p.prev == nil {
		l.first = p.next
	} else {
		p.prev.next = p.next
	}
	if p.next == nil {
		l.last = p.prev
	} else {
		p.next.prev = p.prev
	}
}

func (l *producerList) objects() []kernel.Object {
	objects := make([]kernel.Object, 0, l.count)
	for p := l.first; p != nil; p = p.next {
		objects = append(objects, p)
	}
	return objects
}

// validateSequence checks the sequence of a message against the state, or against the overlay o in
// a transaction. A duplicate is confirmed and otherwise ignored. A non-empty reason means that the
// message is refused.
//
// The sequence of a refused or returned message is not recorded, so a retry counts as a first
// attempt.
func (s *State) validateSequence(v *vhost, seq *Sequence, o *txOverlay) (duplicate bool, reason string) {
	if o != nil {
		return s.checkSequence(v, o.producer(v, seq.Producer), seq, len(v.producers)+o.newProducers)
	}
	// This conversion does not allocate.
	return s.checkSequence(v, v.producers[string(seq.Producer)].window(), seq, len(v.producers))
}

// checkRoomForProducer refuses a message whose producer is new and does not fit into the quota for
// metadata. o is the overlay in a transaction, and otherwise nil.
func (v *vhost) checkRoomForProducer(id []byte, o *txOverlay) *refusal {
	if v.producers[string(id)] != nil {
		return nil
	}
	growth := producerMemory(len(id))
	if o != nil {
		if o.producers[string(id)] != nil {
			return nil
		}
		growth *= 1 + o.newProducers
	}
	return v.meter.Check(kernel.Producers, growth)
}

// recordSequence records the sequence of an accepted message.
func (s *State) recordSequence(v *vhost, seq *Sequence) {
	p := v.producers[string(seq.Producer)]
	if p == nil {
		p = s.addProducer(&producer{serial: s.env.NextSerial(), vhost: v, id: string(seq.Producer)})
	}
	if !s.diverged || p.status(seq) == sequenceNew { // see checkSequence
		p.record(seq)
	}
	s.markProducerUsed(p)
}

// window returns the producer's record of applied sequence numbers, or nil if p is nil.
func (p *producer) window() *sequenceWindow {
	if p == nil {
		return nil
	}
	return &p.sequenceWindow
}

// checkSequence reports whether a message is a duplicate, or why it is refused. known is the window
// of its producer, or nil for a new producer, and producers is the number of producers in the
// virtual host. Each reason starts with a fixed phrase, on which clients may rely.
func (s *State) checkSequence(v *vhost, known *sequenceWindow, seq *Sequence, producers int) (duplicate bool, reason string) {
	if s.diverged {
		// A recovery may have recorded producers, epochs and sequence numbers from publishes that
		// the original cluster refused.
		return false, ""
	}
	if known == nil {
		if producers >= s.limits.producers {
			return false, fmt.Sprintf("too many producers: vhost '%s' already tracks %d, and forgets a producer %d minutes after its last message", v.name, producers, producerIdleCrowdedMillis/60_000)
		}
		return false, ""
	}
	switch known.status(seq) {
	case sequenceFenced:
		return false, fmt.Sprintf("producer fenced: epoch %d has been replaced by epoch %d for producer %q", seq.Epoch, known.epoch, seq.Producer)
	case sequenceTooOld:
		return false, fmt.Sprintf("sequence too old: cannot check whether %d is a duplicate, because it is %d or more below the highest number (%d) of producer %q",
			seq.Number, SequenceWindow, known.last, seq.Producer)
	case sequenceApplied:
		return true, ""
	}
	return false, ""
}

// markProducerUsed restarts a producer's idle time.
func (s *State) markProducerUsed(p *producer) {
	p.usedMillis = s.env.NowMillis
	s.env.MarkDirty(p)
}

func (s *State) addProducer(p *producer) *producer {
	p.vhost.producers[p.id] = p
	p.vhost.meter.Add(kernel.Producers, producerMemory(len(p.id)))
	s.producers.add(p)
	s.env.Arm(p, kernel.AddMillis(s.env.NowMillis, s.producerIdleLimit(p.vhost)))
	return p
}

// dropProducer removes a producer whose deadline has been disarmed.
func (s *State) dropProducer(p *producer) {
	delete(p.vhost.producers, p.id)
	p.vhost.meter.Add(kernel.Producers, -producerMemory(len(p.id)))
	s.producers.remove(p)
	s.env.MarkRemoved(p)
}

// onDeadline implements timed.
func (p *producer) onDeadline(s *State) {
	s.env.Budget-- // many producers may expire at once
	sinceMillis := p.vhost.idleSince(p.usedMillis, s.env.NowMillis)
	if idle := kernel.AddMillis(sinceMillis, s.producerIdleLimit(p.vhost)); idle > s.env.ExpiryMillis() {
		s.env.ArmExpiry(p, idle)
		return
	}
	s.dropProducer(p)
}

// dropProducers removes the producers of a virtual host that is being deleted.
func (s *State) dropProducers(v *vhost) {
	//fsm:unordered producers do not affect one another
	for _, p := range v.producers {
		s.env.Disarm(p)
		s.dropProducer(p)
	}
}

func (p *producer) Encode(dst []byte) []byte {
	dst = record.PutText(record.PutUint(append(dst, record.KindProducer), p.serial), p.vhost.name)
	dst = record.PutText(dst, p.id)
	dst = record.PutInt(record.PutInt(dst, p.usedMillis), p.DeadlineMillis)
	dst = record.PutUint(record.PutUint(record.PutUint(dst, p.epoch), p.last), p.first)
	return record.PutUints(dst, p.words)
}

func (r *restorer) producer() {
	r.Kind(record.KindProducer)
	p := &producer{serial: r.Serial(), vhost: r.vhostNamed(), id: r.Text()}
	p.usedMillis, p.DeadlineMillis = r.Int(), r.Int()
	p.epoch, p.last, p.first = r.Uint(math.MaxInt64), r.Uint(math.MaxInt64), r.Uint(math.MaxInt64)
	p.words = r.Uints()
	last := r.s.producers.last
	if r.Err != nil || p.vhost.producers[p.id] != nil || last != nil && last.serial >= p.serial || p.DeadlineMillis == 0 || !p.valid() {
		r.Fail(record.ErrReference)
		return
	}
	p.vhost.producers[p.id] = p
	r.s.producers.add(p)
	r.s.env.PushTimer(p)
	r.s.env.MarkDirty(p)
}

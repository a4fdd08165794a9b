package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// outlook is what the commands of a transaction so far would leave of the state, as far as it decides about the next ones. It changes nothing but itself. What comes of commands later (deliveries, what a
// full queue drops, what expires) comes when the whole transaction has been carried out, and so decides nothing in it.
//
// What settlements return, dead-letter or free is looked into only where a publish depends on it: on a limit of a queue, on an id that a queue has or on the virtual host's own queue for dead letters, which
// comes into being with its first message.
type outlook struct {
	state   *State
	channel *channel
	routes  bool // every mandatory message must find a queue
	rules   rules

	// Tags that are settled: all up to settledTo, and some above.
	settledTo uint64
	settled   map[uint64]struct{}

	copies int        // that its publishes bring to queues
	ahead  []foreseen // settlements that were not looked into yet
	budget int        // what the entry will have left by then

	deadQueue bool // there will be the virtual host's own queue
	doubtful  bool // a numbered message's fate depends on that, and was decided as if there were none

	producers    map[string]*sequences // that change, as they would be then
	producersNew int
	changes      map[uint64]*change // of exchanges and queues, by serial
}

// rules are how a transaction is decided. Replicas of earlier versions apply the same log, so they are those of the feature level.
type rules uint8

const (
	// exact: as the commands one by one would be.
	exact rules = iota
	// asReleased, before level 3: settlements do not count, nor that they bring the queue for dead letters into being. Versions that know no level 3 then found out while they carried the transaction out
	// whether a producer's sequence was still in order, and ended where it was not.
	asReleased
	// sequencesAlone: what those versions ended at is refused.
	sequencesAlone
)

// foreseen is a settlement of the transaction.
type foreseen struct {
	settling
	from uint64 // with multiple: the first tag that was not settled with another before
}

// change is what an exchange or queue would have more, or less, than now.
type change struct {
	messages, bytes int64             // ready
	ids             map[messageID]int // messages with an id; of what remembers ids for a time 1 for a new one
	distinct        int64             // how many more ids there would be
	forgotten       int               // ids that are over and would be forgotten
}

func (s *State) newOutlook(ch *channel, routes bool, r rules) *outlook {
	return &outlook{
		state: s, channel: ch, routes: routes, rules: r, budget: s.budget, deadQueue: ch.session.vhost.queues[DeadQueue] != nil,
		settled: make(map[uint64]struct{}), producers: make(map[string]*sequences), changes: make(map[uint64]*change),
	}
}

func (o *outlook) change(serial uint64) *change {
	c := o.changes[serial]
	if c == nil {
		c = &change{ids: make(map[messageID]int)}
		o.changes[serial] = c
	}
	return c
}

// Has implements outstanding.
func (o *outlook) Has(tag uint64) bool {
	_, before := o.settled[tag]
	return !before && tag > o.settledTo && o.channel.unacked.Has(tag)
}

// settle notes a settlement that was decided.
func (o *outlook) settle(w *settling) {
	o.ahead = append(o.ahead, foreseen{*w, o.settledTo + 1})
	switch {
	case !w.multiple:
		o.settled[w.tag] = struct{}{}
	case w.tag == 0:
		o.settledTo = o.channel.lastTag
	default:
		o.settledTo = w.tag
	}
}

// publish decides a publish that may use its exchange and was routed, and notes what it would leave.
func (o *outlook) publish(v *vhost, c *command.Publish, d *publishing) *refusal {
	w := d.window()
	d.known = w != nil && (w.has(d.id, o.state.nowMillis) || o.change(d.exchange.serial).ids[d.id] > 0)
	taken := d.known || d.routed > 0 || !c.Mandatory || o.reachesDeadQueue(v, c, d)
	if !taken && o.routes {
		return noRoute(d.exchange, c.RoutingKey, v)
	}
	if taken && d.sequence.Number != 0 {
		o.note(&d.sequence)
	}
	if d.known || !taken {
		return nil
	}
	if w != nil && !o.bring(d.exchange.serial, d.id, w, 0, w.size) {
		return refuse(PreconditionFailed, "%s", tooManyIDs(exchangeLabel(d.exchange.name, v), &w.deduplication))
	}
	o.copies += len(d.queues)
	if r := o.state.tooManyCopies(o.copies); r != nil {
		return r
	}
	for _, q := range d.queues {
		if r := o.enqueue(q, d.id, int64(len(c.Body))); r != nil {
			return r
		}
	}
	return nil
}

// reachesDeadQueue tells whether a message that is routed nowhere goes to the virtual host's own queue, which an earlier command would bring into being.
func (o *outlook) reachesDeadQueue(v *vhost, c *command.Publish, d *publishing) bool {
	if d.exchange != nil || v.queues[DeadQueue] != nil || !namesDeadQueue(c.RoutingKey, d.copies.keys) {
		return false
	}
	if o.rules == asReleased {
		o.doubtful = o.doubtful || d.sequence.Number != 0 && len(o.ahead) > 0
		return false
	}
	o.foresee()
	return o.deadQueue
}

// enqueue counts a message for a queue, unless that knows it.
func (o *outlook) enqueue(q *queue, id messageID, bodyBytes int64) *refusal {
	if q.args.deduplication.on && id != (messageID{}) {
		if o.knows(q, id) {
			return nil
		}
		if !o.bring(q.serial, id, q.ids, len(q.newest().ids), q.args.deduplication.size) {
			return refuse(PreconditionFailed, "%s", tooManyIDs(queueLabel(q.name, q.vhost), &q.args.deduplication))
		}
	}
	if q.args.overflow == dropHead || !q.args.limited() || o.state.diverged {
		return nil
	}
	if o.rules == exact {
		o.foresee()
	}
	a := o.change(q.serial)
	a.messages++
	a.bytes += bodyBytes
	if o.rules != sequencesAlone && q.args.exceeds(int64(q.ready())+a.messages, q.bytes()+a.bytes) {
		return refuse(PreconditionFailed, "%s", lengthLimit(q))
	}
	return nil
}

// knows tells whether a queue will have an id, or remember it.
func (o *outlook) knows(q *queue, id messageID) bool {
	if o.rules != exact || q.ids != nil {
		return q.knowsID(id, o.state.nowMillis) || o.change(q.serial).ids[id] > 0
	}
	o.foresee()
	return q.newest().ids[id]+o.change(q.serial).ids[id] > 0
}

// bring counts an id that an exchange or queue does not know. It has a window, or knows so many by its messages. ok is false where it has no room for another.
func (o *outlook) bring(serial uint64, id messageID, w *idWindow, known int, size int64) (ok bool) {
	c := o.change(serial)
	if w != nil {
		if known = len(w.known); o.rules == exact {
			known = len(w.order) - w.over(o.state.nowMillis)
		}
		o.forget(w, c)
	}
	c.ids[id]++
	c.distinct++
	return int64(known)+c.distinct <= size || o.rules == sequencesAlone
}

// forget follows forgetIDs, which is paid for by the entry.
func (o *outlook) forget(w *idWindow, c *change) {
	if o.rules == asReleased {
		return
	}
	if left := w.over(o.state.nowMillis) - c.forgotten; left > 0 {
		o.foresee() // in their order
		gone := min(left, max(o.budget, 0))
		c.forgotten += gone
		o.budget -= gone
	}
}

// foresee looks into what earlier settlements lead to.
func (o *outlook) foresee() {
	ahead := o.ahead
	o.ahead = nil
	for i := range ahead {
		o.foreseeOne(&ahead[i])
	}
}

// foreseeOne follows settleTags.
func (o *outlook) foreseeOne(w *foreseen) {
	left := false
	if w.multiple {
		o.channel.unacked.EachFrom(w.from, func(tag uint64, e store.Entry, void bool) bool {
			if _, before := o.settled[tag]; before || void || tag == w.tag {
				return true
			}
			if w.tag != 0 && tag > w.tag {
				return false
			}
			if left = o.budget <= 0; !left {
				o.budget--
				o.end(e, &w.ending)
			}
			return !left
		})
	}
	if e, void, ok := o.channel.unacked.Get(w.tag); ok && !void && !left {
		o.end(e, &w.ending)
	}
}

// end follows settle.
func (o *outlook) end(e store.Entry, end *ending) {
	s := o.state
	info := s.store.Info(e)
	p := s.parts[info.Queue]
	q := p.queue
	switch f, how := p.fateOf(&info, end); f {
	case returned:
		if max(end.pauseMillis, q.args.retryDelayMillis(info.Failures, end.how.cause())) == 0 {
			o.arrive(q, nil, info.SizeBytes)
		}
		return
	case parkedAside:
		return
	case dead:
		o.deadLetter(q, &info, how)
	}
	if q != nil && q.newest() == p && p.ids != nil {
		o.count(q, s.content(info).Properties, -1)
	}
}

// deadLetter follows the State's.
func (o *outlook) deadLetter(q *queue, info *store.Info, how death) {
	d := o.state.decideDeadLetter(q, info, how)
	o.budget -= d.cost
	o.deadQueue = o.deadQueue || d.kept
	copied := len(d.queues) + len(d.wait.exchanges)
	if d.toKept && o.deadQueue && (d.kept || q.vhost.queues[DeadQueue] == nil) {
		copied++
	}
	if copied > 0 {
		o.budget -= copied - 1
	}
	for _, q := range d.queues {
		o.arrive(q, d.content.Properties, len(d.content.Body))
	}
}

// arrive counts what comes to a queue whatever its limits: a dead letter with its properties, or a message that was there before.
func (o *outlook) arrive(q *queue, properties []byte, bodyBytes int) {
	if properties != nil && q.newest().ids != nil {
		o.count(q, properties, 1)
	}
	if q.args.overflow != dropHead && q.args.limited() {
		c := o.change(q.serial)
		c.messages++
		c.bytes += int64(bodyBytes)
	}
}

// count follows part.count.
func (o *outlook) count(q *queue, properties []byte, n int) {
	id, ok := idIn(properties)
	if !ok {
		return
	}
	c, before := o.change(q.serial), q.newest().ids[id]
	had := before+c.ids[id] > 0
	c.ids[id] += n
	switch has := before+c.ids[id] > 0; {
	case has && !had:
		c.distinct++
	case had && !has:
		c.distinct--
	}
}

// producer are the sequences of a producer; nil for one that would be new.
func (o *outlook) producer(v *vhost, id []byte) *sequences {
	known := o.producers[string(id)]
	if p := v.producers[string(id)]; known == nil && p != nil {
		known = &sequences{epoch: p.epoch, last: p.last, first: p.first, words: slices.Clone(p.words)}
		o.producers[p.id] = known
	}
	return known
}

func (o *outlook) note(q *Sequence) {
	known := o.producers[string(q.Producer)]
	if known == nil {
		known = &sequences{}
		o.producers[string(q.Producer)] = known
		o.producersNew++
	}
	known.note(q)
}

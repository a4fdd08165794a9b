package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// Exchanges and queues that are declared with x-message-deduplication take one message only of those that have the same text in x-deduplication-header: for a time
// (x-cache-ttl), or, a queue without one, for as long as a message with it is in the queue. The words are those of RabbitMQ's community plugin. A repetition is
// confirmed; where too many texts are remembered, a new one is refused, because forgetting another before its time would let its repetition through.
//
// What concerns nobody's publish is always taken, as with length limits: dead letters, and messages that come due.

const (
	argDeduplication = "x-message-deduplication"
	argCacheTTL      = "x-cache-ttl"
	argCacheSize     = "x-cache-size"

	cacheSizeDefault = 100_000
	cacheSizeMax     = 1_000_000
)

// deduplicationArguments are compared where one of two declarations has the first of them; to others they mean nothing.
var deduplicationArguments = [...]string{argDeduplication, argCacheTTL, argCacheSize}

// deduplication is what an exchange or queue was declared to do.
type deduplication struct {
	on         bool
	spanMillis int64 // 0: while it is in the queue
	size       int64 // texts remembered at most
}

func (p *argumentParser) deduplication() (d deduplication) {
	if d.on = p.flag(argDeduplication); !d.on {
		return deduplication{}
	}
	if _, timed := p.table.Get(argCacheTTL); timed {
		d.spanMillis = p.integer(argCacheTTL, 1, expiryMillisMax, 1)
	}
	d.size = p.integer(argCacheSize, 1, cacheSizeMax, cacheSizeDefault)
	return d
}

// exchangeDeduplication reads the arguments of an exchange, which keeps no messages: it needs a time.
func exchangeDeduplication(t content.Table, label string) (deduplication, *refusal) {
	p := argumentParser{table: t, label: label}
	d := p.deduplication()
	if d.on && d.spanMillis == 0 {
		p.fail(argCacheTTL, "an exchange needs it to deduplicate")
	}
	return d, p.refusal
}

// mayDeduplicate refuses a declaration that the feature level does not have yet.
func (s *State) mayDeduplicate(t content.Table, label string) *refusal {
	if _, has := t.Get(argDeduplication); !has || s.level >= feature.LevelExactlyOnce {
		return nil
	}
	return refuse(NotYet, "%s", feature.NotYet(fmt.Sprintf("arg '%s' for %s", argDeduplication, label), feature.LevelExactlyOnce, s.level))
}

func equivalentDeduplication(current, received content.Table, label string) *refusal {
	_, is := current.Get(argDeduplication)
	if _, asked := received.Get(argDeduplication); !is && !asked {
		return nil
	}
	return equivalentArguments(deduplicationArguments[:], current, received, label)
}

// messageID is what is kept of a text: half of its SHA-256, the same everywhere and for ever, and nobody finds two texts with the same.
type messageID [16]byte

// idOf reads the header of a message that has it. ok is false where it is no text.
func idOf(headers []byte) (id messageID, ok bool) {
	v, _ := content.Find(headers, content.HeaderDeduplication)
	text, ok := v.Text()
	sum := sha256.Sum256(text)
	return messageID(sum[:len(id)]), ok
}

// idIn is idOf for the properties of any message.
func idIn(properties []byte) (id messageID, ok bool) {
	found, err := content.Scan(properties)
	if err != nil || !found.Deduplication {
		return id, false
	}
	return idOf(found.Headers)
}

// rememberedID is a text until a time.
type rememberedID struct {
	id          messageID
	untilMillis int64
}

func (r *rememberedID) sum() store.Digest {
	return store.Sum(putInt(append(make([]byte, 0, 32), r.id[:]...), r.untilMillis))
}

// idWindow is what an exchange or queue remembers for a time. Its digest is a sum over what it holds, so that a Mark does not hash a million texts.
type idWindow struct {
	cold
	alarm // when the first is to be forgotten
	deduplication

	serial uint64
	owner  uint64              // serial of the exchange or queue
	known  map[messageID]int64 // until when
	peak   idPeak
	order  []rememberedID // the same, as they are forgotten
	total  store.Digest
}

func newIDWindow(serial, owner uint64, d deduplication) *idWindow {
	return &idWindow{serial: serial, owner: owner, deduplication: d, known: make(map[messageID]int64)}
}

// openWindow is nil for what remembers nothing for a time.
func (s *State) openWindow(owner uint64, d deduplication) *idWindow {
	if !d.on || d.spanMillis == 0 {
		return nil
	}
	w := newIDWindow(s.nextSerial(), owner, d)
	s.touch(w)
	return w
}

// awaitedWindow is one of a state that is being restored, whose own record comes later.
func awaitedWindow(owner uint64, d deduplication) *idWindow {
	if !d.on || d.spanMillis == 0 {
		return nil
	}
	return newIDWindow(0, owner, d)
}

func (s *State) closeWindow(w *idWindow) {
	if w != nil {
		s.disarm(w)
		s.forget(w)
	}
}

func (w *idWindow) has(id messageID, nowMillis int64) bool { return w.known[id] > nowMillis }

// remember adds a text that is not known.
func (s *State) remember(w *idWindow, id messageID) {
	s.forgetIDs(w)
	w.add(rememberedID{id: id, untilMillis: max(later(s.nowMillis, w.spanMillis), 1)})
	s.arm(w, w.order[0].untilMillis)
	s.touch(w)
}

func (w *idWindow) add(r rememberedID) {
	w.known[r.id] = r.untilMillis
	w.peak.rise(len(w.known))
	w.order = append(w.order, r)
	w.total.Add(r.sum())
}

// forgetIDs drops what is over, as far as the entry's budget goes.
func (s *State) forgetIDs(w *idWindow) {
	for ; s.budget > 0 && len(w.order) > 0 && w.order[0].untilMillis <= s.nowMillis; s.budget-- {
		first := w.order[0]
		w.total.Sub(first.sum())
		if w.known[first.id] == first.untilMillis { // else it was remembered anew
			delete(w.known, first.id)
		}
		w.order = w.order[1:]
	}
	if len(w.order) == 0 {
		w.order = nil
	}
	if w.peak.isOver(len(w.known)) {
		w.known, w.order = madeAnew(w.known), slices.Clone(w.order)
	}
	s.touch(w)
}

// idPeak is the most ids that a map had since it was made. Go's maps keep the memory of that: a map that has few left is made anew.
type idPeak int

func (p *idPeak) rise(n int) { *p = max(*p, idPeak(n)) }

// isOver tells that the map is to be made anew. That costs little beside what was forgotten since the last time.
func (p *idPeak) isOver(n int) bool {
	const small, part = 1024, 8
	if *p < small || n >= int(*p)/part {
		return false
	}
	*p = idPeak(n)
	return true
}

// madeAnew has room for what is in the map, unlike maps.Clone.
func madeAnew[V any](ids map[messageID]V) map[messageID]V {
	anew := make(map[messageID]V, len(ids))
	maps.Copy(anew, ids)
	return anew
}

// due implements timed.
func (w *idWindow) due(s *State) {
	s.forgetIDs(w)
	if len(w.order) > 0 {
		s.arm(w, w.order[0].untilMillis)
	}
}

// encode is for the digest.
func (w *idWindow) encode(dst []byte) []byte {
	return putUint(putUint(w.encodeHead(dst), w.total.Hi), w.total.Lo)
}

func (w *idWindow) encodeHead(dst []byte) []byte {
	dst = putUint(putUint(append(dst, objectIDWindow), w.serial), w.owner)
	return putUint(putInt(dst, w.deadlineMillis), uint64(len(w.order)))
}

// frozen is a copy that stays as it is: of order, elements are added behind the end and taken away from the front, and none is changed.
func (w *idWindow) frozen() idWindow {
	return idWindow{serial: w.serial, owner: w.owner, alarm: alarm{deadlineMillis: w.deadlineMillis}, order: w.order}
}

// encodeWhole is for snapshots.
func (w *idWindow) encodeWhole(dst []byte) []byte {
	dst = w.encodeHead(slices.Grow(dst, 64+len(w.order)*(len(messageID{})+binary.MaxVarintLen64)))
	for i := range w.order {
		dst = putInt(append(dst, w.order[i].id[:]...), w.order[i].untilMillis)
	}
	return dst
}

func (r *restorer) idWindow() {
	r.kind(objectIDWindow)
	serial, owner, deadline := r.serial(), r.serial(), r.int()
	w := r.s.windowOf(owner)
	if r.err != nil || w == nil || w.serial != 0 {
		r.fail(errSnapshotReference)
		return
	}
	w.serial, w.deadlineMillis = serial, deadline
	for n := r.count(); n > 0 && r.err == nil; n-- {
		var one rememberedID
		if len(r.b) < len(one.id) {
			r.fail(errSnapshotShort)
			return
		}
		r.b = r.b[copy(one.id[:], r.b):]
		one.untilMillis = r.int()
		w.add(one)
	}
	if w.deadlineMillis != 0 {
		r.s.schedule(w)
	}
	r.s.touch(w)
}

// windowOf finds the window of an exchange or queue by serial.
func (s *State) windowOf(owner uint64) *idWindow {
	t := s.targets[route.Dest(owner)]
	switch {
	case t.exchange != nil:
		return t.exchange.ids
	case t.queue != nil:
		return t.queue.ids
	}
	return nil
}

// idWindows are all, in order of serial.
func (all *everything) idWindows() (windows []*idWindow) {
	for _, x := range all.exchanges {
		if x.ids != nil {
			windows = append(windows, x.ids)
		}
	}
	for _, q := range all.queues {
		if q.ids != nil {
			windows = append(windows, q.ids)
		}
	}
	return sortBySerial(windows)
}

// What a queue without a time remembers are its messages: it is counted in the part that takes new ones, and derived from that after a restore.

// deduplicate prepares a new part of such a queue.
func (p *part) deduplicate(q *queue) {
	if d := &q.args.deduplication; d.on && d.spanMillis == 0 {
		p.ids = make(map[messageID]int)
	}
}

func (p *part) recount(s *State, q *queue) {
	if p.deduplicate(q); p.ids == nil {
		return
	}
	count := func(_ store.Entry, i store.Info) bool {
		p.count(s.content(i).Properties, 1)
		return true
	}
	p.messages.Each(count)
	p.messages.EachHeld(count)
	p.messages.EachDelayed(count)
}

// count notes a message that comes to the part or leaves it.
func (p *part) count(properties []byte, change int) {
	id, ok := idIn(properties)
	if !ok {
		return
	}
	if p.ids[id] += change; p.ids[id] != 0 {
		p.idPeak.rise(len(p.ids))
		return
	}
	delete(p.ids, id)
	if p.idPeak.isOver(len(p.ids)) {
		p.ids = madeAnew(p.ids)
	}
}

// knowsID tells whether a queue has a text, or remembers it.
func (q *queue) knowsID(id messageID, nowMillis int64) bool {
	if q.ids != nil {
		return q.ids.has(id, nowMillis)
	}
	return q.newest().ids[id] > 0
}

// full tells whether a window has no room for another text. Before level 3 a text that is over takes room until it is forgotten, which happens here.
func (w *idWindow) full(s *State) bool {
	if s.level < feature.Level3 {
		s.forgetIDs(w)
		return int64(len(w.known)) >= w.size
	}
	return int64(len(w.order)-w.over(s.nowMillis)) >= w.size
}

// over counts the texts that are over and not yet forgotten: they are the first. One that was remembered anew since is among them too, and behind them again.
func (w *idWindow) over(nowMillis int64) int {
	i, _ := slices.BinarySearchFunc(w.order, nowMillis, func(r rememberedID, now int64) int {
		if r.untilMillis <= now {
			return -1
		}
		return 1
	})
	return i
}

// refusesID tells whether a queue cannot remember one more.
func (q *queue) refusesID(s *State) bool {
	if q.ids != nil {
		return q.ids.full(s)
	}
	return int64(len(q.newest().ids)) >= q.args.deduplication.size
}

// idFor is the id of a message that has one; matters tells whether anybody on its way deduplicates.
func idFor(x *exchange, queues []*queue, found *content.Summary) (id messageID, matters bool, r *refusal) {
	if (x == nil || x.ids == nil) && !slices.ContainsFunc(queues, func(q *queue) bool { return q.args.deduplication.on }) {
		return id, false, nil
	}
	id, ok := idOf(found.Headers)
	if !ok {
		return id, false, refuse(PreconditionFailed, "%s must be a string", content.HeaderDeduplication)
	}
	return id, true, nil
}

// unknownTo takes out of the queues that a message is routed to those that know its text, and, unless it is agreed that they take it, those that cannot remember it.
func (s *State) unknownTo(queues []*queue, id messageID, agreed bool) (unknown, noRoom []*queue, repeated int) {
	unknown = s.router.unknown[:0] // queues may be cached
	for _, q := range queues {
		switch {
		case q.args.deduplication.on && q.knowsID(id, s.nowMillis):
			repeated++
		case q.args.deduplication.on && !agreed && q.refusesID(s):
			noRoom = append(noRoom, q)
		default:
			unknown = append(unknown, q)
		}
	}
	s.router.unknown = unknown
	return unknown, noRoom, repeated
}

// rememberID notes the text of a message where that is for a time; other queues have the message.
func (s *State) rememberID(x *exchange, queues []*queue, id messageID) {
	if x != nil && x.ids != nil {
		s.remember(x.ids, id)
	}
	for _, q := range queues {
		if q.ids != nil {
			s.remember(q.ids, id)
		}
	}
}

// fullBecause is why a queue refuses a message.
func fullBecause(q *queue, bodyBytes int) string {
	if q.refuses(bodyBytes) {
		return lengthLimit(q)
	}
	return tooManyIDs(queueLabel(q.name, q.vhost), &q.args.deduplication)
}

func tooManyIDs(label string, d *deduplication) string {
	return fmt.Sprintf("too many deduplication ids: %s remembers %d", label, d.size)
}

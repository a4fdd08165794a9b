package fsm

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// This file serves the offline recovery of a corrupt data directory. Nothing in it is applied from
// a log.
//
// Besides the contents of messages, the data files hold the store's records in fixed-size pages. A
// message record locates a content, and a queue entry places a message in a queue. A message whose
// queue entries are lost is an orphan.

// LostMessage names a message that a recovery leaves out.
type LostMessage struct {
	Home ObjectName // its queue or delayed exchange; see HomeOf
	ID   store.ID
}

// Salvaged reports what Salvage did with the unreadable records.
type Salvaged struct {
	Lost []LostMessage

	// EntryPages counts the unreadable pages of queue entries. Each page assigned up to
	// store.PageRecords messages to their queues. If such a message was found, it is counted in
	// Requeued, or in Unplaced if it could not be returned to a queue.
	EntryPages int
	Requeued   map[ObjectName]int
	Unplaced   int
}

// RecordBlocks returns the locations of the record pages in the data files of a snapshot.
func RecordBlocks(r io.Reader) ([]store.Block, error) {
	if _, err := readObjects(r); err != nil {
		return nil, err
	}
	return store.RecordBlocks(r)
}

// RecordBlocks returns the locations to which Save has written the record pages.
func (sn *Snapshot) RecordBlocks() []store.Block { return sn.store.RecordBlocks() }

// Salvage is like Load for a snapshot whose files have unreadable pages of records.
func Salvage(o Options, files store.Files, snapshot []byte) (*State, Salvaged, error) {
	// Rebuilding a record requires the exchanges and bindings, so the first pass only loads those.
	topology, _, err := loadCorrupt(o, files, snapshot, nil)
	if err != nil {
		return nil, Salvaged{}, err
	}
	defer topology.Discard()
	s, loss, err := loadCorrupt(o, files, snapshot, topology.splitContent)
	if err != nil {
		return nil, Salvaged{}, err
	}
	done := Salvaged{EntryPages: loss.EntryPages, Requeued: map[ObjectName]int{}, Unplaced: loss.Unknown}
	for _, e := range loss.Entries {
		done.Lost = append(done.Lost, LostMessage{s.HomeOf(store.Stranded{Queue: e.Queue}), e.ID})
	}
	s.requeueOrphans(loss.Orphans, &done)
	return s, done, nil
}

func loadCorrupt(o Options, files store.Files, snapshot []byte, split store.Splitter) (s *State, loss store.Loss, err error) {
	r := bytes.NewReader(snapshot)
	objects, err := readObjects(r)
	if err != nil {
		return nil, loss, err
	}
	s = newEmpty(o)
	if s.store, loss, err = store.Salvage(s.options.Chunks, files, r, split); err != nil {
		return nil, loss, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	s.diverged = !loss.Exact
	if err := s.restoreObjects(objects); err != nil {
		s.Discard()
		return nil, loss, fmt.Errorf("%w: %w", ErrSnapshot, err)
	}
	//fsm:unordered generations do not affect one another
	for _, gen := range s.generations {
		gen.deferred = slices.DeleteFunc(gen.deferred, func(one deferredRequeue) bool { return one.entry == 0 })
	}
	return s, loss, nil
}

// splitContent is a store.Splitter. It divides the stored bytes of a message whose record is lost
// into exchange, routing key, properties and body. It tries every known exchange and every length
// of a routing key, and succeeds only if exactly one choice gives valid properties and a route.
func (s *State) splitContent(stored []byte) (c store.Content, ok bool) {
	const nameBytesMax = 255
	for key := 0; key <= min(nameBytesMax, len(stored)); key++ {
		vhosts := s.vhostsWithExchange(stored[:key])
		for properties := key; len(vhosts) > 0 && properties <= min(key+nameBytesMax, len(stored)); properties++ {
			size, err := content.PropertiesBytes(stored[properties:])
			if err != nil || !isPrintable(stored[key:properties]) {
				continue
			}
			body := properties + size
			choice := store.Content{Exchange: stored[:key], RoutingKey: stored[key:properties], Properties: stored[properties:body], Body: stored[body:]}
			if !slices.ContainsFunc(vhosts, func(v *vhost) bool { return len(s.generationsFor(v, &choice)) > 0 }) {
				continue
			}
			if ok {
				return store.Content{}, false
			}
			c, ok = choice, true
		}
	}
	return c, ok
}

func (s *State) vhostsWithExchange(name []byte) (with []*vhost) {
	//fsm:unordered the caller asks only whether any of them has a route
	for _, v := range s.vhosts {
		if len(name) == 0 || v.exchanges[string(name)] != nil {
			with = append(with, v)
		}
	}
	return with
}

func isPrintable(text []byte) bool {
	return utf8.Valid(text) && !bytes.ContainsFunc(text, unicode.IsControl)
}

// generationsFor returns the message lists of the queues and delayed exchanges that a message would
// be published to.
func (s *State) generationsFor(v *vhost, c *store.Content) (generations []*generation) {
	x := v.exchanges[string(c.Exchange)]
	if len(c.Exchange) == 0 {
		x = nil
	} else if x == nil {
		return nil
	}
	var w delayPlan
	queues := s.routeFrom(v, x, c.RoutingKey, parseCC(c.Properties).keys, c.Properties, &w)
	for _, q := range queues {
		if q.stream == nil { // a stream has its own copy
			generations = append(generations, q.newest())
		}
	}
	for _, x := range w.exchanges {
		generations = append(generations, x.delayed)
	}
	return generations
}

// requeueOrphans routes the messages whose queue entries are lost a second time. A message does not
// name its virtual host and must never reach another one, so this works only if exactly one virtual
// host has queues.
func (s *State) requeueOrphans(orphans []store.Message, done *Salvaged) {
	const unusedOrdinals = 1 << 29 // no log entry enqueues this many messages
	s.index, s.ordinal = s.applied, unusedOrdinals
	vhosts := slices.DeleteFunc(kernel.BySerial(s.vhosts), func(v *vhost) bool { return len(v.queues) == 0 })
	for _, m := range orphans {
		if len(vhosts) == 1 && s.store.IsSound(m) {
			s.requeueOrphan(vhosts[0], m, done)
		} else {
			done.Unplaced++
		}
		s.store.Release(m)
	}
}

func (s *State) requeueOrphan(v *vhost, m store.Message, done *Salvaged) {
	c := s.store.Unchecked(m)
	p, _ := content.DecodeProperties(c.Properties) // Without valid properties it has no headers.
	found, _ := content.Scan(c.Properties)
	generations := s.generationsFor(v, &c)
	// The route of a message that an operator has moved or deleted does not identify its queue.
	_, moved := p.Headers.Get(headerMoved)
	// A completion job has lost the link that holds it back, and must not run before its batch
	// ends.
	awaited, _ := nameHeader(found.Headers, content.HeaderAfterBatch)
	isCompletionJob := len(awaited) > 0 && s.env.Level >= feature.Level6 && !v.hasPlainHeaders(s.env.Level)
	if moved || isCompletionJob || len(generations) == 0 {
		generations = []*generation{s.systemQueue(v, DeadQueue).newest()}
	}
	for _, to := range generations {
		where := store.Placement{Priority: found.Priority}
		if q := to.queue; q == nil {
			millis, _ := delayOf(p.Headers, s.env.Level)
			where.Delay = s.nextDelay(millis)
		} else if where.Priority = q.args.ClampPriority(found.Priority); !q.isSystem() {
			where.ExpiresMillis = s.expiryMillis(q.args.MessageTTL, &enqueueOptions{ttlMillis: ttlOf(&found)})
		}
		if to.ids != nil {
			to.countID(c.Properties, 1)
		}
		to.messages.Push(m, s.nextID(ccFromHeaders(p.Headers).flags), where)
		done.Requeued[s.HomeOf(store.Stranded{Queue: to.serial})]++
	}
}

// DropDamaged removes the messages that are corrupt in their files, and those whose body starts
// with mark. It calls dropped for each of them. Call it after Refound.
func (s *State) DropDamaged(mark []byte, dropped func(m LostMessage, body []byte)) {
	for _, serial := range slices.Sorted(maps.Keys(s.generations)) {
		gen := s.generations[serial]
		var damaged []store.Entry
		look := func(e store.Entry, i store.Info) bool {
			if body := s.store.Unchecked(i.Message).Body; !s.store.IsSound(i.Message) || bytes.HasPrefix(body, mark) {
				damaged = append(damaged, e)
				dropped(LostMessage{s.HomeOf(store.Stranded{Queue: serial}), i.ID}, body)
			}
			return true
		}
		gen.messages.Each(look)
		gen.messages.EachDelayed(look)
		for _, e := range damaged {
			s.remove(gen, e, departure{reason: dropDeleted, damaged: true})
		}
		s.dropIfEmpty(gen)
	}
	s.dispatchScheduled()
}

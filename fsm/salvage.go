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
	"github.com/triagemq/triagemq/fsm/store"
)

// This file serves the offline recovery of a damaged data directory. Nothing in it is applied from
// a log.

// LostMessage names a message that a recovery leaves out.
type LostMessage struct {
	Home ObjectName // see HomeOf
	ID   store.ID
}

// Salvaged describes what Salvage did about unreadable records.
type Salvaged struct {
	Lost []LostMessage

	// EntryPages counts the unreadable pages that said in which queues up to store.PageRecords
	// messages were. Those of the messages that were found are counted in Requeued or Unplaced.
	EntryPages int
	Requeued   map[ObjectName]int
	Unplaced   int
}

// RecordBlocks lists where the data files of a snapshot have pages of records.
func RecordBlocks(r io.Reader) ([]store.Block, error) {
	if _, err := readObjects(r); err != nil {
		return nil, err
	}
	return store.RecordBlocks(r)
}

// RecordBlocks lists where Save has put the pages of records.
func (sn *Snapshot) RecordBlocks() []store.Block { return sn.store.RecordBlocks() }

// Salvage is like Load for a snapshot whose files have unreadable pages of records.
func Salvage(o Options, files store.Files, snapshot []byte) (*State, Salvaged, error) {
	// Rebuilding a record takes the exchanges and bindings, so the first pass is only for those.
	topology, _, err := loadDamaged(o, files, snapshot, nil)
	if err != nil {
		return nil, Salvaged{}, err
	}
	defer topology.Discard()
	s, loss, err := loadDamaged(o, files, snapshot, topology.splitContent)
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

func loadDamaged(o Options, files store.Files, snapshot []byte, split store.Splitter) (s *State, loss store.Loss, err error) {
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
	//fsm:unordered parts do not affect one another
	for _, p := range s.parts {
		p.parked = slices.DeleteFunc(p.parked, func(one parked) bool { return one.entry == 0 })
	}
	return s, loss, nil
}

// Diverge declares that the state no longer has the messages that the log was written for, and
// lasts until Refound. Delivery tags would now go to other messages, and the acknowledgements in
// the log would remove messages that nobody has processed. So a diverged state delivers nothing,
// ignores unknown tags, and rejects no publish for the length of a queue. Messages that were
// consumed in the rest of the log stay in their queues.
func (s *State) Diverge() { s.diverged = true }

// Diverged reports whether Diverge was called, or Salvage had to change the state.
func (s *State) Diverged() bool { return s.diverged }

// splitContent is a store.Splitter. It tries every known exchange and every length of a routing
// key, and succeeds only if exactly one choice gives valid properties and a route.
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
			if !slices.ContainsFunc(vhosts, func(v *vhost) bool { return len(s.partsFor(v, &choice)) > 0 }) {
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

// partsFor returns the queues and delayed exchanges that a message would be published to.
func (s *State) partsFor(v *vhost, c *store.Content) (parts []*part) {
	x := v.exchanges[string(c.Exchange)]
	if len(c.Exchange) == 0 {
		x = nil
	} else if x == nil {
		return nil
	}
	queues, w := s.routeFrom(v, x, c.RoutingKey, copiesOf(c.Properties).keys, c.Properties)
	for _, q := range queues {
		parts = append(parts, q.newest())
	}
	for _, x := range w.exchanges {
		parts = append(parts, x.delayed)
	}
	return parts
}

// requeueOrphans routes the messages whose entries are lost a second time. A message does not name
// its virtual host and must never reach another one, so this works only if just one has queues.
func (s *State) requeueOrphans(orphans []store.Message, done *Salvaged) {
	const unusedOrdinals = 1 << 29 // no log entry makes so many messages
	s.index, s.ordinal = s.applied, unusedOrdinals
	vhosts := slices.DeleteFunc(bySerial(s.vhosts), func(v *vhost) bool { return len(v.queues) == 0 })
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
	parts := s.partsFor(v, &c)
	// The route of a message that an operator has moved or deleted does not say where it was.
	if _, moved := p.Headers.Get(headerMoved); moved || len(parts) == 0 {
		parts = []*part{s.ownQueue(v, DeadQueue).newest()}
	}
	for _, to := range parts {
		where := store.Placement{Priority: found.Priority}
		if q := to.queue; q == nil {
			millis, _ := delayOf(p.Headers, s.level)
			where.Delay = s.nextDelay(millis)
		} else if where.Priority = q.args.clamp(found.Priority); !q.own() {
			where.ExpiresMillis = s.expiryMillis(q, &terms{ttlMillis: ttlOf(&found)})
		}
		if to.ids != nil {
			to.count(c.Properties, 1)
		}
		to.messages.Push(m, s.nextID(copiesIn(p.Headers).traits), where)
		done.Requeued[s.HomeOf(store.Stranded{Queue: to.serial})]++
	}
}

// DropDamaged removes the messages that have changed in their files, and those whose body begins
// with mark, and calls dropped for each. It follows Refound.
func (s *State) DropDamaged(mark []byte, dropped func(m LostMessage, body []byte)) {
	for _, serial := range slices.Sorted(maps.Keys(s.parts)) {
		p := s.parts[serial]
		var damaged []store.Entry
		look := func(e store.Entry, i store.Info) bool {
			if body := s.store.Unchecked(i.Message).Body; !s.store.IsSound(i.Message) || bytes.HasPrefix(body, mark) {
				damaged = append(damaged, e)
				dropped(LostMessage{s.HomeOf(store.Stranded{Queue: serial}), i.ID}, body)
			}
			return true
		}
		p.messages.Each(look)
		p.messages.EachDelayed(look)
		for _, e := range damaged {
			s.remove(p, e, dropDeleted)
		}
		s.trim(p)
	}
}

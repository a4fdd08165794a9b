package store

import (
	"cmp"
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Restore reads what WriteTo wrote into a new Store, and not a byte more. Memory is allocated for what has arrived, never for what a
// length announces; damage is an error that wraps ErrDamaged.
func Restore(c Chunks, r io.Reader) (*Store, error) { return Load(c, nil, r) }

// Load is Restore for what Save wrote, too. Of the files it reads the records alone; the Store goes on using them for the contents.
func Load(c Chunks, files Files, r io.Reader) (*Store, error) {
	d := decoder{in: newSectionReader(r), s: New(c)}
	var err error
	if d.version = d.header(); d.version >= streamVersionSaved {
		err = (&loader{decoder: &d, files: files}).run()
	} else {
		err = d.run()
	}
	if err != nil {
		d.s.Discard()
		return nil, err
	}
	return d.s, nil
}

type decoder struct {
	in       *sectionReader
	s        *Store
	version  byte
	contents []Message // by number
	buffer   []byte
}

func (d *decoder) run() error {
	d.queues()
	d.totals()
	if err := d.end(); err != nil {
		return err
	}
	for _, m := range d.contents {
		d.s.Release(m)
	}
	return nil
}

func (d *decoder) header() (version byte) {
	d.buffer = d.in.appendTo(d.buffer[:0], len(streamMagic))
	if string(d.buffer) != streamMagic {
		d.in.fail(damaged("it is not a store's snapshot"))
	}
	if version = d.in.byte(); version < streamVersion || version > streamVersionSharing {
		d.in.fail(damaged("it has version %d, this program knows up to %d", version, streamVersionSharing))
	}
	return version
}

func (d *decoder) queues() {
	for first, before := true, uint64(0); d.in.err == nil; first = false {
		switch tag := d.in.byte(); tag {
		case tagEnd:
			return
		case tagQueue:
		default:
			d.in.fail(damaged("%d stands where a queue should", tag))
			return
		}
		serial := d.in.uvarint()
		if !first && serial <= before {
			d.in.fail(damaged("queue %d follows %d", serial, before))
			return
		}
		before = serial
		d.queue(serial)
	}
}

func (d *decoder) queue(serial uint64) {
	n := d.in.uvarint()
	if n == 0 {
		d.in.fail(damaged("queue %d is empty", serial))
	}
	if d.in.err != nil {
		return
	}
	q := d.s.Queue(serial)
	for ; n > 0 && d.in.err == nil; n-- {
		d.entry(q)
	}
}

func (d *decoder) entry(q *Queue) {
	var x decodedEntry
	x.read(d.in, q.last.Index+d.in.uvarint()) // an index that overflows is out of order
	if q.pushed && !q.last.Less(x.id()) {
		d.in.fail(damaged("an entry of queue %d is out of order", q.serial))
	}
	m, ok := d.message(x.flags)
	if !ok || d.in.err != nil {
		return
	}
	e := Entry(d.s.entries.alloc())
	q.enlist(e, x.enter(q, e, m))
}

// decodedEntry is what appendEntry wrote.
type decodedEntry struct {
	entryRecord
	flags byte
	held  Hold
	delay Delay
}

func (x *decodedEntry) read(in *sectionReader, index uint64) {
	x.index, x.ordinal = index, in.uvarint32()
	flags := in.byte()
	x.flags, x.redelivered, x.priority = flags, flags&flagRedelivered != 0, in.byte()
	x.deliveries, x.failures = in.uvarint32(), in.uvarint32()
	if flags&flagLost != 0 {
		if x.lost = in.byte(); x.lost == 0 {
			in.fail(damaged("an entry has no number where one is announced"))
		}
	}
	if flags&flagExpires != 0 {
		x.expires = in.varint()
	}
	switch {
	case flags&flagHeld != 0:
		x.held = Hold{Channel: in.uvarint(), Consumer: in.uvarint(), Tag: in.uvarint(), Delivery: in.uvarint(), SinceMillis: in.varint()}
	case flags&flagDelayed != 0:
		x.delay = Delay{DueMillis: in.varint(), Delivery: in.uvarint()}
		if flags&flagSuspect != 0 {
			x.delay.AloneMillis = int64(in.uvarint())
		}
	}
	switch {
	case flags&^flagsKnown != 0 || flags&flagHeld != 0 && flags&flagDelayed != 0:
		in.fail(damaged("an entry has the flags %#x", flags))
	case (flags&flagExpires != 0) != (x.expires != 0) || (flags&flagDelayed != 0) != (x.delay.DueMillis != 0):
		in.fail(damaged("an entry has no time where one is announced"))
	case (flags&flagSuspect != 0) != (x.delay.AloneMillis > 0):
		in.fail(damaged("an entry is no suspect and announced as one"))
	}
}

// enter makes it the entry in a slot that was just taken. One that is ready is in no place before enlist.
func (x *decodedEntry) enter(q *Queue, e Entry, m Message) *entryRecord {
	s := q.store
	message := s.messages.mut(uint32(m))
	message.refs++
	r := s.entries.mut(uint32(e))
	*r = x.entryRecord
	r.message, r.bodyBytes, r.queue = m, message.bodyBytes, q.slot
	s.digest.Add(entryPart(q.serial, r, message))
	switch {
	case x.flags&flagHeld != 0:
		q.grasp(e, r, x.held)
	case x.flags&flagDelayed != 0:
		q.postpone(e, r, x.delay)
	}
	return r
}

// enlist completes the restored entries of a queue, in the order of their IDs.
func (q *Queue) enlist(e Entry, r *entryRecord) {
	q.last, q.pushed = r.id(), true
	if r.place == 0 {
		q.queueUp(e, r)
	}
	q.store.timers.note(q.store, e, r)
}

// message reads a content, or the number of one that came before.
func (d *decoder) message(flags byte) (Message, bool) {
	if flags&flagContent != 0 {
		return d.content()
	}
	number := d.in.uvarint()
	if d.in.err == nil && number >= uint64(len(d.contents)) {
		d.in.fail(damaged("content %d of %d is referred to", number, len(d.contents)))
	}
	if d.in.err != nil {
		return 0, false
	}
	return d.contents[number], true
}

// readMessage reads what messageRecord.appendTo wrote.
func (d *decoder) readMessage(in *sectionReader) messageRecord {
	r := messageRecord{exchangeBytes: in.byte(), keyBytes: in.byte(), propertiesBytes: in.uvarint32()}
	body := in.uvarint()
	if d.version >= streamVersionSharing && body > baseMark && body < 2*baseMark {
		r.base, body = Message(body-baseMark), 0
	}
	r.bodyBytes, r.crc = uint32(body), in.uint32()
	if body >= baseMark || uint64(r.propertiesBytes)+body > contentBytesMax-510-headSumBytes {
		in.fail(damaged("a content of %d and %d bytes", r.propertiesBytes, body))
	}
	return r
}

func (d *decoder) content() (Message, bool) {
	in := d.in
	r := d.readMessage(in)
	if in.err != nil {
		return 0, false
	}
	if cap(d.buffer) > sectionBytesMax {
		d.buffer = nil // one large content must not pin as much for the rest
	}
	d.buffer = in.appendTo(d.buffer[:0], int(r.sizeBytes()))
	if in.err != nil {
		return 0, false
	}
	if crc32c.Sum(d.buffer) != r.crc {
		in.fail(damaged("a content's checksum does not match"))
		return 0, false
	}
	m := d.s.Put(r.split(d.buffer))
	d.contents = append(d.contents, m)
	return m, true
}

// totals reads them and compares.
func (d *decoder) totals() {
	entries, contents := d.in.uvarint(), d.in.uvarint()
	if entries != uint64(d.s.entries.live) || contents != uint64(d.s.messages.live) {
		d.in.fail(damaged("it has %d entries and %d contents, and says %d and %d", d.s.entries.live, d.s.messages.live, entries, contents))
	}
}

// end reads the digest, with which every version ends, and compares.
func (d *decoder) end() error {
	if (Digest{Hi: d.in.uint64(), Lo: d.in.uint64()}) != d.s.digest {
		d.in.fail(damaged("its digest does not match its content"))
	}
	if err := d.in.end(); err != nil {
		return err
	}
	return d.relist()
}

// relist puts the held and the delayed entries of each queue into the order of their delivery ids, as they are in a Store that was never restored.
func (d *decoder) relist() error {
	s := d.s
	held := s.heldSlots()
	slices.SortFunc(held, func(a, b uint32) int { return cmp.Compare(s.holds.at(a).Delivery, s.holds.at(b).Delivery) })
	for _, q := range s.queueSlots {
		q.holding = entryList{}
	}
	for _, slot := range held {
		h := s.holds.at(slot)
		if h.Delivery <= s.lastDelivery {
			return damaged("delivery id %d is 0 or there twice", h.Delivery)
		}
		s.lastDelivery = h.Delivery
		r := s.entries.mut(uint32(h.entry))
		s.queueSlots[r.queue].holding.append(s, h.entry, r)
	}
	if err := d.relistDelayed(); err != nil {
		return err
	}
	if channel, tag, twice := s.tagTwice(held); twice {
		return damaged("channel %d has tag %d twice", channel, tag)
	}
	return nil
}

func (d *decoder) relistDelayed() error {
	s := d.s
	all := make([]Entry, 0, s.delays.live)
	for _, q := range s.queueSlots {
		q.EachDelayed(func(e Entry, _ Info) bool {
			all = append(all, e)
			return true
		})
		q.waiting, q.suspects = entryList{}, entryList{}
	}
	delivery := func(e Entry) uint64 { return s.delays.at(s.entries.at(uint32(e)).hold).Delivery }
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(delivery(a), delivery(b)) })
	last := uint64(0)
	for _, e := range all {
		if id := delivery(e); id <= last {
			return damaged("delivery id %d of a delayed entry is 0 or there twice", id)
		}
		last = delivery(e)
		r := s.entries.mut(uint32(e))
		q := s.queueSlots[r.queue]
		q.listOf(s.delays.at(r.hold)).append(s, e, r)
	}
	s.lastDelivery = max(s.lastDelivery, last)
	return nil
}

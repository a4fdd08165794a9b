package store

import (
	"cmp"
	"io"
	"slices"

	"github.com/triagemq/triagemq/fsm/crc32c"
)

// Restore builds a new Store from a stream that WriteTo wrote, and reads nothing past its end. It
// allocates memory only for data that has arrived, never based on a length field. If the stream is
// corrupt, the error wraps ErrDamaged.
func Restore(c Chunks, r io.Reader) (*Store, error) { return Load(c, nil, r) }

// Load is like Restore, but also accepts a stream that Save wrote, which refers to the data files
// in files. Load reads only the fixed-size records from them. The message contents stay in the
// files, which the Store keeps using.
func Load(c Chunks, files Files, r io.Reader) (*Store, error) {
	d := decoder{in: newSectionReader(r), s: New(c)}
	var err error
	if d.version = d.readHeader(); isSaved(d.version) {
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

// isSaved reports whether a version of the stream refers to data files.
func isSaved(version byte) bool {
	return version >= streamVersionSaved && version != streamVersionKeyed
}

// decoder reads a canonical stream (encode.go). It records the first error in in.err.
type decoder struct {
	in       *sectionReader
	s        *Store
	version  byte
	contents []Message // by content number
	buffer   []byte
}

func (d *decoder) run() error {
	if d.version == streamVersionKeyed {
		d.readIndexes()
		d.readKeys()
	}
	d.readQueues()
	d.checkTotals()
	if err := d.finish(); err != nil {
		return err
	}
	for _, m := range d.contents {
		d.s.Release(m)
	}
	return nil
}

func (d *decoder) readHeader() (version byte) {
	d.buffer = d.in.appendTo(d.buffer[:0], len(streamMagic))
	if string(d.buffer) != streamMagic {
		d.in.fail(corruptf("the message stream has an unknown header"))
	}
	if version = d.in.byte(); version < streamVersion || version > streamVersionSavedKeyed {
		d.in.fail(corruptf("the message stream has version %d, but the highest supported version is %d", version, streamVersionSavedKeyed))
	}
	return version
}

func (d *decoder) readQueues() {
	for first, prev := true, uint64(0); d.in.err == nil; first = false {
		switch tag := d.in.byte(); tag {
		case tagEnd:
			return
		case tagQueue:
		default:
			d.in.fail(corruptf("expected a queue record, got tag %d", tag))
			return
		}
		serial := d.in.uvarint()
		if !first && serial <= prev {
			d.in.fail(corruptf("queue %d is out of order after queue %d", serial, prev))
			return
		}
		prev = serial
		d.readQueue(serial)
	}
}

func (d *decoder) readQueue(serial uint64) {
	n := d.in.uvarint()
	if n == 0 {
		d.in.fail(corruptf("queue %d is empty", serial))
	}
	if d.in.err != nil {
		return
	}
	q := d.s.Queue(serial)
	for ; n > 0 && d.in.err == nil; n-- {
		d.readEntry(q)
	}
}

func (d *decoder) readEntry(q *Queue) {
	var x decodedEntry
	x.read(d.in, q.last.Index+d.in.uvarint()) // an overflow fails the order check below
	if q.pushed && !q.last.Less(x.id()) {
		d.in.fail(corruptf("an entry of queue %d is out of order", q.serial))
	}
	m, ok := d.readContentRef(x.flags)
	if !ok || d.in.err != nil {
		return
	}
	e := Entry(d.s.entries.alloc())
	r := x.install(q, e, m)
	if x.flags&flagKeyed != 0 && !q.restoreKey(e, r, &x.key) {
		d.in.fail(corruptf("an entry of queue %d has a key that does not exist", q.serial))
	}
	q.linkRestored(e, r)
}

// decodedEntry holds the fields that appendEntry wrote for one entry (a queued message).
type decodedEntry struct {
	entryRecord
	flags   byte
	held    Hold
	delay   Delay
	key     keyName
	receipt *Receipt
	link    Link
	notes   [noteCount]int64
}

func (x *decodedEntry) read(in *sectionReader, index uint64) {
	x.index, x.ordinal = index, in.uvarint32()
	flags := in.byte()
	if flags == fieldsMark {
		x.readFields(in)
		flags = in.byte()
	}
	x.flags, x.redelivered, x.priority = flags, flags&flagRedelivered != 0, in.byte()
	x.deliveries, x.failures = in.uvarint32(), in.uvarint32()
	if flags&flagLost != 0 {
		if x.lost = in.byte(); x.lost == receiptMark {
			x.lost = in.byte()
			x.receipt = readReceipt(in)
		}
	}
	if flags&flagExpires != 0 {
		x.expires = in.varint()
	}
	switch {
	case flags&flagHeld != 0:
		x.held = Hold{Channel: in.uvarint(), Consumer: in.uvarint(), Tag: in.uvarint(), Delivery: in.uvarint(), SinceMillis: in.varint()}
	case flags&flagDelayed != 0:
		x.delay.DueMillis, x.delay.Delivery = in.varint(), in.uvarint()
		if flags&flagSuspect != 0 {
			x.delay.AloneMillis = int64(in.uvarint())
		}
	}
	if flags&flagKeyed != 0 {
		x.key = readKeyName(in)
	}
	switch {
	case flags&flagHeld != 0 && flags&flagDelayed != 0:
		in.fail(corruptf("an entry has invalid flags %#x", flags))
	case (flags&flagExpires != 0) != (x.expires != 0) || (flags&flagDelayed != 0) != (x.delay.DueMillis != 0):
		in.fail(corruptf("an entry is flagged as expiring or delayed but has no time"))
	case (flags&flagSuspect != 0) != (x.delay.AloneMillis > 0):
		in.fail(corruptf("an entry is flagged as a suspected poison message but has no isolation time"))
	case x.delay.Postponed != 0 && flags&(flagDelayed|flagSuspect|flagExpires) != flagDelayed:
		in.fail(corruptf("a postponed entry has invalid flags %#x", flags))
	case x.receipt != nil && !x.receipt.fits(flags&flagHeld != 0, flags&flagDelayed != 0):
		in.fail(corruptf("an entry has a receipt that does not match its state"))
	}
}

// install stores x in the newly allocated record e. A ready entry is not added to its priority
// level until linkRestored.
func (x *decodedEntry) install(q *Queue, e Entry, m Message) *entryRecord {
	s := q.store
	message := s.messages.mut(uint32(m))
	message.refs++
	r := s.entries.mut(uint32(e))
	*r = x.entryRecord
	r.message, r.bodyBytes, r.queue = m, message.bodyBytes, q.slot
	s.digest.Add(entryDigest(q.serial, r, message))
	q.addUsage(message)
	switch {
	case x.flags&flagHeld != 0:
		q.addUnacked(e, r, x.held)
	case x.flags&flagDelayed != 0:
		q.addDelayed(e, r, x.delay)
	}
	if x.receipt != nil {
		q.putReceipt(e, r, x.receipt)
	}
	q.addLink(e, r, x.link)
	for note := range noteCount {
		q.addNote(e, r, note, x.notes[note])
	}
	return r
}

// linkRestored finishes restoring an entry. It must be called for a queue's entries in order of ID.
func (q *Queue) linkRestored(e Entry, r *entryRecord) {
	q.last, q.pushed = r.id(), true
	if r.state == 0 {
		q.appendReady(e, r)
	}
	q.store.timers.add(q.store, e, r)
	if k, slot := q.store.keyOf(e); k != nil {
		// Only derived fields change, so the key's page stays saved.
		k.addMember(q.store.keys.records.at(slot), e, r)
	}
}

// readContentRef reads a content, or the number of an earlier one.
func (d *decoder) readContentRef(flags byte) (Message, bool) {
	if flags&flagContent != 0 {
		return d.readContent()
	}
	number := d.in.uvarint()
	if d.in.err == nil && number >= uint64(len(d.contents)) {
		d.in.fail(corruptf("an entry refers to content %d, but there are only %d", number, len(d.contents)))
	}
	if d.in.err != nil {
		return 0, false
	}
	return d.contents[number], true
}

// readMessage reads the fields that messageRecord.appendTo wrote.
func (d *decoder) readMessage(in *sectionReader) messageRecord {
	r := messageRecord{exchangeBytes: in.byte(), keyBytes: in.byte(), propertiesBytes: in.uvarint32()}
	body := in.uvarint()
	if d.version >= streamVersionSharing && isSaved(d.version) && body > baseMark && body < 2*baseMark {
		r.base, body = Message(body-baseMark), 0
	}
	r.bodyBytes, r.crc = uint32(body), in.uint32()
	if body >= baseMark || uint64(r.propertiesBytes)+body > maxContentBytes-510-headChecksumBytes {
		in.fail(corruptf("a message has invalid sizes: %d bytes of properties and %d bytes of body", r.propertiesBytes, body))
	}
	return r
}

func (d *decoder) readContent() (Message, bool) {
	in := d.in
	r := d.readMessage(in)
	if in.err != nil {
		return 0, false
	}
	if cap(d.buffer) > maxSectionBytes {
		d.buffer = nil // do not keep the memory of one large content
	}
	d.buffer = in.appendTo(d.buffer[:0], int(r.sizeBytes()))
	if in.err != nil {
		return 0, false
	}
	if crc32c.Sum(d.buffer) != r.crc {
		in.fail(corruptf("a message's checksum does not match"))
		return 0, false
	}
	m := d.s.Put(r.split(d.buffer))
	d.contents = append(d.contents, m)
	return m, true
}

// checkTotals reads the numbers of entries and contents, and compares them with the store's.
func (d *decoder) checkTotals() {
	entries, contents := d.in.uvarint(), d.in.uvarint()
	if entries != uint64(d.s.entries.live) || contents != uint64(d.s.messages.live) {
		d.in.fail(corruptf("found %d entries and %d contents, expected %d and %d", d.s.entries.live, d.s.messages.live, entries, contents))
	}
}

// finish verifies the digest that ends every version of the stream, and sorts the restored lists.
func (d *decoder) finish() error {
	if (Digest{Hi: d.in.uint64(), Lo: d.in.uint64()}) != d.s.Digest() {
		d.in.fail(corruptf("the digest does not match the messages"))
	}
	if err := d.in.end(); err != nil {
		return err
	}
	return cmp.Or(d.sortByDelivery(), d.s.scheduleKeys())
}

// sortByDelivery sorts each queue's unacked and delayed entries by delivery ID, which is their
// order in a Store that was never restored.
func (d *decoder) sortByDelivery() error {
	s := d.s
	held := s.holdSlots()
	slices.SortFunc(held, func(a, b uint32) int { return cmp.Compare(s.holds.at(a).Delivery, s.holds.at(b).Delivery) })
	for _, q := range s.queueSlots {
		q.unackedList = entryList{}
	}
	for _, slot := range held {
		h := s.holds.at(slot)
		if h.Delivery <= s.lastDelivery {
			return corruptf("delivery id %d is 0 or a duplicate", h.Delivery)
		}
		s.lastDelivery = h.Delivery
		r := s.entries.mut(uint32(h.entry))
		s.queueSlots[r.queue].unackedList.append(s, h.entry, r)
	}
	if err := d.sortDelayedByDelivery(); err != nil {
		return err
	}
	if channel, tag, duplicate := s.findDuplicateTag(held); duplicate {
		return corruptf("channel %d has tag %d twice", channel, tag)
	}
	return nil
}

func (d *decoder) sortDelayedByDelivery() error {
	s := d.s
	all := make([]Entry, 0, s.delays.live)
	for _, q := range s.queueSlots {
		q.EachDelayed(func(e Entry, _ Info) bool {
			all = append(all, e)
			return true
		})
		q.delayedList, q.suspectList, q.postponedList = entryList{}, entryList{}, entryList{}
	}
	delivery := func(e Entry) uint64 { return s.delays.at(s.entries.at(uint32(e)).hold).Delivery }
	slices.SortFunc(all, func(a, b Entry) int { return cmp.Compare(delivery(a), delivery(b)) })
	last := uint64(0)
	for _, e := range all {
		if id := delivery(e); id <= last {
			return corruptf("delivery id %d of a delayed entry is 0 or a duplicate", id)
		}
		last = delivery(e)
		r := s.entries.mut(uint32(e))
		q := s.queueSlots[r.queue]
		q.delayListFor(s.delays.at(r.hold)).append(s, e, r)
	}
	s.lastDelivery = max(s.lastDelivery, last)
	return nil
}

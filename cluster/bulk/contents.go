package bulk

import (
	"bytes"
	"crypto/rand"
	"hash/maphash"
	"slices"
	"sync"
	"time"
)

// ID names what was sent ahead. It is drawn at random.
type ID [16]byte

// Known is a part of some data that the other side should have.
type Known struct {
	ID       ID
	At, Size int // bytes; Size 0: there is none
}

const (
	contentsBytes = 192 << 20       // the newest are kept, of all that did not get into the log yet: two of the largest messages from each of five nodes
	contentsMax   = 32              // described
	contentAge    = 5 * time.Minute // what is not in the log by then has got lost with its sender; others may get theirs later, over thin links
	margin        = 1 << 10         // what entries have before and behind a large command, at most
	beginBytes    = 64
)

// Contents are large commands that nodes send each other ahead of the log, so that the entries behind do not wait for them. Where such a command then crosses the network in an item or
// an entry, its ID goes in its place. A node keeps it until it has applied it, since a change of leader may lose the item, refuse the entry or cut it off the log. It may have forgotten
// it all the same, or never had it: then all is sent. Methods may be called from any goroutine; the zero value is
// ready.
type Contents struct {
	mu    sync.Mutex // guards what follows
	known []*content // the oldest first
	bytes int        // of their data
}

type content struct {
	id    ID
	size  int
	begin []byte // its first bytes
	sum   uint64

	room   []byte // the data with margin before and behind it; nil: only described
	joined bool   // room is an item's or an entry's too, and must not be written
	term   uint64 // of the last Claim
	claims int    // in that term
}

var seed = maphash.MakeSeed()

// NewID names what is about to be sent ahead.
func NewID() (id ID) {
	rand.Read(id[:]) // never fails (crypto/rand)
	return id
}

// Describe makes data known here which others have got, and keeps a copy.
func (c *Contents) Describe(id ID, data []byte) {
	room := newRoom(len(data))
	copy(room[margin:], data)
	c.keep(id, room)
}

// newRoom is for so many bytes of data, which begin at margin.
func newRoom(size int) []byte { return make([]byte, margin+size+margin) }

func dataIn(room []byte) []byte { return room[margin : len(room)-margin] }

func (c *Contents) keep(id ID, room []byte) {
	data := dataIn(room)
	x := &content{id: id, size: len(data), begin: bytes.Clone(data[:min(len(data), beginBytes)]), sum: maphash.Bytes(seed, data), room: room}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.known, c.bytes = append(c.known, x), c.bytes+len(room)
	for i := 0; c.bytes > contentsBytes && i < len(c.known)-1; i++ {
		c.emptyLocked(c.known[i])
	}
	if len(c.known) > contentsMax {
		c.removeLocked(0)
	}
	time.AfterFunc(contentAge, func() { c.forget(id) })
}

func (c *Contents) emptyLocked(x *content) {
	c.bytes -= len(x.room)
	x.room = nil
}

func (c *Contents) removeLocked(i int) {
	c.emptyLocked(c.known[i])
	c.known = slices.Delete(c.known, i, i+1)
}

// forget has data with this content sent whole from now on.
func (c *Contents) forget(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.known, func(x *content) bool { return x.id == id }); i >= 0 {
		c.removeLocked(i)
	}
}

// Find finds what was sent ahead in the data of an item or an entry. It may miss it.
func (c *Contents) Find(data []byte) Known {
	var summed Known // messages of one publisher may all have the same size and beginning
	var sum uint64
	for _, x := range slices.Backward(c.all()) { // the newest is the likeliest to be there still
		k := x.placeIn(data)
		if k.Size == 0 {
			continue
		}
		if k.At != summed.At || k.Size != summed.Size {
			summed, sum = k, maphash.Bytes(seed, data[k.At:k.At+k.Size])
		}
		if sum == x.sum {
			return k
		}
	}
	return Known{}
}

// all is a copy, so that megabytes are compared without the lock.
func (c *Contents) all() []content {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]content, len(c.known))
	for i, x := range c.known {
		all[i] = *x
	}
	return all
}

// placeIn is where data could have the content, by its size and beginning.
func (x *content) placeIn(data []byte) Known {
	if x.size > len(data) || len(data)-x.size > 2*margin {
		return Known{}
	}
	at := bytes.Index(data[:min(len(data), margin+beginBytes)], x.begin)
	if at < 0 || at+x.size > len(data) {
		return Known{}
	}
	return Known{ID: x.id, At: at, Size: x.size}
}

// claimsMax is how often a command is named to the leader of one term. A stream ends where the leader lacks it, but also for other reasons.
const claimsMax = 3

// Claim is Find for those who cannot ask again where the leader lacks it: what they have found claimsMax times in a term is not found any more in that.
func (c *Contents) Claim(data []byte, term uint64) Known {
	k := c.Find(data)
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.ofLocked(k.ID)
	if x == nil {
		return Known{}
	}
	if x.term != term {
		x.term, x.claims = term, 0
	}
	if x.claims++; x.claims > claimsMax {
		return Known{}
	}
	return k
}

// Applied lets go of the content of an entry. It can still be found, for nodes that are behind.
func (c *Contents) Applied(entry []byte) {
	if len(entry) < AheadLeast {
		return
	}
	var done *content
	for _, x := range c.all() {
		if x.room == nil || done != nil && (done.joined || !x.joined) { // of twins, the one that is used goes
			continue
		}
		if k := x.placeIn(entry); k.Size > 0 && bytes.Equal(entry[k.At:k.At+k.Size], dataIn(x.room)) {
			done = &x
		}
	}
	if done == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if x := c.ofLocked(done.id); x != nil {
		c.emptyLocked(x)
	}
}

func (c *Contents) ofLocked(id ID) *content {
	if i := slices.IndexFunc(c.known, func(x *content) bool { return x.id == id }); i >= 0 {
		return c.known[i]
	}
	return nil
}

// Join puts the known part of some data between the rest of it, the first time without a copy; nil where the content is not here any more. The result must not be written.
func (c *Contents) Join(k Known, rest []byte) []byte {
	if k.At > min(len(rest), margin) || len(rest)-k.At > margin {
		return nil
	}
	room, first := c.lend(k)
	switch {
	case room == nil:
		return nil
	case !first:
		return slices.Concat(rest[:k.At], dataIn(room), rest[k.At:])
	}
	copy(room[margin-k.At:], rest[:k.At])
	copy(room[margin+k.Size:], rest[k.At:])
	return room[margin-k.At : margin+k.Size+len(rest)-k.At]
}

// lend returns the room of a content. Its margins are the first borrower's.
func (c *Contents) lend(k Known) (room []byte, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x := c.ofLocked(k.ID)
	if x != nil && x.room == nil {
		x = c.twinLocked(x)
	}
	if x == nil || x.size != k.Size {
		return nil, false
	}
	first, x.joined = !x.joined, true
	return x.room, first
}

// twinLocked finds the same data under another ID: a message that is published again, or by two clients, is told apart by nobody.
func (c *Contents) twinLocked(x *content) *content {
	if i := slices.IndexFunc(c.known, func(y *content) bool { return y.room != nil && y.size == x.size && y.sum == x.sum }); i >= 0 {
		return c.known[i]
	}
	return nil
}

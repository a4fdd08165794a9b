package bulk

import (
	"bytes"
	"crypto/rand"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// ID is the random identifier of a command that was sent ahead, which means that it was copied to
// the other nodes before it was proposed (see Cache).
type ID [16]byte

// Ref locates a command that was sent ahead within the data of a proposal or a log entry.
type Ref struct {
	ID       ID
	At, Size int // offset and length in bytes; Size is 0 if there is no command
}

const (
	// maxCacheBytes limits the data of unapplied commands, and the oldest is dropped first. It
	// allows for two messages of the maximum size from each of five nodes.
	maxCacheBytes   = 192 << 20
	maxCacheEntries = 32 // including entries whose data has been dropped
	// cacheTTL is how long a command is remembered. If it is not in the log by then, it was lost
	// with its sender. The time is long because nodes behind slow links receive entries late.
	cacheTTL = 5 * time.Minute
	// margin is the maximum number of bytes that a log entry or a proposal has before, and after, a
	// large command. A cached command has that much spare room on both sides, so that Join can
	// rebuild the entry without copying the command.
	margin      = 1 << 10
	prefixBytes = 64
)

// Cache holds large commands that nodes send each other ahead of the log, so that later entries do
// not wait for the transfer. When such a command later crosses the network in a proposal or an
// entry, its ID is sent instead.
//
// A node keeps a command until it has applied it, because a leader change can lose the proposal,
// reject the entry or truncate the log. If the receiver has evicted the command or never had it,
// the data is sent in full.
//
// The zero value is ready to use, and a Cache is safe for concurrent use.
type Cache struct {
	mu       sync.Mutex       // guards the fields below
	commands []*cachedCommand // oldest first
	bytes    int              // total size of the commands' buffers
}

type cachedCommand struct {
	id     ID
	size   int
	prefix []byte // the first prefixBytes of the command
	hash   uint64

	buf      []byte // the command with a margin on both sides; nil once dropped
	borrowed bool   // a proposal or an entry uses buf, so it must not be written
	term     uint64 // term of the last Claim
	claims   int    // number of Claim calls in that term
}

var seed = maphash.MakeSeed()

// NewID returns a new random ID.
func NewID() (id ID) {
	rand.Read(id[:]) // crypto/rand never fails
	return id
}

// Describe adds to the cache a copy of a command that this node has sent to other nodes.
func (c *Cache) Describe(id ID, data []byte) {
	buf := newPaddedBuffer(len(data))
	piecewise.Copy(buf[margin:], data)
	c.add(id, buf)
}

// newPaddedBuffer returns a buffer for size bytes of data with a margin on both sides.
func newPaddedBuffer(size int) []byte { return make([]byte, margin+size+margin) }

func unpad(buf []byte) []byte { return buf[margin : len(buf)-margin] }

func (c *Cache) add(id ID, buf []byte) {
	data := unpad(buf)
	cmd := &cachedCommand{id: id, size: len(data), prefix: bytes.Clone(data[:min(len(data), prefixBytes)]), hash: maphash.Bytes(seed, data), buf: buf}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.commands, c.bytes = append(c.commands, cmd), c.bytes+len(buf)
	for i := 0; c.bytes > maxCacheBytes && i < len(c.commands)-1; i++ {
		c.dropDataLocked(c.commands[i])
	}
	if len(c.commands) > maxCacheEntries {
		c.removeLocked(0)
	}
	time.AfterFunc(cacheTTL, func() { c.remove(id) })
}

func (c *Cache) dropDataLocked(cmd *cachedCommand) {
	c.bytes -= len(cmd.buf)
	cmd.buf = nil
}

func (c *Cache) removeLocked(i int) {
	c.dropDataLocked(c.commands[i])
	c.commands = slices.Delete(c.commands, i, i+1)
}

// remove deletes a command, so that data that contains it is sent in full from now on.
func (c *Cache) remove(id ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.commands, func(cmd *cachedCommand) bool { return cmd.id == id }); i >= 0 {
		c.removeLocked(i)
	}
}

// Find looks for a cached command in the data of a proposal or an entry. It returns the zero Ref if
// it finds none. False negatives are possible and harmless.
func (c *Cache) Find(data []byte) Ref {
	// Remember the last hash, because one publisher's messages may all have the same size and
	// prefix.
	var hashed Ref
	var hash uint64
	// Start with the newest command, which the receiver is most likely to still have.
	for _, cmd := range slices.Backward(c.copyCommands()) {
		ref := cmd.locateIn(data)
		if ref.Size == 0 {
			continue
		}
		if ref.At != hashed.At || ref.Size != hashed.Size {
			hashed, hash = ref, maphash.Bytes(seed, data[ref.At:ref.At+ref.Size])
		}
		if hash == cmd.hash {
			return ref
		}
	}
	return Ref{}
}

// copyCommands returns a shallow copy of the cache, so that callers can compare megabytes of data
// without holding the lock.
func (c *Cache) copyCommands() []cachedCommand {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := make([]cachedCommand, len(c.commands))
	for i, cmd := range c.commands {
		all[i] = *cmd
	}
	return all
}

// locateIn returns where data could contain the command, judging only by its size and prefix.
func (cmd *cachedCommand) locateIn(data []byte) Ref {
	if cmd.size > len(data) || len(data)-cmd.size > 2*margin {
		return Ref{}
	}
	at := bytes.Index(data[:min(len(data), margin+prefixBytes)], cmd.prefix)
	if at < 0 || at+cmd.size > len(data) {
		return Ref{}
	}
	return Ref{ID: cmd.id, At: at, Size: cmd.size}
}

// maxClaims limits how often a command is sent by reference to the leader of one term. A leader
// that lacks the command closes the connection on which the proposal came. Connections close for
// other reasons too, so the sender tries more than once.
const maxClaims = 3

// Claim looks for a cached command like Find, and counts the attempt. It is for senders that are
// not notified when the leader lacks the command. After maxClaims calls for a command in one term,
// it stops finding that command, so the data is eventually sent in full.
func (c *Cache) Claim(data []byte, term uint64) Ref {
	ref := c.Find(data)
	c.mu.Lock()
	defer c.mu.Unlock()
	cmd := c.lookupLocked(ref.ID)
	if cmd == nil {
		return Ref{}
	}
	if cmd.term != term {
		cmd.term, cmd.claims = term, 0
	}
	if cmd.claims++; cmd.claims > maxClaims {
		return Ref{}
	}
	return ref
}

// Applied drops the data of the command in an applied entry. Find still recognizes the command, so
// that it can be sent by reference to lagging nodes.
func (c *Cache) Applied(entry []byte) {
	if len(entry) < MinAheadBytes {
		return
	}
	var match *cachedCommand
	for _, cmd := range c.copyCommands() {
		// Among duplicates, drop the one whose buffer has been borrowed.
		if cmd.buf == nil || match != nil && (match.borrowed || !cmd.borrowed) {
			continue
		}
		if ref := cmd.locateIn(entry); ref.Size > 0 && piecewise.Equal(entry[ref.At:ref.At+ref.Size], unpad(cmd.buf)) {
			match = &cmd
		}
	}
	if match == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if cmd := c.lookupLocked(match.id); cmd != nil {
		c.dropDataLocked(cmd)
	}
}

func (c *Cache) lookupLocked(id ID) *cachedCommand {
	if i := slices.IndexFunc(c.commands, func(cmd *cachedCommand) bool { return cmd.id == id }); i >= 0 {
		return c.commands[i]
	}
	return nil
}

// Join reassembles a proposal or an entry by inserting the referenced command into rest, which
// holds the bytes before and after the command. It returns nil if the command is no longer cached.
// The first call for a command writes rest into the margins instead of copying the command. The
// caller must not modify the result.
func (c *Cache) Join(ref Ref, rest []byte) []byte {
	if ref.At > min(len(rest), margin) || len(rest)-ref.At > margin {
		return nil
	}
	buf, first := c.borrow(ref)
	switch {
	case buf == nil:
		return nil
	case !first:
		return piecewise.Concat(rest[:ref.At], unpad(buf), rest[ref.At:])
	}
	copy(buf[margin-ref.At:], rest[:ref.At])
	copy(buf[margin+ref.Size:], rest[ref.At:])
	return buf[margin-ref.At : margin+ref.Size+len(rest)-ref.At]
}

// borrow returns the padded buffer of a command. Only the first borrower may write to the margins.
func (c *Cache) borrow(ref Ref) (buf []byte, first bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	cmd := c.lookupLocked(ref.ID)
	if cmd != nil && cmd.buf == nil {
		cmd = c.duplicateLocked(cmd)
	}
	if cmd == nil || cmd.size != ref.Size {
		return nil, false
	}
	first, cmd.borrowed = !cmd.borrowed, true
	return cmd.buf, first
}

// duplicateLocked finds a cached command with the same data under another ID. Find cannot
// distinguish between identical commands, as when a message is published twice.
func (c *Cache) duplicateLocked(cmd *cachedCommand) *cachedCommand {
	if i := slices.IndexFunc(c.commands, func(other *cachedCommand) bool {
		return other.buf != nil && other.size == cmd.size && other.hash == cmd.hash
	}); i >= 0 {
		return c.commands[i]
	}
	return nil
}

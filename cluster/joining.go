package cluster

import "time"

// An entry costs three nodes as much as fifty messages in it, so few and well-filled ones are everything under load, and none may wait when idle. What the last entries
// were like decides how long items wait for more:
//
//	idle     not at all
//	busy     joinWait, unless they are worth an entry
//	flooded  as long as an entry takes, joinWaitMax at most, while more keeps coming: clients have so much under way that they are at work meanwhile
//
// Clients that wait for their answers come back with as much as they had under way, and then no more can come: that ends the wait too.
const (
	joinWait    = time.Millisecond
	joinWaitMax = 4 * time.Millisecond
	joinWorth   = 64 << 10
	joinEnough  = 512 << 10 // never waits

	busyItems = 3                     // in an entry; a lone publisher and its consumer make two
	busyFor   = 12 * time.Millisecond // beyond the next read of steady clients

	floodItems = 8 // in an entry, with more behind it
	floodBytes = 16 << 10
	floodFor   = 50 * time.Millisecond

	backWithin   = 2 * time.Millisecond // who comes later, as steady clients do, has not waited for the last entry
	backBytesMax = 128 << 10            // who has more under way has enough to do
)

// Items are joined up to a size that grows while large entries are quick. A thin link, a slow disk or costly commands keep it at its least. A larger item goes alone.
const (
	entryBytesMin = 256 << 10
	entryBytesMax = 1 << 20
	entryQuick    = 20 * time.Millisecond
)

// joining decides when the next entry is proposed, and how large it may be. It is the proposer's; the zero value is ready.
type joining struct {
	busyEnd, floodEnd, backEnd time.Time
	backBytes                  int64
	floodWait                  time.Duration
	grownBytes                 int
}

// proposal is an entry that has been applied.
type proposal struct {
	items, bytes int
	took         time.Duration
	behind       int // items that wait
	behindBytes  int64
}

func (j *joining) applied(now time.Time, p proposal) {
	if p.behind >= 2 || p.bytes >= joinWorth || p.items >= busyItems {
		j.busyEnd = now.Add(busyFor)
	}
	if p.behind > 0 && p.items >= floodItems && p.bytes >= floodBytes {
		j.floodEnd, j.floodWait = now.Add(floodFor), min(max(p.took, joinWait), joinWaitMax)
	}
	j.backEnd, j.backBytes = now.Add(backWithin), (int64(p.bytes)+p.behindBytes)/8*7 // sizes vary
	switch {
	case p.took <= entryQuick:
		j.grownBytes = max(j.grownBytes, 2*p.bytes)
	case p.took > 2*entryQuick:
		j.grownBytes = 0
	}
}

// wait is for how long items wait from now on, unless they come to enoughBytes.
func (j *joining) wait(now time.Time) (longest time.Duration, enoughBytes int64) {
	switch {
	case now.Before(j.floodEnd):
		longest, enoughBytes = j.floodWait, int64(min(joinEnough, j.entryBytes()))
	case now.Before(j.busyEnd):
		longest, enoughBytes = joinWait, joinWorth
	}
	if now.Before(j.backEnd) && j.backBytes < backBytesMax {
		enoughBytes = min(enoughBytes, j.backBytes)
	}
	return longest, enoughBytes
}

// waitsLong tells whether so many bytes may wait for longer than joinWait.
func (j *joining) waitsLong(now time.Time, waitingBytes int64) bool {
	longest, enoughBytes := j.wait(now)
	return longest > joinWait && waitingBytes < enoughBytes
}

func (j *joining) entryBytes() int { return min(max(j.grownBytes, entryBytesMin), entryBytesMax) }

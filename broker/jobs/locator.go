package jobs

import (
	"bytes"
	"context"
	"hash/maphash"
	"maps"
	"slices"
	"sync"
	"time"
	"weak"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

const (
	// These constants limit one step, during which the state is locked. The time matters if
	// messages must be read from disk.
	stepMessagesMax = 4096
	stepDurationMax = time.Millisecond

	// indexIdleMax is how long an index is kept after its last lookup.
	indexIdleMax = 5 * time.Minute
	// candidatesMax limits the jobs with one ID that a lookup compares.
	candidatesMax = 100
)

// locator finds a job in a queue by its ID. It has an index for each list of messages in which a
// job was recently looked up. See docs/design/job-status.md.
type locator struct {
	node Node
	hasher
	stepMessages int

	mu     sync.Mutex // guards vhosts
	vhosts map[string]*vhostIndex
}

// vhostIndex holds the indexes of one virtual host.
type vhostIndex struct {
	mu    sync.Mutex              // taken before the state's lock
	state weak.Pointer[fsm.State] // a restore replaces the state, and with it all slots
	lists map[uint64]*listIndex   // by the serial of the list
}

// listIndex is the index of one fsm.JobList.
type listIndex struct {
	slotTable
	source      uint64
	insertIndex uint64
	cursor      fsm.JobCursor
	messages    int            // those that it has indexed, of which some may have left
	sweeping    *sweepPosition // nil unless a sweep is in progress
	usedAt      time.Time
}

func newLocator(node Node) *locator {
	return &locator{
		node: node, hasher: hasher{maphash.MakeSeed()}, stepMessages: stepMessagesMax, vhosts: map[string]*vhostIndex{},
	}
}

// statusIDs returns the IDs by which Status finds a job. They may be empty. A correlation ID counts
// only if the job has no other, because follow-up jobs often carry their parent's ID in it.
func statusIDs(id *job.Identity) [2][]byte {
	switch {
	case len(id.MessageID) == 0 && len(id.TaskID) == 0:
		return [2][]byte{id.CorrelationID}
	case bytes.Equal(id.MessageID, id.TaskID):
		return [2][]byte{id.MessageID}
	}
	return [2][]byte{id.MessageID, id.TaskID}
}

func hasStatusID(id *job.Identity, text string) bool {
	ids := statusIDs(id)
	return string(ids[0]) == text || string(ids[1]) == text
}

// sighting is what one version of the state says about a job.
type sighting struct {
	job      *Job // nil unless it is in its queue, is waiting to enter it, or is one of its dead letters
	recorded bool // the queue keeps records
	records  fsm.JobRecordsView
	series   uint64
	state    weak.Pointer[fsm.State]
	end      *Event // set by Finder.describe if the job has a recorded end
}

// locate looks for a job. It first brings the indexes up to date in as many steps as that takes.
// The last step sees all places and the end of the records at once, so it cannot miss a job that
// is moving. The error is that of ctx, errRestoring or a *StatusError.
func (l *locator) locate(ctx context.Context, q *query) (seen sighting, err error) {
	for done := false; !done && err == nil; {
		if err := ctx.Err(); err != nil {
			return seen, err
		}
		l.inStep(l.indexOf(q.VHost), func(step *locatorStep) { seen, done, err = step.locate(q) })
	}
	return seen, err
}

func (l *locator) indexOf(vhost string) *vhostIndex {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.vhosts[vhost] == nil {
		l.vhosts[vhost] = &vhostIndex{}
	}
	return l.vhosts[vhost]
}

// locatorStep is the work under one acquisition of the state's lock.
type locatorStep struct {
	*locator
	index   *vhostIndex
	state   *fsm.State
	began   time.Time
	visited int
	resize  []*listIndex // to be resized once the state is unlocked
}

func (l *locator) inStep(x *vhostIndex, work func(*locatorStep)) {
	x.mu.Lock()
	defer x.mu.Unlock()
	step := locatorStep{locator: l, index: x}
	l.node.View(func(s *fsm.State) {
		if x.state.Value() != s {
			x.state, x.lists = weak.Make(s), map[uint64]*listIndex{}
		}
		step.state, step.began = s, time.Now()
		work(&step)
	})
	for _, list := range step.resize {
		list.resize()
	}
}

func (p *locatorStep) locate(q *query) (seen sighting, done bool, err error) {
	if p.state.Applied() == 0 {
		return seen, false, errRestoring
	}
	places, code, text := p.state.JobPlaces(q.Scope, q.queue)
	if code != fsm.OK {
		return seen, false, RefusalOf(code, text)
	}
	seen.job, done = p.search(places.Own, q)
	if done && seen.job == nil {
		seen.job, done = p.search(places.Elsewhere(), q)
	}
	seen.recorded, seen.state = places.Recorded, p.index.state
	seen.records, _ = p.state.JobRecords(q.VHost)
	seen.series = p.state.JobRecordSeries(q.VHost)
	return seen, done, nil
}

// search returns the best job with the ID in some lists. done is false if an index is still behind.
func (p *locatorStep) search(lists []fsm.JobList, q *query) (best *Job, done bool) {
	hash := p.ofID([]byte(q.id))
	left := candidatesMax
	for _, list := range lists {
		x := p.index.lists[list.Serial()]
		if x == nil || x.insertIndex != list.InsertIndex() {
			x = &listIndex{slotTable: newSlotTable(list.Len()), source: list.Source(), insertIndex: list.InsertIndex()}
			p.index.lists[list.Serial()] = x
		}
		x.usedAt = p.began
		if !p.catchUp(x, list) {
			return nil, false
		}
		for c := range x.find(hash) {
			if left == 0 {
				break
			}
			if j := jobAt(list, c, q); j != nil {
				best = preferred(best, j)
				left--
			}
		}
	}
	return best, true
}

// jobAt returns the job of a cell, or nil unless it is the one that q asks for.
func jobAt(list fsm.JobList, c cell, q *query) *Job {
	if place, ok := list.IDAt(c.slot()); !ok || !c.mayBeAt(place) {
		return nil
	}
	m, ok := list.MessageAt(c.slot())
	if !ok {
		return nil
	}
	id := m.Identity()
	if !hasStatusID(&id, q.id) {
		return nil
	}
	if m.Queue == q.queue {
		return liveJob(&m, &id)
	}
	isOwnDeadLetter := browse.JobStateOf(&m) == browse.JobDead && m.Home() == q.queue
	if !isOwnDeadLetter && !m.Forecast().BoundFor(q.queue) {
		return nil
	}
	j := liveJob(&m, &id)
	j.Deliveries, j.uncounted = m.Attempts().Count, 0
	return j
}

// preferred chooses between two queued jobs with one ID. It prefers one that is not dead, then one
// that is running, and then the newer one. a may be nil.
func preferred(a, b *Job) *Job {
	switch {
	case a == nil, a.State == Dead && b.State != Dead:
		return b
	case b.State == Dead && a.State != Dead, a.State == Unacked && b.State != Unacked:
		return a
	case b.State == Unacked && a.State != Unacked, a.Place.Less(b.Place):
		return b
	}
	return a
}

// catchUp indexes new messages, and reports whether it has reached the end of the list.
func (p *locatorStep) catchUp(x *listIndex, list fsm.JobList) (atEnd bool) {
	atEnd = list.Advance(&x.cursor, func(slot store.Entry, place store.ID, properties []byte) bool {
		if properties != nil {
			var id job.Identity
			id.Scan(properties)
			for _, text := range statusIDs(&id) {
				if len(text) > 0 {
					x.add(newCell(p.ofID(text), place, slot))
				}
			}
			x.messages++
		}
		p.visited++
		const clockEvery = 16
		return p.visited < p.stepMessages && (p.visited%clockEvery != 0 || time.Since(p.began) < stepDurationMax)
	})
	if x.isCrowded() && x.sweeping == nil {
		p.resize = append(p.resize, x)
	}
	return atEnd
}

// maintain drops the indexes that are idle. It adds new jobs to the others, so that lookups rarely
// have to, and removes the jobs that have left.
func (l *locator) maintain(ctx context.Context, now time.Time) {
	l.mu.Lock()
	vhosts := maps.Clone(l.vhosts)
	l.mu.Unlock()
	for name, x := range vhosts {
		var serials []uint64
		l.inStep(x, func(*locatorStep) { serials = slices.Collect(maps.Keys(x.lists)) })
		for _, serial := range serials {
			for done := false; !done && ctx.Err() == nil; {
				l.inStep(x, func(step *locatorStep) { done = step.maintain(serial, now) })
			}
		}
		if len(serials) == 0 { // A lookup that has just begun builds its index again.
			l.mu.Lock()
			delete(l.vhosts, name)
			l.mu.Unlock()
		}
	}
}

func (p *locatorStep) maintain(serial uint64, now time.Time) (done bool) {
	x := p.index.lists[serial]
	if x == nil {
		return true
	}
	lists := p.state.JobListsOf(x.source)
	i := slices.IndexFunc(lists, func(list fsm.JobList) bool { return list.Serial() == serial })
	if i < 0 || lists[i].InsertIndex() != x.insertIndex || now.Sub(x.usedAt) > indexIdleMax {
		delete(p.index.lists, serial)
		return true
	}
	list := lists[i]
	if x.sweeping != nil {
		return p.sweep(x, list)
	}
	if !p.catchUp(x, list) {
		return false
	}
	if departed := x.messages - list.Len(); departed > list.Len()/8 {
		x.sweeping, x.messages = &sweepPosition{}, list.Len()
	}
	return x.sweeping == nil
}

// sweep removes cells whose messages have left, and reports whether it has finished.
func (p *locatorStep) sweep(x *listIndex, list fsm.JobList) (done bool) {
	done = x.sweep(x.sweeping, p.stepMessages, func(c cell) bool {
		place, ok := list.IDAt(c.slot())
		return ok && c.mayBeAt(place)
	})
	if done {
		x.sweeping, p.resize = nil, append(p.resize, x)
	}
	return done
}

func (l *locator) sizeBytes() (total int) {
	l.mu.Lock()
	vhosts := maps.Clone(l.vhosts)
	l.mu.Unlock()
	for _, x := range vhosts {
		x.mu.Lock()
		for _, list := range x.lists {
			total += list.sizeBytes()
		}
		x.mu.Unlock()
	}
	return total
}

package cluster

import (
	"context"
	"time"

	"github.com/triagemq/triagemq/cluster/bulk"
)

// item is what an origin or this node's duties want in the log.
type item struct {
	data   []byte
	buffer *[]byte // the pooled buffer behind data; nil where data is the caller's
}

// shares tells whether others may be in its entry: what was sent ahead is found, and let go, only in an entry of its own.
func (it item) shares() bool { return len(it.data) < bulk.AheadLeast }

func (it item) free(g *Group) {
	if it.buffer != nil {
		g.buffers.Put(it.buffer)
	}
}

// queueBytesMax bounds the items that are admitted and not yet proposed; one item may exceed it alone.
const queueBytesMax = 8 << 20

// admit puts an item into the queue, and waits while there is no room: nothing is ever dropped from it while the reign lasts. in is nil for this node's own
// duties.
func (r *reign) admit(done <-chan struct{}, in *intake, it item) error {
	size := int64(len(it.data))
	for {
		r.mu.Lock()
		switch {
		case in != nil && in.ended:
			r.mu.Unlock()
			return ErrStreamOver
		case !r.ready:
			r.mu.Unlock()
			return ErrNotLeader
		case len(r.queue) == 0 || r.bytes+size <= queueBytesMax:
			before := r.bytes
			r.queue, r.bytes = append(r.queue, it), before+size
			signal := len(r.queue) == 1 || before < r.enough && r.bytes >= r.enough
			r.mu.Unlock()
			if signal {
				r.signal()
			}
			return nil
		}
		space := r.space
		r.mu.Unlock()
		select {
		case <-space:
		case <-r.over:
		case <-done:
			return ErrStreamOver
		}
	}
}

func (r *reign) signal() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// take removes the items of the next entry from the queue.
func (r *reign) take(batch []item, entryBytes int) []item {
	r.mu.Lock()
	defer r.mu.Unlock()
	n, bytes := 0, 0
	for n < len(r.queue) && (n == 0 || bytes+len(r.queue[n].data) <= entryBytes && r.queue[0].shares() && r.queue[n].shares()) {
		bytes += len(r.queue[n].data)
		n++
	}
	batch = append(batch[:0], r.queue[:n]...)
	rest := copy(r.queue, r.queue[n:])
	clear(r.queue[rest:])
	r.queue, r.bytes = r.queue[:rest], r.bytes-int64(bytes)
	if n > 0 {
		close(r.space)
		r.space = make(chan struct{})
	}
	return batch
}

// wakeAt has the proposer woken when the queue comes to so many bytes, as it is for the first item.
func (r *reign) wakeAt(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.enough = bytes
}

func (r *reign) waiting() (items int, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queue), r.bytes
}

// propose turns the queue into entries, one in flight at a time, until the reign is over. Any error ends it, because nobody can tell whether the entry is in
// the log: the origins will, from what they apply.
func (r *reign) propose() error {
	p := proposer{reign: r, timer: time.NewTimer(time.Hour)}
	p.timer.Stop()
	for {
		select {
		case <-r.over:
			return nil
		case <-r.wake:
		}
		for {
			p.join()
			n, err := p.next()
			if err != nil {
				return err
			}
			if n == 0 {
				break
			}
		}
	}
}

// proposer is propose's memory.
type proposer struct {
	*reign
	timer   *time.Timer
	batch   []item
	data    [][]byte
	joining joining
}

// join waits under load for more items to share the entry, joinWait at a time. Where that brings nothing, the clients wait for their answers.
func (p *proposer) join() {
	began := time.Now()
	longest, enough := p.joining.wait(began)
	p.wakeAt(enough)
	for before := int64(0); time.Since(began)+joinWait/2 < longest; {
		_, bytes := p.waiting()
		if bytes == before || bytes >= enough || !p.pause(enough) {
			return
		}
		before = bytes
	}
}

// pause lets joinWait pass. It is false where enough has come before that, or the reign is over.
func (p *proposer) pause(enoughBytes int64) (passed bool) {
	p.timer.Reset(joinWait)
	defer p.timer.Stop()
	for {
		select {
		case <-p.wake:
			if _, bytes := p.waiting(); bytes >= enoughBytes {
				return false
			}
		case <-p.timer.C:
			return true
		case <-p.over:
			return false
		}
	}
}

// next proposes one entry and waits until it has been applied here. It returns how many items it held.
func (p *proposer) next() (int, error) {
	p.batch = p.take(p.batch, p.joining.entryBytes())
	if len(p.batch) == 0 {
		return 0, nil
	}
	bytes := 0
	p.data = p.data[:0]
	for _, it := range p.batch {
		p.data = append(p.data, it.data)
		bytes += len(it.data)
	}
	entry := p.g.machine.Seal(p.g.stores.Logs.Buffer(bytes + 64 + 16*len(p.batch))[:0], p.data)
	for _, it := range p.batch {
		it.free(p.g)
	}
	clear(p.batch)
	clear(p.data)
	began := time.Now()
	future := p.raft.Apply(entry, 0)
	if err := future.Error(); err != nil {
		return 0, err
	}
	if term, _ := future.Response().(uint64); term != p.term {
		return 0, errOtherTerm
	}
	now := time.Now()
	items, waitingBytes := p.waiting()
	p.joining.applied(now, proposal{items: len(p.batch), bytes: bytes, took: now.Sub(began), behind: items, behindBytes: waitingBytes})
	if items == 0 || p.joining.waitsLong(now, waitingBytes) { // else the next entry carries the commit index
		p.notify(future.Index())
	}
	return len(p.batch), nil
}

// Propose admits an item of this node's own duties as leader (Tick, OriginDown, Mark, Verify), which must not be changed afterwards. ErrNotLeader, ctx's error.
// A duty may begin while Machine.Lead runs: its item waits until that has returned. The outcome shows in Apply only.
func (g *Group) Propose(ctx context.Context, data []byte) error {
	g.mu.Lock()
	r := g.reign
	g.mu.Unlock()
	if r == nil {
		return ErrNotLeader
	}
	select {
	case <-r.opened:
	case <-r.over:
		return ErrNotLeader
	case <-ctx.Done():
		return ctx.Err()
	}
	err := r.admit(ctx.Done(), nil, item{data: data})
	if err == ErrStreamOver {
		return ctx.Err()
	}
	return err
}

package throttle

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Table holds the buckets of the virtual hosts that have a rate. The zero value is an empty table.
// Set, Replace and SetNodes must not be called concurrently with one another. The other methods are
// safe for concurrent use.
type Table struct {
	version atomic.Uint64 // changes whenever a bucket is added or removed
	nodes   int

	mu      sync.RWMutex // guards buckets against the writes of Set
	buckets map[string]*Bucket
}

// Bucket returns the bucket of a virtual host, or nil if it has no rate.
func (t *Table) Bucket(vhost string) *Bucket {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.buckets[vhost]
}

// IsEmpty reports whether no virtual host has a rate.
func (t *Table) IsEmpty() bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.buckets) == 0
}

// Set sets the rate of a virtual host in messages per second. A negative rate removes the limit,
// and releases the waiters.
func (t *Table) Set(vhost string, rate int64) {
	switch b := t.Bucket(vhost); {
	case b == nil && rate >= 0:
		t.store(vhost, newBucket(rate, max(t.nodes, 1)))
	case b == nil:
	case rate >= 0:
		b.configure(rate, max(t.nodes, 1))
	default:
		t.store(vhost, nil)
		b.remove()
	}
}

// Replace sets the given rates and removes all others.
func (t *Table) Replace(rates map[string]int64) {
	for vhost := range t.all() {
		if _, kept := rates[vhost]; !kept {
			t.Set(vhost, -1)
		}
	}
	for vhost, rate := range rates {
		t.Set(vhost, rate)
	}
}

// SetNodes sets the number of nodes that serve clients.
func (t *Table) SetNodes(nodes int) {
	if nodes == t.nodes {
		return
	}
	t.nodes = nodes
	for vhost, b := range t.all() {
		t.Set(vhost, b.Rate())
	}
}

func (t *Table) all() map[string]*Bucket {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return maps.Clone(t.buckets)
}

// store adds a bucket, or removes one if b is nil.
func (t *Table) store(vhost string, b *Bucket) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.buckets == nil {
		t.buckets = map[string]*Bucket{}
	}
	if b == nil {
		delete(t.buckets, vhost)
	} else {
		t.buckets[vhost] = b
	}
	t.version.Add(1)
}

// Lookup caches the bucket of one virtual host, so that finding it for a message costs one atomic
// load. The zero value is ready to use. It is not safe for concurrent use.
type Lookup struct {
	version uint64
	bucket  *Bucket
}

// Bucket returns t.Bucket(vhost). The arguments must be the same in every call.
func (l *Lookup) Bucket(t *Table, vhost string) *Bucket {
	if version := t.version.Load(); version != l.version {
		l.version, l.bucket = version, t.Bucket(vhost)
	}
	return l.bucket
}

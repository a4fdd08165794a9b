package storage

import (
	"maps"
	"sync"
	"time"
)

// installTracker tracks the snapshots that are being sent to followers, so that the log after each
// one is kept until its follower can continue from there.
//
// Without this, a follower might never catch up. Suppose that a snapshot ends at entry 1000, and
// takes a minute to send and restore. Meanwhile, the leader takes another snapshot and compacts its
// log up to 1500. The follower needs entry 1001, so it gets the next snapshot, and the cycle
// repeats.
//
// The additional log is limited to what is written during the install and for installGrace
// afterward. Nothing is kept while the disk is nearly full. usage_standby.go has the rules for
// standbys.
type installTracker struct {
	mu       sync.Mutex // guards byServer
	byServer map[string]install
}

// install is the latest snapshot sent to one server.
type install struct {
	index   uint64
	expires time.Time // zero while the install is in progress
	standby bool
	offset  int64 // Usage.Offset of index, for a standby
}

// installGrace is how long a follower has to start replicating the log after it has installed a
// snapshot.
const installGrace = time.Minute

// Begin records that a snapshot that ends at index is being sent to server. The caller must call
// end with the outcome.
func (t *installTracker) Begin(server string, index uint64) (end func(installed bool)) {
	return t.begin(server, install{index: index})
}

func (t *installTracker) begin(server string, in install) (end func(installed bool)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byServer == nil {
		t.byServer = map[string]install{}
	}
	t.byServer[server] = in
	return func(installed bool) {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.byServer[server].index != in.index {
			return // a newer install has started, or this one was dropped
		}
		if !installed {
			delete(t.byServer, server)
			return
		}
		in.expires = time.Now().Add(installGrace)
		t.byServer[server] = in
	}
}

// advance moves a standby's finished install forward to index, and restarts its grace period.
func (t *installTracker) advance(server string, index uint64, offset int64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	in := t.byServer[server]
	if in.standby && now.Before(in.expires) && index > in.index {
		t.byServer[server] = install{index: index, expires: now.Add(installGrace), standby: true, offset: offset}
	}
}

// dropStandbysBefore stops keeping the log for the standbys that need it from before offset.
func (t *installTracker) dropStandbysBefore(offset int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.byServer, func(_ string, in install) bool { return in.standby && in.offset < offset })
}

// minIndex returns the lowest snapshot index from which a follower still has to continue. ok is
// false if there is none.
func (t *installTracker) minIndex(now time.Time) (index uint64, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for server, in := range t.byServer {
		if !in.expires.IsZero() && now.After(in.expires) {
			delete(t.byServer, server)
			continue
		}
		if !ok || in.index < index {
			index, ok = in.index, true
		}
	}
	return index, ok
}

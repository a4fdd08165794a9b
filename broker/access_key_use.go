package broker

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// The last use of an access key is not in the replicated state, because every request would then
// need a log entry. Each node keeps the times in memory, and the nodes that serve SQS copy them
// from each other. The times therefore survive for as long as one of these nodes is running.

// requestKeyUses asks a node for its KeyUses, as JSON.
const requestKeyUses = "key-uses"

const (
	keyUseCopyInterval = 10 * time.Second
	// keyUsesMax keeps the JSON below the 1 MiB that an answer between nodes may have.
	keyUsesMax = 20_000
)

// KeyUses says when access keys last signed a request.
type KeyUses struct {
	LastMillis map[string]int64 // by key ID
	// SinceMillis is the time from which on uses are known, or 0 if no node records them.
	SinceMillis int64
	// DroppedMillis is the latest use that was dropped because of keyUsesMax, or 0.
	DroppedMillis int64
}

// UnusedSince returns the time since which a key without a last use is known not to have been used,
// or 0 if there is no such time.
func (u *KeyUses) UnusedSince(key *fsm.AccessKeyView) int64 {
	if u.SinceMillis == 0 {
		return 0
	}
	return max(key.CreatedMillis, u.SinceMillis, u.DroppedMillis)
}

func (u *KeyUses) record(id string, millis int64) {
	if u.LastMillis == nil {
		u.LastMillis = map[string]int64{}
	}
	u.LastMillis[id] = max(u.LastMillis[id], millis)
}

func (u *KeyUses) add(more *KeyUses) {
	for id, millis := range more.LastMillis {
		u.record(id, millis)
	}
	if u.SinceMillis == 0 || more.SinceMillis != 0 && more.SinceMillis < u.SinceMillis {
		u.SinceMillis = more.SinceMillis
	}
	u.DroppedMillis = max(u.DroppedMillis, more.DroppedMillis)
}

// trim drops the oldest uses beyond keyUsesMax.
func (u *KeyUses) trim() {
	excess := len(u.LastMillis) - keyUsesMax
	if excess <= 0 {
		return
	}
	oldestFirst := func(a, b string) int { return cmp.Compare(u.LastMillis[a], u.LastMillis[b]) }
	for _, id := range slices.SortedFunc(maps.Keys(u.LastMillis), oldestFirst)[:excess] {
		u.DroppedMillis = max(u.DroppedMillis, u.LastMillis[id])
		delete(u.LastMillis, id)
	}
}

// keyUseTable holds the uses that this node knows of. It has at most one entry for each key that
// exists or was revoked since the last copy.
type keyUseTable struct {
	mu   sync.Mutex
	uses KeyUses
}

func (t *keyUseTable) add(more *KeyUses) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.uses.add(more)
}

func (t *keyUseTable) read() KeyUses {
	t.mu.Lock()
	uses := t.uses
	uses.LastMillis = maps.Clone(uses.LastMillis)
	t.mu.Unlock()
	return uses
}

func (t *keyUseTable) forget(ids []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		delete(t.uses.LastMillis, id)
	}
}

// RecordKeyUse records that a request had a valid signature of the key with the given ID.
func (n *Node) RecordKeyUse(id string) {
	now := n.cfg.Clock.Now().UnixMilli()
	n.keyUses.mu.Lock()
	defer n.keyUses.mu.Unlock()
	n.keyUses.uses.record(id, now)
}

// KeyUses fetches the uses that the given nodes know of, by server ID, and merges them. It leaves
// out standbys, and nodes that run an earlier version or do not answer within 500 ms.
func (n *Node) KeyUses(ctx context.Context, nodes []string) KeyUses {
	return n.fetchKeyUses(ctx, n.withoutStandbys(nodes))
}

func (n *Node) fetchKeyUses(ctx context.Context, nodes []string) (all KeyUses) {
	for _, answer := range callEach(ctx, &n.attachment, nodes, requestKeyUses, n.keyUses.read, decodeKeyUses) {
		all.add(&answer)
	}
	return all
}

func (n *Node) answerKeyUses() ([]byte, error) {
	uses := n.keyUses.read()
	uses.trim()
	return json.Marshal(uses)
}

func decodeKeyUses(b []byte) (uses KeyUses, err error) {
	err = json.Unmarshal(b, &uses)
	return uses, err
}

// copyKeyUsesLoop copies the uses from the other nodes until ctx ends. It returns at once if this
// node does not serve SQS.
func (n *Node) copyKeyUsesLoop(ctx context.Context) {
	if n.reporter.sqsAddrs() == (SQSAddrs{}) {
		return
	}
	// The first copy must not wait for the ticker, because a rolling restart stops the next node as
	// soon as this one is ready.
	_, connected := n.Connected()
	select {
	case <-connected:
	case <-ctx.Done():
		return
	}
	ticker := time.NewTicker(keyUseCopyInterval)
	defer ticker.Stop()
	for {
		n.copyKeyUses(ctx)
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) copyKeyUses(ctx context.Context) {
	var nodes []string
	for _, m := range n.log.Members() {
		nodes = append(nodes, m.Node)
	}
	all := n.fetchKeyUses(ctx, nodes) // A standby has the last uses before a switch.
	n.keyUses.add(&all)
	// A key that is only too new for this replica comes back with the next copy.
	var revoked []string
	inChunks(n.replica, slices.Collect(maps.Keys(all.LastMillis)), func(s *fsm.State, id string) {
		if isRevoked(s, id) {
			revoked = append(revoked, id)
		}
	})
	n.keyUses.forget(revoked)
}

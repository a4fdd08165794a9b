package broker

import (
	"context"
	"sync"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

// Any node serves the members of any Kafka consumer group. Their changes are requests. The methods
// in this file answer heartbeats and wait for rebalances, from this node's replica.

// GroupHeartbeat answers a heartbeat, and keeps the member alive. Before it reports an error that a
// lagging replica could cause, it waits for ReadBarrier, whose errors it returns.
func (n *Node) GroupHeartbeat(
	ctx context.Context, who Principal, name string, generation int64, m command.GroupMember,
) (code group.Code, err error) {
	answer := func(s *fsm.State) { code = s.GroupHeartbeat(who, name, generation, m) }
	isAlive := func() bool { return code == group.OK || code == group.RebalanceInProgress }
	n.replica.view(answer)
	if !isAlive() {
		if err := n.ReadBarrier(ctx); err != nil {
			return code, err
		}
		n.replica.view(answer)
	}
	if isAlive() {
		n.HeardGroupMember(who.VHost, name, m.MemberID)
	}
	return code, nil
}

// HeardGroupMember restarts the session timeout of a member whose request has succeeded.
func (n *Node) HeardGroupMember(vhost, name, memberID string) {
	var serial uint64
	n.replica.view(func(s *fsm.State) { serial = s.GroupMemberSerial(vhost, name, memberID) })
	if serial != 0 {
		n.heardMembers.add(serial)
	}
}

// AwaitGroupJoin waits for the answer to a JoinGroup that this node has applied. It returns an
// error only if ctx ends. The member then still takes part in the rebalance.
func (n *Node) AwaitGroupJoin(
	ctx context.Context, vhost, name string, m command.GroupMember,
) (result group.JoinResult, err error) {
	err = n.awaitGroup(ctx, groupKey{vhost, name}, func(s *fsm.State) bool {
		result = s.GroupJoinResult(vhost, name, m)
		return !result.Wait
	})
	n.HeardGroupMember(vhost, name, m.MemberID)
	return result, err
}

// AwaitGroupSync is like AwaitGroupJoin for a SyncGroup.
func (n *Node) AwaitGroupSync(
	ctx context.Context, vhost, name string, generation int64, m command.GroupMember,
) (result group.SyncResult, err error) {
	err = n.awaitGroup(ctx, groupKey{vhost, name}, func(s *fsm.State) bool {
		result = s.GroupSyncResult(vhost, name, generation, m)
		return !result.Wait
	})
	n.HeardGroupMember(vhost, name, m.MemberID)
	return result, err
}

// awaitGroup calls done at once and after each change of a group, until it returns true. A snapshot
// replaces the state without a notification, but it also ends all sessions, and with them ctx.
func (n *Node) awaitGroup(ctx context.Context, key groupKey, done func(*fsm.State) bool) error {
	for {
		// The wait begins before the view, so that no change can fall between the two.
		wait := n.groupWaits.begin(key)
		isDone := false
		n.replica.view(func(s *fsm.State) { isDone = done(s) })
		if !isDone {
			select {
			case <-wait.changed:
			case <-ctx.Done():
			}
		}
		n.groupWaits.end(key, wait)
		if isDone {
			return nil
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
}

type groupKey struct{ vhost, name string }

// groupWaitTable holds the requests that wait for a change of a group. It implements
// fsm.GroupWatcher. Its size is limited by the number of connections.
type groupWaitTable struct {
	mu    sync.Mutex // taken after replica.mu, and otherwise a leaf
	waits map[groupKey]*groupWait
}

// groupWait is shared by all requests that wait for the next change of one group.
type groupWait struct {
	changed chan struct{} // closed by that change
	waiters int           // guarded by groupWaitTable.mu
}

func (t *groupWaitTable) begin(key groupKey) *groupWait {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.waits == nil {
		t.waits = map[groupKey]*groupWait{}
	}
	w := t.waits[key]
	if w == nil {
		w = &groupWait{changed: make(chan struct{})}
		t.waits[key] = w
	}
	w.waiters++
	return w
}

func (t *groupWaitTable) end(key groupKey, w *groupWait) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w.waiters--
	if w.waiters == 0 && t.waits[key] == w {
		delete(t.waits, key)
	}
}

// GroupChanged implements fsm.GroupWatcher.
func (t *groupWaitTable) GroupChanged(vhost, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	key := groupKey{vhost, name}
	if w := t.waits[key]; w != nil {
		close(w.changed)
		delete(t.waits, key)
	}
}

package broker

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A node does not store the streams in Config.Discarded while it replays its log, and deletes them
// through the log once it has joined its cluster. See "Discarding a stream" in
// docs/design/streams.md.

// discardingSink is the stream.Sink of a node that has discarded streams. Only the goroutine that
// calls Apply and Restore uses it.
//
// A stream must match by name as well as by serial. The serial may come from an entry that was not
// committed, and may since have been given to another stream.
type discardingSink struct {
	*segment.Store
	replica *replica
	unseen  map[uint64]fsm.ObjectName // discarded streams that no state has had yet, by serial
}

func newDiscardingSink(r *replica, discarded []fsm.ObjectName) *discardingSink {
	d := &discardingSink{Store: r.streams, replica: r, unseen: map[uint64]fsm.ObjectName{}}
	for _, name := range discarded {
		d.unseen[name.Serial] = name
	}
	return d
}

// Write implements stream.Sink.
func (d *discardingSink) Write(id stream.SegmentID, position uint32, data []byte) {
	if _, unseen := d.unseen[id.Stream]; unseen {
		d.match(d.replica.state)
	}
	d.Store.Write(id, position, data)
}

// match makes the store discard those streams of a state that the operator has named.
func (d *discardingSink) match(s *fsm.State) {
	for _, name := range s.StreamNames() {
		if d.unseen[name.Serial] == name {
			d.Discard(name.Serial)
		}
		delete(d.unseen, name.Serial)
	}
}

// StreamSizes returns the size of the segments of each stream, as of the last applied entry.
func (n *Node) StreamSizes() map[fsm.ObjectName]int64 {
	sizes := map[fsm.ObjectName]int64{}
	n.View(func(s *fsm.State) {
		views := s.Streams()
		for i, name := range s.StreamNames() {
			sizes[name] = views[i].Bytes
		}
	})
	return sizes
}

const discardRetryInterval = time.Second

// deleteDiscardedLoop deletes the discarded streams from the cluster, and then takes a snapshot
// without them. It retries until both have succeeded.
func (n *Node) deleteDiscardedLoop(ctx context.Context) {
	if len(n.cfg.Discarded) == 0 {
		return
	}
	n.logger.Warn("this node has discarded streams; it does not store them, and will delete them from the cluster",
		"streams", len(n.cfg.Discarded))
	for _, step := range []func(context.Context) error{n.deleteDiscarded, n.snapshotWithoutDiscarded} {
		if !n.retryWhileLive(ctx, step) {
			return
		}
	}
	n.cfg.DiscardedGone()
	n.logger.Info("the streams that were discarded have been deleted from the cluster", "streams", len(n.cfg.Discarded))
}

// retryWhileLive runs step whenever the node is live, until it succeeds or ctx ends. It reports
// whether step has succeeded.
func (n *Node) retryWhileLive(ctx context.Context, step func(context.Context) error) bool {
	for {
		_, live := n.live.State()
		select {
		case <-live:
		case <-ctx.Done():
			return false
		}
		err := step(ctx)
		if err == nil {
			return true
		}
		n.logger.Debug("cannot finish deleting the discarded streams; will retry", "error", err)
		select {
		case <-time.After(discardRetryInterval):
		case <-ctx.Done():
			return false
		}
	}
}

// deleteDiscarded deletes the discarded streams that still exist. Deleting requires a session, and
// a session requires a user with permissions, so it creates a user without a password for the
// duration. Every attempt uses the same name, and so removes what an interrupted one has left.
func (n *Node) deleteDiscarded(ctx context.Context) error {
	if n.onlyLockedDiscardedRemain() {
		return errors.New("the remaining streams are in locked virtual hosts")
	}
	user := "triagemq.discard-" + n.self
	if err := n.PutUser(ctx, UserSpec{Name: user}); err != nil {
		return err
	}
	remaining := n.remainingDiscarded()
	for _, vhost := range slices.Sorted(maps.Keys(remaining)) {
		n.submitDeletions(user, vhost, remaining[vhost])
	}
	// This command follows the deletions in the same lane, so they are applied when it returns.
	if err := n.DeleteUser(ctx, user); err != nil {
		return err
	}
	if len(n.remainingDiscarded()) > 0 {
		return errors.New("some of the streams still exist")
	}
	return nil
}

// onlyLockedDiscardedRemain reports whether discarded streams exist, and all are in locked virtual
// hosts. Nothing can be deleted there, so an attempt would only add entries to the log.
func (n *Node) onlyLockedDiscardedRemain() bool {
	remaining := n.remainingDiscarded()
	locked := 0
	n.View(func(s *fsm.State) {
		for vhost := range remaining {
			if s.IsLocked(vhost) {
				locked++
			}
		}
	})
	return locked > 0 && locked == len(remaining)
}

// remainingDiscarded returns the names of the discarded streams that exist, by virtual host.
func (n *Node) remainingDiscarded() map[string][]string {
	existing := n.StreamSizes()
	remaining := map[string][]string{}
	for _, s := range n.cfg.Discarded {
		// The partitions of a topic have the same name.
		if _, exists := existing[s]; exists && !slices.Contains(remaining[s.VHost], s.Name) {
			remaining[s.VHost] = append(remaining[s.VHost], s.Name)
		}
	}
	return remaining
}

// submitDeletions submits the commands that delete streams of one virtual host, and does not wait
// for them. The session is a shared one, because connection limits do not apply to those.
func (n *Node) submitDeletions(user, vhost string, names []string) {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if n.phase() != phaseLive {
		return
	}
	push := func(c command.Command) { n.pipeline.Push(&n.operatorCalls.lane, c.Append(nil)) }
	n.lastConn++
	session := command.Ref{Conn: n.lastConn}
	channel := command.Ref{Conn: n.lastConn, Channel: 1, Incarnation: 1}
	push(&command.PutPermission{VHost: vhost, User: user, Configure: ".*"})
	push(&command.OpenSharedSession{Ref: session, VHost: vhost, User: user})
	push(&command.OpenChannel{Ref: channel})
	for _, name := range names {
		if name == fsm.JobStream {
			push(&command.ForgetJobs{VHost: vhost})
		} else {
			push(&command.DeleteQueue{Ref: channel, Name: name, NoWait: true})
		}
	}
	push(&command.CloseSession{Ref: session})
}

// snapshotWithoutDiscarded takes a snapshot, so that no later start replays the discarded streams.
func (n *Node) snapshotWithoutDiscarded(ctx context.Context) error {
	snapshot, err := n.log.FreshSnapshot(ctx, n.applied.get())
	if err != nil {
		return err
	}
	return snapshot.Close()
}

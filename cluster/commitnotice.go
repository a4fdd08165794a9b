package cluster

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/guard"
)

// In hashicorp/raft, a follower learns that an entry is committed from the next AppendEntries
// request, or after CommitTimeout. On an idle cluster, followers would apply an entry about 77 ms
// after it was proposed. The proposer, which is the leader's goroutine that calls raft.Apply,
// therefore sends a commit notice. A commit notice is an empty AppendEntries request that has the
// entry's index as both its previous index and its commit index.
//
// The Log Matching property makes this safe, because a follower accepts the request only if its log
// matches the leader's up to that entry. The notice must come from the leader of the entry's term
// and carry that term, or it could depose the real leader. proposer.proposeEntry checks the term
// before it sends a notice.
//
// With up to three voters, the transport notifies the voters instead, and even earlier (see
// guard.MajorityOfTwo). Passive standbys get no notices. No client waits for them, and a notice
// would double the requests on their link.

// noticeSender sends commit notices to one follower until its leaderState ends.
type noticeSender struct {
	server raft.ServerID
	index  atomic.Uint64 // latest committed index
	wake   chan struct{} // capacity 1
}

const (
	noticeTimeout  = 2 * time.Second
	noticeAttempts = 4 // a notice can overtake its entry and be rejected
)

// notifyCommit asynchronously notifies the followers that the entry at index is committed. The
// entry must belong to this leader's term. Only the proposer goroutine calls it.
func (ls *leaderState) notifyCommit(index uint64) {
	all, self := latestServers(ls.raft), raft.ServerID(ls.g.self)
	layout := ls.g.machine.Layout()
	for _, s := range all {
		if s.ID == self || isPassive(layout, s) || guard.MajorityOfTwo(all, self, s.ID) {
			continue
		}
		n := ls.notices[s.ID]
		if n == nil {
			n = &noticeSender{server: s.ID, wake: make(chan struct{}, 1)}
			ls.notices[s.ID] = n
			ls.g.wg.Go(func() { ls.sendNotices(n) })
		}
		n.index.Store(index)
		select {
		case n.wake <- struct{}{}:
		default:
		}
	}
}

func (ls *leaderState) sendNotices(n *noticeSender) {
	for {
		select {
		case <-ls.done:
			return
		case <-n.wake:
			ls.sendNotice(n)
		}
	}
}

// sendNotice makes only a few attempts, because a follower that misses the notice learns of the
// commit from Raft soon afterward.
func (ls *leaderState) sendNotice(n *noticeSender) {
	for attempt := range noticeAttempts {
		if attempt > 0 {
			select {
			case <-ls.done:
				return
			case <-time.After(time.Duration(attempt*attempt) * time.Millisecond):
			}
		}
		index := n.index.Load()
		resp, err := ls.g.sendEmptyAppend(n.server, raft.AppendEntriesRequest{Term: ls.term, PrevLogEntry: index, PrevLogTerm: ls.term, LeaderCommitIndex: index})
		if err != nil || resp.Success || resp.Term > ls.term {
			return // Raft itself handles failures and newer terms
		}
	}
}

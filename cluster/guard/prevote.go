package guard

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// campaignLook is how often a refusal that is held back looks whether raft still waits for it.
const campaignLook = 50 * time.Millisecond

// RequestPreVote sends the request. A refusal is held back while raft campaigns, and the server is asked again once it shows that it has no leader and cannot become one:
//
//	The leader vanishes. A misses it first and asks B, which refuses: it has a leader. B misses it, and asks A, which refuses: its log is longer. Now
//	both wait for A's election time-out, up to a second more.
//
// For raft that is a request which was long on its way.
func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	asks := t.rivals.watch(id)
	defer t.rivals.forget(id, asks)
	send := func() error { return t.inner.RequestPreVote(id, target, args, resp) }
	err := t.heard(id, PastBroken(send))
	if err != nil || resp.Granted || resp.Term > args.Term || t.hooks.Campaigns == nil {
		return err
	}
	look := time.NewTicker(campaignLook)
	defer look.Stop()
	for t.hooks.Campaigns(args.Term) {
		select {
		case <-look.C:
		case <-t.closing:
			return nil
		case theirs := <-asks:
			if theirs == nil || !isBehind(theirs, args) { // it gets this node's vote, and two candidates would split them
				return nil
			}
			return t.heard(id, PastBroken(send))
		}
	}
	return nil
}

func isBehind(theirs, ours *raft.RequestPreVoteRequest) bool {
	return theirs.LastLogTerm < ours.LastLogTerm || theirs.LastLogTerm == ours.LastLogTerm && theirs.LastLogIndex < ours.LastLogIndex
}

// rivals tells who has asked a server for its pre-vote when that asks for one itself.
type rivals struct {
	mu      sync.Mutex                                         // guards watches
	watches map[raft.ServerID]chan *raft.RequestPreVoteRequest // capacity 1; closed when the next campaign takes its place
}

func (r *rivals) watch(id raft.ServerID) <-chan *raft.RequestPreVoteRequest {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watches == nil {
		r.watches = map[raft.ServerID]chan *raft.RequestPreVoteRequest{}
	}
	if earlier := r.watches[id]; earlier != nil {
		close(earlier)
	}
	r.watches[id] = make(chan *raft.RequestPreVoteRequest, 1)
	return r.watches[id]
}

func (r *rivals) forget(id raft.ServerID, watch <-chan *raft.RequestPreVoteRequest) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.watches[id] == watch {
		delete(r.watches, id)
	}
}

func (r *rivals) asked(req *raft.RequestPreVoteRequest) {
	r.mu.Lock()
	watch := r.watches[raft.ServerID(req.ID)]
	delete(r.watches, raft.ServerID(req.ID))
	r.mu.Unlock()
	if watch != nil {
		watch <- req
	}
}

package guard

import (
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

// loyalOnce refuses the first request for its pre-vote.
type loyalOnce struct {
	*recorder
	asked atomic.Int32
}

func (l *loyalOnce) RequestPreVote(_ raft.ServerID, _ raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	resp.Term, resp.Granted = args.Term, l.asked.Add(1) > 1
	return nil
}

func TestPreVoteIsAskedForAgain(t *testing.T) {
	for name, c := range map[string]struct {
		term, index uint64 // the end of the other's log; 0: it never asks, and the campaign ends
		granted     bool
	}{
		"its log is shorter":  {3, 9, true},
		"its log is older":    {2, 50, true},
		"its log is as good":  {3, 10, false},
		"it keeps its leader": {},
	} {
		faketime.Test(t, func(t *testing.T) {
			var over atomic.Bool
			inner := &loyalOnce{recorder: newRecorder()}
			tr := NewTransport(inner, Hooks{Campaigns: func(uint64) bool { return !over.Load() }})
			defer tr.Close()
			var resp raft.RequestPreVoteResponse
			answered := make(chan error)
			go func() {
				answered <- tr.RequestPreVote("b", "b", &raft.RequestPreVoteRequest{Term: 4, LastLogTerm: 3, LastLogIndex: 10}, &resp)
			}()
			synctest.Wait()
			if c.term == 0 {
				over.Store(true)
			} else {
				inner.consumer <- raft.RPC{Command: &raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ID: []byte("b")}, Term: 4, LastLogTerm: c.term, LastLogIndex: c.index}}
				<-tr.Consumer()
			}
			if err := <-answered; err != nil || resp.Granted != c.granted {
				t.Errorf("%s: granted %v, error %v", name, resp.Granted, err)
			}
		})
	}
}

package guard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

// slowTerm is a store in which one term takes a second.
type slowTerm struct {
	*raft.InmemStore
	term uint64
}

func (s slowTerm) SetUint64(key []byte, val uint64) error {
	if string(key) == "CurrentTerm" && val == s.term {
		<-time.After(time.Second)
	}
	return s.InmemStore.SetUint64(key, val)
}

// TestHeartbeatTakesTermBack: a heartbeat of term 8 and a request for a vote in term 9 arrive at once, and the 8 takes longer to write.
func TestHeartbeatTakesTermBack(t *testing.T) {
	run := func(wrap func(Inner) raft.Transport) (term uint64) {
		faketime.Test(t, func(t *testing.T) {
			n, inner := newNode("x"), newRecorder()
			n.config.HeartbeatTimeout, n.config.ElectionTimeout = time.Hour, time.Hour
			n.stable = slowTerm{raft.NewInmemStore(), 8}
			_, founding := raft.NewInmemTransport("x")
			noError(t, raft.BootstrapCluster(n.config, n.logs, n.stable, n.snaps, founding, threeServers()))
			n.trans = wrap(inner)
			n.start(t)
			go inner.heartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header("y"), Term: 8}, RespChan: make(chan raft.RPCResponse, 1)})
			synctest.Wait()
			voted := make(chan raft.RPCResponse, 1)
			vote := &raft.RequestVoteRequest{RPCHeader: header("z"), Term: 9, LastLogIndex: 1, LastLogTerm: 1, LeadershipTransfer: true}
			inner.consumer <- raft.RPC{Command: vote, RespChan: voted}
			if r := (<-voted).Response.(*raft.RequestVoteResponse); !r.Granted {
				t.Error("no vote in term 9")
			}
			time.Sleep(2 * time.Second)
			term = n.raft.CurrentTerm()
			n.stop()
		})
		return term
	}
	t.Run("without", func(t *testing.T) {
		if got := run(plain); got != 8 {
			t.Errorf("the term is %d: raft no longer takes it back by itself, and heartbeats may go to it", got)
		}
	})
	t.Run("with", func(t *testing.T) {
		if got := run(guarded); got != 9 {
			t.Errorf("the term is %d after a vote in term 9", got)
		}
	})
}

// TestEntryUnderAnotherTerm: a leader hears of its successor by a heartbeat, and gets one more entry from a client.
func TestEntryUnderAnotherTerm(t *testing.T) {
	run := func(wrap func(Inner) raft.Transport) (stored bool) {
		faketime.Test(t, func(t *testing.T) {
			n, inner := newNode("x"), newRecorder()
			_, founding := raft.NewInmemTransport("x")
			alone := raft.Configuration{Servers: []raft.Server{{ID: "x", Address: "x"}}}
			noError(t, raft.BootstrapCluster(n.config, n.logs, n.stable, n.snaps, founding, alone))
			n.trans = wrap(inner)
			n.start(t)
			defer n.stop()
			time.Sleep(5 * time.Second)
			if n.raft.State() != raft.Leader {
				t.Fatal("x does not lead")
			}
			inner.heartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header("y"), Term: 9}, RespChan: make(chan raft.RPCResponse, 1)})
			_ = n.raft.Apply([]byte("late"), 0).Error()
			var last raft.Log
			noError(t, n.logs.GetLog(n.raft.LastIndex(), &last))
			stored = last.Term == 9 && string(last.Data) == "late"
		})
		return stored
	}
	t.Run("without", func(t *testing.T) {
		if !run(plain) {
			t.Error("raft no longer stores what it never led: heartbeats may go to it")
		}
	})
	t.Run("with", func(t *testing.T) {
		if run(guarded) {
			t.Error("the entry is stored under the term of another leader")
		}
	})
}

// TestHeartbeatWhileRaftIsBusy: a leader hears of a follower whose raft waits for its disk, and nobody else does.
func TestHeartbeatWhileRaftIsBusy(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		inner := newRecorder()
		tr := NewTransport(inner, Hooks{Follows: func(leader raft.ServerID, term uint64) (uint64, bool) { return 12, leader == "y" && term == 7 }})
		defer tr.Close()
		tr.SetHeartbeatHandler(func(raft.RPC) {})
		beat := func(from string, term uint64) chan raft.RPCResponse {
			answer := make(chan raft.RPCResponse, 1)
			go inner.heartbeat(raft.RPC{Command: &raft.AppendEntriesRequest{RPCHeader: header(from), Term: term}, RespChan: answer})
			synctest.Wait()
			return answer
		}
		for range 3 {
			answer := beat("y", 7)
			if len(answer) == 0 {
				t.Fatal("the leader is not answered")
			}
			if r := (<-answer).Response.(*raft.AppendEntriesResponse); !r.Success || r.Term != 7 || r.LastLog != 12 {
				t.Errorf("the leader is answered %+v", r)
			}
		}
		if later := beat("z", 8); len(later) != 0 {
			t.Error("a leader of another term is answered without raft")
		}
		terms := map[uint64]int{}
		for range 3 { // raft is back: one heartbeat is on its way to it, one waits behind that
			terms[(<-tr.Consumer()).Command.(*raft.AppendEntriesRequest).Term]++
		}
		if terms[7] != 2 || terms[8] != 1 {
			t.Errorf("raft gets heartbeats of terms %v", terms)
		}
	})
}

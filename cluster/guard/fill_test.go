package guard

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/testing/faketime"
)

// fillFixture simulates the leader of term 3 and its log.
type fillFixture struct {
	*recorder
	log           []*raft.Log
	last          uint64 // raft's last index
	reads         int
	termEndsAfter int // number of reads, or 0 if the term never ends
}

// transport returns a Transport that reads the fixture's log and sends to its recorder.
func (f *fillFixture) transport(t *testing.T) *Transport {
	tr := NewTransport(f.recorder, Hooks{
		Leads: func(term uint64) (uint64, bool) {
			return f.last, term == 3 && (f.termEndsAfter == 0 || f.reads < f.termEndsAfter)
		},
		Log: func(index uint64, out *raft.Log) error {
			f.reads++
			i := slices.IndexFunc(f.log, func(l *raft.Log) bool { return l.Index == index })
			if i < 0 {
				return raft.ErrLogNotFound
			}
			*out = *f.log[i]
			return nil
		},
	})
	t.Cleanup(func() { tr.Close() })
	return tr
}

// request returns a request with the first n entries of the log.
func (f *fillFixture) request(n int) *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: f.log[0].Index - 1, PrevLogTerm: 2, Entries: slices.Clone(f.log[:n]), LeaderCommitIndex: 1}
}

// TestFill checks how many entries the Transport adds to a request from raft. Each case gives the
// log, raft's last index, the number of entries before and after filling, and the expected number
// of log reads.
func TestFill(t *testing.T) {
	sized := func(sizes ...int) []*raft.Log {
		logs := entries("e", 3, 6, 5+uint64(len(sizes)))
		for i, size := range sizes {
			logs[i].Data, logs[i].Extensions = bytes.Repeat([]byte{'x'}, size), nil
		}
		noError(t, logstore.AddChecksums(logs))
		return logs
	}
	for name, c := range map[string]struct {
		log         []*raft.Log
		last        uint64
		raft, after int // entries in the request before and after filling
		reads       int
	}{
		"limited by entry count":        {entries("e", 3, 6, 5+2*maxFillEntries), 1 << 20, 1, maxFillEntries, maxFillEntries - 1},
		"limited by raft's last index":  {entries("e", 3, 6, 50), 20, 1, 15, 14},
		"limited by the end of the log": {entries("e", 3, 6, 50), 60, 1, 45, 45},
		"empty request":                 {entries("e", 3, 6, 50), 50, 0, 0, 0},
		"limited by bytes":              {sized(maxFillBytes/4, maxFillBytes/4, maxFillBytes/4, maxFillBytes/4, 1), 10, 1, 4, 3},
		"next entry is too large":       {sized(1, maxFillBytes, 1), 8, 1, 1, 1},
		"request is already full":       {sized(maxFillBytes, 1, 1), 8, 1, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			f := &fillFixture{recorder: newRecorder(), log: c.log, last: c.last}
			req := f.request(c.raft)
			noError(t, f.transport(t).AppendEntries("y", "y", req, &raft.AppendEntriesResponse{}))
			if len(f.sent) != 1 || len(f.sent[0].Entries) != c.after || f.reads != c.reads {
				t.Fatalf("sent %d requests, want 1; the first has %d entries, want %d; read the log %d times, want %d", len(f.sent), len(f.sent[0].Entries), c.after, f.reads, c.reads)
			}
			if len(req.Entries) != c.after {
				t.Errorf("raft's request has %d entries, but %d were sent", len(req.Entries), c.after)
			}
			noError(t, verifyAppend(&f.sent[0]))
		})
	}
}

// TestNoRequestIsSentAfterItsTerm checks that a request is dropped if the term ends while its
// entries are read, because they may come from another leader's log.
func TestNoRequestIsSentAfterItsTerm(t *testing.T) {
	f := &fillFixture{recorder: newRecorder(), log: entries("e", 3, 6, 20), last: 20, termEndsAfter: 5}
	req := f.request(1)
	if err := f.transport(t).AppendEntries("y", "y", req, &raft.AppendEntriesResponse{}); err == nil || len(f.sent) != 0 || len(req.Entries) != 1 {
		t.Errorf("AppendEntries() = %v, sent %d requests and left %d entries in raft's request; want an error, 0 and 1", err, len(f.sent), len(req.Entries))
	}
	f.termEndsAfter = 0
	if err := f.transport(t).AppendEntries("y", "y", &raft.AppendEntriesRequest{Term: 2, PrevLogEntry: 5}, &raft.AppendEntriesResponse{}); err == nil {
		t.Error("a request of an earlier term was sent")
	}
	// A heartbeat is sent even if its term has ended.
	noError(t, f.transport(t).AppendEntries("y", "y", &raft.AppendEntriesRequest{Term: 2}, &raft.AppendEntriesResponse{}))
}

// lossyTransport can drop the requests to one server. It records the number of entries in each
// request that it delivers to that server.
type lossyTransport struct {
	Inner
	to       raft.ServerID
	dropping atomic.Bool

	mu    sync.Mutex // guards sizes
	sizes []int
}

func (c *lossyTransport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if id == c.to && c.dropping.Load() {
		return errors.New("lost")
	}
	if n := len(args.Entries); id == c.to && n > 0 {
		c.mu.Lock()
		c.sizes = append(c.sizes, n)
		c.mu.Unlock()
	}
	return c.Inner.AppendEntries(id, target, args, resp)
}

// TestCatchUpInFewRequests checks that a lagging follower receives the missed entries in a few
// large requests. It also checks that raft continues after the added entries, and does not send
// them again.
func TestCatchUpInFewRequests(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		const missed = 4 * maxFillEntries
		nodes := newTestCluster(t)
		started, links := map[raft.ServerID]*atomic.Pointer[raft.Raft]{}, map[raft.ServerID]*lossyTransport{}
		for _, n := range nodes {
			r := &atomic.Pointer[raft.Raft]{}
			started[n.id], links[n.id] = r, &lossyTransport{Inner: n.trans.(*raft.InmemTransport), to: "z"}
			n.trans = NewTransport(links[n.id], Hooks{
				Leads: func(term uint64) (uint64, bool) {
					r := r.Load()
					if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
						return 0, false
					}
					return r.LastIndex(), true
				},
				// Without this hook, heartbeats wait behind large requests and the leader steps
				// down.
				Follows: func(leader raft.ServerID, term uint64) (uint64, bool) {
					r := r.Load()
					if r == nil {
						return 0, false
					}
					_, now := r.LeaderWithID()
					return r.LastIndex(), now == leader && r.CurrentTerm() == term
				},
				Log: n.logs.GetLog,
			})
		}
		straggler := nodes[2]
		// The straggler must never become the leader.
		straggler.config.HeartbeatTimeout, straggler.config.ElectionTimeout = time.Hour, time.Hour
		nodes.start(t)
		for _, n := range nodes {
			started[n.id].Store(n.raft)
		}
		leader := nodes.awaitLeader(t, nil)
		link := links[leader.id]
		await(t, "the straggler to have the initial entries", func() bool { return straggler.raft.LastIndex() == leader.raft.LastIndex() })
		link.dropping.Store(true)
		var last raft.ApplyFuture
		for range missed {
			last = leader.raft.Apply([]byte("e"), 0)
		}
		noError(t, last.Error())
		link.dropping.Store(false)
		await(t, "the straggler to catch up", func() bool { return straggler.raft.LastIndex() == leader.raft.LastIndex() })

		link.mu.Lock()
		defer link.mu.Unlock()
		sent := 0
		for _, n := range link.sizes {
			sent += n
		}
		if len(link.sizes) > 40 || sent > missed+100 {
			t.Errorf("sent %d entries in %d requests, want about %d entries in at most 40 requests", sent, len(link.sizes), missed)
		}
	})
}

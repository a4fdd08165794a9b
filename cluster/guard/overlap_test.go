package guard

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/testing/faketime"
)

// blockedLog is a log store with entries 1 to 7 of term 3, on a disk that blocks further writes
// until finish is called. It must be used inside a synctest bubble.
type blockedLog struct {
	*logstore.Store
	result chan error
	fatal  atomic.Bool
}

// blockedDisk blocks each write after entry 7 until it receives the write's outcome from result.
type blockedDisk struct {
	*raft.InmemStore
	result chan error
}

func (d blockedDisk) StoreLogs(logs []*raft.Log) error {
	if logs[0].Index > 7 {
		if err := <-d.result; err != nil {
			return err
		}
	}
	return d.InmemStore.StoreLogs(logs)
}

func newBlockedLog(t *testing.T, needsFollower bool, cacheBytes int64) *blockedLog {
	b := &blockedLog{result: make(chan error)}
	cfg := storeConfig(t, blockedDisk{raft.NewInmemStore(), b.result}, t.TempDir())
	cfg.CacheBytes, cfg.Fatal = cacheBytes, func(error) { b.fatal.Store(true) }
	cfg.NeedsFollower = func() bool { return needsFollower }
	store, err := logstore.Open(cfg)
	noError(t, err)
	b.Store = store
	t.Cleanup(func() {
		close(b.result)
		noError(t, b.Close())
	})
	noError(t, b.StoreLogs(entries("e", 3, 1, 7)))
	return b
}

// finish completes the blocked write with the result err.
func (b *blockedLog) finish(err error) {
	b.result <- err
	synctest.Wait()
}

// newCommand returns a command of term 3 without a checksum, as raft creates it on the leader.
func newCommand(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 3, Type: raft.LogCommand, Data: []byte("new")}
}

// asyncCall is a function call that runs in the background.
type asyncCall struct {
	returned atomic.Bool
	err      error
}

// startCall runs f in the background, and returns once f has returned or is blocked.
func startCall(f func() error) *asyncCall {
	c := new(asyncCall)
	go func() {
		c.err = f()
		c.returned.Store(true)
	}()
	synctest.Wait()
	return c
}

// scriptedTransport is a connection to a follower that records a description of each request, and
// lets the test decide the response.
type scriptedTransport struct {
	*recorder
	accept      func(req *raft.AppendEntriesRequest) bool
	unsupported bool // Hooks.Send refuses, so requests use the inner transport

	mu       sync.Mutex
	requests []string
}

// send implements Hooks.Send.
func (w *scriptedTransport) send(_ raft.ServerID,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse, notice Notice,
) error {
	if w.unsupported {
		return ErrUnsupported
	}
	w.record(req)
	if notice != nil {
		w.record(notice())
	}
	resp.Success = w.accept == nil || w.accept(req)
	return nil
}

func (w *scriptedTransport) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	w.record(req)
	resp.Success = w.accept == nil || w.accept(req)
	return nil
}

func (w *scriptedTransport) record(req *raft.AppendEntriesRequest) {
	if req == nil {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.requests = append(w.requests, fmt.Sprintf("%d entries after %d, commit %d", len(req.Entries), req.PrevLogEntry, req.LeaderCommitIndex))
}

// expect checks the descriptions of the requests that have been sent so far.
func (w *scriptedTransport) expect(t *testing.T, want ...string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.requests, want) {
		t.Errorf("sent %q, want %q", w.requests, want)
	}
}

// These are scriptedTransport's descriptions of the request with entry 8, and of the commit notice,
// an empty request that announces that entry 8 is committed.
const (
	entryRequest  = "1 entries after 7, commit 7"
	noticeRequest = "0 entries after 8, commit 8"
)

// replicate stores entry 8 as the leader, and starts to send it as raft would.
func replicate(t *testing.T, log *blockedLog, w *scriptedTransport, formsQuorum bool) *asyncCall {
	return storeAndSend(t, log, newLeaderTransport(t, log, w, func() bool { return formsQuorum }), 8)
}

// newLeaderTransport returns the Transport of a leader whose log is log. It is closed when the test
// ends.
func newLeaderTransport(t *testing.T, log *blockedLog, w *scriptedTransport, formsQuorum func() bool) *Transport {
	w.recorder = newRecorder()
	completes := func(raft.ServerID, uint64) bool { return formsQuorum() }
	tr := NewTransport(w, Hooks{Durability: log, Send: w.send, Completes: completes})
	t.Cleanup(func() { noError(t, tr.Close()) })
	return tr
}

// storeAndSend starts to write a new command to the leader's log, and to send it to a follower.
func storeAndSend(t *testing.T, log *blockedLog, tr *Transport, index uint64) *asyncCall {
	entry := newCommand(index)
	noError(t, log.StoreLog(entry))
	req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: index - 1, PrevLogTerm: 3, Entries: []*raft.Log{entry}, LeaderCommitIndex: index - 1}
	return startCall(func() error { return tr.AppendEntries("y", "y", req, new(raft.AppendEntriesResponse)) })
}

func TestResponseWaitsForTheLeadersFsync(t *testing.T) {
	for _, formsQuorum := range []bool{false, true} {
		for _, result := range []error{nil, errors.New("I/O error")} {
			faketime.Test(t, func(t *testing.T) {
				log, w := newBlockedLog(t, true, 1<<20), new(scriptedTransport)
				send := replicate(t, log, w, formsQuorum)
				if send.returned.Load() {
					t.Fatal("raft got the follower's response before the leader's copy was durable")
				}
				log.finish(result)
				if !send.returned.Load() || !errors.Is(send.err, result) || log.fatal.Load() != (result != nil) {
					t.Errorf("after an fsync that returned %v, request error = %v and fatal = %v; want the request to return the same error, and a failure to be fatal", result, send.err, log.fatal.Load())
				}
			})
		}
	}
}

func TestEarlyCommitWaitsForTheLeadersFsync(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		followerDone := make(chan struct{})
		defer close(followerDone)
		log := newBlockedLog(t, true, 1<<20)
		w := &scriptedTransport{accept: func(*raft.AppendEntriesRequest) bool { <-followerDone; return true }}
		replicate(t, log, w, true)
		w.expect(t, entryRequest)
		log.finish(nil)
		w.expect(t, entryRequest, noticeRequest) // while the follower is still writing
	})
	faketime.Test(t, func(t *testing.T) {
		log, w := newBlockedLog(t, true, 1<<20), new(scriptedTransport)
		replicate(t, log, w, true)
		log.finish(errors.New("I/O error"))
		w.expect(t, entryRequest)
	})
}

// TestOldFollowerGetsItsNoticeAsARequest also checks that both the notice and the follower's
// response wait for the leader's fsync.
func TestOldFollowerGetsItsNoticeAsARequest(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		log, w := newBlockedLog(t, true, 1<<20), &scriptedTransport{unsupported: true}
		send := replicate(t, log, w, true)
		if send.returned.Load() {
			t.Error("raft got the follower's response before the leader's copy was durable")
		}
		w.expect(t, entryRequest)
		log.finish(nil)
		w.expect(t, entryRequest, noticeRequest)
		if !send.returned.Load() || send.err != nil {
			t.Errorf("raft did not get the follower's response after the fsync (error: %v)", send.err)
		}
	})
}

func TestNoNoticeIsSentNeedlessly(t *testing.T) {
	reject := func(*raft.AppendEntriesRequest) bool { return false }
	for name, test := range map[string]struct {
		w    *scriptedTransport
		want []string
	}{
		"the notice has followed its request": {&scriptedTransport{}, []string{entryRequest, noticeRequest}},
		"an old follower rejects the entry":   {&scriptedTransport{unsupported: true, accept: reject}, []string{entryRequest}},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				log := newBlockedLog(t, true, 1<<20)
				replicate(t, log, test.w, true)
				log.finish(nil)
				test.w.expect(t, test.want...)
			})
		})
	}
}

// TestRequestIsRepeatedAfterABrokenConnection covers a follower that has closed the connection, as
// an old version does when it receives a notice.
func TestRequestIsRepeatedAfterABrokenConnection(t *testing.T) {
	results := []error{io.EOF, syscall.ECONNRESET, nil}
	send := func(raft.ServerID, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse, Notice) error {
		err := results[0]
		results = results[1:]
		return err
	}
	tr := NewTransport(newRecorder(), Hooks{Send: send})
	defer tr.Close()
	req := &raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 7, PrevLogTerm: 3}
	noError(t, tr.AppendEntries("y", "y", req, new(raft.AppendEntriesResponse)))
	if len(results) > 0 {
		t.Errorf("%d attempts were not made", len(results))
	}
}

func TestAppendReturnsAResponseOrAnError(t *testing.T) {
	accepted, failure := &raft.AppendEntriesResponse{Success: true}, errors.New("I/O error")
	for name, test := range map[string]struct {
		fromRaft raft.RPCResponse
		resp     *raft.AppendEntriesResponse
		err      error
	}{
		"a response": {raft.RPCResponse{Response: accepted}, accepted, nil},
		"an error":   {raft.RPCResponse{Error: failure}, nil, failure},
		"neither":    {raft.RPCResponse{}, nil, raft.ErrTransportShutdown},
	} {
		tr := NewTransport(newRecorder(), Hooks{})
		go func() {
			rpc := <-tr.Consumer()
			rpc.RespChan <- test.fromRaft
		}()
		resp, err := tr.Append(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 8, PrevLogTerm: 3})
		if resp != test.resp || !errors.Is(err, test.err) {
			t.Errorf("%s: Append() = %+v, %v; want %+v, %v", name, resp, err, test.resp, test.err)
		}
		noError(t, tr.Close())
	}
}

// TestNotifyDoesNotWaitForRaft checks that a notice reaches raft with a clamped commit index, and
// that its receiver can go on before raft has responded.
func TestNotifyDoesNotWaitForRaft(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		tr := NewTransport(newRecorder(), Hooks{})
		defer tr.Close()
		notify := startCall(func() error {
			tr.Notify(&raft.AppendEntriesRequest{Term: 3, PrevLogEntry: 8, PrevLogTerm: 3, LeaderCommitIndex: 9})
			return nil
		})
		rpc := <-tr.Consumer()
		synctest.Wait()
		if !notify.returned.Load() {
			t.Error("Notify waited for raft's response")
		}
		if got := rpc.Command.(*raft.AppendEntriesRequest).LeaderCommitIndex; got != 8 {
			t.Errorf("raft received the commit index %d, want 8", got)
		}
		rpc.Respond(new(raft.AppendEntriesResponse), nil) // must not block
	})
}

func TestFormerLeaderAcknowledgesOnlyWhatIsDurable(t *testing.T) {
	for name, c := range map[string]struct {
		request any
		waits   bool
	}{
		"a request that repeats the entry":   {&raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 7, PrevLogTerm: 3, Entries: entries("e", 3, 8, 8)}, true},
		"an empty request after the entry":   {&raft.AppendEntriesRequest{Term: 4, PrevLogEntry: 8, PrevLogTerm: 3}, true},
		"a snapshot that includes the entry": {&raft.InstallSnapshotRequest{Term: 4, LastLogIndex: 8, LastLogTerm: 3}, true},
		"a heartbeat":                        {&raft.AppendEntriesRequest{Term: 4}, false},
	} {
		faketime.Test(t, func(t *testing.T) {
			log, inner := newBlockedLog(t, true, 1<<20), newRecorder()
			tr := NewTransport(inner, Hooks{Durability: log})
			defer tr.Close()
			noError(t, log.StoreLog(newCommand(8)))
			inner.consumer <- raft.RPC{Command: c.request, Reader: strings.NewReader(""), RespChan: make(chan raft.RPCResponse, 1)}
			take := startCall(func() error { <-tr.Consumer(); return nil })
			if take.returned.Load() == c.waits {
				t.Errorf("%s: reached raft before the fsync = %v, want %v", name, c.waits, !c.waits)
			}
			log.finish(nil)
			if !take.returned.Load() {
				t.Errorf("%s did not reach raft after the fsync", name)
			}
		})
	}
}

func TestNoNoticeAfterTheTermHasEnded(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var deposed atomic.Bool
		log, w := newBlockedLog(t, true, 1<<20), new(scriptedTransport)
		storeAndSend(t, log, newLeaderTransport(t, log, w, func() bool { return !deposed.Load() }), 8)
		deposed.Store(true)
		log.finish(nil)
		w.expect(t, entryRequest)
	})
}

package guard

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// The tests of this file are about the libraries alone, without our wrappers: each is something that we build upon and that no interface of theirs promises. One that fails after an
// upgrade says what has to be thought through again; its comment says where. docs/design/dependencies.md has the versions.

// toldStable tells of each term before it is written.
type toldStable struct {
	raft.StableStore
	term func(uint64)
}

func (s toldStable) SetUint64(key []byte, v uint64) error {
	if string(key) == "CurrentTerm" {
		s.term(v)
	}
	return s.StableStore.SetUint64(key, v)
}

// TestLibraryForgetsItsLeaderBeforeATerm: what leads a term, and whom a node follows in it, is read between two looks at the term (cluster/instance.go).
func TestLibraryForgetsItsLeaderBeforeATerm(t *testing.T) {
	for _, role := range []string{"a follower", "a leader"} {
		t.Run(role, func(t *testing.T) {
			f := newFollower(t, plain)
			terms := 0
			f.stable = toldStable{f.stable, func(term uint64) {
				if f.raft == nil {
					return // it is starting
				}
				terms++
				if _, leader := f.raft.LeaderWithID(); leader != "" || f.raft.State() == raft.Leader {
					t.Errorf("%v of %q when term %d is written", f.raft.State(), leader, term)
				}
			}}
			f.bootstrap(t)
			f.boot(t)
			f.mustAppend(t, 2, 1, 1, 1, entries("c", 2, 2, 2)...)
			if role == "a leader" {
				var resp raft.TimeoutNowResponse
				f.grantVotes(t)
				noError(t, f.puppet.TimeoutNow(f.id, f.addr, &raft.TimeoutNowRequest{RPCHeader: header("y")}, &resp))
				await(t, "its election", func() bool { return f.raft.State() == raft.Leader })
			}
			f.append(t, 9, 2, 2, 1)
			if f.raft.CurrentTerm() != 9 || terms == 0 {
				t.Errorf("it is in term %d, and was told of %d", f.raft.CurrentTerm(), terms)
			}
		})
	}
}

// grantVotes has a peer vote for the node, and take what it sends.
func (f *follower) grantVotes(t *testing.T) {
	_, peer := raft.NewInmemTransport("y")
	f.trans.(*raft.InmemTransport).Connect("y", peer)
	ended := make(chan struct{})
	go func() {
		for {
			select {
			case rpc := <-peer.Consumer():
				switch req := rpc.Command.(type) {
				case *raft.RequestVoteRequest:
					rpc.Respond(&raft.RequestVoteResponse{RPCHeader: header("y"), Term: req.Term, Granted: true}, nil)
				case *raft.AppendEntriesRequest:
					rpc.Respond(&raft.AppendEntriesResponse{RPCHeader: header("y"), Term: req.Term, Success: true}, nil)
				default:
					rpc.Respond(nil, errors.New("not expected"))
				}
			case <-ended:
				return
			}
		}
	}()
	t.Cleanup(func() { close(ended) })
}

// TestLibraryFoundsInTermOne, and elects in a later one: a node that was killed between the two writes founds again (cluster/storage/founding.go).
func TestLibraryFoundsInTermOne(t *testing.T) {
	n := newNode("x")
	var writes []string
	n.stable = toldStable{n.stable, func(term uint64) { writes = append(writes, fmt.Sprint("term ", term)) }}
	n.logs = toldLogs{n.logs, func(l *raft.Log) { writes = append(writes, fmt.Sprintf("entry %d of %d", l.Index, l.Term)) }}
	_, n.trans = raft.NewInmemTransport("x")
	n.start(t)
	defer n.stop()
	conf := raft.Configuration{Servers: []raft.Server{{ID: "x", Address: "x"}}}
	noError(t, n.raft.BootstrapCluster(conf).Error())
	await(t, "its election", func() bool { return n.raft.State() == raft.Leader })
	noError(t, n.raft.Barrier(0).Error())
	n.stop()
	founded, entry, elected := slices.Index(writes, "term 1"), slices.Index(writes, "entry 1 of 1"), slices.Index(writes, "term 2")
	if founded < 0 || entry < founded || elected < entry {
		t.Errorf("written were %v", writes)
	}
}

type toldLogs struct {
	raft.LogStore
	entry func(*raft.Log)
}

func (s toldLogs) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }
func (s toldLogs) StoreLogs(logs []*raft.Log) error {
	for _, l := range logs {
		s.entry(l)
	}
	return s.LogStore.StoreLogs(logs)
}

// TestLibraryStoresFirst: a leader's log ends with what it has stored, and a follower commits what a request brings only once it has stored it (earlycommit.go).
func TestLibraryStoresFirst(t *testing.T) {
	f := newFollower(t, plain)
	f.bootstrap(t)
	var commands atomic.Int32
	f.logs = toldLogs{f.logs, func(l *raft.Log) {
		if last, commit := f.raft.LastIndex(), f.raft.CommitIndex(); last >= l.Index || commit >= l.Index {
			t.Errorf("entry %d is not stored yet; the log ends at %d, and %d is committed", l.Index, last, commit)
		}
		if l.Type == raft.LogCommand {
			commands.Add(1)
		}
	}}
	f.boot(t)
	f.mustAppend(t, 2, 1, 1, 2, entries("c", 2, 2, 2)...)
	f.mustAppend(t, 3, 2, 2, 2, entries("c", 3, 3, 3)...)
	if f.append(t, 2, 2, 2, 3, entries("late", 2, 3, 3)...) || f.append(t, 3, 3, 2, 4, entries("other", 3, 4, 4)...) || f.raft.CommitIndex() != 2 {
		t.Errorf("%d is committed after requests that must be refused", f.raft.CommitIndex())
	}
	f.grantVotes(t)
	noError(t, f.puppet.TimeoutNow(f.id, f.addr, &raft.TimeoutNowRequest{RPCHeader: header("y")}, &raft.TimeoutNowResponse{}))
	await(t, "its election", func() bool { return f.raft.State() == raft.Leader })
	noError(t, f.raft.Apply([]byte("own"), 0).Error())
	if commands.Load() != 3 {
		t.Errorf("%d commands were stored", commands.Load())
	}
}

// TestLibraryTakesQuestions: a request that has an entry of the log as its previous one, and none of its own, asks whether a follower has that entry, and changes no log
// (cluster/transfer.go, cluster/commitnotice.go).
func TestLibraryTakesQuestions(t *testing.T) {
	f := newFollower(t, plain)
	f.bootstrap(t)
	f.boot(t)
	f.mustAppend(t, 2, 1, 1, 1, entries("c", 2, 2, 5)...)
	for _, q := range []struct {
		term, index, indexTerm uint64
		want                   bool
	}{{2, 3, 2, true}, {2, 5, 2, true}, {2, 6, 2, false}, {2, 3, 1, false}, {1, 3, 2, false}} {
		if got := f.append(t, q.term, q.index, q.indexTerm, 0); got != q.want {
			t.Errorf("%+v: %v", q, got)
		}
		if last := f.raft.LastIndex(); last != 5 {
			t.Fatalf("%+v: the log ends at %d", q, last)
		}
	}
}

// TestLibraryRefusesWhereItDoesNotLead: a reign may begin in the moment in which raft stops leading, and must not wait for ever (cluster/reign.go).
func TestLibraryRefusesWhereItDoesNotLead(t *testing.T) {
	f := newFollower(t, plain)
	f.bootstrap(t)
	f.boot(t)
	for what, future := range map[string]raft.Future{"apply": f.raft.Apply([]byte("c"), 0), "barrier": f.raft.Barrier(0)} {
		if err := future.Error(); !errors.Is(err, raft.ErrNotLeader) {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// dirtyFiles is a file system that knows which files have something that was not fsynced.
type dirtyFiles struct {
	types.VFS
	mu    sync.Mutex // guards what follows
	made  []string   // in order
	dirty map[string]bool
}

func (d *dirtyFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	f, err := d.VFS.Create(dir, name, size)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.made = append(d.made, name)
	return dirtyFile{f, name, d}, err
}

func (d *dirtyFiles) note(name string, dirty bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.dirty[name] = dirty
}

type dirtyFile struct {
	types.WritableFile
	name string
	on   *dirtyFiles
}

func (f dirtyFile) WriteAt(b []byte, at int64) (int, error) {
	f.on.note(f.name, true)
	return f.WritableFile.WriteAt(b, at)
}

func (f dirtyFile) Sync() error {
	f.on.note(f.name, false)
	return f.WritableFile.Sync()
}

// TestLibrarySyncsSealedSegments: a process that ends leaves nothing in the kernel's memory alone but of the last two segments, which are the last ones by their names too
// (cluster/datadir/reread.go).
func TestLibrarySyncsSealedSegments(t *testing.T) {
	dir := t.TempDir()
	files := &dirtyFiles{VFS: fs.New(), dirty: map[string]bool{}}
	w, err := wal.Open(dir, wal.WithSegmentFiler(segment.NewFiler(dir, files)), wal.WithSegmentSize(64<<10), wal.WithLogger(hclog.NewNullLogger()))
	noError(t, err)
	defer w.Close()
	for i := uint64(1); i <= 200; i++ {
		noError(t, w.StoreLog(&raft.Log{Index: i, Term: 1, Data: []byte(strings.Repeat("x", 4<<10))}))
		files.mu.Lock()
		for _, name := range files.made[:max(0, len(files.made)-2)] {
			if files.dirty[name] {
				t.Errorf("at entry %d of %d segments %s is not on the disk", i, len(files.made), name)
			}
		}
		files.mu.Unlock()
	}
	if len(files.made) < 5 || !slices.IsSorted(files.made) {
		t.Errorf("the segments were %v", files.made)
	}
}

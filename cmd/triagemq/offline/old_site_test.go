package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestTheReplayPassesTheForkIfItCan(t *testing.T) {
	for _, c := range []struct{ firstEntry, shared, want uint64 }{
		{firstEntry: 50, shared: 250, want: 200},
		{firstEntry: 50, shared: 150, want: 100},
		{firstEntry: 120, shared: 150, want: 200}, // The log does not continue the older snapshot.
		{firstEntry: 0, shared: 150, want: 200},   // The log is empty.
		{firstEntry: 50, shared: 80, want: 200},
		{firstEntry: 1, shared: 80, want: 0},
	} {
		folder := &inspect.Folder{Snapshots: []inspect.Snapshot{{Index: 200}, {Index: 100}}}
		folder.Log.First = c.firstEntry
		var got uint64
		if s := chooseSnapshot(folder, c.shared); s != nil {
			got = s.Index
		}
		if got != c.want {
			t.Errorf("%+v: chose the snapshot at %d", c, got)
		}
	}
}

func TestALaterTermIsNotShared(t *testing.T) {
	folder := &inspect.Folder{Path: t.TempDir(), Snapshots: []inspect.Snapshot{{Index: 90, Term: 3}}}
	if got := lastSharedIndex(folder, replicated.Fork{Index: 100, Term: 2}); got != 89 {
		t.Errorf("the last shared entry is %d, want 89", got)
	}
}

func TestTheForkIsDisputedWithoutAnEntryOfItsTerm(t *testing.T) {
	for _, c := range []struct {
		snapshot inspect.Snapshot
		lastTerm uint64
		want     bool
	}{
		{inspect.Snapshot{Index: 200, Term: 3}, 3, true},
		{inspect.Snapshot{Index: 99, Term: 2}, 3, true},
		{inspect.Snapshot{Index: 100, Term: 2}, 3, false},
		{inspect.Snapshot{Index: 99, Term: 2}, 2, false},
	} {
		folder := &inspect.Folder{Path: t.TempDir(), Snapshots: []inspect.Snapshot{c.snapshot}}
		folder.Last.Term = c.lastTerm
		if got := isDisputed(folder, replicated.Fork{Index: 100, Term: 2}, 100); got != c.want {
			t.Errorf("%+v: isDisputed() = %t", c, got)
		}
	}
}

// oldLog describes a log without a snapshot.
type oldLog struct {
	first    uint64
	terms    []uint64          // of each entry
	commands map[uint64][]byte // by index; the other entries are no-ops
	corrupt  uint64            // the index of an entry that does not match its checksum, or 0
}

func (l oldLog) write(t *testing.T) *inspect.Folder {
	folder := &inspect.Folder{Path: t.TempDir()}
	folder.Log.First = l.first
	var logs []*raft.Log
	for i, term := range l.terms {
		entry := &raft.Log{Index: l.first + uint64(i), Term: term, Type: raft.LogNoop}
		if data, ok := l.commands[entry.Index]; ok {
			entry.Type, entry.Data = raft.LogCommand, data
		}
		logs = append(logs, entry)
		folder.Last = inspect.EntryID{Index: entry.Index, Term: term}
	}
	check(t, logstore.AddChecksums(logs))
	if l.corrupt != 0 {
		logs[l.corrupt-l.first].Extensions[1] ^= 1
	}
	dir := filepath.Join(folder.Path, "log")
	check(t, os.Mkdir(dir, 0o700))
	store := must(raftboltdb.New(raftboltdb.Options{Path: filepath.Join(dir, "log.bolt"), NoSync: true}))(t)
	check(t, store.StoreLogs(logs))
	check(t, store.Close())
	return folder
}

func TestTheReplayReportsALogThatEndsEarly(t *testing.T) {
	fork := replicated.Fork{Index: 3, Term: 2}
	for _, c := range []struct {
		name         string
		log          oldLog
		shared, last uint64
		disputed     bool
		endsEarly    string
	}{
		{"a complete log", oldLog{first: 1, terms: []uint64{1, 2, 2, 2, 3}}, 3, 5, false, "<nil>"},
		{"a log that ends at the fork", oldLog{first: 1, terms: []uint64{1, 2, 2}}, 3, 3, false, "<nil>"},
		{"a leader that replaced the fork's entry", oldLog{first: 1, terms: []uint64{1, 2, 3, 3}}, 2, 4, false, "<nil>"},
		{"a leader that replaced the fork's term", oldLog{first: 1, terms: []uint64{1, 3, 3, 3}}, 1, 4, true, "<nil>"},
		{"a short log", oldLog{first: 1, terms: []uint64{1, 2}}, 3, 2, false, "before the promotion"},
		{"a missing entry", oldLog{first: 2, terms: []uint64{2, 2, 2}}, 3, 0, false, "entry 1 is missing"},
		{"a corrupt entry", oldLog{first: 1, terms: []uint64{1, 2, 2, 2, 2}, corrupt: 4}, 3, 3, false, "checksum"},
		{"entries of an earlier leader", oldLog{first: 1, terms: []uint64{1, 1, 1, 1}}, 3, 3, false, "never committed"},
	} {
		folder := c.log.write(t)
		old := must(loadOldFolder(t.Context(), folder, fork, nil, io.Discard))(t)
		if old.Shared != c.shared {
			t.Errorf("%s: the last shared entry is %d, want %d", c.name, old.Shared, c.shared)
		}
		if old.last.Index != c.last {
			t.Errorf("%s: the replay ends at entry %d, want %d", c.name, old.last.Index, c.last)
		}
		if got := isDisputed(folder, fork, c.shared); got != c.disputed {
			t.Errorf("%s: isDisputed() = %t", c.name, got)
		}
		if !strings.Contains(fmt.Sprint(old.endsEarly), c.endsEarly) {
			t.Errorf("%s: endsEarly = %v, want %q", c.name, old.endsEarly, c.endsEarly)
		}
		old.close()
	}
}

func TestAnInterruptEndsTheReplay(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	folder := oldLog{first: 1, terms: []uint64{1}, commands: map[uint64][]byte{1: entries()[0]}}.write(t)
	_, err := loadOldFolder(ctx, folder, replicated.Fork{Index: 1, Term: 1}, nil, io.Discard)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v, want %v", err, context.Canceled)
	}
}

func TestOnlyACompleteLogRulesOutMoves(t *testing.T) {
	get := (&command.Get{Ref: testChannel, Queue: "jobs"}).Append(nil)
	endingWith := func(c command.Command) []byte {
		last := command.AppendBatch(nil, node1, 2, c.Append(get[:len(get):len(get)]))
		return command.AppendEntry(nil, 1000, [][]byte{command.AppendBatch(nil, node1, 1, get), last})
	}
	harmless := endingWith(&command.Get{Ref: testChannel, Queue: "jobs"})
	log := oldLog{first: 2, terms: []uint64{1, 1, 1, 1, 1, 1, 1, 1, 1, 1}, corrupt: 9, commands: map[uint64][]byte{
		3: harmless,
		4: endingWith(&command.MoveMessages{Ref: testChannel, Queue: "jobs"}),
		5: endingWith(&command.StepMove{Ref: testChannel, Queue: "jobs"}),
		6: endingWith(&command.ReplayEdited{Ref: testChannel, Queue: "jobs"}),
		7: harmless[:len(harmless)-1],
		8: harmless[:1],
	}}
	dir := log.write(t).Path
	for _, c := range []struct {
		name        string
		first, last uint64
		want        bool
	}{
		{"other commands", 2, 3, true},
		{"a compacted entry", 1, 3, false},
		{"a move", 4, 4, false},
		{"a step of a move", 5, 5, false},
		{"an edit", 6, 6, false},
		{"a truncated item", 7, 7, false},
		{"a truncated entry", 8, 8, false},
		{"a corrupt entry", 9, 11, false},
		{"the end of the log", 10, 12, false},
	} {
		if got := hasNoMoves(dir, c.first, c.last); got != c.want {
			t.Errorf("%s: hasNoMoves() = %t", c.name, got)
		}
	}
}

package guard

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"
)

// copyingStore keeps no reference to data, like the stores on files.
type copyingStore struct{ monotonicStore }

func (s copyingStore) StoreLogs(logs []*raft.Log) error {
	for _, l := range logs {
		kept := *l
		kept.Data = bytes.Clone(l.Data)[:len(l.Data):len(l.Data)]
		if err := s.StoreLog(&kept); err != nil {
			return err
		}
	}
	return nil
}

// reusing is a log whose entries lie in buffers, and are filled with a byte that tells their index and term.
type reusing struct {
	*LogStore
	t                   *testing.T
	term, last, applied uint64
	fresh               map[*byte]bool // all memory that was lent
}

func newReusing(t *testing.T, dir string) *reusing {
	r := &reusing{t: t, term: 1, fresh: map[*byte]bool{}}
	cfg := storeConfig(t, copyingStore{monotonicStore{raft.NewInmemStore()}}, dir)
	cfg.CacheBytes, cfg.Applied = 8*bufferStep, func() uint64 { return r.applied }
	var err error
	r.LogStore, err = OpenLogStore(cfg)
	noError(t, err)
	return r
}

func letterOf(l *raft.Log) []byte { return []byte{byte(l.Index + 101*l.Term)} }

func intact(l *raft.Log) bool { return bytes.Count(l.Data, letterOf(l)) == len(l.Data) }

func (r *reusing) propose(size int) *raft.Log {
	l := &raft.Log{Index: r.last + 1, Term: r.term, Data: r.Buffer(size)}
	copy(l.Data, bytes.Repeat(letterOf(l), size))
	r.fresh[&l.Data[0]] = true
	return l
}

func (r *reusing) append(size int) *raft.Log {
	l := r.propose(size)
	noError(r.t, r.StoreLog(l))
	r.last++
	return l
}

func TestBuffersAreUsedAgain(t *testing.T) {
	r := newReusing(t, t.TempDir())
	defer r.Close()
	for i := range 1000 {
		r.append(bufferStep + i*997%bufferStep)
		r.applied = r.last
	}
	if len(r.fresh) > 16 {
		t.Errorf("%d buffers were made for a cache of four", len(r.fresh))
	}
	for range 2 * lentMax {
		r.propose(bufferStep) // and refused
	}
	noError(t, r.DeleteRange(1, r.last-1))
	if p := &r.cache.buffers; len(p.lent) > lentMax || p.freeBytes > p.bound {
		t.Errorf("%d are lent, and %d bytes free", len(p.lent), p.freeBytes)
	}
}

// TestNothingInUseIsWrittenOver: not what waits to be applied, and not what is being sent, however long ago that was read.
func TestNothingInUseIsWrittenOver(t *testing.T) {
	base := t.TempDir()
	rapid.Check(t, func(rt *rapid.T) {
		dir, err := os.MkdirTemp(base, "")
		noError(t, err)
		r := newReusing(t, dir)
		defer r.Close()
		var stored, read, sending []*raft.Log
		var unpins []func()
		size := rapid.SampledFrom([]int{100, bufferStep, bufferStep + 1, 2 * bufferStep, 3 * bufferStep})
		rt.Repeat(map[string]func(*rapid.T){
			"append": func(rt *rapid.T) {
				for range rapid.IntRange(1, 8).Draw(rt, "entries") {
					stored = append(stored, r.append(size.Draw(rt, "size")))
				}
			},
			"refuse": func(rt *rapid.T) { sending = append(sending, r.propose(size.Draw(rt, "size"))) },
			"apply":  func(rt *rapid.T) { r.applied = r.last - rapid.Uint64Range(0, r.last-r.applied).Draw(rt, "left") },
			"truncate": func(rt *rapid.T) {
				if to := rapid.Uint64Range(r.applied, r.last).Draw(rt, "to"); to < r.last {
					noError(t, r.DeleteRange(to+1, r.last))
					r.last, r.term, stored = to, r.term+1, stored[:to]
				}
			},
			"compact": func(*rapid.T) { noError(t, r.DeleteRange(0, max(r.applied, 2)-2)) },
			"read": func(rt *rapid.T) {
				if l := new(raft.Log); r.GetLog(r.last-rapid.Uint64Range(0, 8).Draw(rt, "back"), l) == nil {
					read = append(read, l)
				}
			},
			"pin": func(rt *rapid.T) {
				if len(read) == 0 {
					rt.Skip()
				}
				l, was := read[0], *read[0]
				read = read[1:]
				unpin, err := r.Pin([]*raft.Log{l})
				switch there := r.holds(was.Index) && stored[was.Index-1].Term == was.Term; {
				case err == nil && l.Term == was.Term:
					sending, unpins = append(sending, l), append(unpins, unpin)
				case there || !errors.Is(err, raft.ErrLogNotFound):
					rt.Fatalf("entry %d of term %d: %v, and term %d", was.Index, was.Term, err, l.Term)
				}
			},
			"sent": func(*rapid.T) {
				for _, unpin := range unpins {
					unpin()
				}
				sending, unpins = nil, nil
			},
			"": func(rt *rapid.T) {
				for _, logs := range [][]*raft.Log{sending, stored[r.applied:]} {
					for _, l := range logs {
						if !intact(l) {
							rt.Fatalf("entry %d of term %d was written over", l.Index, l.Term)
						}
					}
				}
			},
		})
	})
}

// TestEntriesArePinnedWhileTheyAreSent, those too that fill a request up.
func TestEntriesArePinnedWhileTheyAreSent(t *testing.T) {
	f := &filling{recorder: newRecorder(), log: entries("e", 3, 6, 20), last: 20}
	tr, pinned, sentPinned := f.transport(t), 0, 0
	var gone error
	tr.hooks.Pin = func(entries []*raft.Log) (func(), error) {
		pinned = len(entries)
		before := len(f.sent)
		return func() { sentPinned = len(f.sent) - before }, gone
	}
	noError(t, tr.AppendEntries("y", "y", f.request(1), &raft.AppendEntriesResponse{}))
	if pinned != len(f.log) || sentPinned != 1 {
		t.Errorf("%d of %d entries were pinned, for %d requests", pinned, len(f.log), sentPinned)
	}
	gone = raft.ErrLogNotFound
	if err := tr.AppendEntries("y", "y", f.request(1), &raft.AppendEntriesResponse{}); err == nil || len(f.sent) != 1 {
		t.Errorf("%v, after %d requests", err, len(f.sent))
	}
}

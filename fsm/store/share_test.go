package store

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// forward replaces an entry of queue 1 by one with the same body and a new routing key, as a move
// does. It shares the body or copies it.
func forward(s *Store, e Entry, index uint64, share bool) Entry {
	from := s.Info(e).Message
	c := s.Content(from)
	c.RoutingKey = fmt.Append(nil, "key ", index)
	if !share {
		from = 0
	}
	m := s.Share(from, c)
	next := s.Queue(1).Push(m, ID{Index: index}, Placement{})
	s.Release(m)
	s.Queue(1).RemoveKeepingContent(e)
	return next
}

func TestSharingIsNotObservableOverSeeds(t *testing.T) {
	for seed := range seeds.Range(t, seeds.Count(t, 2, 8)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { compareSharing(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// compareSharing applies the same operations to a store that copies bodies and to one that shares
// them. The latter is also saved and compacted.
func compareSharing(t *testing.T, random *rand.Rand) {
	chunks := newStrictChunks(t)
	copying, sharing := New(HeapChunks{}), New(chunks)
	var disk memoryFiles
	var ids []ID
	find := func(s *Store, id ID) Entry { return s.Queue(1).Find([]Sought{{ID: id}})[0] }
	for index := uint64(1); index <= 400; index++ {
		roll, i := random.IntN(20), random.IntN(max(len(ids), 1))
		switch {
		case roll < 5 || len(ids) == 0:
			c := Content{Properties: make([]byte, random.IntN(900)), Body: bytes.Repeat([]byte{byte(index)}, random.IntN(1<<random.IntN(18)))}
			for _, s := range []*Store{copying, sharing} {
				m := s.Put(c)
				s.Queue(1).Push(m, ID{Index: index}, Placement{})
				s.Release(m)
			}
			ids = append(ids, ID{Index: index})
		case roll < 13:
			forward(copying, find(copying, ids[i]), index, false)
			forward(sharing, find(sharing, ids[i]), index, true)
			ids[i] = ID{Index: index}
		case roll < 16:
			copying.Queue(1).Remove(find(copying, ids[i]))
			sharing.Queue(1).Remove(find(sharing, ids[i]))
			ids = slices.Delete(ids, i, i+1)
		case roll == 16:
			disk.offload(t, sharing)
		case roll == 17:
			stream := disk.offload(t, sharing)
			sharing.Discard()
			var err error
			if sharing, err = Load(chunks, disk.files, bytes.NewReader(stream)); err != nil {
				t.Fatal(err)
			}
		case roll == 18:
			sharing.ForgetDeparted()
		default:
			sharing.contents.minDeadBytes = 0
			sharing.Compact(1 << 20)
		}
		if err := sharing.Check(); err != nil || sharing.Digest() != copying.Digest() {
			t.Fatalf("after step %d: digests = %x and %x, Check() = %v; want equal digests and nil", index, sharing.Digest(), copying.Digest(), err)
		}
	}
	if !bytes.Equal(encode(sharing), encode(copying)) {
		t.Error("the stores write different version 1 snapshots")
	}
	for _, id := range ids {
		sharing.Queue(1).Remove(find(sharing, id))
	}
	sharing.ForgetDeparted()
	sharing.ForgetDeparted()
	if st := sharing.Stats(); st.Messages != 0 || st.ContentBytes != 0 {
		t.Errorf("Stats() of an empty store = %+v, want no messages", st)
	}
}

func TestSharedBodiesStayInTheirFiles(t *testing.T) {
	const count = 2000
	s := New(HeapChunks{})
	entries := pushNumbered(s, 1, count)
	var disk memoryFiles
	disk.offload(t, s)
	for i, e := range entries {
		forward(s, e, uint64(count+i), true)
	}
	disk.offload(t, s)
	if written := len(disk.files[2]); written > len(disk.files[1])/4 {
		t.Errorf("moving the messages wrote %d bytes, want at most a quarter of the %d that publishing wrote", written, len(disk.files[1]))
	}
}

func TestSharedBodyIsInAFileOnlyOnceItIsSaved(t *testing.T) {
	s := New(HeapChunks{})
	entries := pushNumbered(s, 1, 600)
	if moved := forward(s, entries[0], 600, true); s.InFile(s.Info(moved).Message) {
		t.Error("InFile() = true before anything was saved")
	}
	var disk memoryFiles
	disk.offload(t, s)
	if moved := forward(s, entries[1], 601, true); !s.InFile(s.Info(moved).Message) {
		t.Error("InFile() = false for a message whose body was saved")
	}
}

// TestDepartedContentsCanStillBeCopied checks that Copy finds the content of an entry that
// RemoveKeepingContent removed, until the second call of ForgetDeparted.
func TestDepartedContentsCanStillBeCopied(t *testing.T) {
	s := New(HeapChunks{})
	entries := pushNumbered(s, 1, 600)
	var disk memoryFiles
	disk.offload(t, s)
	s.Queue(1).RemoveKeepingContent(entries[0])
	for calls, want := range [][]byte{numbered(1).Body, numbered(1).Body, nil} {
		if got := s.Copy(1, ID{Index: 1}, 0, 2000); !bytes.Equal(got, want) {
			t.Errorf("after %d calls of ForgetDeparted, Copy returns %d bytes, want %d", calls, len(got), len(want))
		}
		s.ForgetDeparted()
	}
}

// TestCorruptSharedMessagesAreRepaired corrupts one byte in a data file that holds a moved message,
// which shares the body of the original. A head is the part of a message before the body. needsCopy
// says whether the repair needs an intact copy, as from another replica.
func TestCorruptSharedMessagesAreRepaired(t *testing.T) {
	body := bytes.Repeat([]byte("body"), 500)
	for name, c := range map[string]struct {
		damage     string // the first byte of this text is corrupted
		needsCopy  bool
		unreadable bool // the message is corrupt before the repair
	}{
		"the body":     {"body", true, true},
		"the new head": {"key 2", true, true},
		"the old head": {"old key", false, false},
		"a neighbor":   {"neighbour", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := New(HeapChunks{})
			m := s.Put(Content{RoutingKey: []byte("old key"), Body: body})
			e := s.Queue(1).Push(m, ID{Index: 1}, Placement{})
			s.Release(m)
			neighbor := s.Put(Content{Body: []byte("neighbour")})
			e = forward(s, e, 2, true)
			whole := s.Copy(1, ID{Index: 2}, 0, 1<<20)
			pushNumbered(s, 3, 600) // closes the first chunk
			var disk memoryFiles
			disk.offload(t, s)
			s.Release(neighbor)
			disk.files[1][bytes.Index(disk.files[1], []byte(c.damage))] ^= 1
			if sound := s.IsSound(s.Info(e).Message); sound == c.unreadable {
				t.Errorf("IsSound() = %t, want %t", sound, !c.unreadable)
			}
			copied := false
			for _, m := range s.Quarantine(s.BlocksIn(1)) {
				if !s.Rewrite(m, disk.files.at(m.Block)) {
					if copied = true; !s.Rewrite(m, whole) {
						t.Fatal("Rewrite rejected the right content")
					}
				}
			}
			if err := s.Check(); err != nil || copied != c.needsCopy || len(s.BlocksIn(1)) > 0 {
				t.Errorf("Check() = %v, copy needed = %t, chunks left in the file = %d, want nil, %t, 0", err, copied, len(s.BlocksIn(1)), c.needsCopy)
			}
			if got := s.Content(s.Info(e).Message); !bytes.Equal(got.Body, body) || string(got.RoutingKey) != "key 2" {
				t.Errorf("the repaired message has the key %q and %d bytes, want \"key 2\" and the original body", got.RoutingKey, len(got.Body))
			}
		})
	}
}

// TestSharingBytes pins stream version 3.
func TestSharingBytes(t *testing.T) {
	s := New(HeapChunks{})
	m := s.Put(Content{Body: make([]byte, minSharedBodyBytes)})
	e := s.Queue(1).Push(m, ID{Index: 1}, Placement{})
	s.Release(m)
	forward(s, e, 2, true)
	var disk memoryFiles
	stream := disk.offload(t, s)
	unused := hex.EncodeToString(make([]byte, 15*8))
	want := "02000000" + "09000000" + "6b65792032" + "36b2fb5b" + // the head and its checksum
		// Messages: the base, which owns the body.
		"0000000000000007" + unused + "0000" + "0000008004" + "30fcedc0" +
		"009008" + "000500" + "8180808010" + "880e112a" + // the message that shares the body
		"0000000000000005" + unused + "020404" + "0000000000" // entries
	if got := hex.EncodeToString(disk.files[1][contentHeaderBytes+minSharedBodyBytes:]); got != want {
		t.Errorf("after the base, the file is\n%s, want\n%s", got, want)
	}
	if !bytes.Contains(stream, []byte("TMQM\x03")) {
		t.Errorf("the stream is %x, want version 3", stream)
	}
}

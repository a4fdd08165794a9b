package bulk

import (
	"bytes"
	"math/rand/v2"
	"net"
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

func noise(seed byte, size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b) // never fails
	return b
}

// meter counts what is written.
type meter struct {
	net.Conn
	written int
}

func (m *meter) Write(b []byte) (int, error) {
	m.written += len(b)
	return m.Conn.Write(b)
}

// TestAheadIsNotSentAgain: not for a request that is repeated either, as after one that raft refused.
func TestAheadIsNotSentAgain(t *testing.T) {
	var got *raft.AppendEntriesRequest
	s, _ := connect(t, func(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		got = req
		return &raft.AppendEntriesResponse{Success: true}, nil
	})
	c := &meter{Conn: s.c}
	s = NewSender(c, s.contents)
	command := noise(1, 2*AheadLeast)
	id := NewID()
	if err := s.Ahead(id, command); err != nil {
		t.Fatal(err)
	}
	s.contents.Describe(id, command)
	req := request(10, 0, 20)
	req.Entries[1].Data = append(append([]byte("before"), command...), "behind"...)
	for _, want := range []int{1000, 1000} {
		c.written = 0
		var resp raft.AppendEntriesResponse
		if err := s.Append(req, &resp); err != nil || !resp.Success {
			t.Fatalf("%v, %+v", err, resp)
		}
		if !same(got, req) {
			t.Error("another request arrived")
		}
		if c.written > want {
			t.Errorf("%d bytes were written, want at most %d", c.written, want)
		}
	}
}

// TestWhatIsLackingIsSentWhole: the other side never got what is described here.
func TestWhatIsLackingIsSentWhole(t *testing.T) {
	var got *raft.AppendEntriesRequest
	s, _ := connect(t, func(req *raft.AppendEntriesRequest) (*raft.AppendEntriesResponse, error) {
		got = req
		return &raft.AppendEntriesResponse{Success: true}, nil
	})
	req := request(10, 2*AheadLeast)
	s.contents.Describe(NewID(), req.Entries[1].Data)
	var resp raft.AppendEntriesResponse
	if err := s.Append(req, &resp); err != nil || !resp.Success || !same(got, req) {
		t.Errorf("%v, %+v, or another request arrived", err, resp)
	}
}

func TestContents(t *testing.T) {
	var here, there Contents
	command := noise(2, AheadLeast)
	item := append(append([]byte("before"), command...), "behind"...)
	id := NewID()
	here.Describe(id, command)
	k := here.Claim(item, 7)
	if want := (Known{ID: id, At: 6, Size: len(command)}); k != want {
		t.Fatalf("found %+v, want %+v", k, want)
	}
	for range claimsMax - 1 {
		if again := here.Claim(item, 7); again != k {
			t.Errorf("found %+v when it is sent again, want %+v", again, k)
		}
	}
	if again := here.Claim(item, 7); again.Size > 0 {
		t.Errorf("found for ever: %+v", again)
	}
	if again := here.Find(item); again != k {
		t.Errorf("found %+v for an entry, want %+v", again, k)
	}
	if again := here.Claim(item, 8); again != k {
		t.Errorf("found %+v for the next leader, want %+v", again, k)
	}
	room := newRoom(len(command))
	copy(room[margin:], command)
	there.keep(id, room)
	other := bytes.Clone(item)
	other[50_000]++
	if x := there.Find(other); x.Size > 0 {
		t.Errorf("found in other data: %+v", x)
	}
	for _, wrong := range []Known{{ID: ID{1}, At: 6, Size: k.Size}, {ID: id, At: 13, Size: k.Size}, {ID: id, At: 6, Size: k.Size - 1}} {
		if b := there.Join(wrong, []byte("beforebehind")); b != nil {
			t.Errorf("%+v joined %d bytes", wrong, len(b))
		}
	}
	first := there.Join(k, []byte("beforebehind"))
	second := there.Join(Known{ID: id, At: 3, Size: k.Size}, []byte("twoagain"))
	if !bytes.Equal(first, item) || !bytes.Equal(second, slices.Concat([]byte("two"), command, []byte("again"))) {
		t.Errorf("joined %d and %d bytes, not those of the items", len(first), len(second))
	}
	if there.Applied(other); there.bytes == 0 {
		t.Error("it went with another entry")
	}
	if there.Applied(second); there.bytes > 0 || there.Join(k, []byte("beforebehind")) != nil {
		t.Errorf("%d bytes are kept of what is applied", there.bytes)
	}
	if again := there.Find(item); again != k {
		t.Errorf("found %+v for a node that is behind, want %+v", again, k)
	}
}

// TestTwins: two commands may have the same bytes. Each is applied once, whichever of them is named, and neither is copied.
func TestTwins(t *testing.T) {
	command, ids := noise(3, AheadLeast), []ID{NewID(), NewID()}
	for _, named := range ids {
		var c Contents
		for _, id := range ids {
			c.Describe(id, command)
		}
		for _, want := range []bool{true, true, false} {
			room, first := c.lend(Known{ID: named, Size: len(command)})
			if room != nil != want || first != want {
				t.Errorf("got %d bytes, as the first %v; want %v", len(room), first, want)
			}
			c.Applied(command)
		}
	}
}

// TestFindTellsAlikeContentsApart: they differ in their last byte.
func TestFindTellsAlikeContentsApart(t *testing.T) {
	var c Contents
	command, ids := noise(4, 1000), []ID{NewID(), NewID(), NewID()}
	for i, id := range ids {
		c.Describe(id, append(command, byte(i)))
	}
	c.Describe(NewID(), append(command[:900:900], "shorter"...))
	for i, id := range ids {
		if k := c.Find(append(command, byte(i))); k.ID != id {
			t.Errorf("content %d: found %+v", i, k)
		}
	}
}

// TestContentsAreBounded: the newest stay.
func TestContentsAreBounded(t *testing.T) {
	var c Contents
	var newest Known
	for i := range 2 * contentsMax {
		command := noise(byte(i), 4<<20)
		newest = Known{ID: NewID(), Size: len(command)}
		c.Describe(newest.ID, command)
		if c.bytes > contentsBytes || len(c.known) > contentsMax {
			t.Fatalf("%d contents of %d bytes", len(c.known), c.bytes)
		}
	}
	if c.Join(newest, nil) == nil {
		t.Error("the newest is gone")
	}
}

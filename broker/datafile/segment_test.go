package datafile

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func segmentOf(name, content string) Segment {
	return Segment{name, uint32(len(content)), crc32.Checksum([]byte(content), castagnoli)}
}

// twoSegments returns a directory that has linked two segments, whose files have grown since.
func twoSegments(t testing.TB) Folder {
	w, working := newWriter(t), t.TempDir()
	for _, name := range []string{"stream-1-0", "stream-1-9"} {
		path := filepath.Join(working, name)
		must(t, cmp.Or(os.WriteFile(path, []byte("123456789 and later bytes"), 0o600), w.LinkSegment(path, segmentOf(name, "123456789"))))
		if copies := Copies(name, []string{working, w.Folder().Path, t.TempDir()}); len(copies) != 1 {
			t.Fatalf("Copies() = %v, want one file with two links", copies)
		}
	}
	return w.Folder()
}

func TestPackedBytesWithSegments(t *testing.T) {
	o, err := twoSegments(t).Open()
	must(t, err)
	defer o.Close()
	stream, size := o.PackWithout(strings.NewReader("s"), 1, map[string]Segment{"stream-1-9": segmentOf("stream-1-9", "1234")})
	b, err := io.ReadAll(stream)
	const name, whole = "0a" + "73747265616d2d312d", "00000009" + "e3069283"
	want := "544d514602" + "0000000000000001" + "00000000" + "73" + "00000002" +
		name + "30" + whole + "00000000" + "00000000" + "313233343536373839" +
		name + "39" + whole + "00000004" + "f63af4ee" + "3536373839"
	if got := hex.EncodeToString(b); err != nil || got != want || size != int64(len(b)) {
		t.Errorf("packed stream = %s of size %d, error %v; want the documented encoding", got, size, err)
	}
	if _, _, err := unpacked(t, b, 3); !errors.Is(err, ErrDamaged) {
		t.Errorf("unpacking a stream with omitted bytes into an empty directory = %v, want ErrDamaged", err)
	}
}

func TestSegmentsRoundTrip(t *testing.T) {
	both := twoFiles(t)
	for _, s := range twoSegments(t).Segments {
		must(t, os.WriteFile(both.SegmentPath(s.Name), []byte("123456789"), 0o600))
		both.Segments = append(both.Segments, s)
	}
	for _, from := range []Folder{twoSegments(t), both} {
		stream, err := packed(t, from, "state")
		must(t, err)
		for _, piece := range []int{1, 7, 1000} {
			state, to, err := unpacked(t, stream, piece)
			must(t, err)
			damaged, err := to.DamagedSegments()
			if err != nil || len(damaged) > 0 || state != "state" || !slices.Equal(to.Files, from.Files) || !slices.Equal(to.Segments, from.Segments) {
				t.Errorf("unpacked %q and %+v with the damaged segments %v (error: %v), want the state and intact copies of %+v", state, to, damaged, err, from)
			}
		}
	}
}

func TestUnpackRejectsBadSegments(t *testing.T) {
	stream, err := packed(t, twoSegments(t), "state")
	must(t, err)
	bad := [][]byte{append(bytes.Clone(stream), 0), bytes.Replace(stream, []byte("345"), []byte("354"), 1)}
	for _, name := range []string{"stream-1-0", "../stream-", "stream-/..", "state.bin\x00", "stream-1.9", "/stream-19"} {
		bad = append(bad, bytes.Replace(stream, []byte("stream-1-9"), []byte(name), 1))
	}
	for n := packHeadBytes; n < len(stream); n++ {
		bad = append(bad, stream[:n])
	}
	for _, b := range bad {
		if _, _, err := unpacked(t, b, 5); !errors.Is(err, ErrDamaged) {
			t.Errorf("unpacking %q = %v, want ErrDamaged", b, err)
		}
	}
}

func TestOnlyOneSegmentIsOpen(t *testing.T) {
	o, err := twoSegments(t).Open()
	must(t, err)
	defer o.Close()
	stream, _ := o.Pack(strings.NewReader(""), 0)
	var opened []*os.File
	for err == nil {
		if _, err = stream.Read(make([]byte, 1)); o.segment != nil && !slices.Contains(opened, o.segment) {
			opened = append(opened, o.segment)
		}
	}
	if len(opened) != 2 || !errors.Is(opened[0].Close(), os.ErrClosed) {
		t.Errorf("opened %d segments, want 2, of which the first is closed again", len(opened))
	}
}

package datafile

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

func newWriter(t testing.TB) *Writer {
	return NewWriter(t.TempDir(), func(path string) (io.WriteCloser, error) { return os.Create(path) })
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// twoFiles returns a directory with one file of its own, and one linked from an earlier directory
// that has since been deleted.
func twoFiles(t testing.TB) Folder {
	first, second := newWriter(t), newWriter(t)
	_, _, err := first.Append([]byte("123456789"))
	must(t, cmp.Or(err, first.Close(), second.Link(first.Folder(), first.Folder().Files[0]), os.RemoveAll(first.Folder().Path)))
	second.NumberAfter(6)
	for i, block := range []string{"1234", "56789"} {
		if file, offset, err := second.Append([]byte(block)); file != 7 || int(offset) != 4*i || err != nil {
			t.Fatalf("Append(block %d) = offset %d, file %d, error %v; want consecutive offsets in file 7", i, offset, file, err)
		}
	}
	must(t, second.Close())
	return second.Folder()
}

// packed returns the stream that Pack produces for state and the files of d.
func packed(t testing.TB, d Folder, state string) ([]byte, error) {
	o, err := d.Open()
	if err != nil {
		return nil, err
	}
	defer o.Close()
	stream, size := o.Pack(strings.NewReader(state), int64(len(state)))
	b, err := io.ReadAll(stream)
	if (err == nil) != (int64(len(b)) == size) {
		t.Errorf("read %d of %d packed bytes with error %v, want an error if and only if the sizes differ", len(b), size, err)
	}
	return b, err
}

// unpacked writes stream to an Unpacker, piece bytes at a time, and returns the state and the
// directory of data files.
func unpacked(t testing.TB, stream []byte, piece int) (string, Folder, error) {
	var state strings.Builder
	w := newWriter(t)
	defer w.Close()
	u := NewUnpacker(&state, w)
	defer u.Close()
	for b := range slices.Chunk(stream, piece) {
		if _, err := u.Write(b); err != nil {
			return "", Folder{}, err
		}
	}
	err := u.End()
	return state.String(), w.Folder(), err
}

func TestPackedBytes(t *testing.T) {
	stream, err := packed(t, twoFiles(t), "s")
	const file = "00000009" + "e3069283" + "313233343536373839"
	if got := hex.EncodeToString(stream); err != nil || got != "544d514601"+"0000000000000001"+"00000002"+"73"+"00000001"+file+"00000007"+file {
		t.Errorf("packed stream = %s, error %v; want the documented encoding", got, err)
	}
}

func TestPackRoundTrip(t *testing.T) {
	for _, from := range []Folder{{}, twoFiles(t)} {
		for _, want := range []string{"", "short", "a state that is longer than a head"} {
			stream, err := packed(t, from, want)
			must(t, err)
			for _, piece := range []int{1, 7, 1000} {
				state, to, err := unpacked(t, stream, piece)
				if err != nil || state != want || !slices.Equal(to.Files, from.Files) {
					t.Fatalf("packing state %q with files %v and unpacking it = %q, %v, %v; want the same state and files, and no error", want, from.Files, state, to.Files, err)
				}
				for _, f := range to.Files {
					must(t, to.Verify(f))
				}
			}
		}
	}
}

func TestUnpackRejectsCorruptStream(t *testing.T) {
	stream, err := packed(t, twoFiles(t), "state")
	must(t, err)
	bad := [][]byte{append(bytes.Clone(stream), 0), bytes.Replace(stream, []byte("345"), []byte("354"), 1)}
	for n := packHeadBytes; n < len(stream); n++ {
		bad = append(bad, stream[:n])
	}
	for _, b := range bad {
		if _, _, err := unpacked(t, b, 5); !errors.Is(err, ErrDamaged) {
			t.Errorf("unpacking %x = %v, want ErrDamaged", b, err)
		}
	}
}

func TestCorruptFileIsNotSent(t *testing.T) {
	for name, harm := range map[string]func(string) error{
		"changed": func(path string) error { return os.WriteFile(path, []byte("123456780"), 0o600) },
		"cut":     func(path string) error { return os.Truncate(path, 4) },
		"gone":    os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			d := twoFiles(t)
			must(t, harm(d.PathOf(d.Files[1])))
			_, err := packed(t, d, "state")
			if found := d.Verify(d.Files[1]); !errors.Is(found, ErrDamaged) || !errors.Is(err, ErrDamaged) || d.Suspected() != (name == "changed") {
				t.Errorf("Verify() = %v, packing = %v, Suspected() = %t; want ErrDamaged twice, and true only for a changed file", found, err, d.Suspected())
			}
			d = twoSegments(t)
			must(t, harm(d.SegmentPath(d.Segments[1].Name)))
			_, err = packed(t, d, "state")
			if found, _ := d.DamagedSegments(); len(found) != 1 || !errors.Is(err, ErrDamaged) || d.Suspected() != (name == "changed") {
				t.Errorf("DamagedSegments() = %v, packing = %v, Suspected() = %t; want one segment, ErrDamaged, and true only for a changed file", found, err, d.Suspected())
			}
		})
	}
}

type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

func FuzzUnpack(f *testing.F) {
	stream, err := packed(f, twoFiles(f), "state")
	must(f, err)
	f.Add(stream)
	stream, err = packed(f, twoSegments(f), "state")
	must(f, err)
	f.Add(stream)
	f.Fuzz(func(t *testing.T, stream []byte) {
		var out bytes.Buffer
		w := NewWriter("", func(string) (io.WriteCloser, error) { return nopCloser{&out}, nil })
		u := NewUnpacker(&out, w)
		_, err := u.Write(stream)
		err = cmp.Or(err, u.End(), w.Close())
		rest, _ := StateOf(stream)
		heads := fileHeadBytes * len(w.Folder().Files)
		if len(rest) < len(stream) && stream[len(packMagic)] == versionSegments {
			heads += segmentCountBytes
		}
		for _, s := range w.Folder().Segments {
			heads += 1 + len(s.Name) + segmentNumbersBytes
		}
		if err != nil && !errors.Is(err, ErrDamaged) || err == nil && out.Len()+heads != len(rest) {
			t.Errorf("unpacked %d of %d bytes with error %v, want the whole content or ErrDamaged", out.Len(), len(stream), err)
		}
	})
}

package discard

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectFile(t *testing.T, path string, want []byte) {
	t.Helper()
	got, err := os.ReadFile(path)
	check(t, err)
	if !bytes.Equal(got, want) {
		t.Errorf("%s has %d bytes %.8q, want %d bytes %.8q", path, len(got), got, len(want), want)
	}
}

func TestStreamsFreesOnlyTheNamedStreams(t *testing.T) {
	dir, content := t.TempDir(), bytes.Repeat([]byte("x"), 100_000)
	discarded := []string{"streams/stream-1-0", "snapshots/a/stream-1-0", "incoming/stream-1-9"}
	kept := []string{"streams/stream-11-0", "snapshots/a/stream-2-1", "snapshots/a/data-1"}
	for _, name := range slices.Concat(discarded, kept) {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o700))
		check(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	check(t, Streams(dir, []fsm.ObjectName{{VHost: "/", Name: "a", Serial: 1}}))
	for _, name := range discarded {
		expectFile(t, filepath.Join(dir, name), make([]byte, len(content)))
	}
	for _, name := range kept {
		expectFile(t, filepath.Join(dir, name), content)
	}
}

func TestReplaceWithHoleKeepsTheLength(t *testing.T) {
	path := filepath.Join(t.TempDir(), "stream-1-0")
	check(t, os.WriteFile(path, []byte("12345"), 0o600))
	check(t, replaceWithHole(path, 5))
	expectFile(t, path, make([]byte, 5))
}

func TestListAccumulates(t *testing.T) {
	dir := t.TempDir()
	want := []fsm.ObjectName{{VHost: "/", Name: "a", Serial: 1}, {VHost: "shop", Name: "not UTF-8 \xff", Serial: 2}}
	check(t, Streams(dir, want[:1]))
	check(t, Streams(dir, want[1:]))
	check(t, Streams(dir, want))
	got, err := Listed(dir)
	check(t, err)
	if !slices.Equal(got, want) {
		t.Errorf("Listed() = %v, want %v", got, want)
	}
}

func TestEnough(t *testing.T) {
	a, b, c := fsm.ObjectName{Name: "a"}, fsm.ObjectName{Name: "b"}, fsm.ObjectName{Name: "c"}
	sizes := Sizes{a: 10, b: 30, c: 20}
	for wanted, want := range map[int64][]fsm.ObjectName{0: {b}, 30: {b}, 31: {b, c}, 60: {b, c, a}, 61: {b}} {
		if got := Enough(sizes, wanted); !slices.Equal(got, want) {
			t.Errorf("Enough(%d) = %v, want %v", wanted, got, want)
		}
	}
}

func TestCommandQuotesNames(t *testing.T) {
	streams := []fsm.ObjectName{{VHost: "shop", Name: "-x"}, {VHost: "/", Name: "a; b"}, {VHost: "/", Name: "c"}}
	got := Command("/my data", streams)
	want := "triagemq discard-stream --data-dir '/my data' --vhost / --yes-i-may-lose-data 'a; b' c && " +
		"triagemq discard-stream --data-dir '/my data' --vhost shop --yes-i-may-lose-data -- '-x'"
	if got != want {
		t.Errorf("Command() = %s\nwant %s", got, want)
	}
}

func TestAdviceAddsUpThePartitionsOfATopic(t *testing.T) {
	sizes := Sizes{{VHost: "/", Name: "s", Serial: 1}: 3 << 20}
	for serial := range uint64(2) {
		sizes[fsm.ObjectName{VHost: "/", Name: "t", Serial: 2 + serial}] = 2 << 20
	}
	if got, want := Advice(t.TempDir(), sizes), ": 't' in vhost '/' (4 MiB), 's' in vhost '/' (3 MiB);"; !strings.Contains(got, want) {
		t.Errorf("Advice() = %s\nwant it to contain %s", got, want)
	}
}

func TestAdviceOmitsDiscardedStreams(t *testing.T) {
	dir := t.TempDir()
	large := fsm.ObjectName{VHost: "/", Name: "large", Serial: 1}
	small := fsm.ObjectName{VHost: "shop", Name: "small", Serial: 2}
	sizes := Sizes{large: 5 << 20, small: 1 << 20}
	expect := func(want string) {
		t.Helper()
		if got := Advice(dir, sizes); !strings.Contains(got, want) {
			t.Errorf("Advice() = %s\nwant it to contain %s", got, want)
		}
	}
	expect("need 6 MiB: 'large' in vhost '/' (5 MiB), 'small' in vhost 'shop' (1 MiB);")
	check(t, Streams(dir, []fsm.ObjectName{large}))
	expect("--vhost shop --yes-i-may-lose-data small")
	check(t, Streams(dir, []fsm.ObjectName{small}))
	expect("has no stream to discard")
}

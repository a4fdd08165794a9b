package disk

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/triagemq/triagemq/testing/seeds"
)

// shell runs simple file commands against a volume, resolving paths as the kernel would.
type shell struct {
	t *testing.T
	v *volume
}

// number returns the inode number of a path.
func (s shell) number(path string) uint64 {
	s.t.Helper()
	number := uint64(rootInode)
	for part := range strings.SplitSeq(path, "/") {
		if part == "." {
			continue
		}
		n, errno := s.v.lookup(number, part)
		if errno != 0 {
			s.t.Fatalf("looking up %s in path %s failed: %v", part, path, errno)
		}
		number = n.number
	}
	return number
}

func (s shell) parent(path string) (uint64, string) {
	return s.number(filepath.Dir(path)), filepath.Base(path)
}

// do runs one of the commands "mkdir PATH", "write PATH", "rm PATH", "mv FROM TO" and "fsync DIR".
func (s shell) do(command string) {
	s.t.Helper()
	args := strings.Fields(command)
	errno := syscall.Errno(0)
	switch path := args[1]; args[0] {
	case "mkdir":
		parent, name := s.parent(path)
		_, errno = s.v.create(parent, name, syscall.S_IFDIR|0o700)
	case "write": // creates a file and fsyncs it
		parent, name := s.parent(path)
		n, err := s.v.create(parent, name, syscall.S_IFREG|0o600)
		if errno = err; errno == 0 {
			write(s.t, n.content, []byte(path), 0)
			n.content.sync()
			s.v.addOpenCount(n.number, -1)
		}
	case "rm":
		errno = s.v.remove(s.parent(path))
	case "mv":
		from, name := s.parent(path)
		to, newName := s.parent(args[2])
		errno = s.v.rename(from, name, to, newName)
	case "fsync":
		errno = s.v.syncDir(s.number(path))
	default:
		s.t.Fatal("unknown command: ", command)
	}
	if errno != 0 {
		s.t.Fatalf("script command %q failed: %v", command, errno)
	}
}

// list returns all paths below a directory. Each file is followed by its content, which is the path
// under which it was written.
func (s shell) list(path string) (out []string) {
	entries := s.v.list(s.number(path))
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		full := filepath.Join(path, name)
		if n := entries[name]; n.content != nil {
			out = append(out, fmt.Sprintf("%s=%s", full, contentOf(s.t, n.content)))
		} else {
			out = append(append(out, full+"/"), s.list(full)...)
		}
	}
	return out
}

// TestDirectoriesRevertToLastFsync checks what remains of a sequence of commands after a power
// loss. See shell.do for the commands and shell.list for the format of the result. For example,
// "b=a" is a file b that was written as a.
func TestDirectoriesRevertToLastFsync(t *testing.T) {
	for name, c := range map[string]struct{ commands, want string }{
		"a file in an unsynced directory":            {"write a", ""},
		"a file in a synced directory":               {"write a; fsync .", "a=a"},
		"removed without fsync":                      {"write a; fsync .; rm a", "a=a"},
		"removed":                                    {"write a; fsync .; rm a; fsync .", ""},
		"renamed without fsync":                      {"write a; fsync .; mv a b", "a=a"},
		"renamed":                                    {"write a; fsync .; mv a b; fsync .", "b=a"},
		"replaced without fsync":                     {"write a; fsync .; write b; mv b a", "a=a"},
		"replaced":                                   {"write a; fsync .; write b; mv b a; fsync .", "a=b"},
		"a directory with an unsynced parent":        {"mkdir d; write d/a; fsync d", ""},
		"an unsynced directory with a synced parent": {"mkdir d; write d/a; fsync .", "d/"},
		"a synced directory with a synced parent":    {"mkdir d; write d/a; fsync d; fsync .", "d/ d/a=d/a"},
		"moved, the target fsynced":                  {"mkdir d; write a; fsync .; mv a d/a; fsync d", "a=a d/ d/a=a"},
		"moved, the source fsynced":                  {"mkdir d; write a; fsync .; mv a d/a; fsync .", "d/"},
		"only changes after the fsync are lost":      {"write a; fsync .; rm a; write b; fsync .; write c", "b=b"},
	} {
		t.Run(name, func(t *testing.T) {
			s := shell{t, openVolume(t, SizeDefault)}
			for command := range strings.SplitSeq(c.commands, "; ") {
				s.do(command)
			}
			if err := s.v.losePower(survival{}); err != nil {
				t.Fatal(err)
			}
			if got := strings.Join(s.list("."), " "); got != c.want {
				t.Errorf("files after the power loss = %q, want %q", got, c.want)
			}
			files := 0
			for _, n := range s.v.inodes {
				if n.content != nil {
					files++
				}
			}
			if stored := len(must(os.ReadDir(s.v.store))(t)); stored != files {
				t.Errorf("the store has %d backing files, want %d", stored, files)
			}
		})
	}
}

// TestRenameIsAtomic checks that a file that is replaced by a rename has either its old or its new
// content after a random power loss.
func TestRenameIsAtomic(t *testing.T) {
	seen := map[string]int{}
	random := rand.New(rand.NewPCG(seeds.First(t, 1), 2))
	for range 50 {
		s := shell{t, openVolume(t, SizeDefault)}
		for _, command := range []string{"write a", "fsync .", "write new", "mv new a"} {
			s.do(command)
		}
		if err := s.v.losePower(newSurvival(random)); err != nil {
			t.Fatal(err)
		}
		seen[strings.Join(s.list("."), " ")]++
	}
	for _, want := range []string{"a=a", "a=a new=new", "a=new"} {
		if seen[want] == 0 {
			t.Errorf("this state never occurred: %s", want)
		}
		delete(seen, want)
	}
	if len(seen) > 0 {
		t.Errorf("unexpected states: %v", seen)
	}
}

// TestInodeNumbersChange checks that inodes get new numbers after a power loss, so that the kernel
// cannot use stale cache entries.
func TestInodeNumbersChange(t *testing.T) {
	s := shell{t, openVolume(t, SizeDefault)}
	s.do("write a")
	s.do("fsync .")
	before := s.number("a")
	if err := s.v.losePower(survival{}); err != nil {
		t.Fatal(err)
	}
	if after := s.number("a"); after == before || s.v.find(before) != nil {
		t.Errorf("inode number = %d before the power loss and %d after, want a new number and the old one unused", before, after)
	}
}

// TestRemovedContentIsFreed checks that a backing file is deleted once the file is closed and no
// power loss can bring it back.
func TestRemovedContentIsFreed(t *testing.T) {
	s := shell{t, openVolume(t, SizeDefault)}
	s.do("write a")
	number := s.number("a")
	s.v.addOpenCount(number, +1)
	for _, step := range []struct {
		do   func()
		left int
	}{
		{func() { s.do("rm a") }, 1},
		{func() { s.do("fsync .") }, 1}, // The file is still open.
		{func() { s.v.addOpenCount(number, -1); s.do("fsync .") }, 0},
	} {
		step.do()
		if stored := must(os.ReadDir(s.v.store))(t); len(stored) != step.left {
			t.Errorf("backing files = %v, want %d of them", stored, step.left)
		}
	}
}

// TestFullVolume checks that a filled volume regains the space that the node frees.
func TestFullVolume(t *testing.T) {
	s := shell{t, openVolume(t, 1<<20)}
	s.do("write a")
	if err := s.v.inodes[s.number("a")].content.truncate(1 << 19); err != nil {
		t.Fatal(err)
	}
	s.v.fill(100)
	if free := s.v.free(); free != 100 {
		t.Errorf("free() after fill(100) = %d, want 100", free)
	}
	s.do("rm a")
	if free := s.v.free(); free != 100+1<<19 {
		t.Errorf("free() after removing a file = %d, want %d", free, 100+1<<19)
	}
	s.v.unfill()
	if free := s.v.free(); free != 1<<20 {
		t.Errorf("free() after unfill() = %d, want %d", free, 1<<20)
	}
}

func TestFreeSpaceFollowsLinksAndPowerLoss(t *testing.T) {
	const sizeBytes = 1 << 20
	s := shell{t, newVolume(t.TempDir(), sizeBytes)}
	expectUsed := func(when string, want int64) {
		t.Helper()
		if got := sizeBytes - s.v.free(); got != want {
			t.Errorf("%s, %d bytes are used, want %d", when, got, want)
		}
	}
	s.do("write a")
	a := s.v.find(s.number("a"))
	must(a.content.writeAt(make([]byte, 1000), 0))(t)
	a.content.sync()
	if _, errno := s.v.link(a.number, rootInode, "b"); errno != 0 {
		t.Fatal(errno)
	}
	s.do("fsync .")
	expectUsed("with two names", 1000)
	s.do("rm a")
	expectUsed("with one name", 1000)
	s.do("rm b")
	must(a.content.writeAt(make([]byte, 2000), 0))(t)
	expectUsed("without a name", 0)
	s.do("write unsynced")
	if err := s.v.losePower(newSurvival(nil)); err != nil {
		t.Fatal(err)
	}
	expectUsed("after a power loss", 1000)
}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

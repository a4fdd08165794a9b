package discard

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm"
)

const (
	// headroomBytes is the space that a node should have left after it has replayed its log. It
	// covers two log segments and the default size of the reserve file.
	headroomBytes = 256 << 20

	describedStreamsMax = 5

	procedure = "docs/operations/repair.md#discard-a-stream"
)

// Advice says what takes the space of a full disk, and gives the command that discards enough
// streams for the node to start.
func Advice(dataDir string, sizes Sizes) string {
	sizes = ByName(Stored(dataDir, sizes))
	usage := fmt.Sprintf("the data directory takes %s", Size(directoryBytes(dataDir)))
	largest := Largest(sizes)
	if len(largest) == 0 || sizes[largest[0]] == 0 {
		return usage + " and has no stream to discard, so delete other files on its disk"
	}
	return fmt.Sprintf("%s, and its streams need %s: %s; if you cannot free any space, read %s, "+
		"and run this on each node that does not start to delete the named streams from the cluster: %s",
		usage, Size(total(sizes)), describe(largest, sizes), procedure,
		Command(dataDir, Enough(sizes, Shortfall(dataDir, sizes))))
}

// Stored returns the sizes of the streams that have not been discarded yet.
func Stored(dataDir string, sizes Sizes) Sizes {
	sizes = maps.Clone(sizes)
	listed, _ := Listed(dataDir) // Discarding a stream again does no harm.
	for _, s := range listed {
		delete(sizes, s)
	}
	return sizes
}

// ByName adds up the sizes of the streams that are discarded together because they have the same
// name, such as the partitions of a topic. The result has no serials.
func ByName(sizes Sizes) Sizes {
	merged := Sizes{}
	for s, sizeBytes := range sizes {
		merged[fsm.ObjectName{VHost: s.VHost, Name: s.Name}] += sizeBytes
	}
	return merged
}

// Largest returns the streams in order of decreasing size.
func Largest(sizes Sizes) []fsm.ObjectName {
	return slices.SortedFunc(maps.Keys(sizes), func(a, b fsm.ObjectName) int {
		return cmp.Or(cmp.Compare(sizes[b], sizes[a]), cmp.Compare(a.Serial, b.Serial),
			cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.Name, b.Name))
	})
}

// Shortfall estimates how much more free space a node needs to store the streams and keep running.
func Shortfall(dataDir string, sizes Sizes) int64 {
	var written allocation
	for _, paths := range segmentFiles(dataDir) {
		for _, path := range paths {
			written.add(path)
		}
	}
	written.add(filepath.Join(dataDir, "reserve")) // The headroom includes it.
	free, _ := datadir.Free(dataDir)
	return max(total(sizes)-written.bytes+headroomBytes-free, 0)
}

// Enough returns the fewest streams that together have the wanted size. If even all of them are too
// small, the space is mostly used by something else, and it returns only the largest.
func Enough(sizes Sizes, wantedBytes int64) []fsm.ObjectName {
	largest := Largest(sizes)
	for i, s := range largest {
		wantedBytes -= sizes[s]
		if wantedBytes <= 0 {
			return largest[:i+1]
		}
	}
	return largest[:min(len(largest), 1)]
}

// Command returns the shell command that discards streams.
func Command(dataDir string, streams []fsm.ObjectName) string {
	if absolute, err := filepath.Abs(dataDir); err == nil {
		dataDir = absolute
	}
	names := map[string][]string{}
	for _, s := range streams {
		names[s.VHost] = append(names[s.VHost], s.Name)
	}
	var commands []string
	for _, vhost := range slices.Sorted(maps.Keys(names)) {
		words := []string{
			"triagemq discard-stream --data-dir", output.ShellWord(dataDir),
			"--vhost", output.ShellWord(vhost), "--yes-i-may-lose-data",
		}
		if slices.ContainsFunc(names[vhost], func(name string) bool { return strings.HasPrefix(name, "-") }) {
			words = append(words, "--")
		}
		for _, name := range names[vhost] {
			words = append(words, output.ShellWord(name))
		}
		commands = append(commands, strings.Join(words, " "))
	}
	return strings.Join(commands, " && ")
}

// Size formats a number of bytes as MiB, rounded up.
func Size(sizeBytes int64) string { return fmt.Sprintf("%d MiB", (sizeBytes+1<<20-1)>>20) }

func describe(largest []fsm.ObjectName, sizes Sizes) string {
	var parts []string
	for _, s := range largest[:min(len(largest), describedStreamsMax)] {
		parts = append(parts, fmt.Sprintf("'%s' in vhost '%s' (%s)", s.Name, s.VHost, Size(sizes[s])))
	}
	if more := len(largest) - len(parts); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(parts, ", ")
}

func total(sizes Sizes) (sum int64) {
	for _, sizeBytes := range sizes {
		sum += sizeBytes
	}
	return sum
}

// directoryBytes returns the disk space of the files below a directory that it can read.
func directoryBytes(dir string) int64 {
	var used allocation
	_ = filepath.WalkDir(dir, func(path string, _ fs.DirEntry, _ error) error {
		used.add(path)
		return nil
	})
	return used.bytes
}

// allocation adds up the disk space of files. It counts hard links once, and holes not at all.
type allocation struct {
	bytes  int64
	inodes map[uint64]bool
}

func (a *allocation) add(path string) {
	const blockBytes = 512 // the unit of stat(2)
	var st syscall.Stat_t
	if syscall.Stat(path, &st) != nil || a.inodes[st.Ino] {
		return
	}
	if a.inodes == nil {
		a.inodes = map[uint64]bool{}
	}
	a.inodes[st.Ino] = true
	a.bytes += st.Blocks * blockBytes
}

package inspect

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/storage"
)

// Snapshot describes a raft snapshot.
type Snapshot struct {
	ID       string   `json:"id"`
	Index    uint64   `json:"index"`
	Term     uint64   `json:"term"`
	Bytes    int64    `json:"bytes"`
	Servers  []Server `json:"servers"`
	Verified bool     `json:"verified"` // checksums were verified and match

	// Files lists the data files and stream segments that are stored next to the snapshot's state.
	Files datafile.Folder `json:"-"`
}

// listSnapshots lists raft's snapshots, newest first. It retries if a file is missing, because a
// running node may be in the middle of deleting a snapshot.
func listSnapshots(dir string, verify bool) (infos []Snapshot, err error) {
	for range maxSnapshotListAttempts {
		infos, err = readSnapshots(dir, verify)
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		time.Sleep(snapshotListRetryDelay)
	}
	return infos, err
}

const (
	maxSnapshotListAttempts = 10
	snapshotListRetryDelay  = 20 * time.Millisecond
)

func readSnapshots(dir string, verify bool) ([]Snapshot, error) {
	infos := []Snapshot{}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return infos, err
	}
	var faults []error
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), ".tmp") {
			continue
		}
		info, err := inspectSnapshot(filepath.Join(dir, e.Name()), verify)
		if err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", e.Name(), err))
			continue
		}
		infos = append(infos, info)
	}
	slices.SortFunc(infos, func(a, b Snapshot) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index), cmp.Compare(b.ID, a.ID))
	})
	return infos, errors.Join(faults...)
}

func inspectSnapshot(dir string, verify bool) (info Snapshot, err error) {
	meta, err := storage.ReadDescription(dir)
	if err != nil {
		return info, err
	}
	files := meta.Folder(dir)
	info = Snapshot{ID: meta.ID, Index: meta.Index, Term: meta.Term, Bytes: meta.Size + files.Bytes() + files.SegmentBytes(), Files: files, Servers: serverInfos(meta.Configuration)}
	if !verify {
		return info, nil
	}
	f, err := os.Open(filepath.Join(dir, storage.StateFile))
	if err != nil {
		return info, err
	}
	defer f.Close()
	sum := crc64.New(crc64.MakeTable(crc64.ECMA))
	if n, err := io.Copy(sum, f); err != nil {
		return info, err
	} else if n != meta.Size || !slices.Equal(sum.Sum(nil), meta.CRC) {
		return info, fmt.Errorf("%w: the state does not match its checksum (read %d bytes, expected %d)", logstore.ErrCorrupt, n, meta.Size)
	}
	for _, file := range files.Files {
		if err := files.Verify(file); err != nil {
			return info, err
		}
	}
	for _, s := range files.Segments {
		if err := files.VerifySegment(s); err != nil {
			return info, err
		}
	}
	info.Verified = true
	return info, nil
}

// OpenState opens the state machine's data in a snapshot. path is either a snapshot's directory, or
// a data directory whose newest snapshot is used.
func OpenState(path string) (state io.ReadCloser, info Snapshot, err error) {
	if datadir.Exists(filepath.Join(path, "snapshots")) {
		list, err := listSnapshots(filepath.Join(path, "snapshots"), false)
		if len(list) == 0 {
			return nil, info, errors.Join(fmt.Errorf("%s contains no snapshot", path), err)
		}
		path = filepath.Join(path, "snapshots", list[0].ID)
	}
	if info, err = inspectSnapshot(path, false); err != nil {
		return nil, info, fmt.Errorf("%s is neither a snapshot nor a data directory: %w", path, err)
	}
	f, err := os.Open(filepath.Join(path, storage.StateFile))
	if err != nil {
		return nil, info, err
	}
	r := bufio.NewReaderSize(f, 256<<10)
	if _, err := storage.ReadHead(r); err != nil {
		return nil, info, errors.Join(err, f.Close())
	}
	return struct {
		io.Reader
		io.Closer
	}{r, f}, info, nil
}

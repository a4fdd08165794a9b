package inspect

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"go.etcd.io/bbolt"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/logstore"
	"github.com/triagemq/triagemq/cluster/storage"
)

// Folder summarizes the contents of a data directory.
type Folder struct {
	Path    string `json:"path"`
	Name    string `json:"name"`    // --node-id
	Server  string `json:"server"`  // raft server ID
	Cluster string `json:"cluster"` // empty until the node has found its cluster
	// Boot is the last incarnation number that the node's process has used.
	Boot      uint64       `json:"boot"`
	Term      uint64       `json:"term"`      // highest term that the node has seen
	VotedTerm uint64       `json:"vote_term"` // term of its last vote, or 0
	VotedFor  string       `json:"voted_for"` // peer address of that vote's candidate
	LogStore  storage.Kind `json:"log_store"`
	Log       Extent       `json:"log"`
	// Durable is the index up to which the log is known to be fsynced. It may lag by a second.
	Durable uint64 `json:"durable_index"`
	// Last is the last entry in the log or in a snapshot. Among several nodes, the one with the
	// highest term, and then the highest index, is the most up to date.
	Last      EntryID    `json:"last"`
	Snapshots []Snapshot `json:"snapshots"` // newest first
	Servers   []Server   `json:"servers"`   // latest configuration, committed or not
	// Interrupted is an error text if a restore or recovery of the directory has not finished.
	Interrupted string   `json:"interrupted,omitempty"`
	Faults      []string `json:"faults"`
}

// EntryID uniquely identifies a log entry.
type EntryID struct {
	Index uint64 `json:"index"`
	Term  uint64 `json:"term"`
}

// Server is a member of raft's configuration.
type Server struct {
	Server string `json:"server"`
	Name   string `json:"name"`
	Peer   string `json:"peer"`
	Voter  bool   `json:"voter"`
}

// ReadFolder summarizes a data directory without decoding the state machine's data. If verify is
// set, it also verifies the snapshots' checksums. Problems with the contents are listed in Faults.
// An error means that path is not a data directory or cannot be read.
func ReadFolder(path string, verify bool) (info Folder, err error) {
	unfinished := datadir.CheckRefounding(path)
	id, err := datadir.ReadIdentity(path)
	if err != nil && unfinished != nil {
		return info, unfinished
	}
	if err != nil {
		return info, fmt.Errorf("%s is not the data directory of a node: %w", path, err)
	}
	d := datadir.StandIn(path, id)
	info = Folder{Path: path, Name: id.Name, Server: id.Server, Cluster: id.Cluster, Servers: []Server{}, Snapshots: []Snapshot{}, Faults: []string{}}
	var accessErr error // a problem of this process, not of the directory
	fault := func(part string, err error) {
		if errors.Is(err, errTempCopy) || errors.Is(err, fs.ErrPermission) {
			accessErr = err
		} else if err != nil {
			info.Faults = append(info.Faults, fmt.Sprintf("%s: %v", part, err))
		}
	}
	if unfinished != nil {
		info.Interrupted = datadir.ErrRefounding.Error()
	}
	raw, err := os.ReadFile(d.File("boot"))
	if err == nil {
		info.Boot, err = strconv.ParseUint(strings.TrimSpace(string(raw)), 10, 64)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	fault("boot", err)
	fault("stable.bolt", info.readVote(d.File("stable.bolt")))
	info.Snapshots, err = listSnapshots(d.File("snapshots"), verify)
	fault("snapshots", err)
	info.Durable, err = logstore.ReadDurableIndex(d.File("log"))
	fault("log/durable-index", err)
	fault("log", info.readLog(path))
	if accessErr != nil {
		return info, fmt.Errorf("cannot read %s: %w", path, accessErr)
	}
	info.findLastEntry()
	return info, nil
}

// readLog sets the log's kind and extent, and the latest configuration.
func (f *Folder) readLog(path string) (err error) {
	if len(f.Snapshots) > 0 {
		f.Servers = f.Snapshots[0].Servers
	}
	f.LogStore = storage.WAL
	if datadir.Exists(filepath.Join(path, "log", "log.bolt")) {
		f.LogStore = storage.Bolt
	}
	f.Log, err = ReadLog(path, 0, ^uint64(0), func(e *Entry) error {
		if e.Fault != nil {
			f.Faults = append(f.Faults, e.Fault.Error())
		}
		if e.Servers != nil && (len(f.Snapshots) == 0 || e.Index > f.Snapshots[0].Index) {
			f.Servers = e.Servers
		}
		return nil
	})
	return err
}

// findLastEntry sets Last, and reports a fault if that is before the durable index.
func (f *Folder) findLastEntry() {
	f.Last = EntryID{f.Log.Last, f.Log.LastTerm}
	if len(f.Snapshots) > 0 && f.Snapshots[0].Index > f.Last.Index {
		f.Last = EntryID{f.Snapshots[0].Index, f.Snapshots[0].Term}
	}
	if f.Last.Index < f.Durable && !f.Log.Overtaken {
		f.Faults = append(f.Faults, fmt.Sprintf("log: it ends at entry %d, but entry %d had been synced to disk; this node must not vote again", f.Last.Index, f.Durable))
	}
}

func (f *Folder) readVote(path string) error {
	return withBoltCopy(path, func(copied string) error {
		inner, err := raftboltdb.New(raftboltdb.Options{Path: copied, BoltOptions: &bbolt.Options{ReadOnly: true}})
		if err != nil {
			return err
		}
		defer inner.Close()
		stable := logstore.NewStableStore(inner, time.Minute, func(error) {})
		f.Term, err = stable.GetUint64([]byte(storage.KeyTerm))
		if isNotFound(err) {
			return nil
		}
		voted, err2 := stable.Get([]byte("LastVoteCand"))
		if isNotFound(err2) {
			return err
		}
		f.VotedFor = string(voted)
		votedTerm, err3 := stable.GetUint64([]byte("LastVoteTerm"))
		f.VotedTerm = votedTerm
		return errors.Join(err, err2, err3)
	})
}

// isNotFound reports whether err is the error of raft's stores for a key that was never set.
func isNotFound(err error) bool { return err != nil && err.Error() == "not found" }

func serverInfos(c raft.Configuration) []Server {
	infos := make([]Server, 0, len(c.Servers))
	for _, s := range c.Servers {
		infos = append(infos, Server{Server: string(s.ID), Name: datadir.NameOf(string(s.ID)), Peer: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return infos
}

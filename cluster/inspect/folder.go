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
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
)

// Folder is what a data folder holds.
type Folder struct {
	Path        string       `json:"path"`
	Name        string       `json:"name"`    // --node-id
	Server      string       `json:"server"`  // raft server id
	Cluster     string       `json:"cluster"` // cluster id, "" before the first contact
	Boot        uint64       `json:"boot"`
	Term        uint64       `json:"term"`      // the highest that this node has seen
	VotedTerm   uint64       `json:"vote_term"` // of its last vote; 0 none
	VotedFor    string       `json:"voted_for"` // its peer address
	LogStore    storage.Kind `json:"log_store"`
	Log         Extent       `json:"log"`
	Durable     uint64       `json:"durable_index"` // the log was known to be fsynced up to it; it may lag by a second
	Last        EntryID      `json:"last"`          // the last entry that this folder has, in its log or in a snapshot: the greatest term, then index, has the most
	Snapshots   []Snapshot   `json:"snapshots"`     // the newest first
	Servers     []Server     `json:"servers"`       // the latest configuration, committed or not
	Interrupted string       `json:"interrupted,omitempty"`
	Faults      []string     `json:"faults"`
}

// EntryID names an entry of the log for ever.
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

// ReadFolder reads everything but the states. With verify the snapshots' checksums are compared too. Faults of the content are in the result; an error says that
// this is no data folder, or that it cannot be read.
func ReadFolder(path string, verify bool) (info Folder, err error) {
	id, err := datadir.ReadIdentity(path)
	if err != nil {
		return info, fmt.Errorf("%s is not the data folder of a node: %w", path, err)
	}
	d := datadir.StandIn(path, id)
	info = Folder{Path: path, Name: id.Name, Server: id.Server, Cluster: id.Cluster, Servers: []Server{}, Snapshots: []Snapshot{}, Faults: []string{}}
	var hindrance error // of this process, and no fault of the folder
	fault := func(what string, err error) {
		if errors.Is(err, errNoCopy) || errors.Is(err, fs.ErrPermission) {
			hindrance = err
		} else if err != nil {
			info.Faults = append(info.Faults, fmt.Sprintf("%s: %v", what, err))
		}
	}
	if datadir.Exists(d.File(datadir.RefoundingPlan)) {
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
	info.Durable, err = guard.ReadDurableIndex(d.File("log"))
	fault("log/durable-index", err)
	fault("log", info.readLog(path))
	if hindrance != nil {
		return info, fmt.Errorf("%s cannot be read: %w", path, hindrance)
	}
	info.conclude()
	return info, nil
}

// readLog notes the log's extent and the latest configuration.
func (i *Folder) readLog(path string) (err error) {
	if len(i.Snapshots) > 0 {
		i.Servers = i.Snapshots[0].Servers
	}
	i.LogStore = storage.WAL
	if datadir.Exists(filepath.Join(path, "log", "log.bolt")) {
		i.LogStore = storage.Bolt
	}
	i.Log, err = ReadLog(path, 0, ^uint64(0), func(e *Entry) error {
		if e.Fault != nil {
			i.Faults = append(i.Faults, e.Fault.Error())
		}
		if e.Servers != nil && (len(i.Snapshots) == 0 || e.Index > i.Snapshots[0].Index) {
			i.Servers = e.Servers
		}
		return nil
	})
	return err
}

// conclude says where the folder's content ends.
func (i *Folder) conclude() {
	i.Last = EntryID{i.Log.Last, i.Log.LastTerm}
	if len(i.Snapshots) > 0 && i.Snapshots[0].Index > i.Last.Index {
		i.Last = EntryID{i.Snapshots[0].Index, i.Snapshots[0].Term}
	}
	if i.Last.Index < i.Durable && !i.Log.Overtaken {
		i.Faults = append(i.Faults, fmt.Sprintf("log: it ends at %d, and %d was durable: this node must never vote again", i.Last.Index, i.Durable))
	}
}

func (i *Folder) readVote(path string) error {
	return withBoltCopy(path, func(copied string) error {
		inner, err := raftboltdb.New(raftboltdb.Options{Path: copied, BoltOptions: &bbolt.Options{ReadOnly: true}})
		if err != nil {
			return err
		}
		defer inner.Close()
		stable := guard.NewStableStore(inner, time.Minute, func(error) {})
		i.Term, err = stable.GetUint64([]byte(storage.KeyTerm))
		if absent(err) {
			return nil
		}
		voted, err2 := stable.Get([]byte("LastVoteCand"))
		if absent(err2) {
			return err
		}
		i.VotedFor = string(voted)
		votedTerm, err3 := stable.GetUint64([]byte("LastVoteTerm"))
		i.VotedTerm = votedTerm
		return errors.Join(err, err2, err3)
	})
}

// absent is how raft's stores say that a key was never set.
func absent(err error) bool { return err != nil && err.Error() == "not found" }

func serverInfos(c raft.Configuration) []Server {
	infos := make([]Server, 0, len(c.Servers))
	for _, s := range c.Servers {
		infos = append(infos, Server{Server: string(s.ID), Name: datadir.NameOf(string(s.ID)), Peer: string(s.Address), Voter: s.Suffrage == raft.Voter})
	}
	return infos
}

package offline

import (
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/fsm"
)

// stateInfo is the --json output of "inspect snapshot" and "inspect backup".
type stateInfo struct {
	Snapshot *inspect.Snapshot `json:"snapshot,omitempty"`
	Backup   *backup.Header    `json:"backup,omitempty"`
	// Applied is the index of the last log entry that the state machine applied.
	Applied      uint64       `json:"applied_index"`
	Time         time.Time    `json:"time"` // the virtual clock
	FeatureLevel uint32       `json:"feature_level"`
	Digest       string       `json:"digest"`
	Origins      []originInfo `json:"origins"`
	VHosts       []vhostInfo  `json:"vhosts"`
	Users        int          `json:"users"`
}

// originInfo describes an origin, which is a node's process as a submitter of commands. Boot is the
// incarnation number of that process.
type originInfo struct {
	Node     string `json:"node"`
	Boot     uint64 `json:"boot"`
	Open     bool   `json:"open"`
	Batch    uint64 `json:"last_batch"`
	Sessions int    `json:"sessions"`
}

type vhostInfo struct {
	Name      string      `json:"name"`
	Exchanges int         `json:"exchanges"`
	Bindings  int         `json:"bindings"`
	Policies  int         `json:"policies"`
	Schedules int         `json:"schedules"`
	Queues    []queueInfo `json:"queues"`

	JobRecordBytes int64 `json:"job_record_bytes,omitempty"`
}

type queueInfo struct {
	Name      string `json:"name"`
	Ready     int    `json:"ready"`
	Unacked   int    `json:"unacked"`
	Delayed   int    `json:"delayed"`
	Bytes     int64  `json:"bytes"`
	Consumers int    `json:"consumers"`
	Exclusive bool   `json:"exclusive"`

	Stream *streamInfo `json:"stream,omitempty"`
}

func inspectSnapshot(in *cli.Invocation) error {
	asJSON, words, err := parseInspect(in)
	if err != nil {
		return err
	}
	state, info, err := inspect.OpenState(words[0])
	if err != nil {
		return err
	}
	defer state.Close()
	m := newReplica("")
	if err := m.Restore(state, info.Files); err != nil {
		return withCorruptionCode(words[0], err)
	}
	out := describeState(m.state)
	out.Snapshot = &info
	return out.print(in.Stdout, asJSON)
}

func inspectBackup(in *cli.Invocation) error {
	fs := in.Flags()
	identity := cli.IdentityFlag(fs)
	asJSON := fs.Bool("json", false, "print the report as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	from, err := cli.OpenBackupSource(in, words[0], *identity)
	if errors.Is(err, backup.ErrDamaged) {
		return &exit.Error{Code: exit.Unhealthy, Err: err}
	}
	if err != nil {
		return err
	}
	defer from.Close()
	r, err := backup.NewReader(from)
	if err != nil {
		return withCorruptionCode(from.Name, err)
	}
	scratch, err := os.MkdirTemp("", "triagemq-inspect-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	m := newReplica("")
	m.readOnly = true
	if err := m.unpack(r, filepath.Join(scratch, "files")); err != nil {
		return withCorruptionCode(from.Name, err)
	}
	out := describeState(m.state)
	out.Backup = &r.Header
	return out.print(in.Stdout, *asJSON)
}

func parseInspect(in *cli.Invocation) (asJSON bool, words []string, err error) {
	fs := in.Flags()
	flag := fs.Bool("json", false, "print the report as JSON")
	words, err = in.Parse(fs, 1, 1)
	return *flag, words, err
}

// withCorruptionCode adds the path to err, and the exit code exit.Unhealthy if err reports corrupt
// data.
func withCorruptionCode(path string, err error) error {
	err = fmt.Errorf("%s: %w", path, err)
	if errors.Is(err, backup.ErrDamaged) || errors.Is(err, fsm.ErrSnapshot) || errors.Is(err, datafile.ErrDamaged) {
		return &exit.Error{Code: exit.Unhealthy, Err: err}
	}
	return err
}

func describeState(s *fsm.State) stateInfo {
	digest := s.Digest()
	out := stateInfo{
		Applied: s.Applied(), Time: time.UnixMilli(s.NowMillis()).UTC(), FeatureLevel: s.FeatureLevel(), Digest: hex.EncodeToString(digest[:]),
		Origins: []originInfo{}, Users: len(s.Users()),
	}
	for _, o := range s.Origins() {
		out.Origins = append(out.Origins, originInfo{o.Node, o.Boot, o.Open, o.Last, s.OriginSessions(o.Node)})
	}
	for _, name := range s.VHostNames() {
		counts, _ := s.VHostCounts(name)
		v := vhostInfo{Name: name, Exchanges: counts.Exchanges, Bindings: counts.Bindings, Policies: len(s.Policies(name, false)) + len(s.Policies(name, true)), Queues: []queueInfo{}}
		v.Schedules = len(s.Schedules(name))
		records, _ := s.JobRecords(name)
		v.JobRecordBytes = records.Stream.Bytes
		for _, q := range s.Queues(name) {
			v.Queues = append(v.Queues, queueInfo{q.Name, q.Ready, q.Held, q.Delayed, q.Bytes, q.Consumers, q.Exclusive, describeStream(s, fsm.ObjectName{VHost: name, Name: q.Name}, q.Stream)})
		}
		out.VHosts = append(out.VHosts, v)
	}
	return out
}

func (i *stateInfo) print(w io.Writer, asJSON bool) error {
	if asJSON {
		return output.PrintJSON(w, i)
	}
	head := output.NewTable("STATE", fmt.Sprintf("after entry %d", i.Applied))
	if i.Snapshot != nil {
		head.Row("snapshot", fmt.Sprintf("%s, %d of term %d", i.Snapshot.ID, i.Snapshot.Index, i.Snapshot.Term))
	}
	if b := i.Backup; b != nil {
		head.Row("backup", fmt.Sprintf("cluster %s, index %d, term %d, created by %s (%s) at %s", b.Cluster, b.Index, b.Term, b.Node, b.Product, b.Created.UTC().Format(time.RFC3339)))
	}
	head.Row("cluster time", i.Time.Format(time.RFC3339Nano))
	head.Row("feature level", i.FeatureLevel)
	head.Row("digest", i.Digest)
	head.Row("users", i.Users)
	for _, o := range i.Origins {
		head.Row("origin", fmt.Sprintf("%s boot %d %s, batch %d, %d sessions", o.Node, o.Boot, map[bool]string{true: "open", false: "closed"}[o.Open], o.Batch, o.Sessions))
	}
	for _, v := range i.VHosts {
		counts := fmt.Sprintf("%s: %d exchanges, %d queues, %d bindings, %d policies", v.Name, v.Exchanges, len(v.Queues), v.Bindings, v.Policies)
		if v.Schedules > 0 {
			counts += fmt.Sprintf(", %d schedules", v.Schedules)
		}
		if v.JobRecordBytes > 0 {
			counts += fmt.Sprintf(", %d bytes of job records", v.JobRecordBytes)
		}
		head.Row("virtual host", counts)
	}
	head.Print(w)
	queues := output.NewTable("VHOST", "QUEUE", "READY", "UNACKED", "DELAYED", "BYTES", "CONSUMERS", "EXCLUSIVE")
	rows := 0
	for _, v := range i.VHosts {
		for _, q := range v.Queues {
			if q.Stream == nil {
				queues.Row(v.Name, q.Name, q.Ready, q.Unacked, q.Delayed, q.Bytes, q.Consumers, q.Exclusive)
				rows++
			}
		}
	}
	if rows > 0 {
		output.Println(w)
		queues.Print(w)
	}
	i.printStreams(w)
	return nil
}

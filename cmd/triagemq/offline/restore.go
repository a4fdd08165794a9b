package offline

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Restore returns the restore command, which creates the first node of a new cluster from a backup.
func Restore() cli.Command {
	return cli.Command{
		Name: "restore", Args: "--from FILE|- --data-dir DIR --node-id NAME [flags]", Summary: "create the first node of a new cluster from a backup",
		Help: "Restores a backup into an empty data directory, which becomes the first node of a new cluster. Start " +
			"that node with \"triagemq server\" and the same --node-id and --data-dir. Then start the other nodes " +
			"with empty data directories and with --join pointing to it.\n\n" +
			cli.BackupSourceHelp + "\n\n" +
			"The new cluster has its own ID, so it can never merge with the original cluster, even if that is still " +
			"running. Users, permissions, policies, topology, streams and stored offsets are restored unchanged.\n\n" +
			"All connections of the original cluster count as closed. Unacked messages return to their queues. " +
			"Exclusive queues are deleted, and so are auto-delete queues that had consumers. Every message is marked " +
			"as redelivered, because the original cluster may have delivered it after the backup. Messages whose TTL " +
			"has passed since the backup expire when the new cluster starts.\n\n" +
			"Fencing tokens (the x-fencing-token header of deliveries) continue above those of the original cluster. They are derived from this machine's " +
			"clock, so check that the clock is correct.\n\n" +
			"With --only-vhost, the new cluster gets one virtual host, the users who have permissions in it, and " +
			"the administrators. It gets no data of other virtual hosts. The virtual host starts locked. To move it " +
			"without loss, run \"triagemq vhost lock\" before you take the backup. " +
			"See docs/operations/restore.md#restore-one-virtual-host.\n\n" +
			"The command refuses a data directory that is not empty. If the command fails or is interrupted, " +
			"run it again. A node refuses to start with the data directory until a restore has succeeded.",
		Example: `triagemq restore --from orders.tmq --data-dir /var/lib/triagemq/node --node-id a
# the newest backup below a prefix, encrypted
triagemq restore --from s3://backups/shop/ --identity backup.key --data-dir /var/lib/triagemq/node --node-id a
# one virtual host, in a cluster of its own
triagemq restore --from orders.tmq --only-vhost shop --data-dir /var/lib/triagemq/node --node-id a`,
		Run: restore,
	}
}

// newClusterResult is the --json output of restore, and part of that of recover.
type newClusterResult struct {
	DataDir string `json:"data_dir"`
	Node    string `json:"node"`
	Server  string `json:"server"`
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Aside   string `json:"aside,omitempty"`
}

func restore(in *cli.Invocation) error {
	fs := in.Flags()
	from := fs.String("from", "", "backup `FILE`, s3://BUCKET/KEY, or - for standard input")
	identity := cli.IdentityFlag(fs)
	dir := fs.String("data-dir", "", "empty data `directory`; it is created if necessary")
	name := fs.String("node-id", "", "`name` of the node")
	address := peerFlags(fs, node.Default().PeerAddr, "`host:port` of the node's peer listener, as for triagemq server")
	logStore := fs.String("log-store", node.Default().LogStore, "storage `engine` of the replicated log: wal or boltdb")
	only := onlyVHostFlag(fs)
	fence := tokenFloorFlag(fs, in.Stderr)
	asJSON := fs.Bool("json", false, "print the result as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if *logStore != "wal" && *logStore != "boltdb" {
		return exit.UsageErrorf("--log-store %q: expected wal or boltdb", *logStore)
	}
	if err := errors.Join(flags.Node("node-id", *name), flags.Folder("data-dir", *dir)); err != nil {
		return exit.UsageErrorf("%w", err)
	}
	peer, err := address()
	if err != nil {
		return err
	}
	m := newReplica(*dir)
	m.fence, m.onlyVHost = *fence, only.name
	done, err := refound.Restore(refound.Config{
		DataDir: *dir, NodeID: *name, PeerAddr: peer, LogStore: storage.Kind(*logStore), Logger: logger(in),
		Part: only.part(),
	}, m, func() (uint64, uint64, error) {
		header, err := loadBackup(in, *from, *identity, m, filepath.Join(*dir, refound.Scratch))
		if err == nil && only.name != "" {
			err = only.examine(m.state, header)
		}
		return max(header.Index, m.state.Applied()), header.Term, err
	})
	if err != nil {
		return withRefusalCode(err)
	}
	result := newClusterResult{*dir, *name, done.Server, done.Cluster, done.Index, done.Aside}
	if only.name != "" {
		return only.report(in, result, m.state, *asJSON)
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, result)
	}
	c := m.state.Counts()
	output.Printf(in.Stdout, "Restored the backup. %s is node %s of the new cluster %s.\n", *dir, *name, done.Cluster)
	if c.VHosts > 0 && m.state.Applied() == done.Index {
		printContents(in.Stdout, m.state)
	}
	printHowToStart(in.Stdout, result)
	return nil
}

func printHowToStart(w io.Writer, result newClusterResult) {
	output.Printf(w, "Next, start this node with the following command and your other flags:\n"+
		"  triagemq server --node-id %s --data-dir %s\n"+
		"Then start the other nodes with empty data directories and with --join pointing to it.\n",
		result.Node, output.ShellWord(result.DataDir))
}

func printContents(w io.Writer, s *fsm.State) {
	c, all, records := s.Counts(), s.Streams(), s.JobStreams()
	streams := len(all) - len(records)
	for _, v := range all {
		if index, _ := s.PartitionIndex(v.Serial); index > 0 {
			streams--
		}
	}
	output.Printf(w, "It holds %s in %s and %s.\n", output.Count(c.Ready, "message"),
		output.Count(c.Queues-streams, "queue"), output.Count(c.VHosts, "virtual host"))
	if streams > 0 {
		sizeBytes := sizeOf(all) - sizeOf(records)
		output.Printf(w, "It also holds %s with %d bytes.\n", output.Count(streams, "stream"), sizeBytes)
	}
	if len(records) > 0 {
		output.Printf(w, "It also holds %d bytes of job records.\n", sizeOf(records))
	}
}

func sizeOf(streams []stream.View) (sizeBytes int64) {
	for _, v := range streams {
		sizeBytes += v.Bytes
	}
	return sizeBytes
}

// loadBackup reads a whole backup into m, and returns its header.
func loadBackup(in *cli.Invocation, path, identity string, m *replica, scratch string) (header backup.Header, err error) {
	from, err := cli.OpenBackupSource(in, path, identity)
	if errors.As(err, new(*fs.PathError)) {
		return header, exit.UsageErrorf("--from: cannot read the file: %w", err)
	}
	if err != nil {
		return header, err
	}
	defer from.Close()
	if from.Name != path {
		output.Printf(in.Stderr, "The newest backup is %s.\n", from.Name)
	}
	r, err := backup.NewReader(from)
	if err != nil {
		return header, fmt.Errorf("%s: %w", from.Name, err)
	}
	if err := m.unpack(r, scratch); err != nil {
		return header, fmt.Errorf("%s: %w", from.Name, err)
	}
	return r.Header, nil
}

// peerFlags adds the server's flags for the peer address to fs. After parsing, the returned
// function validates them and returns the address that other nodes dial.
func peerFlags(fs *flag.FlagSet, defaultAddr, usage string) func() (string, error) {
	peer := fs.String("peer-addr", defaultAddr, usage)
	host := fs.String("advertise-host", "", "`host` at which other nodes reach this node, if it differs from --peer-addr")
	peerHost := fs.String("peer-advertise-host", "", "`host` at which other nodes reach this node; overrides --advertise-host")
	return func() (string, error) {
		err := errors.Join(flags.Host("advertise-host", *host), flags.Host("peer-advertise-host", *peerHost))
		if err != nil {
			return "", exit.UsageErrorf("%w", err)
		}
		if *peer == "" {
			return "", nil
		}
		if err := flags.Address("peer-addr", *peer); err != nil {
			return "", exit.UsageErrorf("%w", err)
		}
		h, port, _ := net.SplitHostPort(*peer)
		h = cmp.Or(*peerHost, *host, h)
		if ip := net.ParseIP(h); h == "" || ip != nil && ip.IsUnspecified() {
			return "", exit.UsageErrorf("other nodes cannot connect to --peer-addr %s. Set --advertise-host", *peer)
		}
		return net.JoinHostPort(h, port), nil
	}
}

func logger(in *cli.Invocation) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "triagemq", Level: hclog.Warn, Output: in.Stderr})
}

// withRefusalCode adds the exit code exit.Refused to an error that means that the data directory is
// unsuitable.
func withRefusalCode(err error) error {
	for _, refusal := range []error{refound.ErrNotEmpty, datadir.ErrFolderInUse, refound.ErrNothingToRecover, datadir.ErrRefounding, skip.ErrMistaken} {
		if errors.Is(err, refusal) {
			return &exit.Error{Code: exit.Refused, Err: err}
		}
	}
	return err
}

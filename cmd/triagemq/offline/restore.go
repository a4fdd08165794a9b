package offline

import (
	"errors"
	"flag"
	"fmt"
	"net"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cluster/storage"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// Restore is the command that makes a new cluster of a backup.
func Restore() cli.Command {
	return cli.Command{
		Name: "restore", Args: "--from FILE|- --data-dir DIR --node-id NAME [flags]", Summary: "make the first node of a new cluster of a backup",
		Help: `Makes an empty data folder the first node of a new cluster that begins with the state in a backup. Start it with triagemq server and the same --node-id and
--data-dir, then start the other nodes, with folders of their own, with --join naming it.

The new cluster has an id of its own: it can never merge with the one that the backup was taken of, even if that one still runs. All connections of the old
cluster count as lost: unacknowledged messages are back in their queues, exclusive queues are gone, and auto-delete queues that had consumers. Every message is
marked as redelivered, because the old cluster may have delivered it after the backup was taken. Users, permissions, policies and topology are as they were.
Time-outs go on by the clock: a message that expired since the backup was taken expires when the new cluster starts.

Fencing tokens continue above those of the old cluster. They start from this machine's clock, so check that it is correct.

A folder that is not empty is refused. Interrupted, the same command is run again.`,
		Run: restore,
	}
}

// refounded is what restore and recover print with --json.
type refounded struct {
	DataDir string `json:"data_dir"`
	Node    string `json:"node"`
	Server  string `json:"server"`
	Cluster string `json:"cluster"`
	Index   uint64 `json:"index"`
	Aside   string `json:"aside,omitempty"`
}

func restore(in *cli.Invocation) error {
	fs := in.Flags()
	from := fs.String("from", "", "backup `FILE`, or - for standard input")
	dir := fs.String("data-dir", "", "empty `folder`, made if it is not there")
	name := fs.String("node-id", "", "`name` of the node")
	address := peerFlags(fs, node.Default().PeerAddr, "`host:port` of the node's peer port, as in triagemq server")
	logStore := fs.String("log-store", node.Default().LogStore, "store of the replicated log: wal or boltdb")
	fence := fenceFlag(fs, in.Stderr)
	asJSON := fs.Bool("json", false, "print what was made as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if *logStore != "wal" && *logStore != "boltdb" {
		return cli.UsageErrorf("--log-store %q: want wal or boltdb", *logStore)
	}
	if err := errors.Join(flags.Node("node-id", *name), flags.Folder("data-dir", *dir)); err != nil {
		return cli.UsageErrorf("%w", err)
	}
	peer, err := address()
	if err != nil {
		return err
	}
	m := newReplica()
	m.fence = *fence
	done, err := refound.Restore(refound.Config{
		DataDir: *dir, NodeID: *name, PeerAddr: peer, LogStore: storage.Kind(*logStore), Logger: logger(in),
	}, m, func() (uint64, uint64, error) { return load(in, *from, m, filepath.Join(*dir, refound.Scratch)) })
	if err != nil {
		return explain(err)
	}
	if *asJSON {
		return cli.PrintJSON(in.Stdout, refounded{*dir, *name, done.Server, done.Cluster, done.Index, done.Aside})
	}
	c := m.state.Counts()
	fmt.Fprintf(in.Stdout, "%s is node %s of the new cluster %s.\n", *dir, *name, done.Cluster)
	if c.VHosts > 0 && m.state.Applied() == done.Index {
		fmt.Fprintf(in.Stdout, "It holds %d messages in %d queues of %d virtual hosts.\n", c.Ready, c.Queues, c.VHosts)
	}
	fmt.Fprintf(in.Stdout, "Next: triagemq server --node-id %s --data-dir %s …; then start the others with --join and folders of their own.\n", *name, *dir)
	return nil
}

// load reads a backup to its end.
func load(in *cli.Invocation, path string, m *replica, scratch string) (index, term uint64, err error) {
	from, err := cli.OpenSource(in, path)
	if err != nil {
		return 0, 0, cli.UsageErrorf("--from: want a file that can be read, or -: %w", err)
	}
	defer from.Close()
	r, err := backup.NewReader(from)
	if err != nil {
		return 0, 0, fmt.Errorf("%s: %w", path, err)
	}
	if err := m.unpack(r, scratch); err != nil {
		return 0, 0, fmt.Errorf("%s: %w", path, err)
	}
	return max(r.Header.Index, m.state.Applied()), r.Header.Term, nil
}

// peerFlags adds --peer-addr and --advertise-host and returns what makes the address as others dial it.
func peerFlags(fs *flag.FlagSet, otherwise, usage string) func() (string, error) {
	peer := fs.String("peer-addr", otherwise, usage)
	host := fs.String("advertise-host", "", "`host` that others dial, where that of --peer-addr is not it")
	return func() (string, error) {
		if *host != "" {
			if err := flags.Host("advertise-host", *host); err != nil {
				return "", cli.UsageErrorf("%w", err)
			}
		}
		if *peer == "" {
			return "", nil
		}
		if err := flags.Address("peer-addr", *peer); err != nil {
			return "", cli.UsageErrorf("%w", err)
		}
		h, port, _ := net.SplitHostPort(*peer)
		if *host != "" {
			h = *host
		}
		if ip := net.ParseIP(h); h == "" || ip != nil && ip.IsUnspecified() {
			return "", cli.UsageErrorf("--peer-addr %s is not an address that others can dial: set --advertise-host", *peer)
		}
		return net.JoinHostPort(h, port), nil
	}
}

func logger(in *cli.Invocation) hclog.Logger {
	return hclog.New(&hclog.LoggerOptions{Name: "triagemq", Level: hclog.Warn, Output: in.Stderr})
}

// explain gives what the folder refuses its exit code.
func explain(err error) error {
	for _, refusal := range []error{refound.ErrNotEmpty, datadir.ErrFolderInUse, refound.ErrNothingToRecover, datadir.ErrRefounding} {
		if errors.Is(err, refusal) {
			return &cli.Error{Code: cli.Refused, Err: err}
		}
	}
	return err
}

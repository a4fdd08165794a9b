package offline

import (
	"errors"
	"io"
	"os"
	"slices"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/flags"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
)

const confirmation = "yes-i-may-lose-data"

// Recover returns the recover command, which creates a new cluster from one surviving node after
// the quorum is permanently lost.
func Recover() cli.Command {
	return cli.Command{
		Name: "recover", Args: "--data-dir DIR [--" + confirmation + "] [flags]", Summary: "create a new cluster from one surviving node after quorum is permanently lost",
		Help: "Use this command when a majority of the nodes is permanently lost, together with their disks. If a " +
			"majority can still be started, start it instead, because that loses nothing.\n\n" +
			"The command works on the data directory of one stopped node. It keeps the data in that directory and " +
			"makes the node the only member of a NEW cluster. Other nodes then join with empty data directories. " +
			"Confirmed messages that reached only the other nodes are lost.\n\n" +
			"If several nodes survived, run \"triagemq inspect folder\" on each. Recover the node whose last entry " +
			"has the highest term. If the terms are equal, choose the highest index.\n\n" +
			"The new cluster and the nodes of the old cluster refuse each other. Never let clients use the old nodes " +
			"again, because they would serve outdated data. Empty their data directories and let them join.\n\n" +
			"The command also repairs a single node that does not start because a data file or a segment of a " +
			"stream is missing, has the wrong length or is corrupt. It drops and lists the corrupt messages, and " +
			"keeps all others. The messages of a stream keep their offsets.\n\n" +
			"As after a restore, all connections count as closed and every message is marked as redelivered. The old " +
			"files are moved to a subdirectory. Without --yes-i-may-lose-data, the command only describes the data " +
			"directory. If the command is interrupted, run it again.",
		Run: recoverQuorum,
	}
}

// recoverResult is the --json output of recover.
type recoverResult struct {
	newClusterResult
	lossReport
}

func recoverQuorum(in *cli.Invocation) error {
	fs := in.Flags()
	dir := fs.String("data-dir", "", "data `directory` of the stopped surviving node")
	name := fs.String("node-id", "", "new `name` for the node; by default it keeps its name")
	address := peerFlags(fs, "", "`host:port` of the node's peer listener; by default its address in the old cluster")
	confirmed := fs.Bool(confirmation, false, "perform the recovery; without this flag, nothing is changed")
	fence := tokenFloorFlag(fs, in.Stderr)
	requested := skipFlag(fs)
	asJSON := fs.Bool("json", false, "print the result as JSON")
	if _, err := in.Parse(fs, 0, 0); err != nil {
		return err
	}
	if info, err := os.Stat(*dir); err != nil || !info.IsDir() {
		return exit.UsageErrorf("--data-dir %s: no such directory. Give the data directory of a stopped node", *dir)
	}
	if *name != "" {
		if err := flags.Node("node-id", *name); err != nil {
			return exit.UsageErrorf("%w", err)
		}
	}
	peer, err := address()
	if err != nil {
		return err
	}
	if !*confirmed {
		return previewRecovery(in, *dir)
	}
	skips, err := skip.Load(*dir, *requested)
	if err != nil {
		return withRefusalCode(err)
	}
	m := newSalvager(*dir, skips, in.Stderr)
	m.fence = *fence
	done, err := refound.Recover(refound.Config{DataDir: *dir, NodeID: *name, PeerAddr: peer, Logger: logger(in), EvenAlone: hasCorruptFiles(*dir)}, m)
	if err != nil {
		return withRefusalCode(err)
	}
	if *asJSON {
		return output.PrintJSON(in.Stdout, recoverResult{newClusterResult{*dir, done.Name, done.Server, done.Cluster, done.Index, done.Aside}, m.losses})
	}
	output.Printf(in.Stdout, "Recovered the data. %s is node %s of the new cluster %s, and its only member.\n"+
		"The old files are in %s. Delete them after you have checked the result.\n",
		*dir, done.Name, done.Cluster, done.Aside)
	if m.state.Applied() == done.Index {
		printContents(in.Stdout, m.state)
	}
	output.Printf(in.Stdout, "Next, start this node. Then start the other nodes with EMPTY data directories and with --join pointing to it.\n")
	return nil
}

// hasCorruptFiles reports whether a data file or a segment of the newest snapshot in dir fails
// verification.
func hasCorruptFiles(dir string) bool {
	state, info, err := inspect.OpenState(dir)
	if err != nil {
		return false // the recovery itself reports this error
	}
	defer state.Close()
	return slices.ContainsFunc(info.Files.Files, func(f datafile.File) bool { return errors.Is(info.Files.Verify(f), datafile.ErrDamaged) }) ||
		slices.ContainsFunc(info.Files.Segments, func(s datafile.Segment) bool { return errors.Is(info.Files.VerifySegment(s), datafile.ErrDamaged) })
}

// previewRecovery prints what a recovery would keep and what it may lose. It always returns an
// error, because nothing was changed.
func previewRecovery(in *cli.Invocation, dir string) error {
	info, err := inspect.ReadFolder(dir, false)
	if err != nil {
		return withRefusalCode(err)
	}
	printFolder(in.Stdout, &info)
	output.Printf(in.Stdout, "\nThe last log entry in this data directory has index %d and term %d.\n", info.Last.Index, info.Last.Term)
	switch {
	case len(info.Faults) > 0:
		return &exit.Error{Code: exit.Unhealthy, Err: errors.New("nothing was changed, because the data directory is corrupt (see the FAULT lines above). Use another surviving node or a backup")}
	case hasCorruptFiles(dir):
		output.Println(in.Stdout, "Some data files or stream segments are corrupt. The messages in the corrupt parts will be LOST, and all others will be kept.")
	case len(info.Servers) > 0 && len(otherVoters(&info)) == 0:
		return exit.UsageErrorf("nothing was changed, and no recovery is needed: this node is the only voter of its cluster, so you can start it")
	}
	printWarning(in.Stdout, &info)
	return exit.UsageErrorf("nothing was changed. To recover, run the command again with --%s", confirmation)
}

func printWarning(w io.Writer, info *inspect.Folder) {
	if others := otherVoters(info); len(others) > 0 {
		output.Printf(w, "The old cluster had these other voters:\n")
		for _, s := range others {
			output.Printf(w, "  %s at %s\n", s.Name, s.Peer)
		}
	}
	if len(info.Snapshots) > 0 {
		output.Printf(w, "Entries up to index %d (the newest snapshot) are known to be committed. Later entries may or may not be.\n", info.Snapshots[0].Index)
	}
	output.Printf(w, `
WARNING: confirmed messages that are not in this data directory will be LOST.
 - If a majority of the nodes can still be started, start it instead. That loses nothing.
 - If another node survived, run "triagemq inspect folder" on its data directory too. Recover the
   node whose last entry has the highest term. If the terms are equal, choose the highest index.
 - This node will start a new cluster, which refuses the nodes of the old one. Empty their data
   directories and let them join.
`)
}

func otherVoters(info *inspect.Folder) (others []inspect.Server) {
	for _, s := range info.Servers {
		if s.Voter && s.Server != info.Server {
			others = append(others, s)
		}
	}
	return others
}

package offline

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
)

// Inspect returns the inspect command, which shows the contents of data directories, logs,
// snapshots and backups.
func Inspect() cli.Command {
	const safe = "\n\nThe command takes no lock and writes nothing, so it is safe to use while the node is running."
	return cli.Command{
		Name: "inspect", Args: "COMMAND", Summary: "inspect a data directory, log, snapshot or backup",
		Commands: []cli.Command{
			{Name: "folder", Args: "DIR [flags]", Summary: "show a data directory's identity, vote, log range and snapshots", Run: inspectFolder,
				Help: "Shows the node that owns a data directory, its Raft term and vote, the first and last index of its log, " +
					"its snapshots and the cluster members that it knows. The exit code is 4 if any data is corrupt." + safe},
			{Name: "log", Args: "DIR [flags]", Summary: "print log entries and their commands", Run: inspectLog,
				Help: "Prints the index, term and type of each log entry in a data directory. For entries with commands, it " +
					"also prints the cluster time, the batches from each node, and each command with its arguments. Message " +
					"bodies are printed only with --bodies. Password hashes are never printed." + safe},
			{Name: "snapshot", Args: "DIR [flags]", Summary: "summarize a snapshot and list its queues", Run: inspectSnapshot,
				Help: "Loads a snapshot and shows a summary with its cluster time, digest, origins (the nodes that submit " +
					"commands), queues with their message counts, and streams with their stored offsets. DIR is a snapshot directory, or a data directory whose " +
					"newest snapshot is used. The command needs enough memory to load the snapshot." + safe},
			{Name: "backup", Args: "FILE|- [flags]", Summary: "summarize a backup and list its queues", Run: inspectBackup,
				Help: "Verifies a whole backup and shows the same summary as \"triagemq inspect snapshot\". The command needs " +
					"enough memory to load the backup. " + cli.BackupSourceHelp},
		},
	}
}

func inspectFolder(in *cli.Invocation) error {
	fs := in.Flags()
	verify := fs.Bool("verify", false, "also verify the checksums of snapshots; the log is always verified")
	asJSON := fs.Bool("json", false, "print the report as JSON")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	info, err := inspect.ReadFolder(words[0], *verify)
	if err != nil {
		return err
	}
	if *asJSON {
		err = output.PrintJSON(in.Stdout, info)
	} else {
		printFolder(in.Stdout, &info)
	}
	if len(info.Faults) > 0 {
		return errors.Join(err, &exit.Error{Code: exit.Unhealthy, Err: fmt.Errorf("%s is corrupt; see the FAULT lines above", words[0])})
	}
	return err
}

func printFolder(w io.Writer, i *inspect.Folder) {
	t := output.NewTable("DIRECTORY", i.Path)
	t.Row("node", i.Name)
	t.Row("server", i.Server)
	t.Row("cluster", i.Cluster)
	t.Row("boot", i.Boot)
	t.Row("term", i.Term)
	t.Row("voted", vote(i))
	t.Row("log store", i.LogStore)
	t.Row("log", fmt.Sprintf("%d to %d, %d bytes of entries", i.Log.First, i.Log.Last, i.Log.Bytes))
	t.Row("durable index", i.Durable)
	t.Row("last entry", fmt.Sprintf("%d of term %d", i.Last.Index, i.Last.Term))
	for _, s := range i.Snapshots {
		t.Row("snapshot", fmt.Sprintf("%d of term %d, %d bytes%s (%s)", s.Index, s.Term, s.Bytes, map[bool]string{true: ", verified"}[s.Verified], s.ID))
	}
	for _, s := range i.Servers {
		t.Row("server", fmt.Sprintf("%s %s at %s", s.Server, map[bool]string{true: "voter", false: "non-voter"}[s.Voter], s.Peer))
	}
	if i.Log.Overtaken {
		t.Row("note", "the node compacted its log during the inspection, so some entries are not included")
	}
	if i.Interrupted != "" {
		t.Row("note", i.Interrupted)
	}
	for _, f := range i.Faults {
		t.Row("FAULT", strings.ReplaceAll(f, "\n", "; "))
	}
	t.Print(w)
}

func vote(i *inspect.Folder) string {
	if i.VotedTerm == 0 {
		return "never"
	}
	return fmt.Sprintf("for %s in term %d", i.VotedFor, i.VotedTerm)
}

package offline

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/cli"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/discard"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/suggest"
	"github.com/triagemq/triagemq/fsm"
)

// DiscardStream returns the discard-stream command, which deletes streams so that a node with a
// full disk can start.
func DiscardStream() cli.Command {
	return cli.Command{
		Name:    "discard-stream",
		Args:    "--data-dir DIR [--" + confirmation + "] [flags] [STREAM...]",
		Summary: "permanently delete streams so that a node with a full disk can start",
		Help: "Use this command when a node does not start because its disk is full, and you cannot free any other " +
			"space. While the cluster is running, delete the stream with \"triagemq stream delete\" instead.\n\n" +
			"The command works on the data directory of a stopped node, and needs no free space. It frees the disk " +
			"space of the named streams. Run it on every node that does not start, and then start the nodes. They " +
			"delete the streams from the WHOLE cluster, with all their messages. Everything else is kept. " +
			"The stream " + fsm.JobStream + " holds the records of a virtual host's finished jobs.\n\n" +
			"Without a stream, the command lists the streams and their sizes. Without --" + confirmation + ", it " +
			"changes nothing. If the command is interrupted, run it again.",
		Example: "triagemq discard-stream --data-dir /var/lib/triagemq/node\n" +
			"triagemq discard-stream --data-dir /var/lib/triagemq/node --vhost shop --" + confirmation + " history",
		Run: discardStreams,
	}
}

func discardStreams(in *cli.Invocation) error {
	fs := in.Flags()
	dir := fs.String("data-dir", "", "data `directory` of the stopped node")
	vhost := fs.String("vhost", "/", "`name` of the virtual host of the streams")
	skips := skipFlag(fs)
	confirmed := fs.Bool(confirmation, false, "discard the streams; without this flag, nothing is changed")
	names, err := in.Parse(fs, 0, math.MaxInt)
	if err != nil {
		return err
	}
	if *confirmed && len(names) == 0 {
		return exit.UsageErrorf("STREAM is missing; usage: %s %s", in.Path, in.Command.Args)
	}
	lock, err := lockStoppedNode(*dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	sizes, err := discard.Survey(*dir, *skips)
	if err != nil {
		return fmt.Errorf("nothing was changed, because the log cannot be replayed: %w", err)
	}
	if len(names) == 0 {
		printStreamSizes(in.Stdout, *dir, sizes)
		return nil
	}
	named, err := findStreams(sizes, *vhost, names)
	if err != nil {
		return &exit.Error{Code: exit.Refused, Err: err}
	}
	if !*confirmed {
		printStreamSizes(in.Stdout, *dir, named)
		return exit.UsageErrorf("nothing was changed. To delete these streams and all their messages from the cluster, "+
			"run the command again with --%s", confirmation)
	}
	if err := discard.Streams(*dir, discard.Largest(named)); err != nil {
		return fmt.Errorf("%w; fix the cause and run the command again", err)
	}
	printStreamSizes(in.Stdout, *dir, named)
	printNextSteps(in.Stdout, *dir, discard.Stored(*dir, sizes))
	return nil
}

// lockStoppedNode locks a data directory that a node has used.
func lockStoppedNode(dir string) (*os.File, error) {
	if _, err := datadir.ReadIdentity(dir); err != nil {
		return nil, exit.UsageErrorf("--data-dir %s is not the data directory of a node: %w", dir, err)
	}
	if datadir.Exists(datadir.StandIn(dir, datadir.Identity{}).File(datadir.RefoundingPlan)) {
		return nil, withRefusalCode(datadir.ErrRefounding)
	}
	lock, err := datadir.Lock(dir)
	return lock, withRefusalCode(err)
}

// findStreams returns the streams that have the given names. One name stands for several streams if
// it has partitions, or if the log deletes it and declares it again.
func findStreams(sizes discard.Sizes, vhost string, names []string) (discard.Sizes, error) {
	byName := map[string][]fsm.ObjectName{}
	for _, s := range discard.Largest(sizes) {
		if s.VHost == vhost {
			byName[s.Name] = append(byName[s.Name], s)
		}
	}
	found := discard.Sizes{}
	for _, name := range names {
		if len(byName[name]) == 0 {
			return nil, unknownStream(sizes, vhost, name)
		}
		for _, s := range byName[name] {
			found[s] = sizes[s]
		}
	}
	return found, nil
}

func unknownStream(sizes discard.Sizes, vhost, name string) error {
	reason := fmt.Sprintf("nothing was changed, because this node has no stream %q in vhost %q", name, vhost)
	var neighbors []string
	for _, s := range discard.Largest(sizes) {
		if s.Name == name {
			return fmt.Errorf("%s: did you mean --vhost %s?", reason, output.ShellWord(s.VHost))
		}
		if s.VHost == vhost {
			neighbors = append(neighbors, s.Name)
		}
	}
	return errors.New(reason + suggest.DidYouMean(name, neighbors))
}

func printStreamSizes(w io.Writer, dir string, sizes discard.Sizes) {
	if len(sizes) == 0 {
		output.Println(w, "This node has no streams.")
		return
	}
	stored := discard.ByName(discard.Stored(dir, sizes))
	sizes = discard.ByName(sizes)
	table := output.NewTable("VHOST", "STREAM", "SIZE", "STATE")
	for _, s := range discard.Largest(sizes) {
		state := "discarded"
		if _, ok := stored[s]; ok {
			state = "stored"
		}
		table.Row(s.VHost, s.Name, discard.Size(sizes[s]), state)
	}
	table.Print(w)
}

func printNextSteps(w io.Writer, dir string, remaining discard.Sizes) {
	output.Println(w)
	output.Println(w, "Run the same command on every other node that does not start, and then start the nodes.")
	output.Println(w, "They will delete the discarded streams from the cluster.")
	if missing := discard.Shortfall(dir, remaining); missing > 0 {
		output.Printf(w, "The node may need up to %s more. If it exits again, its error says what else to discard.\n",
			discard.Size(missing))
	}
}

package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// Batch returns the batch command, which follows and repairs batches of jobs.
func Batch() Command {
	const repeatHelp = " If the command is interrupted, run it again to continue."
	return Command{
		Name: "batch", Args: "COMMAND", Summary: "follow, cancel and replay batches of jobs",
		Commands: []Command{
			{Name: "list", Args: "[flags]", Summary: "list batches and their progress", Run: listBatches,
				Help: "Lists the active batches, newest first, and then those that have ended in the last day. A " +
					"job joins a batch with the header x-batch. The batch is open until its completion job is " +
					"published with x-after-batch, and is then sealed until no member is pending.",
				Example: "triagemq batch list --state active",
				Details: "The command lists at most 1,000 batches, and only those that you may see."},
			{Name: "show", Args: "BATCH [flags]", Summary: "show a batch's progress and its failed members", Run: showBatch,
				Help: "Shows the progress of a batch, what it is waiting for, where its pending members are, " +
					"and the errors of its dead letters in the queues that you may read.",
				Example: "triagemq batch show import-17",
				Details: "The command also reports members that arrived after the batch ended, and extra " +
					"completion jobs. Either can mean that the name was reused. With --json, it prints an " +
					"object that has the API's batch in the field batch, the failed members in the field " +
					"failed, and the queues of the pending members in the field pending."},
			{Name: "cancel", Args: "BATCH [flags]", Summary: "cancel the pending members of a batch", Run: cancelBatch,
				Help: "Cancels the waiting and running members of a batch in the queues that you may read, as " +
					"\"triagemq job cancel\" does. It also cancels inner batches, and members that are published " +
					"later. The dead letters stay, and the completion job still runs. This " +
					"cannot be undone, so on a terminal the command asks first." + repeatHelp,
				Example: "triagemq batch cancel import-17 --yes",
				Details: batchChangeDetails},
			{Name: "replay", Args: "BATCH [flags]", Summary: "send the dead letters of a batch back to their queues", Run: replayBatch,
				Help: "Sends the dead letters of a batch back to the queues in which they failed. If the batch has " +
					"ended, its counts do not change and its completion job does not run again. The exit code is 4 " +
					"if some dead letters could not be replayed." + repeatHelp,
				Example: "triagemq batch replay import-17",
				Details: "The command prints the command that undoes the replay. It covers only the queues that " +
					"you may read. It skips dead letters that are unacked, or whose queue is missing or " +
					"full.\n\n" + batchChangeDetails},
		},
	}
}

// batchLimitMax is the maximum number of batches or failed members that the API lists.
const batchLimitMax = 1000

// batchCommand holds the arguments that the batch commands share.
type batchCommand struct {
	*jobCommand
	name  string
	limit *int // nil unless the command has the flag
}

func (in *Invocation) newBatchCommand() *batchCommand {
	cmd := &batchCommand{jobCommand: in.newJobCommand()}
	cmd.addJSONFlag()
	return cmd
}

// parse reads the command line, which has the name of a batch unless argCount is 0.
func (cmd *batchCommand) parse(argCount int) error {
	words, err := cmd.open(argCount)
	switch {
	case err != nil:
		return err
	case cmd.limit != nil && (*cmd.limit < 1 || *cmd.limit > batchLimitMax):
		return exit.UsageErrorf("--limit %d: must be from 1 to %d", *cmd.limit, batchLimitMax)
	case argCount == 0:
		return nil
	case words[0] == "":
		return exit.UsageErrorf("BATCH must not be empty")
	}
	cmd.name = words[0]
	return nil
}

func (cmd *batchCommand) path() string { return api.Path("batches", *cmd.vhost, cmd.name) }

// suggestOwn returns the command line of a batch command for the same batch.
func (cmd *batchCommand) suggestOwn(verb string) string {
	return cmd.suggest(*cmd.vhost, "batch "+verb, cmd.name, "")
}

func listBatches(in *Invocation) error {
	cmd := in.newBatchCommand()
	query := url.Values{}
	cmd.fs.Func("state", "list only the batches in this `state`: open, sealed, active (both) or ended", func(state string) error {
		if !slices.Contains([]string{schema.BatchOpen, schema.BatchSealed, "active", schema.BatchEnded}, state) {
			return errors.New("expected open, sealed, active or ended")
		}
		query.Set("state", state)
		return nil
	})
	cmd.limit = cmd.fs.Int("limit", 100, "maximum `number` of batches")
	if err := cmd.parse(0); err != nil {
		return err
	}
	query.Set("limit", fmt.Sprint(*cmd.limit))
	var list schema.BatchList
	err := cmd.fetch(api.Path("batches", *cmd.vhost)+"?"+query.Encode(), &list)
	if err != nil || cmd.asJSON {
		return err
	}
	t := output.NewTable("NAME", "STATE", "TOTAL", "PENDING", "SUCCEEDED", "FAILED", "CANCELED", "CHANGED").Optional("CHANGED", "TOTAL")
	for _, b := range list.Items {
		t.Row(b.Name, cmp.Or(b.Outcome, b.State), b.Total, b.Pending, b.Succeeded, b.Failed, b.Canceled, localTime(&b.ChangedAt))
	}
	t.Print(in.Stdout)
	switch {
	case len(list.Items) == 0:
		output.Println(in.Stderr, "No batches found.")
	case list.More:
		output.Printf(in.Stderr, "There are more batches. Select some with --state, or raise --limit to at most %d.\n", batchLimitMax)
	}
	return nil
}

// batchChangeDetails explains an interrupted cancellation or replay.
const batchChangeDetails = "If the command loses its connection or needs more than 90 seconds, it exits with 5. Run it again " +
	"to continue with the members that are left."

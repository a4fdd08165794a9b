package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// batchChangeTimeout is longer than the time for which a node works on one request.
const batchChangeTimeout = 2 * time.Minute

func cancelBatch(in *Invocation) error {
	cmd := in.newBatchCommand()
	var yes bool
	addYesFlag(cmd.fs, &yes)
	if err := cmd.parse(1); err != nil {
		return err
	}
	var before schema.Batch
	if err := cmd.get(cmd.path(), &before); err != nil {
		return err
	}
	name := output.ShellWord(cmd.name)
	question := fmt.Sprintf("This will cancel the pending members of batch %s (%d of %d), and cannot be undone. Continue?",
		name, before.Pending, before.Total)
	if in.confirm(yes, question) != nil {
		return errors.New("no member was canceled") // The usual error begins with "canceled".
	}
	var result schema.BatchCancellation
	err := cmd.change("cancel", "", &result)
	summary := fmt.Sprintf("Canceled %s of batch %s.", output.Count(result.Canceled, "member"), name)
	if err != nil && result.Canceled > 0 {
		printSentence(in.Stderr, summary)
	}
	if err != nil || cmd.asJSON {
		return err
	}
	printSentence(in.Stdout, summary)
	if result.InnerCount > 0 {
		printSentence(in.Stdout, innerBatchSummary(&result))
	}
	if result.Batch.CanceledBy != "" {
		printSentence(in.Stdout, "Members that are published later will be canceled too, so use a new name to start the work again.")
	}
	printSentence(in.Stdout, batchStatus(&result.Batch))
	if result.Batch.State != schema.BatchEnded && result.Batch.Pending > 0 {
		printSentence(in.Stdout, "A member stays pending while it is still running, or if you may not read its queue.")
	}
	return nil
}

// innerBatchesShown limits the names in the output of a cancellation.
const innerBatchesShown = 5

func innerBatchSummary(result *schema.BatchCancellation) string {
	shown := result.Inner[:min(len(result.Inner), innerBatchesShown)]
	names := strings.Join(shown, ", ")
	if more := result.InnerCount - len(shown); more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	return "Also canceled the pending members of its inner batches: " + names + "."
}

func replayBatch(in *Invocation) error {
	cmd := in.newBatchCommand()
	if err := cmd.parse(1); err != nil {
		return err
	}
	var before schema.Batch
	if err := cmd.get(cmd.path(), &before); err != nil {
		return err
	}
	move := rand.Text()[:10] // It is chosen here, so that it is known even without a response.
	undo := "To undo: " + cmd.suggest(*cmd.vhost, "message undo", move, "")
	var result schema.BatchReplay
	err := cmd.change("replay", "?name="+move, &result)
	if err != nil {
		if result.Replayed > 0 {
			printSentence(in.Stderr, cmd.replaySummary(&result))
		}
		if result.Replayed > 0 || api.IsOutcomeUnknown(err) {
			output.Println(in.Stderr, undo)
		}
		return err
	}
	if !cmd.asJSON {
		cmd.printReplay(&result, undo)
	}
	// The count after the replay is not enough, because it includes members that have failed again.
	remaining := min(int(before.DeadLetters)-result.Replayed, int(result.Batch.DeadLetters))
	unseen := remaining - result.Left
	if unseen > 0 {
		printSentence(in.Stderr, fmt.Sprintf("The replay did not find %s of the batch. It searches only the queues that you may read.",
			output.Count(unseen, "dead letter")))
	}
	if result.Left > 0 || unseen > 0 {
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

func (cmd *batchCommand) replaySummary(result *schema.BatchReplay) string {
	return fmt.Sprintf("Replayed %s of batch %s.", output.Count(result.Replayed, "dead letter"), output.ShellWord(cmd.name))
}

func (cmd *batchCommand) printReplay(result *schema.BatchReplay, undo string) {
	w := cmd.in.Stdout
	printSentence(w, cmd.replaySummary(result))
	if result.Left > 0 {
		printSentence(w, fmt.Sprintf("Skipped %s. A dead letter stays if it is unacked, or if its queue is missing or full. "+
			"To run a job that its worker has published to an error queue, use \"triagemq message move\".",
			output.Count(result.Left, "dead letter")))
	}
	if result.Replayed == 0 {
		return
	}
	if result.Batch.State == schema.BatchEnded {
		printSentence(w, "The batch has ended, so its completion job will not run again.")
	}
	output.Println(w, undo)
}

// change sends a request that changes the batch, and decodes the response into result. With --json,
// it also prints the response. After an error, result has the progress that the node has reported.
func (cmd *batchCommand) change(verb, query string, result any) error {
	ctx, cancel := context.WithTimeout(cmd.in.Context, batchChangeTimeout)
	defer cancel()
	var raw json.RawMessage
	err := cmd.Post(ctx, cmd.path()+"/"+verb+query, struct{}{}, &raw)
	if failure, ok := errors.AsType[*api.ResponseError](err); ok {
		_ = json.Unmarshal(failure.Body, result) // The body need not be JSON.
	}
	switch {
	case api.IsOutcomeUnknown(err):
		err = fmt.Errorf("%w. The command may have reached some members. To continue, run: %s", err, cmd.suggestOwn(verb))
		return &exit.Error{Code: exit.Unknown, Err: err}
	case err != nil:
		return cmd.explainMissing(err)
	}
	if err := json.Unmarshal(raw, result); err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	if cmd.asJSON {
		return output.PrintJSON(cmd.in.Stdout, raw)
	}
	return nil
}

package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func showBatch(in *Invocation) error {
	cmd := in.newBatchCommand()
	cmd.limit = cmd.fs.Int("limit", 20, "maximum `number` of failed members")
	if err := cmd.parse(1); err != nil {
		return err
	}
	var raw struct {
		Batch   json.RawMessage `json:"batch"`
		Failed  json.RawMessage `json:"failed"`
		Pending json.RawMessage `json:"pending,omitempty"`
	}
	err := cmd.get(cmd.path(), &raw.Batch)
	if err == nil {
		err = cmd.get(fmt.Sprintf("%s/failed?limit=%d", cmd.path(), *cmd.limit), &raw.Failed)
	}
	if err == nil {
		raw.Pending, err = cmd.getPending()
	}
	switch {
	case err != nil:
		return err
	case cmd.asJSON:
		return output.PrintJSON(in.Stdout, raw)
	}
	var b schema.Batch
	var failed schema.FailedMembers
	var pending schema.PendingMembers
	err = cmp.Or(json.Unmarshal(raw.Batch, &b), json.Unmarshal(raw.Failed, &failed))
	if raw.Pending != nil {
		err = cmp.Or(err, json.Unmarshal(raw.Pending, &pending))
	}
	if err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	batchFields(&b).Print(in.Stdout)
	output.Println(in.Stdout)
	for _, sentence := range append([]string{batchStatus(&b)}, batchReuse(&b)...) {
		printSentence(in.Stdout, sentence)
	}
	cmd.printPendingMembers(&pending)
	cmd.printFailedMembers(&b, &failed)
	return nil
}

// getPending returns nil if the node is too old to say where the pending members are.
func (cmd *batchCommand) getPending() (raw json.RawMessage, err error) {
	err = cmd.Get(cmd.in.Context, cmd.path()+"/pending", &raw)
	if isNotFound(err) {
		return nil, nil
	}
	return raw, err
}

func (cmd *batchCommand) printPendingMembers(pending *schema.PendingMembers) {
	w := cmd.in.Stdout
	if len(pending.Items) > 0 {
		t := output.NewTable("PENDING IN", "READY", "RUNNING", "DELAYED")
		for _, place := range pending.Items {
			t.Row(place.Queue, strconv.Itoa(place.Ready), strconv.Itoa(place.Running), strconv.Itoa(place.Delayed))
		}
		output.Println(w)
		t.Print(w)
	}
	if pending.More {
		printSentence(w, "The search for pending members stopped early, so there may be more.")
	}
}

func batchFields(b *schema.Batch) *output.Table {
	t := output.NewFields()
	t.Row("Batch", b.Name)
	t.Row("Virtual host", b.VHost)
	t.Row("State", b.State)
	addRow(t, "Outcome", b.Outcome)
	progress := fmt.Sprintf("%d of %d finished", b.Total-b.Pending, b.Total)
	if b.Total > 0 {
		progress += fmt.Sprintf(" (%d%%)", 100*(b.Total-b.Pending)/b.Total)
	}
	t.Row("Progress", progress)
	t.Row("Members", fmt.Sprintf("%d pending, %d succeeded, %d failed, %d canceled", b.Pending, b.Succeeded, b.Failed, b.Canceled))
	addRow(t, "Last error", fsm.ErrorSummary(b.LastError))
	addRow(t, "Member queue", b.MemberQueue)
	addRow(t, "Completion queue", b.CompletionQueue)
	t.Row("Created", localTime(&b.CreatedAt)+" by "+b.CreatedBy)
	t.Row("Changed", localTime(&b.ChangedAt))
	if b.CanceledBy != "" {
		t.Row("Canceled", localTime(&b.CanceledAt)+" by "+b.CanceledBy)
	}
	switch b.State {
	case schema.BatchSealed:
		t.Row("Times out", localTime(&b.TimeoutAt))
	case schema.BatchEnded:
		t.Row("Ended", localTime(&b.EndedAt))
	}
	return t
}

// batchEndings explains each outcome.
var batchEndings = map[string]string{
	"succeeded":  "Every member has succeeded, so the completion job no longer waits for the batch.",
	"incomplete": "Some members have failed or were canceled. The completion job no longer waits for the batch.",
	"timed-out":  "The batch has timed out, so the completion job was released early. The counts are from that time.",
	"forced":     "An operator has released the completion job early. The counts are from that time.",
	"abandoned": "The completion job was deleted or canceled before it could run, and publishing another one does not help. " +
		"The counts are from that time.",
}

// batchStatus says what a batch is waiting for, or how it has ended.
func batchStatus(b *schema.Batch) string {
	pending := output.Count(int(b.Pending), "pending member")
	replay := "a replay of " + output.Count(int(b.DeadLetters), "dead letter")
	awaitsReplay := b.AwaitReplay && b.DeadLetters > 0
	switch {
	case b.Outcome == "incomplete" && b.CanceledBy != "":
		return "The batch was canceled. The completion job no longer waits for it."
	case b.State == schema.BatchEnded:
		return cmp.Or(batchEndings[b.Outcome], "The batch has ended.")
	case b.State == schema.BatchOpen:
		return "The batch is waiting for its completion job. It cannot end until a job with the header x-after-batch is published."
	case isCompletionJobDeleted(b):
		return "The completion job has been deleted. Unless you undo the deletion, the batch ends as abandoned. " +
			"Publishing another completion job does not help. To find the name for \"triagemq message undo\", run: " +
			"triagemq message moves" + vhostSuffix(b.VHost)
	case b.Pending > 0 && awaitsReplay:
		return "The completion job is waiting for " + pending + ", and for " + replay + "."
	case b.Pending > 0:
		return "The completion job is waiting for " + pending + "."
	case awaitsReplay:
		return "The completion job is waiting for " + replay + ". Deleting a dead letter also ends the wait for it."
	}
	return "No member is pending, so the batch is about to end. Its completion job will run, unless it has been deleted."
}

// isCompletionJobDeleted reports whether the batch's completion job has been deleted, and an undo
// can still restore it.
func isCompletionJobDeleted(b *schema.Batch) bool {
	return b.State == schema.BatchSealed && b.CompletionQueue == deletedQueue
}

// batchReuse explains the publishes that the batch has not counted.
func batchReuse(b *schema.Batch) (sentences []string) {
	switch late := output.Count(int(b.Late), "member"); {
	case b.Late == 0:
	case b.CanceledBy != "":
		sentences = append(sentences, "The counts leave out "+late+" that arrived after the end. A canceled batch drops such members.")
	default:
		sentences = append(sentences, "The counts leave out "+late+" that arrived after the end and ran outside the batch.")
	}
	if b.Repeated > 0 {
		sentences = append(sentences, fmt.Sprintf("The broker dropped %s, because a batch has only one.",
			output.Count(int(b.Repeated), "further completion job")))
	}
	if sentences != nil && !isCompletionJobDeleted(b) {
		sentences = append(sentences, "If the application did not just resend a publish, it has reused the name. "+
			"A name is remembered for a day after the end, so give each batch a new one.")
	}
	return sentences
}

func (cmd *batchCommand) printFailedMembers(b *schema.Batch, failed *schema.FailedMembers) {
	w := cmd.in.Stdout
	if len(failed.Items) > 0 {
		t := output.NewTable("JOB ID", "TYPE", "FAILED IN", "NOW IN", "BROKER ID", "ERROR").Optional("BROKER ID", "TYPE").Wrap("ERROR")
		for _, m := range failed.Items {
			t.Row(m.ID, m.Type, m.FailedIn, m.Queue, m.MessageID, cmp.Or(m.Error, m.Reason))
		}
		output.Println(w)
		t.Print(w)
		output.Println(w)
	}
	switch hidden := int(b.DeadLetters) - len(failed.Items); {
	case hidden > 0 && failed.More:
		printSentence(w, fmt.Sprintf("The batch has %s. --limit shows up to %d.", output.Count(int(b.DeadLetters), "dead letter"), batchLimitMax))
	case hidden > 0:
		printSentence(w, fmt.Sprintf("The list lacks %s. A dead letter is not listed if you may not read its queue, or if it has just left.",
			output.Count(hidden, "dead letter")))
	}
	if gone := b.Failed - b.DeadLetters; gone > 0 && b.State != schema.BatchEnded {
		printSentence(w, fmt.Sprintf("%s cannot be replayed, because no dead letter is left.", output.Count(int(gone), "failed member")))
	}
	if len(failed.Items) > 0 {
		output.Printf(w, "To replay the dead letters: %s\n", cmd.suggestOwn("replay"))
	}
}

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// jobCancelTimeout is longer than the two minutes for which a node searches a large backlog.
const jobCancelTimeout = 140 * time.Second

// cancelJob lets the node decide which jobs to cancel. It searches only to ask the user and to
// explain a refusal, so an incomplete search never prevents a cancellation.
func cancelJob(in *Invocation) error {
	cmd, err := in.openJobSelection(usageJobQueue)
	if err != nil {
		return err
	}
	if cmd.asks() {
		if err := cmd.confirmCancellation(); err != nil {
			return err
		}
	}
	request := map[string]string{"id": cmd.id}
	if cmd.queue != "" {
		request["queue"] = cmd.queue
	}
	var raw json.RawMessage
	ctx, cancel := context.WithTimeout(in.Context, jobCancelTimeout)
	defer cancel()
	err = cmd.Post(ctx, api.Path("jobs", *cmd.vhost, "cancel"), request, &raw)
	switch {
	case api.IsOutcomeUnknown(err):
		return cmd.outcomeUnknown(err)
	case isNotFound(err) && !isGenericNotFound(err):
		search, _ := cmd.search() // The search only improves the explanation.
		return cmd.explainNone(slices.DeleteFunc(cmd.jobsToCancel(&search), canBeCanceled), cancelRule)
	case err != nil:
		return cmd.explainMissing(err)
	case cmd.asJSON:
		return output.PrintJSON(in.Stdout, raw)
	}
	var result schema.JobCancellation
	if err := json.Unmarshal(raw, &result); err != nil {
		return fmt.Errorf("the response is not the expected JSON: %w", err)
	}
	cmd.printCancellation(&result)
	return nil
}

const cancelRule = "only a waiting, running or dead job can be canceled"

// canBeCanceled includes a running job that has been canceled, because the node accepts that again.
func canBeCanceled(j schema.Job) bool {
	return slices.Contains(j.Actions, "cancel") || j.CanceledBy != ""
}

// jobsToCancel returns the selected jobs in any state. Like the node, it does not follow a job to a
// queue in which it no longer has the ID.
func (cmd *jobSelection) jobsToCancel(search *schema.JobSearch) []schema.Job {
	return filterJobs(search.Jobs, func(j *schema.Job) bool { return cmd.hasID(j) && cmd.isInQueue(j) })
}

// previewCancellation returns the jobs to show in the question, or an error if the node is certain
// to cancel none.
func (cmd *jobSelection) previewCancellation(search *schema.JobSearch) ([]schema.Job, error) {
	found := cmd.jobsToCancel(search)
	jobs := filterJobs(found, func(j *schema.Job) bool { return canBeCanceled(*j) })
	switch {
	case !cmd.isComplete(search):
		cmd.in.warn("more jobs may have this ID, because " + textSearchCutShort + ".")
	case slices.ContainsFunc(search.Gaps, func(gap schema.JobGap) bool { return gap.Code == "unreadable" }):
		// The node also cancels a job that waits in such a place for a readable queue.
		cmd.in.warn("more jobs with this ID may be waiting in a delay queue or a delayed exchange that you may not read.")
	case len(jobs) == 0:
		return nil, cmd.explainNone(found, cancelRule)
	}
	return jobs, nil
}

func (cmd *jobSelection) confirmCancellation() error {
	search, err := cmd.search()
	if err != nil {
		return err
	}
	jobs, err := cmd.previewCancellation(&search)
	if err != nil {
		return err
	}
	what := "every job that has the ID " + output.ShellWord(cmd.id)
	if cmd.queue != "" {
		what += " in queue " + output.ShellWord(cmd.queue)
	}
	if cmd.confirmJobs(jobs, "This will cancel "+what+", and cannot be undone. Continue?") != nil {
		return errors.New("no job was canceled") // The usual error begins with "canceled".
	}
	return nil
}

func (cmd *jobSelection) printCancellation(result *schema.JobCancellation) {
	w, id := cmd.in.Stdout, output.ShellWord(cmd.id)
	for _, canceled := range result.Jobs {
		sentence := fmt.Sprintf("Canceled job %s in %s.", id, jobPlace(&schema.Job{VHost: *cmd.vhost, Queue: canceled.Queue}))
		if canceled.Running {
			sentence += " It is still running, and its worker learns of the cancellation at its next progress report. It will not be retried."
		}
		printSentence(w, sentence)
	}
	if rest := result.Canceled - len(result.Jobs); rest > 0 {
		output.Printf(w, "Canceled %s with this ID.\n", output.Count(rest, "more job"))
	}
}

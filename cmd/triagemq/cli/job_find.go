package cli

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func findJob(in *Invocation) error {
	cmd := in.newJobSearchCommand()
	cmd.addJSONFlag()
	words, err := cmd.open(1)
	if err != nil {
		return err
	}
	id := words[0]
	var search schema.JobSearch
	err = cmd.fetch(api.ListPath("jobs", *cmd.vhost)+"?id="+url.QueryEscape(id), &search)
	if err != nil {
		return err
	}
	if !cmd.asJSON {
		cmd.printSearch(id, &search)
	}
	switch {
	case len(search.Jobs) > 0:
		return nil
	case search.Complete:
		return &exit.Error{Code: exit.Refused}
	}
	return &exit.Error{Code: exit.Unhealthy}
}

func (cmd *jobCommand) printSearch(id string, search *schema.JobSearch) {
	w := cmd.in.Stdout
	jobs := joinStays(search.Jobs)
	for i := range jobs {
		if i > 0 {
			output.Println(w)
		}
		cmd.printJob(&jobs[i], idForActions(id, search, &jobs[i]))
	}
	if len(jobs) == 0 {
		printSentence(w, "Found no job with the ID "+output.ShellWord(id)+".")
		cmd.printReach(w, search)
		// Without queues there is no gap, but the job may have been in a deleted queue.
		if search.RecordsSince.IsZero() && !slices.ContainsFunc(search.Gaps, isNotKept) {
			cmd.suggestKeeping(w, cmp.Or(*cmd.vhost, "/"))
		}
		printBulkActions(w, search.BulkActions)
	}
	printLosses(w, search.Losses)
	if len(jobs) > 0 {
		search.Gaps = gapsBesideHits(search)
	}
	cmd.printGaps(w, search)
}

// lossesSentMax is the number of losses that a node sends if none of them had the ID.
const lossesSentMax = 10

// printLosses prints recent publishes that did not get in. Either all of them had the ID, or none.
func printLosses(w io.Writer, losses []schema.JobLoss) {
	switch {
	case len(losses) > 0 && losses[0].Matches:
		output.Printf(w, "\nA publish with this ID was lost, although another attempt may have succeeded:\n")
	case len(losses) > 0:
		output.Printf(w, "\nIt may be among these publishes, which did not get in:\n")
	}
	for _, l := range losses {
		output.PrintIndented(w, "  - ", "    ", l.Text)
	}
	if len(losses) == lossesSentMax && !losses[0].Matches {
		output.Printf(w, "The list stops at %d, so there may be more. The doctor command shows the current ones.\n", lossesSentMax)
	}
}

// gapsBesideHits returns the gaps that matter although the ID was found. That another virtual host
// keeps no records is not one of them, because a job never leaves its virtual host.
func gapsBesideHits(search *schema.JobSearch) []schema.JobGap {
	return slices.DeleteFunc(slices.Clone(search.Gaps), func(gap schema.JobGap) bool {
		hasJob := slices.ContainsFunc(search.Jobs, func(j schema.Job) bool { return j.VHost == gap.VHost })
		return isNotKept(gap) && !hasJob
	})
}

// idForActions returns the ID that selects only one job of a search. That is the ID that the user
// gave, unless another job in the same queue has it or may have it.
func idForActions(sought string, search *schema.JobSearch, j *schema.Job) string {
	isShared := slices.ContainsFunc(search.Jobs, func(other schema.Job) bool {
		fitsQueue := belongsTo(&other, j.Queue) || j.DiedIn != "" && other.DiedIn == j.Queue
		return !other.Finished && other.VHost == j.VHost && fitsQueue && other.ID != j.ID
	})
	isOwn := sought == j.MessageID || sought == j.TaskID || sought == j.CorrelationID
	if !isOwn || isShared || slices.ContainsFunc(search.Gaps, isCutShort) {
		return j.ID
	}
	return sought
}

// printSentence prints a text that may contain the words of other users. On a terminal it indents
// the continuation lines, so that a long text cannot pass for several.
func printSentence(w io.Writer, sentence string) {
	output.PrintIndented(w, "", "    ", sentence)
}

// printJob prints a heading, the job's IDs, its timeline, and the commands that fit its state.
// Those commands name the job by actionID.
func (cmd *jobCommand) printJob(j *schema.Job, actionID string) {
	w := cmd.in.Stdout
	printSentence(w, fmt.Sprintf("Job %s in %s: %s", output.ShellWord(jobName(j)), jobPlace(j), jobState(j)))
	field := func(label, value string) {
		if value != "" {
			printJobRow(w, label, value)
		}
	}
	field("Type", j.Type)
	field("Key", j.Key)
	field("Member of batch", j.Batch)
	ids := [][2]string{{"Message ID", j.MessageID}, {"Task ID", j.TaskID}, {"Correlation ID", j.CorrelationID}}
	for _, id := range ids {
		if id[1] != jobName(j) {
			field(id[0], id[1])
		}
	}
	field("Trace ID", j.TraceID)
	if j.TraceURL != "" { // A link must stay on one line.
		output.Printf(w, "%-*s%s\n", jobLabelWidth, "  Trace", output.OneLine(j.TraceURL, len(j.TraceURL)))
	}
	switch {
	case j.DueAt.IsZero():
	case j.AwaitedBatch != "":
		field("Due at the latest", localTime(&j.DueAt))
	default:
		field("Due", localTime(&j.DueAt))
	}
	if j.Payload == "too_large" {
		field("Message", "too large to keep, so the job cannot be run again")
	}
	printTimeline(w, j)
	for _, next := range cmd.nextSteps(j, actionID) {
		output.Printf(w, "  %s:\n    %s\n", next.purpose, next.command)
	}
}

// jobLabelWidth is the width of the column that has the labels and the times of a job.
const jobLabelWidth = len("  " + time.DateTime + "  ")

func printJobRow(w io.Writer, label, value string) {
	output.PrintIndented(w, fmt.Sprintf("%-*s", jobLabelWidth, "  "+label), strings.Repeat(" ", jobLabelWidth), value)
}

// printTimeline prints the steps of a job. It adds the last stack trace if no step has that.
func printTimeline(w io.Writer, j *schema.Job) {
	indent := strings.Repeat(" ", jobLabelWidth)
	hasLastTrace := j.StackTrace == ""
	for _, step := range j.Timeline {
		printJobRow(w, stepTime(j, &step), step.Text)
		detail, isShortened := shortenLines(step.Detail)
		printWorkerText(w, indent, detail, step.StackTrace, step.Cut)
		if isShortened {
			output.PrintIndented(w, indent, indent, "(Long lines are shortened. Add --json to see them in full.)")
		}
		hasLastTrace = hasLastTrace || step.StackTrace == j.StackTrace
	}
	if !hasLastTrace {
		printJobRow(w, "Last error", j.Error)
		printWorkerText(w, indent, "", j.StackTrace, j.StackTraceCut)
	}
}

// jobName returns the ID by which the user most likely knows a job.
func jobName(j *schema.Job) string { return cmp.Or(j.TaskID, j.MessageID, j.CorrelationID, j.ID) }

func jobPlace(j *schema.Job) string {
	place := "queue " + j.Queue
	if exchange, isDelayed := strings.CutPrefix(j.Queue, fsm.DelayedPrefix); isDelayed {
		place = "delayed exchange " + exchange
	}
	if j.VHost != "/" {
		place += " of virtual host " + j.VHost
	}
	return place
}

func jobState(j *schema.Job) string {
	if j.CanceledBy != "" {
		return j.State + " (canceled)"
	}
	return strings.ReplaceAll(j.State, "_", "-")
}

func stepTime(j *schema.Job, step *schema.JobStep) string {
	switch {
	case !step.Time.IsZero():
		return localTime(&step.Time)
	case !j.Finished && step.Event == j.State:
		return "Now"
	}
	return "(time unknown)"
}

// jobStep is a command that the user may want to run next.
type jobStep struct{ purpose, command string }

// nextSteps returns the command that shows a job's message, and one for each of its actions. It
// skips the actions that only a newer node knows.
func (cmd *jobCommand) nextSteps(j *schema.Job, actionID string) (steps []jobStep) {
	add := func(purpose, command, argument, flags string) {
		steps = append(steps, jobStep{purpose, cmd.suggest(j.VHost, command, argument, flags)})
	}
	switch {
	case j.Payload == "kept":
		add("To see its message", "job show", j.Record, "")
	case j.Payload == "queued" && !strings.HasPrefix(j.Queue, "-"):
		add("To see its message", "message show", j.Queue, " "+output.ShellWord(j.ID))
	}
	if j.ReplacedBy != "" {
		add("To find the job that replaced it", "job find", j.ReplacedBy, "")
	}
	if j.Deletion != "" {
		add("To undo the deletion, with all messages that it removed", "message undo", j.Deletion, "")
	}
	inQueue := " --queue " + output.ShellWord(j.Queue)
	for _, action := range j.Actions {
		switch {
		case action == "run_now":
			add("To run it now", "job run-now", actionID, inQueue)
		case action == "replay":
			add("To replay it", "job replay", actionID, inQueue)
		case action == "cancel" && j.State == "dead":
			add("To delete it", "dead delete", j.Queue, " --id "+output.ShellWord(j.ID))
		case action == "cancel":
			add("To cancel it", "job cancel", actionID, inQueue)
		case action == "run_again":
			add("To run it again", "job run-again", j.Record, "")
		}
	}
	return steps
}

// printReach says how far back the records go.
func (cmd *jobCommand) printReach(w io.Writer, search *schema.JobSearch) {
	if search.RecordsSince.IsZero() {
		output.Println(w, "There are no records of finished jobs.")
		return
	}
	output.Printf(w, "The records of finished jobs go back to %s.\n", timeWithAge(search.RecordsSince))
}

// timeWithAge formats a time in the past, and says how long ago it was.
func timeWithAge(t time.Time) string {
	return localTime(&t) + " (" + output.Duration(max(time.Since(t), 0)) + " ago)"
}

func printBulkActions(w io.Writer, actions []schema.JobBulkAction) {
	if len(actions) > 0 {
		output.Printf(w, "\nThe jobs that these actions removed have no records of their own:\n")
	}
	for _, a := range actions {
		printJobRow(w, localTime(&a.Time), inVHost(a.VHost)+a.Text)
	}
}

// inVHost returns the words that say which virtual host a sentence is about.
func inVHost(vhost string) string {
	if vhost == "/" {
		return ""
	}
	return "Virtual host " + vhost + ": "
}

// gapsShownMax limits the gaps that are printed, because each of many virtual hosts can have some.
const gapsShownMax = 20

// printGaps says what a search may have missed, and how to keep finished jobs if they are not kept.
func (cmd *jobCommand) printGaps(w io.Writer, search *schema.JobSearch) {
	if len(search.Gaps) == 0 {
		return
	}
	// A virtual host without records matters less than a search that was cut short.
	gaps := slices.Clone(search.Gaps)
	slices.SortStableFunc(gaps, func(a, b schema.JobGap) int { return cmp.Compare(gapRank(a), gapRank(b)) })
	output.Printf(w, "\nThe search did not cover everything:\n")
	for _, gap := range gaps[:min(len(gaps), gapsShownMax)] {
		output.PrintIndented(w, "  - ", "    ", inVHost(gap.VHost)+gap.Text)
	}
	if rest := len(gaps) - gapsShownMax; rest > 0 {
		output.Printf(w, "Not shown: %s. To see all, add --json or --vhost.\n", output.Count(rest, "more reason"))
	}
	if i := slices.IndexFunc(gaps, isNotKept); i >= 0 {
		cmd.suggestKeeping(w, gaps[i].VHost)
	}
}

func isNotKept(gap schema.JobGap) bool { return gap.Code == "not_kept" }

func gapRank(gap schema.JobGap) int {
	if isNotKept(gap) {
		return 1
	}
	return 0
}

// suggestKeeping prints the command that turns the records of a virtual host on, if they are off.
func (cmd *jobCommand) suggestKeeping(w io.Writer, vhost string) {
	var records schema.JobRecords
	err := cmd.Get(cmd.in.Context, api.Path("job-records", vhost), &records)
	if err == nil && records.KeepMillis == 0 {
		output.Printf(w, "To keep finished jobs from now on, run: %s\n",
			cmd.suggest(vhost, "job keep", "", " --for 7d"))
	}
}

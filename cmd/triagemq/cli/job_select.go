package cli

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// jobSelection is a command that acts on the jobs that have an ID.
type jobSelection struct {
	*jobCommand
	id      string
	queue   string // empty for all queues
	yes     bool
	isTrace bool // the search has found jobs whose trace ID is in id
}

const usageJobQueue = "act only on the jobs that are in this `queue` or wait to enter it"

// openJobSelection parses the command line of such a command. queueUsage describes --queue.
func (in *Invocation) openJobSelection(queueUsage string) (*jobSelection, error) {
	cmd := &jobSelection{jobCommand: in.newJobCommand()}
	cmd.addJSONFlag()
	addYesFlag(cmd.fs, &cmd.yes)
	nonEmptyFlag(cmd.fs, "queue", queueUsage, func(name string) { cmd.queue = name })
	words, err := cmd.open(1)
	if err != nil {
		return nil, err
	}
	cmd.id = words[0]
	if cmd.id == "" {
		return nil, exit.UsageErrorf("ID must not be empty")
	}
	return cmd, nil
}

// search returns all that "job find" would show. That includes other jobs with the same message ID
// if the ID is one that the broker has given to a job.
func (cmd *jobSelection) search() (search schema.JobSearch, err error) {
	err = cmd.get(api.Path("jobs", *cmd.vhost)+"?id="+url.QueryEscape(cmd.id), &search)
	cmd.isTrace = slices.ContainsFunc(search.Jobs, func(j schema.Job) bool {
		return j.TraceID != "" && strings.Contains(strings.ToLower(cmd.id), j.TraceID) && !cmd.hasID(&j)
	})
	return search, err
}

// hasID reports whether a job itself has the selected ID.
func (cmd *jobSelection) hasID(j *schema.Job) bool {
	return slices.Contains([]string{j.ID, j.MessageID, j.CorrelationID, j.TaskID, j.SQSID}, cmd.id)
}

// follow returns the jobs that have the selected ID, and their stays in later queues.
func (cmd *jobSelection) follow(jobs []schema.Job) []schema.Job {
	type stay struct{ queue, id string }
	reached := map[stay]bool{}
	isSelected := func(j *schema.Job) bool { return cmd.hasID(j) || reached[stay{j.Queue, j.ID}] }
	for count := -1; count < len(reached); { // After an undo, a job's next stay may be listed first.
		count = len(reached)
		for i := range jobs {
			if j := &jobs[i]; j.WentTo != "" && isSelected(j) {
				reached[stay{j.WentTo, j.WentToID}] = true
			}
		}
	}
	return filterJobs(jobs, isSelected)
}

// isInQueue reports whether a job fits --queue.
func (cmd *jobSelection) isInQueue(j *schema.Job) bool {
	return cmd.queue == "" || belongsTo(j, cmd.queue)
}

func filterJobs(jobs []schema.Job, keep func(*schema.Job) bool) []schema.Job {
	return slices.DeleteFunc(slices.Clone(jobs), func(j schema.Job) bool { return !keep(&j) })
}

// isComplete reports whether a search has found all jobs with the ID that the user may read.
func (cmd *jobSelection) isComplete(search *schema.JobSearch) bool {
	// No other job can have the broker's ID of a job that is still in its queue.
	isNamed := func(j schema.Job) bool { return j.ID == cmd.id && !j.Finished }
	return slices.ContainsFunc(search.Jobs, isNamed) || !slices.ContainsFunc(search.Gaps, isCutShort)
}

// belongsTo reports whether a job is in a queue, or waits for it in another place.
func belongsTo(j *schema.Job, queue string) bool {
	return j.Queue == queue || slices.Contains(j.BoundFor, queue)
}

// isCutShort reports whether a gap means that a search has not read all queues that the user may
// read.
func isCutShort(gap schema.JobGap) bool {
	return gap.Code == "queues_unfinished" || gap.Code == "too_many"
}

// explainNone returns the error for a command that has no job to act on. found has the jobs whose
// state does not fit, and rule says which state would.
func (cmd *jobSelection) explainNone(found []schema.Job, rule string) error {
	id, find := output.ShellWord(cmd.id), cmd.suggest(*cmd.vhost, "job find", cmd.id, "")
	if len(found) > 0 {
		j := &found[len(found)-1]
		reason := fmt.Sprintf("in %s has the state %s, and %s", jobPlace(j), jobState(j), rule)
		if j.WentTo != "" {
			reason = fmt.Sprintf("has left %s, and went to queue %s", jobPlace(j), output.ShellWord(j.WentTo))
		}
		return api.Refusal("bad_request", "job %s %s. To see its history and the commands that fit, run: %s", id, reason, find)
	}
	if err := cmd.checkQueue(cmd.queue); err != nil {
		return err
	}
	if cmd.isTrace {
		return api.Refusal("not_found", "%s names a trace, and this command needs the ID of a job. To see the jobs of the trace, run: %s", id, find)
	}
	where := fmt.Sprintf("the queues that you may read in virtual host %q", *cmd.vhost)
	if cmd.queue != "" {
		where = "queue " + output.ShellWord(cmd.queue)
	}
	return api.Refusal("not_found", "there is no job with the ID %s in %s. To search everywhere, run: %s",
		id, where, cmd.suggest("/", "job find", cmd.id, ""))
}

// confirmJobs shows the jobs and asks a question about them, if the user has to be asked.
func (cmd *jobSelection) confirmJobs(jobs []schema.Job, question string) error {
	if cmd.asks() && len(jobs) > 0 {
		t := output.NewTable("QUEUE", "JOB ID", "TYPE", "STATE", "BROKER ID")
		for i := range jobs {
			j := &jobs[i]
			t.Row(j.Queue, jobName(j), j.Type, jobState(j), j.ID)
		}
		t.Print(cmd.in.Stderr)
	}
	return cmd.in.confirm(cmd.yes, question)
}

func (cmd *jobSelection) asks() bool { return !cmd.yes && output.IsTerminal(cmd.in.Stdin) }

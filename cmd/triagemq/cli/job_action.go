package cli

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// jobAction implements "job run-now" and "job replay". Both search for the jobs with an ID, and
// then move the message of each.
type jobAction struct {
	name       string // in schema.Job.Actions
	way        string // the move's name in the API
	rule       string // the states that allow the action
	question   string // a format for the count of jobs
	done       string // a format for the job's ID and place
	queueUsage string // the help text of --queue
	// queueCommand is the command that does the same in one queue, without a search.
	queueCommand  string
	undoable      bool
	matchesDiedIn bool // --queue also selects the dead letters that failed in that queue
	listsQueues   bool // the output lists the queues of a job that goes to several
}

var (
	runNowAction = jobAction{
		name: "run_now", way: "hurry", rule: "only a scheduled or retrying job can be run now",
		question: "This will run %s now. Continue?", done: "Ended the wait of job %s in %s.", queueUsage: usageJobQueue,
		queueCommand: "message hurry", listsQueues: true,
	}
	replayAction = jobAction{
		name: "replay", way: "replay", rule: "only a dead letter can be replayed",
		question: "This will replay %s. Continue?", done: "Replayed job %s from %s.", undoable: true,
		queueUsage:   "replay only the dead letters that failed in this `queue` or are in it",
		queueCommand: "dead replay", matchesDiedIn: true,
	}
)

// jobActionResult says what an action did with one job. It is also the --json output.
type jobActionResult struct {
	Queue  string `json:"queue"`
	ID     string `json:"id"`
	Done   bool   `json:"done"`
	Reason string `json:"reason,omitempty"` // why it was not done
	Move   string `json:"move,omitempty"`   // the name for "message undo"
}

const textSearchCutShort = "the search timed out or found too many jobs"

func (a *jobAction) run(in *Invocation) error {
	cmd, err := in.openJobSelection(a.queueUsage)
	if err != nil {
		return err
	}
	search, err := cmd.search()
	if err != nil {
		return err
	}
	found := filterJobs(cmd.follow(search.Jobs), func(j *schema.Job) bool {
		return cmd.isInQueue(j) || a.matchesDiedIn && j.DiedIn == cmd.queue
	})
	jobs := filterJobs(found, func(j *schema.Job) bool { return slices.Contains(j.Actions, a.name) })
	complete := cmd.isComplete(&search)
	switch {
	case len(jobs) == 0 && !complete:
		return &exit.Error{Code: exit.Unhealthy, Err: errors.New("found no such job, but " + textSearchCutShort + ". " + a.queueAdvice())}
	case len(jobs) == 0:
		return cmd.explainNone(found, a.rule)
	case !complete:
		in.warn("more jobs may have this ID, because " + textSearchCutShort + ". " + a.queueAdvice() + ".")
	}
	if len(jobs) > 1 {
		if err := cmd.confirmJobs(jobs, fmt.Sprintf(a.question, output.Count(len(jobs), "job"))); err != nil {
			return err
		}
	}
	return a.applyToAll(cmd, jobs, complete)
}

func (a *jobAction) queueAdvice() string {
	return fmt.Sprintf("To search only one queue, use \"triagemq %s QUEUE --message-id ID\"", a.queueCommand)
}

// applyToAll acts on the jobs one after the other, until a request fails. complete is false if
// more jobs may have the ID.
func (a *jobAction) applyToAll(cmd *jobSelection, jobs []schema.Job, complete bool) error {
	var results []jobActionResult
	var failure error
	skipped := 0
	for i := range jobs {
		result, err := a.apply(cmd, &jobs[i])
		if err != nil {
			failure = err
			break
		}
		results = append(results, result)
		if !result.Done {
			skipped++
		}
		a.print(cmd, &jobs[i], result)
	}
	if cmd.asJSON && len(results) > 0 {
		failure = errors.Join(failure, output.PrintJSON(cmd.in.Stdout, results))
	}
	switch {
	case failure != nil:
		return failure
	case skipped == len(jobs) && complete:
		return &exit.Error{Code: exit.Refused}
	case skipped > 0 || !complete:
		return &exit.Error{Code: exit.Unhealthy}
	}
	return nil
}

// apply moves the message of one job. It takes several requests if the job's queue is very long.
func (a *jobAction) apply(cmd *jobSelection, j *schema.Job) (jobActionResult, error) {
	result := jobActionResult{Queue: j.Queue, ID: j.ID}
	path, query := api.Path("queues", j.VHost, j.Queue, "messages", a.way), url.Values{"id": {j.ID}}
	for {
		var move struct {
			movePlan
			Name string `json:"name"`
		}
		err := cmd.Post(cmd.in.Context, path+"?"+query.Encode(), struct{}{}, &move)
		switch {
		case api.IsOutcomeUnknown(err):
			return result, cmd.outcomeUnknown(err)
		case err != nil:
			return result, err
		case move.Moved > 0:
			result.Done = true
			if a.undoable {
				result.Move = move.Name
			}
			return result, nil
		case move.Left > 0 || move.Next == nil:
			result.Reason = cmd.explainSkipped(j)
			return result, nil
		}
		query.Set("after", *move.Next)
	}
}

func (cmd *jobSelection) outcomeUnknown(err error) error {
	return &exit.Error{Code: exit.Unknown, Err: fmt.Errorf("%w. The command may have taken effect. To check, run: %s",
		err, cmd.suggest(*cmd.vhost, "job find", cmd.id, ""))}
}

// explainSkipped says why a move has left a job where it is. The move itself gives no reason.
func (cmd *jobSelection) explainSkipped(j *schema.Job) string {
	var m messageInfo
	err := cmd.Get(cmd.in.Context, api.Path("queues", j.VHost, j.Queue, "messages", j.ID), &m)
	expires, parseErr := time.Parse(time.RFC3339, m.Expires)
	switch {
	case isNotFound(err):
		return "it has left that queue since the search"
	case err == nil && m.JobState != j.State:
		return "its state has changed to " + m.JobState + " since the search"
	case parseErr == nil && expires.Before(time.Now()):
		return "it expired at " + localTime(&expires) + ", and will not run"
	}
	return "the queue to which it would go is missing or full"
}

func (a *jobAction) print(cmd *jobSelection, j *schema.Job, result jobActionResult) {
	name := output.ShellWord(jobName(j))
	switch {
	case cmd.asJSON:
	case !result.Done:
		printSentence(cmd.in.Stderr, fmt.Sprintf("Skipped job %s in %s, because %s.", name, jobPlace(j), result.Reason))
	default:
		printSentence(cmd.in.Stdout, fmt.Sprintf(a.done, name, jobPlace(j)))
		if a.listsQueues && len(j.BoundFor) > 1 {
			printSentence(cmd.in.Stdout, "The job goes to all of these queues: "+output.OneLine(strings.Join(j.BoundFor, ", "), 500)+".")
		}
		if result.Move != "" {
			output.Printf(cmd.in.Stdout, "To undo: %s\n", cmd.suggest(j.VHost, "message undo", result.Move, ""))
		}
	}
}

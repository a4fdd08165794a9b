package cli

import (
	"cmp"
	"fmt"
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

// jobListLimitMax is the most jobs that the API lists.
const jobListLimitMax = 500

func listJobs(in *Invocation) error {
	cmd := in.newJobCommand()
	cmd.addJSONFlag()
	query := url.Values{}
	nonEmptyFlag(cmd.fs, "queue", "list only the jobs of this `queue`", func(name string) { query.Set("queue", name) })
	nonEmptyFlag(cmd.fs, "type", "list only the jobs of this job `type`, as \"triagemq job types\" shows it", func(name string) { query.Set("type", name) })
	failed := cmd.fs.Bool("failed", false, "list only the jobs that ended with a failure")
	cmd.fs.Func("state", "list the jobs in this `state` instead of finished ones: running, retrying or scheduled", func(state string) error {
		query.Set("state", state)
		return checkQueuedState(state)
	})
	limit := cmd.fs.Int("limit", 20, "maximum `number` of jobs")
	if _, err := cmd.open(0); err != nil {
		return err
	}
	if *limit < 1 || *limit > jobListLimitMax {
		return exit.UsageErrorf("--limit %d: must be from 1 to %d. To get all records, run \"triagemq job export\"",
			*limit, jobListLimitMax)
	}
	query.Set("limit", fmt.Sprint(*limit))
	if query.Has("state") {
		if *failed {
			return exit.UsageErrorf("--failed selects among finished jobs, so it cannot be used with --state")
		}
		return cmd.listQueued(query, *limit)
	}
	if *failed {
		query.Set("failed", "true")
	}
	var search schema.JobSearch
	err := cmd.fetch(api.Path("jobs", *cmd.vhost, "finished")+"?"+query.Encode(), &search)
	if err == nil && len(search.Jobs) == 0 {
		err = cmd.checkQueue(query.Get("queue"))
	}
	if err != nil || cmd.asJSON {
		return err
	}
	finishedTable(search.Jobs).Print(in.Stdout)
	switch {
	case len(search.Jobs) == 0:
		output.Println(in.Stderr, "No finished jobs found.")
		cmd.printReach(in.Stderr, &search)
		cmd.suggestKeeping(in.Stderr, *cmd.vhost)
	case len(search.Jobs) == *limit && *limit < jobListLimitMax:
		higher := min(10**limit, jobListLimitMax)
		output.Printf(in.Stderr, "There may be more jobs. To see them, use --limit %d.\n", higher)
	}
	cmd.printGaps(in.Stderr, &search)
	return nil
}

// checkQueue returns an error if a queue does not exist, so that a misspelled name does not look
// like an empty result. It accepts an empty name, that of a delayed exchange, and any name if there
// is no one virtual host.
func (cmd *jobCommand) checkQueue(name string) error {
	if name == "" || strings.HasPrefix(name, fsm.DelayedPrefix) || *cmd.vhost == "" {
		return nil
	}
	filter := filterFlags{vhost: *cmd.vhost}
	return filter.checkNames(cmd.in.Context, cmd.Client, name)
}

func finishedTable(jobs []schema.Job) *output.Table {
	t := output.NewTable("FINISHED", "QUEUE", "JOB ID", "TYPE", "STATE", "ATTEMPTS", "RECORD", "ERROR OR RESULT")
	t.Truncate("ERROR OR RESULT").Optional("RECORD", "ATTEMPTS")
	for i := range jobs {
		j := &jobs[i]
		name := cmp.Or(jobName(j), "(no ID)") // A dropped duplicate has no broker ID.
		t.Row(localTime(&j.FinishedAt), j.Queue, name, j.Type, jobState(j), j.AttemptCount, j.Record,
			output.OneLine(cmp.Or(j.Error, j.Result), 100))
	}
	return t
}

func listJobTypes(in *Invocation) error {
	cmd := in.newJobSearchCommand()
	cmd.addJSONFlag()
	query := url.Values{}
	nonEmptyFlag(cmd.fs, "queue", "show only the types in this `queue`", func(name string) { query.Set("queue", name) })
	if _, err := cmd.open(0); err != nil {
		return err
	}
	var types []schema.JobType
	err := cmd.fetch(api.ListPath("job-types", *cmd.vhost)+"?"+query.Encode(), &types)
	if err == nil && len(types) == 0 {
		err = cmd.checkQueue(query.Get("queue"))
	}
	if err != nil || cmd.asJSON {
		return err
	}
	jobTypeTable(types).Print(in.Stdout)
	if len(types) == 0 {
		where := ""
		if query.Has("queue") {
			where = " in a queue named " + output.ShellWord(query.Get("queue"))
		}
		output.Printf(in.Stderr, "No job with a type has run%s in the last hour. "+
			"The type is a message's type property or its Celery task name.\n", where)
	}
	return nil
}

// jobTypeTable lists the types with the most failures first, and then those with the most attempts.
func jobTypeTable(types []schema.JobType) *output.Table {
	slices.SortStableFunc(types, func(a, b schema.JobType) int {
		return cmp.Or(cmp.Compare(b.Failures, a.Failures), cmp.Compare(b.Attempts, a.Attempts))
	})
	head := []string{"QUEUE", "TYPE", "ATTEMPTS", "FAILURES", "FAILURE RATE", "MEAN", "P50", "P95", "MAX"}
	showsVHost := slices.ContainsFunc(types, func(t schema.JobType) bool { return t.VHost != "/" })
	if showsVHost {
		head = slices.Insert(head, 0, "VHOST")
	}
	table := output.NewTable(head...).Optional("MEAN", "FAILURES", "MAX")
	for _, t := range types {
		row := []any{
			t.Queue, t.Type, t.Attempts, t.Failures, formatFailureRate(t.FailureRate),
			formatJobTime(t.MeanMillis), formatJobTime(t.P50Millis),
			formatJobTime(t.P95Millis), formatJobTime(t.MaxMillis),
		}
		if showsVHost {
			row = slices.Insert(row, 0, any(t.VHost))
		}
		table.Row(row...)
	}
	return table
}

func formatFailureRate(rate float64) string {
	if rate > 0 && rate < 0.001 {
		return "<0.1%"
	}
	return fmt.Sprintf("%.1f%%", 100*rate)
}

func formatJobTime(millis uint64) string {
	d := time.Duration(millis) * time.Millisecond
	switch {
	case d < time.Second:
		return fmt.Sprint(millis, "ms")
	case d < time.Minute:
		return fmt.Sprintf("%.1fs", d.Seconds())
	}
	return output.Duration(d)
}

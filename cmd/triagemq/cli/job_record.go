package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"regexp"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
)

// This file has the commands that take the ID of a record.

var recordIDPattern = regexp.MustCompile(`^\d+\.\d+$`)

// openRecord parses the argument RECORD, and returns the API path of that record.
func (cmd *jobCommand) openRecord() (path string, err error) {
	cmd.addJSONFlag()
	words, err := cmd.open(1)
	if err != nil {
		return "", err
	}
	if !recordIDPattern.MatchString(words[0]) {
		return "", exit.UsageErrorf(
			"%q is not the ID of a record, such as 12.3456. To find a job and its record, run: %s",
			words[0], cmd.suggest(*cmd.vhost, "job find", words[0], ""))
	}
	return api.Path("jobs", *cmd.vhost, "finished", words[0]), nil
}

func showJob(in *Invocation) error {
	cmd := in.newJobCommand()
	path, err := cmd.openRecord()
	if err != nil {
		return err
	}
	var m messageInfo
	err = cmd.fetch(path, &m)
	if err != nil || cmd.asJSON {
		return err
	}
	t := output.NewFields()
	t.Row("Queue", m.Queue)
	t.Row("Exchange", m.Exchange)
	t.Row("Routing key", m.RoutingKey)
	addTraceRows(t, &m.JobTraces)
	t.Print(in.Stdout)
	printSection(in.Stdout, "Error", m.Error, m.StackTrace, m.StackTraceCut)
	printSection(in.Stdout, "Result", m.Result, "", m.ResultCut)
	return m.printContent(in.Stdout)
}

func runJobAgain(in *Invocation) error {
	cmd := in.newJobCommand()
	path, err := cmd.openRecord()
	if err != nil {
		return err
	}
	var result struct {
		Queue string `json:"queue"`
	}
	err = cmd.Post(in.Context, path+"/run-again", struct{}{}, &result)
	switch {
	case api.IsOutcomeUnknown(err):
		return &exit.Error{Code: exit.Unknown, Err: fmt.Errorf(
			"the job may have been published, so check with \"triagemq job find\" before you try again: %w", err)}
	case err != nil:
		return cmd.explainMissing(err)
	case cmd.asJSON:
		return output.PrintJSON(in.Stdout, result)
	}
	_, err = output.Printf(in.Stdout, "Published the job to queue %s again.\n", result.Queue)
	return err
}

func exportJobs(in *Invocation) error {
	cmd := in.newJobCommand()
	var position string
	cmd.fs.Func("from", "start at this `record`, which an earlier export has printed", func(value string) error {
		if !recordIDPattern.MatchString(value) {
			return errors.New("expected a position such as 12.3456")
		}
		position = value
		return nil
	})
	if _, err := cmd.open(0); err != nil {
		return err
	}
	ctx, stop := in.UntilInterrupted()
	defer stop()
	events, err := cmd.export(ctx, &position)
	if position != "" && (err == nil || events > 0) {
		output.Printf(in.Stderr, "Exported %s. To continue from here, use --from %s\n",
			output.Count(events, "event"), position)
	}
	return err
}

// export prints the events from a position on, and advances the position past those that it has
// printed. It returns their number.
func (cmd *jobCommand) export(ctx context.Context, position *string) (events int, err error) {
	for {
		query := url.Values{}
		if *position != "" {
			query.Set("from", *position)
		}
		// The events stay raw, so that the fields of a newer node are exported too.
		var page struct {
			Events []json.RawMessage
			Next   string
			More   bool
			Missed bool
		}
		err := cmd.Get(ctx, api.Path("jobs", *cmd.vhost, "events")+"?"+query.Encode(), &page)
		if err != nil {
			return events, cmd.explainMissing(err)
		}
		if page.Missed {
			output.Printf(cmd.in.Stderr, "Warning: the records at position %s have been deleted, so events may be missing.\n", *position)
		}
		for _, event := range page.Events {
			err := output.PrintJSONLine(cmd.in.Stdout, event)
			if err != nil {
				return events, err
			}
		}
		events += len(page.Events)
		*position = page.Next
		if !page.More {
			return events, nil
		}
	}
}

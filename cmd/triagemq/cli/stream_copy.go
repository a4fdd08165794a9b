package cli

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

func copyCommand() Command {
	return Command{
		Name: "copy", Args: "STREAM --to QUEUE --from POSITION [flags]", Summary: "copy a range of a stream into a queue", Run: copyStream,
		Help: "Copies messages of a stream to the tail of a queue, in order, so that its workers process them again. The stream does not change, " +
			"and no other queue receives the messages. On a terminal, the command shows how many messages match and asks for confirmation.\n\n" +
			"Before it starts, the command prints a command line with the exact range and an --id. If the copy is interrupted or fails, " +
			"run that line as the same user within 24 hours. It skips every message up to the last one that was copied with that ID, so do not widen its range. Without --id, every run is a new copy.\n\n" + positionHelp,
		Example: "triagemq stream copy signups --to welcome --from 2h --dry-run\n" +
			"triagemq stream copy signups --to welcome --from 2026-12-24T09:00:00Z --until 2026-12-24T11:30:00Z",
	}
}

// copyTotals counts the messages of one or more requests of a copy.
type copyTotals struct {
	Copied  int `json:"copied"`
	Skipped int `json:"skipped"` // an earlier run with the same ID had already passed their offsets
	Missed  int `json:"missed"`  // removed by retention before they could be copied
}

// copyBatch is the response to one request of a copy.
type copyBatch struct {
	copyTotals
	Next uint64 `json:"next_offset"`
	End  uint64 `json:"end_offset"`
	Done bool   `json:"done"`
}

// streamCopy is one run of "stream copy". Its exported fields are the --json output.
type streamCopy struct {
	copyTotals
	To     string `json:"to"`
	Start  uint64 `json:"offset"`
	End    uint64 `json:"end_offset"`
	ID     string `json:"id"`
	DryRun bool   `json:"dry_run"`

	cmd      *streamCommand
	selected *streamRange
}

func copyStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	c := &streamCopy{cmd: cmd, selected: addRangeFlags(cmd.fs, "start at this `position`"), ID: rand.Text()}
	var yes bool
	cmd.fs.StringVar(&c.To, "to", "", "`queue` to copy the messages to")
	nonEmptyFlag(cmd.fs, "id", "continue the copy that has this `id`", func(id string) { c.ID = id })
	cmd.fs.BoolVar(&c.DryRun, "dry-run", false, "show how many messages match, and change nothing")
	addYesFlag(cmd.fs, &yes)
	if _, err := cmd.open(1); err != nil {
		return err
	}
	if _, err := cmd.get(); err != nil {
		return err
	}
	if err := c.findRange(in.Context); err != nil {
		return err
	}
	if c.DryRun || !yes && output.IsTerminal(in.Stdin) {
		if err := c.run(in.Context, true); err != nil {
			return err
		}
		if c.DryRun {
			return cmd.report(c, "Dry run: %s would be copied to queue %s%s.%s", output.Messages(c.Copied), c.To, c.describeRange(), c.describeSkipped())
		}
		if err := in.confirm(c.Copied == 0, fmt.Sprintf("This will copy %s to queue %s%s.%s Continue?", output.Messages(c.Copied), c.To, c.describeRange(), c.describeSkipped())); err != nil {
			return err
		}
	}
	if c.Start < c.End {
		output.Printf(in.Stderr, "If this copy is interrupted, continue it without duplicates:\n  %s\n", c.commandLine())
	}
	ctx, stop := in.UntilInterrupted()
	defer stop()
	if err := c.run(ctx, false); err != nil {
		return fmt.Errorf("the copy stopped after %s: %w. To continue it, run the command above", output.Messages(c.Copied), err)
	}
	return c.report()
}

// findRange converts the flags to offsets. An age or the end of the stream would select other
// messages when the copy is continued later.
func (c *streamCopy) findRange(ctx context.Context) error {
	probe := c.selected.bounds()
	probe["to"], probe["dry_run"], probe["limit"] = c.To, true, 1
	var first copyBatch
	err := c.cmd.Post(ctx, c.cmd.path("copy"), probe, &first)
	c.Start, c.End = min(first.Next-uint64(first.Copied+first.Missed), first.End), first.End
	return err
}

// run copies or counts the range, batch by batch.
func (c *streamCopy) run(ctx context.Context, dryRun bool) error {
	progress := output.NewProgress(c.cmd.in.Stderr)
	defer progress.Clear()
	request := map[string]any{"to": c.To, "end_offset": c.End, "id": c.ID, "dry_run": dryRun}
	if len(c.selected.filter) > 0 {
		request["filter"] = c.selected.filter
	}
	c.copyTotals = copyTotals{}
	for batch := (copyBatch{Next: c.Start, Done: c.Start == c.End}); !batch.Done; {
		request["offset"] = batch.Next
		if err := c.post(ctx, request, &batch); err != nil {
			return err
		}
		c.copyTotals = copyTotals{c.Copied + batch.Copied, c.Skipped + batch.Skipped, c.Missed + batch.Missed}
		progress.Show(int(batch.Next-c.Start), int(c.End-c.Start))
	}
	return nil
}

// post sends one request of a copy. It repeats the request while the publish rate of the virtual
// host refuses it, unless the node asks for a long wait, as it does at a rate of 0.
func (c *streamCopy) post(ctx context.Context, request map[string]any, batch *copyBatch) error {
	for {
		err := c.cmd.Post(ctx, c.cmd.path("copy"), request, batch)
		var refusal *api.ResponseError
		if !errors.As(err, &refusal) || refusal.Name != "quota_exceeded" {
			return err
		}
		if refusal.RetryAfter == 0 || refusal.RetryAfter > retryTimeout {
			return err
		}
		sleep.For(ctx, refusal.RetryAfter)
	}
}

func (c *streamCopy) describeRange() string {
	if c.Start == c.End {
		return ""
	}
	return fmt.Sprintf(" (offsets %d to %d)", c.Start, c.End-1)
}

// describeSkipped reports the skipped messages. They may never have been copied, because the
// cluster stores only where the earlier run ended.
func (c *streamCopy) describeSkipped() string {
	if c.Skipped == 0 {
		return ""
	}
	return fmt.Sprintf(" Skipped %s because an earlier run with this --id had already passed their offsets. To copy messages from before that run's start, use a new --id.", output.Messages(c.Skipped))
}

// commandLine returns the command that continues the copy.
func (c *streamCopy) commandLine() string {
	words := []string{c.cmd.in.Path, output.ShellWord(c.cmd.name), "--to", output.ShellWord(c.To), fmt.Sprintf("--from %d --until %d", c.Start, c.End)}
	for _, value := range c.selected.filter {
		words = append(words, "--filter", output.ShellWord(value))
	}
	return strings.Join(append(words, "--id", output.ShellWord(c.ID)), " ") + vhostSuffix(c.cmd.vhost)
}

func (c *streamCopy) report() error {
	if c.Missed > 0 {
		c.cmd.in.warn(fmt.Sprintf("retention had removed %s of the range", output.Messages(c.Missed)))
	}
	return c.cmd.report(c, "Copied %s to queue %s%s.%s", output.Messages(c.Copied), c.To, c.describeRange(), c.describeSkipped())
}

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
		Details: "With --json, the command prints an object with the fields to, id and dry_run, the range " +
			"from offset up to end_offset, and three counts. The field copied counts the copies, " +
			"skipped counts the messages at or below the last offset that was already copied with " +
			"this ID, and missed counts those that retention has removed. A copy of several " +
			"partitions prints an array.\n\n" + rangeDetails,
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

	Vacant uint64 `json:"vacant_offsets"`
}

// streamCopy is one run of "stream copy". Its exported fields are the --json output.
type streamCopy struct {
	copyTotals
	To     string `json:"to"`
	Start  uint64 `json:"offset"`
	End    uint64 `json:"end_offset"`
	ID     string `json:"id"`
	DryRun bool   `json:"dry_run"`

	// Partition is set for a stream that has several.
	Partition *int `json:"partition,omitempty"`

	cmd       *streamCommand
	selected  *streamRange
	partition partitionChoice
}

func copyStream(in *Invocation) error {
	cmd := in.newStreamCommand()
	c := &streamCopy{cmd: cmd, selected: addRangeFlags(cmd.fs, "start at this `position`"), ID: rand.Text()}
	var yes bool
	cmd.fs.StringVar(&c.To, "to", "", "`queue` to copy the messages to")
	nonEmptyFlag(cmd.fs, "id", "continue the copy that has this `id`", func(id string) { c.ID = id })
	cmd.fs.BoolVar(&c.DryRun, "dry-run", false, "show how many messages match, and change nothing")
	addYesFlag(cmd.fs, &yes)
	addPartitionFlag(cmd.fs, &cmd.partition)
	if _, err := cmd.open(1); err != nil {
		return err
	}
	copies, err := c.plan(in.Context)
	if err != nil {
		return err
	}
	if c.DryRun || !yes && output.IsTerminal(in.Stdin) {
		if err := c.runAll(in.Context, copies, true); err != nil {
			return err
		}
		if c.DryRun {
			return cmd.report(copyResult(copies), "Dry run: %s would be copied to queue %s%s.%s",
				output.Messages(c.Copied), c.To, describeRanges(copies), c.describeSkipped())
		}
		question := fmt.Sprintf("This will copy %s to queue %s%s.%s Continue?",
			output.Messages(c.Copied), c.To, describeRanges(copies), c.describeSkipped())
		if err := in.confirm(c.Copied == 0, question); err != nil {
			return err
		}
	}
	var lines []string
	for _, part := range copies {
		if part.Start < part.End {
			lines = append(lines, part.commandLine())
		}
	}
	if lines != nil {
		output.Println(in.Stderr, "If this copy is interrupted, continue it without duplicates:")
	}
	for _, line := range lines {
		output.Printf(in.Stderr, "  %s\n", line)
	}
	ctx, stop := in.UntilInterrupted()
	defer stop()
	if err := c.runAll(ctx, copies, false); err != nil {
		return fmt.Errorf("the copy stopped after %s: %w. To continue it, run the command above", output.Messages(c.Copied), err)
	}
	return c.report(copies)
}

// plan returns one copy for each chosen partition. They can share an ID.
func (c *streamCopy) plan(ctx context.Context) (copies []*streamCopy, err error) {
	q, err := c.cmd.get()
	if err != nil {
		return nil, err
	}
	partitions, err := c.cmd.choosePartitions(q.Stream, c.selected.from, c.selected.until)
	if err != nil {
		return nil, err
	}
	for _, partition := range partitions {
		part := *c
		part.partition = partition
		if partition.given {
			part.Partition = &partition.index
		}
		if err := part.findRange(ctx); err != nil {
			return nil, err
		}
		copies = append(copies, &part)
	}
	return copies, nil
}

// runAll copies or counts one partition after the other, and adds up their totals in c.
func (c *streamCopy) runAll(ctx context.Context, copies []*streamCopy, dryRun bool) error {
	c.copyTotals = copyTotals{}
	for _, part := range copies {
		err := part.run(ctx, dryRun)
		c.add(part.copyTotals)
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *copyTotals) add(more copyTotals) {
	*t = copyTotals{t.Copied + more.Copied, t.Skipped + more.Skipped, t.Missed + more.Missed}
}

// copyResult returns the --json output, which is an array only for several partitions.
func copyResult(copies []*streamCopy) any {
	if len(copies) == 1 {
		return copies[0]
	}
	return copies
}

// findRange converts the flags to offsets. An age or the end of the stream would select other
// messages when the copy is continued later.
func (c *streamCopy) findRange(ctx context.Context) error {
	probe := c.selected.bounds()
	c.partition.addTo(probe)
	probe["to"], probe["dry_run"], probe["limit"] = c.To, true, 1
	var first copyBatch
	err := c.cmd.Post(ctx, c.cmd.path("copy"), probe, &first)
	c.Start, c.End = min(first.Next-uint64(first.Copied+first.Missed)-first.Vacant, first.End), first.End
	return err
}

// run copies or counts the range, batch by batch.
func (c *streamCopy) run(ctx context.Context, dryRun bool) error {
	progress := output.NewProgress(c.cmd.in.Stderr)
	defer progress.Clear()
	request := map[string]any{"to": c.To, "end_offset": c.End, "id": c.ID, "dry_run": dryRun}
	c.partition.addTo(request)
	if len(c.selected.filter) > 0 {
		request["filter"] = c.selected.filter
	}
	c.copyTotals = copyTotals{}
	for batch := (copyBatch{Next: c.Start, Done: c.Start == c.End}); !batch.Done; {
		request["offset"] = batch.Next
		if err := c.post(ctx, request, &batch); err != nil {
			return err
		}
		c.add(batch.copyTotals)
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

func describeRanges(copies []*streamCopy) string {
	c := copies[0]
	switch {
	case len(copies) > 1:
		return fmt.Sprintf(" (from %d partitions)", len(copies))
	case c.Start == c.End:
		return ""
	}
	return fmt.Sprintf(" (offsets %d to %d%s)", c.Start, c.End-1, c.partition.suffix())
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
	words := []string{c.cmd.in.Path, output.ShellWord(c.cmd.name), "--to", output.ShellWord(c.To)}
	words = append(words, fmt.Sprintf("%s--from %d --until %d", c.partition.flag(), c.Start, c.End))
	for _, value := range c.selected.filter {
		words = append(words, "--filter", output.ShellWord(value))
	}
	return strings.Join(append(words, "--id", output.ShellWord(c.ID)), " ") + vhostSuffix(c.cmd.vhost)
}

func (c *streamCopy) report(copies []*streamCopy) error {
	if c.Missed > 0 {
		c.cmd.in.warn(fmt.Sprintf("retention had removed %s of the range", output.Messages(c.Missed)))
	}
	return c.cmd.report(copyResult(copies), "Copied %s to queue %s%s.%s",
		output.Messages(c.Copied), c.To, describeRanges(copies), c.describeSkipped())
}

package forkcopy

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
)

// report has a row for each source that has messages from after the fork.
type report struct{ rows []*row }

type row struct {
	vhost, label string
	wanted       int // messages that should be copied
	copied       int
	mayRepeat    int // copied messages that the new cluster may already have
	hurried      int // copied messages that have lost the rest of their delay
	skipped      map[skipReason]int
	refusal      *refusal // why the rest of wanted is left, or nil

	completionJobs int      // waiting completion jobs, which are never copied
	awaitedBatches []string // the batches of the first namedBatchesMax of them
}

func (r *report) add(src *source) *row {
	added := &row{vhost: src.object.VHost, label: src.label(), skipped: map[skipReason]int{}}
	r.rows = append(r.rows, added)
	return added
}

// note records the first refusal, and returns any other kind of error.
func (r *row) note(err error) error {
	refused, ok := errors.AsType[*refusal](err)
	if !ok {
		return err
	}
	if r.refusal == nil {
		r.refusal = refused
	}
	return nil
}

func (r *row) countCopied(batch []publication) {
	r.copied += len(batch)
	for _, p := range batch {
		if p.mayRepeat {
			r.mayRepeat++
		}
		if p.hurried {
			r.hurried++
		}
	}
}

func (r *row) left() int { return r.wanted - r.copied }

// details returns the number of skipped messages, and the text that explains the row.
func (r *row) details() (skipped int, text string) {
	var notes []string
	for _, reason := range slices.Sorted(maps.Keys(r.skipped)) {
		skipped += r.skipped[reason]
		notes = append(notes, fmt.Sprintf("%d %s", r.skipped[reason], reason))
	}
	if r.mayRepeat > 0 {
		notes = append(notes, fmt.Sprintf("%d may be duplicates", r.mayRepeat))
	}
	if r.hurried > 0 {
		notes = append(notes, fmt.Sprintf("%d will not wait for a retry or a delay, so that keys stay in order", r.hurried))
	}
	if r.completionJobs > 0 {
		notes = append(notes, r.describeCompletionJobs())
	}
	if r.refusal != nil && r.left() > r.completionJobs {
		notes = append(notes, r.refusal.reason)
	}
	return skipped, strings.Join(notes, "; ")
}

// namedBatchesMax limits the number of batch names in a row.
const namedBatchesMax = 100

func (r *row) countCompletionJob(batch string) {
	r.completionJobs++
	if len(r.awaitedBatches) < namedBatchesMax {
		r.awaitedBatches = append(r.awaitedBatches, batch)
	}
}

func (r *row) describeCompletionJobs() string {
	names := strings.Join(r.awaitedBatches, ", ")
	if rest := r.completionJobs - len(r.awaitedBatches); rest > 0 {
		names += fmt.Sprintf(" and %d more", rest)
	}
	return "completion jobs are not copied, because they could run too early; " +
		"publish them again when the copied members of their batches have finished: " + names
}

func (r *report) print(w io.Writer, dryRun bool) {
	heading, summary := "COPIED", "Copied %s.\n"
	if dryRun {
		heading, summary = "TO COPY", "Dry run: %s would be copied.\n"
	}
	t := output.NewTable("VHOST", "QUEUE", heading, "SKIPPED", "LEFT", "NOTES").Wrap("NOTES")
	copied, mayRepeat := 0, 0
	for _, row := range r.rows {
		skipped, notes := row.details()
		t.Row(row.vhost, row.label, row.copied, skipped, row.left(), notes)
		copied += row.copied
		mayRepeat += row.mayRepeat
	}
	if len(r.rows) > 0 {
		t.Print(w)
		output.Println(w)
	}
	output.Printf(w, summary, output.Messages(copied))
	if mayRepeat > 0 {
		output.Printf(w, "Possible duplicates: %d. The new cluster may have these messages too.\n", mayRepeat)
	}
}

// leftError returns an error if some messages could not be copied.
func (r *report) leftError() error {
	left, completionJobs := 0, 0
	for _, row := range r.rows {
		left += row.left()
		completionJobs += row.completionJobs
	}
	if left == 0 {
		return nil
	}
	err := fmt.Errorf("%s cannot be copied; fix the causes above and run the command again", output.Messages(left))
	if left == completionJobs {
		err = fmt.Errorf("%s cannot be copied, but no other messages remain; publish each such job again, and then "+
			"use standby rejoin --abandon-messages", output.Count(left, "completion job"))
	}
	return &exit.Error{Code: exit.Unhealthy, Err: err}
}

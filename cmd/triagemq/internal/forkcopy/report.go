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
	mayRepeat    int // copied messages that may have existed before the fork
	skipped      map[skipReason]int
	refusal      *refusal // why the rest of wanted is left, or nil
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
		notes = append(notes, fmt.Sprintf("%d came from another queue or a delay, and may be duplicates", r.mayRepeat))
	}
	if r.refusal != nil && r.left() > 0 {
		notes = append(notes, r.refusal.reason)
	}
	return skipped, strings.Join(notes, "; ")
}

func (r *report) print(w io.Writer, dryRun bool) {
	heading, summary := "COPIED", "Copied %s.\n"
	if dryRun {
		heading, summary = "TO COPY", "Dry run: %s would be copied.\n"
	}
	t := output.NewTable("VHOST", "QUEUE", heading, "SKIPPED", "LEFT", "NOTES").Wrap("NOTES")
	copied := 0
	for _, row := range r.rows {
		skipped, notes := row.details()
		t.Row(row.vhost, row.label, row.copied, skipped, row.left(), notes)
		copied += row.copied
	}
	if len(r.rows) > 0 {
		t.Print(w)
		output.Println(w)
	}
	output.Printf(w, summary, output.Messages(copied))
}

// leftError returns an error if some messages could not be copied.
func (r *report) leftError() error {
	left := 0
	for _, row := range r.rows {
		left += row.left()
	}
	if left == 0 {
		return nil
	}
	err := fmt.Errorf("%s cannot be copied; fix the causes above and run the command again", output.Messages(left))
	return &exit.Error{Code: exit.Unhealthy, Err: err}
}

package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/transport/http/schema"
)

func undo(in *Invocation) error {
	m := in.newMoveCommand()
	names, err := in.Parse(m.fs, 1, math.MaxInt)
	if err != nil {
		return err
	}
	m.pastTense, m.isUndo = "Returned", true
	m.skipReason = "already processed, unacked, or the original queue is missing or full"
	return m.run(func(context.Context, *api.Client) (parts []movePart, _ error) {
		for _, name := range names {
			parts = append(parts, movePart{path: api.Path("moves", m.filter.vhost, name, "undo")})
		}
		return parts, nil
	})
}

// addOutcome adds an outcome to a total. The total is unknown, or nil, if any outcome is.
func addOutcome(total, o *schema.UndoOutcome, isFirst bool) *schema.UndoOutcome {
	if isFirst {
		return o
	}
	if total == nil || o == nil {
		return nil
	}
	add := func(a, b *int) *int {
		if a == nil || b == nil {
			return nil
		}
		sum := *a + *b
		return &sum
	}
	return &schema.UndoOutcome{
		Returned: total.Returned + o.Returned, FailedAgain: total.FailedAgain + o.FailedAgain, Unacked: total.Unacked + o.Unacked,
		NoRoom: total.NoRoom + o.NoRoom, MovedAgain: total.MovedAgain + o.MovedAgain, Processed: add(total.Processed, o.Processed),
		Expired: add(total.Expired, o.Expired), Undone: add(total.Undone, o.Undone), AllQueues: total.AllQueues && o.AllQueues,
	}
}

// printOutcome prints the report of an undo that moved the given number of messages, or would move
// them. Each sentence is on its own line.
func printOutcome(w io.Writer, o *schema.UndoOutcome, moved int, dryRun bool) {
	var lines []string
	switch {
	case moved == 0:
		lines = append(lines, "Nothing to undo.")
	case dryRun:
		lines = append(lines, fmt.Sprintf("Dry run: %s would be returned.", output.Messages(o.Returned)))
	case o.Returned > 0:
		lines = append(lines, fmt.Sprintf("Returned %s.", output.Messages(o.Returned)))
	}
	for _, line := range append(lines, notReturned(o, moved, dryRun)...) {
		output.Println(w, line)
	}
}

// notReturned returns a sentence for each reason why messages do not count as returned.
func notReturned(o *schema.UndoOutcome, moved int, dryRun bool) (sentences []string) {
	add := func(n *int, one, many string) {
		switch {
		case n == nil || *n <= 0:
		case *n == 1:
			sentences = append(sentences, "1 message "+one+".")
		default:
			sentences = append(sentences, fmt.Sprintf("%d messages %s.", *n, many))
		}
	}
	movedBack := moved - o.Returned
	stayed := o.FailedAgain - movedBack
	const history = " back with the new failure history"
	if dryRun {
		add(&movedBack, "failed again, and would be moved"+history, "failed again, and would be moved"+history)
	} else {
		add(&movedBack, "failed again, and was moved"+history, "failed again, and were moved"+history)
	}
	add(&stayed, "failed again, and stays where it is", "failed again, and stay where they are")
	if o.AllQueues {
		add(o.Processed, "was already processed", "were already processed")
	} else {
		add(o.Processed, "was already processed, or is in a queue that you may not read", "were already processed, or are in queues that you may not read")
	}
	add(&o.Unacked, "is with a consumer now", "are with consumers now")
	add(&o.NoRoom, "has no room, because the original queue is full or was deleted", "have no room, because the original queue is full or was deleted")
	add(&o.MovedAgain, "was moved again by a later operation", "were moved again by a later operation")
	add(o.Expired, "is no longer kept in triagemq.deleted", "are no longer kept in triagemq.deleted")
	add(o.Undone, "was moved back by an earlier undo", "were moved back by an earlier undo")
	return sentences
}

// nothingToUndo returns the error for an operation of which no message is left.
func nothingToUndo(o *schema.UndoOutcome) error {
	reason := "no queue that you can access has messages from this operation. They may have been consumed, and deleted messages are kept for only ten minutes"
	if o != nil {
		if known := notReturned(o, 0, false); len(known) > 0 {
			reason = strings.TrimSuffix(strings.Join(known, " "), ".")
		}
	}
	return &exit.Error{Code: exit.Refused, Err: errors.New("nothing to undo: " + reason)}
}

package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

// EntryError is the value with which Apply panics if it cannot apply an entry.
type EntryError struct {
	// Skip gets past the failure, and keeps everything that may have been confirmed.
	Skip Skip
	// Skipped means that the entry failed although it was skipped, so Skip does not help.
	Skipped bool
	Place   string // the command or the timer that failed; empty if it was neither
	Cause   any    // the value of the original panic
}

func (e *EntryError) Error() string {
	at := ""
	if e.Place != "" {
		at = " at " + e.Place
	}
	return fmt.Sprintf("Entry %d of the log cannot be applied%s: %v", e.Skip.Index, at, e.Cause)
}

// currentCommand identifies the command that is being applied.
type currentCommand struct {
	batch  *command.Item // nil outside a batch
	number int           // position in the batch, from 0
	kind   command.Kind
	conn   uint32 // 0 for an administrative command
}

// currentTimer identifies the timer that is running, so that an operator knows what to remove.
type currentTimer struct {
	generation *generation // of the message that is due, or nil
	message    store.ID
	deadline   kernel.Timed // the object whose deadline has passed, or nil
}

// annotatePanic turns a panic into an EntryError. Apply defers it.
func (s *State) annotatePanic(index uint64) {
	recovered := recover()
	if recovered == nil {
		return
	}
	if store.AsChanged(recovered) != nil {
		panic(recovered) // caused by this node's disk, not by the entry
	}
	var places []string
	for _, place := range []string{s.describeCommand(), s.progress.timer.describe()} {
		if place != "" {
			places = append(places, place)
		}
	}
	panic(&EntryError{
		Skip: Skip{Index: index, Keep: s.progress.commands}, Skipped: s.progress.isCutShort(),
		Place: strings.Join(places, ", and then at "), Cause: recovered,
	})
}

func (s *State) describeCommand() string {
	c := &s.current
	if c.batch == nil {
		return ""
	}
	from := c.batch.Origin
	text := fmt.Sprintf("command %d (%v) of batch %d of %s, boot %d", c.number, c.kind, c.batch.Seq, from.Node, from.Boot)
	if ses := s.origins[from.Node].sessions[c.conn]; ses != nil {
		text += fmt.Sprintf(", from connection '%s' of user '%s' in vhost '%s'", ses.name, ses.User, ses.vhost.name)
	}
	return text
}

func (t *currentTimer) describe() string {
	q, isQueue := t.deadline.(*queue)
	switch gen := t.generation; {
	case gen != nil && gen.queue != nil:
		return fmt.Sprintf("the timer of message %s in queue '%s' in vhost '%s'", t.message.Text(), gen.queue.name, gen.queue.vhost.name)
	case gen != nil && gen.exchange != nil:
		return fmt.Sprintf("the timer of message %s in exchange '%s' in vhost '%s'", t.message.Text(), gen.exchange.name, gen.exchange.vhost.name)
	case isQueue:
		return fmt.Sprintf("a timer of queue '%s' in vhost '%s'", q.name, q.vhost.name)
	case t.deadline != nil:
		return fmt.Sprintf("a timer of an object of the type %T", t.deadline)
	}
	return ""
}

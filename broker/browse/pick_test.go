package browse

import (
	"context"
	"testing"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// endlessQueue is a Source whose queue has any number of delayed messages with the same body.
type endlessQueue struct {
	Source
	body []byte
}

func (q endlessQueue) WalkMessages(_ context.Context, _ fsm.ObjectName, from fsm.MessagePosition, f func(*fsm.MessageView) bool) (fsm.MessagePosition, bool) {
	m := fsm.MessageView{Info: store.Info{ID: store.ID{Index: 1}, Delayed: true}, Content: store.Content{Body: q.body}}
	for f(&m) {
	}
	return from, true
}

func TestStepsThatReadMessagesAreBoundedInBytes(t *testing.T) {
	source := endlessQueue{body: make([]byte, pickedBytesMax/4)}
	for way, want := range map[command.Way]int{command.WayTo: 4, command.WayTrash: 4, command.WayNow: 4, command.WayGone: 500} {
		p := Picker{Source: source, Queue: fsm.ObjectName{Name: "q"}, Way: way}
		p.Filter.ID = store.ID{Index: 1} // The source has no state in which to look up a batch.
		if got := p.Next(t.Context(), Position{}, 500).Count; got != want {
			t.Errorf("Next() with Way %d picked %d messages, want %d", way, got, want)
		}
	}
}

// interruptedQueue is a Source whose queue has ready messages with the indexes 1 to 4. Its first
// walk ends after one message, at the given section. A queue that is gone has no further walks.
type interruptedQueue struct {
	Source
	section store.Section
	isGone  bool
	walks   int
}

func (q *interruptedQueue) WalkMessages(
	_ context.Context, _ fsm.ObjectName, from fsm.MessagePosition, f func(*fsm.MessageView) bool,
) (fsm.MessagePosition, bool) {
	if q.isGone {
		return from, false
	}
	q.walks++
	for from.After.Index < 4 {
		from.After = idAt(from.After.Index + 1)
		if !f(&fsm.MessageView{Info: store.Info{ID: from.After}}) {
			return from, true
		}
		if q.walks == 1 {
			from.Section = q.section
			return from, true
		}
	}
	from.Section = store.SectionNone
	return from, true
}

func idAt(index uint64) store.ID { return store.ID{Index: index, Ordinal: 1} }

// A step must know which keys its predecessor has left behind, or their later messages would
// overtake them.
func TestStepPicksNothingUntilItHasVerifiedThePreviousOne(t *testing.T) {
	for _, c := range []struct {
		name   string
		source interruptedQueue
		count  int
		atEnd  bool
	}{
		{"the time runs out", interruptedQueue{section: store.SectionReady}, 0, false},
		{"no ready messages are left to verify", interruptedQueue{section: store.SectionHeld}, 2, true},
		{"the queue was deleted", interruptedQueue{isGone: true}, 0, true},
	} {
		p := Picker{Source: &c.source, Queue: fsm.ObjectName{Name: "q"}, Way: command.WayTo, To: "other"}
		from := Position{Queue: []byte("q"), Order: KeyOrder{Unverified: IDRange{Last: idAt(2)}}}
		from.Message.ByArrival, from.Message.After = true, idAt(2)
		got := p.Next(t.Context(), from, 10)
		if got.Count != c.count {
			t.Errorf("%s: the step picks %d messages, want %d", c.name, got.Count, c.count)
		}
		if got.Next.AtEnd != c.atEnd {
			t.Errorf("%s: the move is at its end: %t, want %t", c.name, got.Next.AtEnd, c.atEnd)
		}
	}
}

func TestStalledKeysDoNotHoldBackUnorderedMessages(t *testing.T) {
	p := Picker{Source: &interruptedQueue{walks: 1}, Queue: fsm.ObjectName{Name: "q"}, Way: command.WayTo, To: "other"}
	allStalled := KeyOrder{Stalled: make([]byte, stalledKeysMax*stalledKeyBytes)}
	if got := p.Next(t.Context(), Position{Order: allStalled}, 10).Count; got != 4 {
		t.Errorf("the step picks %d messages, want all 4", got)
	}
}

func TestUnverifiedMessagesOfAnotherQueueAreForgotten(t *testing.T) {
	p := Picker{Source: &interruptedQueue{}, Queue: fsm.ObjectName{Name: "q"}, Way: command.WayTo, To: "other"}
	from := Position{Queue: []byte("earlier"), Order: KeyOrder{Unverified: IDRange{Last: idAt(2)}}}
	if got := p.Next(t.Context(), from, 10).Count; got != 1 {
		t.Errorf("the step picks %d messages, want the one that it has time for", got)
	}
}

func TestMessageThatCannotMoveIsLeft(t *testing.T) {
	// None of these messages is a dead letter or waits for its time.
	for _, way := range []command.Way{command.WayHome, command.WayNow} {
		p := Picker{Source: &interruptedQueue{walks: 1}, Queue: fsm.ObjectName{Name: "q"}, Way: way}
		if got := p.Next(t.Context(), Position{}, 10); got.Count != 0 || got.Left != 4 {
			t.Errorf("with Way %d, the step picks %d messages and leaves %d, want 0 and 4", way, got.Count, got.Left)
		}
	}
}

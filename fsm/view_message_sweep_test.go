package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// sweep returns the sorted bodies of the messages that a sweep visits, two at a time.
func (d *driver) sweep(queue string, c MessageSweep) (bodies []string) {
	d.t.Helper()
	for atEnd, ok := false, true; !atEnd; {
		atEnd, ok = d.state.SweepMessages(ObjectName{VHost: "/", Name: queue}, &c, 2, func(m *MessageView) bool {
			bodies = append(bodies, string(m.Body))
			return true
		})
		if !ok {
			d.t.Fatalf("there is no queue %q", queue)
		}
	}
	slices.Sort(bodies)
	return bodies
}

// expectFound checks that a sweep and FindMessage both find exactly the messages of a walk.
func (d *driver) expectFound(queue string, want ...string) {
	d.t.Helper()
	if got := d.sweep(queue, MessageSweep{}); !slices.Equal(got, want) {
		d.t.Errorf("a sweep visited %.80q, want %q", got, want)
	}
	for _, listed := range d.messages(queue) {
		m, ok := d.state.FindMessage(ObjectName{VHost: "/", Name: queue}, listed.ID)
		if !ok || string(m.Body) != string(listed.Body) {
			d.t.Errorf("FindMessage(%v) = %q, %t, want %q", listed.ID, m.Body, ok, listed.Body)
		}
	}
}

func TestSweepAndFindMessagesInEveryState(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	get := &command.Get{Ref: driverChannel, Queue: "q"}
	d.apply(publishTo("q", 0, "delayed"), publishTo("q", 0, "unacked"), publishTo("q", 0, "ready"), get, get)
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: 1, Requeue: true, PauseMillis: 60_000})
	d.expectFound("q", "delayed", "ready", "unacked")
	if got, want := d.sweep("q", MessageSweep{SkipsFresh: true}), []string{"delayed", "unacked"}; !slices.Equal(got, want) {
		t.Errorf("a sweep of the requeued messages visited %q, want %q", got, want)
	}

	if _, ok := d.state.FindMessage(ObjectName{VHost: "/", Name: "q"}, store.ID{Index: 1, Ordinal: 1}); ok {
		t.Error("FindMessage found a message that does not exist")
	}
	missing := ObjectName{VHost: "/", Name: "none"}
	if _, ok := d.state.FindMessage(missing, d.messages("q")[0].ID); ok {
		t.Error("FindMessage found a message in a queue that does not exist")
	}
	if _, ok := d.state.SweepMessages(missing, &MessageSweep{}, 1, nil); ok {
		t.Error("SweepMessages found a queue that does not exist")
	}
}

func TestSweepAndFindMessagesAroundAPurge(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.apply(publishTo("q", 0, "unacked"), &command.Get{Ref: driverChannel, Queue: "q"})
	d.publishMany("q", many)
	name, purged := ObjectName{VHost: "/", Name: "q"}, d.messages("q")[many-1].ID
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.apply(publishTo("q", 0, "a"), publishTo("q", 0, "b"), publishTo("q", 0, "c"))
	if !d.state.findSource(name).draining() {
		t.Fatal("the purge has ended, want it to continue in later entries")
	}
	d.expectFound("q", "a", "b", "c")
	if _, ok := d.state.FindMessage(name, purged); ok {
		t.Error("FindMessage found a message that is being purged")
	}

	d.tickAll()
	d.expectFound("q", "a", "b", "c", "unacked")
}

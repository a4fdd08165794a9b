package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// walkFrom returns the bodies that up to the given number of steps of one message visit in "q".
func (d *keyDriver) walkFrom(at MessagePosition, steps int) (string, MessagePosition) {
	var bodies []string
	for ; steps > 0 && !at.AtEnd(); steps-- {
		at, _ = d.state.WalkMessages(ObjectName{VHost: "/", Name: "q"}, at, 1, func(m *MessageView) bool {
			bodies = append(bodies, string(m.Body))
			return true
		})
	}
	return strings.Join(bodies, " "), at
}

func TestWalkByArrival(t *testing.T) {
	d := newKeyDriver(t, table("x-key-from", "header:k", "x-key-ordered", true))
	d.publish("a1 b1 c1 d1")
	d.publishUrgent("a2")
	d.get(3, false)
	for _, body := range []string{"a1", "c1"} {
		d.do(&command.NackBecause{Ref: driverChannel, Tag: d.tagOf(body), Requeue: true, PauseMillis: 1000})
	}
	start := MessagePosition{ByArrival: true}
	if got, _ := d.walkFrom(start, 100); got != "a1 c1 d1 a2 b1" {
		t.Errorf("the walk visited %q, want the waiting messages by arrival and then the unacked b1", got)
	}

	_, middle := d.walkFrom(start, 1)
	d.pass(1000)
	if got, _ := d.walkFrom(middle, 100); got != "c1 d1 a2 b1" {
		t.Errorf("after a1 and c1 became ready, the walk continued with %q, want c1 d1 a2 b1", got)
	}

	middle.ByArrival = false // An older version drops the field when it decodes the cursor.
	if got, _ := d.walkFrom(middle, 100); got != d.bodies("q") {
		t.Errorf("an older version would continue with %q, want all of %q", got, d.bodies("q"))
	}
}

// tagOf returns the delivery tag of an unacked message in "q".
func (d *keyDriver) tagOf(body string) uint64 {
	d.t.Helper()
	for _, m := range d.messages("q") {
		if m.Held && string(m.Body) == body {
			return m.Hold.Tag
		}
	}
	d.t.Fatalf("message %s is not unacked", body)
	return 0
}

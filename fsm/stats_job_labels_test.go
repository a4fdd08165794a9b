package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

func typedAs(name string) []byte {
	return (&content.Properties{Has: content.HasType, Type: name}).Append(nil)
}

// TestAckDoesNotReadTheTypeAgain changes the stored properties of unacked jobs, which only an ack
// that reads them can notice.
func TestAckDoesNotReadTheTypeAgain(t *testing.T) {
	if invariants {
		t.Skip("invariant checks are enabled, and they would notice the changed messages")
	}
	d := newLevel4Driver(t)
	d.declare("q", nil)
	withID := (&content.Properties{Has: content.HasMessageID, MessageID: "three"}).Append(nil)
	headers := content.Table{{Name: "task", Value: "thumb"}, {Name: "id", Value: "1"}}
	celery := (&content.Properties{Has: content.HasHeaders, Headers: headers}).Append(nil)
	for _, properties := range [][]byte{typedAs("email"), celery, typedAs("email"), withID} {
		d.apply(&command.Publish{Ref: driverChannel, RoutingKey: []byte("q"), Properties: properties}, getFrom("q"))
	}
	d.state.store.EachHeld(func(_ store.Entry, info store.Info) {
		copy(d.state.store.Unchecked(info.Message).Properties, typedAs("wrong"))
	})
	d.apply(ackAll())
	got := ""
	for _, view := range d.state.JobTypes("/", d.nowMillis) {
		got += fmt.Sprintf("%s:%d ", view.Type, view.Total.Attempts)
	}
	if want := "email:2 thumb:1 "; got != want {
		t.Errorf("the attempts are %q, want %q", got, want)
	}
}

func TestTypeWithoutALabelIsCounted(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("many", nil)
	d.declare("q", nil)
	for i := range labelsPerVHostMax + 5 {
		d.runTyped("many", fmt.Sprint("type", i), 0)
	}
	last := fmt.Sprint("type", labelsPerVHostMax-1)
	d.runTyped("q", last, 0)
	d.runTyped("q", "late", 0)
	v := d.state.vhosts["/"]
	if got := len(v.jobTypes.labels.names); got != labelsPerVHostMax {
		t.Errorf("the virtual host has %d labels, want %d", got, labelsPerVHostMax)
	}
	if rows := v.queues["q"].jobTypes.rows; rows[last] == nil || rows["late"] == nil {
		t.Errorf("the rows are %v, want %s and late", rows, last)
	}
}

func TestLabelsOfAllVHostsAreBounded(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("q", nil)
	const ofOthers = JobTypesMax - 1
	d.state.jobTypeLabels = ofOthers
	d.runTyped("q", "first", 0)
	d.runTyped("q", "second", 0)
	if got := d.state.jobTypeLabels; got != JobTypesMax {
		t.Errorf("the node has %d labels, want %d", got, JobTypesMax)
	}
	d.apply(&command.DeleteVHost{Name: "/"})
	if got := d.state.jobTypeLabels; got != ofOthers {
		t.Errorf("the node has %d labels after deleting the virtual host, want %d", got, ofOthers)
	}
}

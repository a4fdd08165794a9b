package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func TestLineageFollowsAMessage(t *testing.T) {
	d := newOrderedDriver(t)
	lineage := NewLineage(d.state)
	want := func(step, queue string, want Provenance) {
		t.Helper()
		if got := lineage.Of(d.onlyMessage(t, queue).Message); got != want {
			t.Errorf("%s: provenance = %+v, want %+v", step, got, want)
		}
	}
	d.publish("a1")
	published := d.index
	want("publish", "q", Provenance{Published: published, Placed: published})
	d.reject("q")
	want("dead letter", "dead", Provenance{Published: published, Placed: published})
	d.moveBodies(command.MoveMessages{Name: "m", Queue: "dead", Way: command.WayHome}, 1, "a1")
	want("replay", "q", Provenance{Published: published, Placed: d.index})
	d.editInQ("e", "a1", "a1-edited")
	want("edit", "q", Provenance{Placed: d.index})
}

func TestLineageKnowsNothingAboutEarlierMessages(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.apply(publishTo("q", 0, "job"))
	if got := NewLineage(d.state).Of(d.onlyMessage(t, "q").Message); got != (Provenance{}) {
		t.Errorf("provenance = %+v, want none", got)
	}
}

// A tool that copies the newest messages of a cluster would miss one that it takes for old.
func TestMayHaveOldID(t *testing.T) {
	d := newOrderedDriver(t)
	d.declare("unordered", deadLettersTo("dead"))
	d.publish("a-dead a-moved a-waiting")
	d.reject("q")
	d.moveBodies(moveNamedTo("m", "q", "plain"), 1, "a-moved")
	d.do(keyedPublish("unordered", "b-dead"), keyedPublish("unordered", "b-waiting"))
	d.reject("unordered")
	death := table("queue", "q", "reason", reasonRejected, "count", int64(1))
	d.do(keyedPublish("plain", "b-republished", headerFirstDeathQueue, "q", headerDeath, content.Array{death}))
	var got []string
	for _, queue := range []string{"q", "unordered", "plain", "dead"} {
		for _, m := range d.messages(queue) {
			if m.MayHaveOldID() {
				got = append(got, string(m.Body))
			}
		}
	}
	if want := []string{"a-waiting", "a-moved", "a-dead"}; !slices.Equal(got, want) {
		t.Errorf("the messages that may have an old ID are %q, want %q", got, want)
	}
}

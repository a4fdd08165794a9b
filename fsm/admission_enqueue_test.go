package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newDriverAtLevel returns a driver at a feature level.
func newDriverAtLevel(t *testing.T, level uint32) *driver {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, level))
	return d
}

// The versions of level 3 cannot read a snapshot in which two messages share a body.
func TestDeadLetterSharesItsBodyFromLevel4On(t *testing.T) {
	const bodyBytes = 100_000
	for level, want := range map[uint32]int{feature.Level3: 2, feature.Level4: 1} {
		d := newDriverAtLevel(t, level)
		d.declare("q", deadLettersTo("dead"))
		d.declare("other", nil)
		d.declare("dead", nil)
		d.bindToFanout("q", "other")
		job := publishTo("", 0, strings.Repeat("x", bodyBytes))
		job.Exchange = []byte("amq.fanout")
		d.apply(job)
		d.reject("q")
		if got := int(d.state.Stats().ContentBytes) / bodyBytes; got != want {
			t.Errorf("the body is stored %d times at level %d, want %d", got, level, want)
		}
	}
}

func TestDelayedMessageDisplacesAnotherOnceItIsReady(t *testing.T) {
	// Level 4 counts the message as new when it is sent.
	for level, whileDelayed := range map[uint32]string{feature.Level4: "a2 a3", feature.Level5: "a1 a2 a3"} {
		d := newDriverAtLevel(t, level)
		d.declare("q", byKey())
		d.apply(keyedPublish("q", "a1"), keyedPublish("q", "a2"))
		d.putSettings("p", false, table("key-max-length", int32(1)))
		job := keyedPublish("q", "a3")
		d.apply(&command.Send{Ref: driverSession, Name: "q", Entries: []command.SendEntry{{
			DelayMillis: 1000, Copies: []command.SendCopy{{Properties: job.Properties, Body: job.Body}},
		}}})
		d.wantBodies("q", whileDelayed)
		d.advance(1000)
		d.wantBodies("q", "a2 a3")
		d.apply(keyedPublish("q", "a4"))
		d.wantBodies("q", "a3 a4")
	}
}

// A new way in that forgets State.admit must fail at once, instead of bypassing every limit.
func TestEnqueueNeedsAdmission(t *testing.T) {
	d := newLevel5Driver(t)
	defer func() {
		if got, _ := recover().(string); !strings.Contains(got, "without being admitted") {
			t.Errorf("the panic is %q, want one about admission", got)
		}
	}()
	d.state.enqueue(&arrival{cause: causePublish, vhost: d.state.vhosts["/"]})
}

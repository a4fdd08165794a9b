package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

func (d *driver) setLayout(l command.Layout) { d.applyItems(command.AppendLayout(nil, l)) }

func TestNodeThatBecomesAStandbyConfirmsNothing(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.declare("q", nil)
	d.setLayout(command.Layout{Version: 1, Standbys: []string{"other"}})
	d.apply(publishTo("q", 0, "a"))
	d.setLayout(command.Layout{Version: 2, Standbys: []string{driverOrigin.Node}})
	d.apply(publishTo("q", 0, "b")) // The node sent this before it learned of the change.
	d.wantBodies("q", "a")

	d.applyItems(command.AppendOriginOpen(nil, command.Origin{Node: driverOrigin.Node, Boot: 2}))
	d.setLayout(command.Layout{Version: 3, Standbys: []string{driverOrigin.Node, "other"}})
	if o, _ := d.state.Origin(driverOrigin.Node); !o.Open {
		t.Error("a layout closed the origin of a node that already was a standby")
	}
	if got := d.state.OpenOrigins(); got != 0 {
		t.Errorf("OpenOrigins() = %d, want 0, because a standby gets no share of a publish rate", got)
	}
}

func TestLayoutReplacesOnlyItsPredecessor(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.setLayout(command.Layout{Version: 1, Record: []byte("first")})
	d.setLayout(command.Layout{Version: 1, Record: []byte("repeated")})
	d.setLayout(command.Layout{Version: 3, Record: []byte("too early")})
	if got := string(d.state.Layout().Record); got != "first" {
		t.Errorf("the record is %q, want %q", got, "first")
	}
	d.state.Refound(d.index + 1)
	if got := d.state.Layout(); got.Version != 0 {
		t.Errorf("a restored cluster has the layout %+v, want none, so that it fences no other", got)
	}
}

func TestLayoutNeedsLevel5(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level4)
	d.setLayout(command.Layout{Version: 1, Standbys: []string{driverOrigin.Node}})
	if got := d.state.Layout(); got.Version != 0 {
		t.Errorf("Layout() = %+v at level 4, want none", got)
	}
}

func TestDrainAcceptsPublishesAndAcksButDeliversNothing(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.declare("q", nil)
	d.apply(&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: 100, GrantBytes: 1 << 20})
	d.apply(publishTo("q", 0, "a"))
	d.setLayout(command.Layout{Version: 1, Draining: true})
	d.apply(publishTo("q", 0, "b"), &command.Ack{Ref: driverChannel, Tag: 1}, &command.Get{Ref: driverChannel, Queue: "q"})
	if q := d.queue("q"); q.Ready != 1 || q.Held != 0 {
		t.Errorf("the queue has %d ready and %d unacked messages, want 1 and 0", q.Ready, q.Held)
	}
	d.setLayout(command.Layout{Version: 2})
	if q := d.queue("q"); q.Consumers != 0 {
		t.Errorf("%d consumers are left after the drain, want 0, because they would get nothing", q.Consumers)
	}
}

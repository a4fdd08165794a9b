package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

// TestProbeOfAnExclusiveQueue checks Probe, which answers commands that change nothing without a
// log entry. It must not confirm an existing binding of another connection's exclusive queue.
func TestProbeOfAnExclusiveQueue(t *testing.T) {
	d := newDriver(t)
	other := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	bind := command.Bind{Ref: driverChannel, Source: "amq.direct", Destination: "mine", Key: "k"}
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "mine", Exclusive: true}, &bind, &command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/"}, &command.OpenChannel{Ref: other})
	if _, ok := d.state.Probe(driverOrigin, bind.Append(nil)); !ok {
		t.Error("Probe did not answer the queue's owner")
	}
	bind.Ref = other
	if reply, ok := d.state.Probe(driverOrigin, bind.Append(nil)); ok {
		t.Errorf("Probe(bind) from another connection = %+v, want no answer", reply)
	}
	if d.apply(&bind); d.effects[0].Code != ResourceLocked {
		t.Errorf("effects of the bind = %+v, want ResourceLocked", d.effects)
	}
}

// TestAcksCanWaitUnlessAMessageNeedsTheirCredit checks which batches AcksCanWait allows to be
// delayed. They may contain only acks and credit that no ready message is waiting for.
func TestAcksCanWaitUnlessAMessageNeedsTheirCredit(t *testing.T) {
	d := newDriver(t)
	polling := command.Ref{Conn: 1, Channel: 2, Incarnation: 1}
	d.declare("q", nil)
	d.apply(&command.OpenChannel{Ref: polling}, &command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: 1, GrantBytes: 1 << 20})
	d.publishMany("q", 1)
	batch := func(origin command.Origin, commands ...command.Command) []byte {
		var encoded []byte
		for _, c := range commands {
			encoded = c.Append(encoded)
		}
		return command.AppendBatch(nil, origin, d.seq+1, encoded)
	}
	ack := &command.Ack{Ref: driverChannel, Tag: 1}
	grant := &command.Grant{Ref: driverChannel, Tag: "c", Messages: 1}
	for name, c := range map[string]struct {
		item []byte
		want bool
	}{
		"an ack and a grant":           {batch(driverOrigin, ack, grant), true},
		"an ack and a publish":         {batch(driverOrigin, ack, publishTo("q", 0, "")), false},
		"a nack":                       {batch(driverOrigin, &command.Nack{Ref: driverChannel, Tag: 1, Requeue: true}), false},
		"an ack of a polling channel":  {batch(driverOrigin, ack, &command.Ack{Ref: polling, Tag: 1}), true},
		"an ack of an unknown channel": {batch(driverOrigin, &command.Ack{Ref: command.Ref{Conn: 9, Channel: 1}}), false},
		"an ack of another boot":       {batch(command.Origin{Node: driverOrigin.Node, Boot: 7}, ack), false},
		"an empty batch":               {batch(driverOrigin), false},
		"a batch number with a gap":    {command.AppendBatch(nil, driverOrigin, d.seq+2, ack.Append(nil)), false},
		"a tick":                       {command.AppendTick(nil), false},
	} {
		if got := d.state.AcksCanWait(c.item, 1); got != c.want {
			t.Errorf("AcksCanWait(%s) = %v, want %v", name, got, c.want)
		}
	}
	d.publishMany("q", 1) // the consumer has no credit for this one
	if d.state.AcksCanWait(batch(driverOrigin, ack, grant), 1) {
		t.Error("AcksCanWait() = true although a ready message needs the consumer's credit, want false")
	}
}

func TestCountWorkCountsOnlyAcksThatABacklogWaitsFor(t *testing.T) {
	d := newDriver(t)
	polling := command.Ref{Conn: 1, Channel: 2, Incarnation: 1}
	d.declare("q", nil)
	d.apply(&command.OpenChannel{Ref: polling}, &command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", GrantMessages: 1, GrantBytes: 1 << 20})
	var commands []byte
	for _, c := range []command.Command{
		publishTo("q", 0, ""), &command.Ack{Ref: driverChannel, Tag: 1}, &command.Ack{Ref: polling, Tag: 1},
		&command.Ack{Ref: driverChannel, Tag: 2}, &command.Ack{Ref: command.Ref{Conn: 9, Channel: 1}},
		&command.Grant{Ref: driverChannel, Tag: "c", Messages: 1}, publishTo("q", 0, ""), publishTo("q", 0, ""),
	} {
		commands = c.Append(commands)
	}
	check := func(name string, item []byte, wantPublishes, wantAcks int) {
		t.Helper()
		if publishes, acks := d.state.CountWork(item); publishes != wantPublishes || acks != wantAcks {
			t.Errorf("CountWork(%s) = %d, %d, want %d, %d", name, publishes, acks, wantPublishes, wantAcks)
		}
	}
	batch := command.AppendBatch(nil, driverOrigin, d.seq+1, commands)
	d.publishMany("q", 1)
	check("a batch while no message is ready", batch, 3, 0)
	d.publishMany("q", 1) // the consumer has no credit for this one
	check("a batch whose acks clear the backlog", batch, 3, 0)
	d.publishMany("q", 1)
	check("a batch whose acks leave a backlog", batch, 3, 2)
	check("a batch of an unknown node", command.AppendBatch(nil, command.Origin{Node: "other", Boot: 1}, 1, commands), 0, 0)
	check("a tick", command.AppendTick(nil), 0, 0)
}

// A declaration restarts x-expires, so it must reach the log.
func TestProbeAnswersNoDeclarationOfAQueueThatExpires(t *testing.T) {
	d := newDriver(t)
	d.declare("lasting", nil)
	d.declare("expiring", table("x-expires", int32(1000)))
	for name, want := range map[string]bool{"lasting": true, "expiring": false} {
		declare := &command.DeclareQueue{Ref: driverChannel, Name: name, Passive: true}
		if _, ok := d.state.Probe(driverOrigin, declare.Append(nil)); ok != want {
			t.Errorf("Probe answers for the queue %s: %t, want %t", name, ok, want)
		}
	}
}

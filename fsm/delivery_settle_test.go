package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// TestNackDetailsSurviveContinuations checks that the reason and the retry delay of a multiple nack
// apply to all its messages. That includes messages that a continuation settles in later log
// entries and messages whose requeue waits for a purge, even if the state is restored in between.
func TestNackDetailsSurviveContinuations(t *testing.T) {
	const unacked = 9
	for name, prepare := range map[string]func(d *driver) []command.Command{
		"more messages than the budget": func(*driver) []command.Command { return nil },
		"during a purge of another queue": func(d *driver) []command.Command {
			d.declare("other", nil)
			d.publishMany("other", 5)
			return []command.Command{&command.PurgeQueue{Ref: driverChannel, Name: "other"}}
		},
		"during a purge of the same queue": func(d *driver) []command.Command {
			d.publishMany("q", 20)
			return []command.Command{&command.PurgeQueue{Ref: driverChannel, Name: "q"}}
		},
	} {
		for _, requeue := range []bool{false, true} {
			d := newDriver(t)
			d.applyItems(command.AppendFeatureLevel(nil, feature.Level3))
			d.declare("q", nil)
			d.publishMany("q", unacked)
			for range unacked {
				d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
			}
			first := prepare(d)
			d.state.limits.bulkBudget = 4
			d.apply(append(first, &command.NackBecause{Ref: driverChannel, Multiple: true, Requeue: requeue, Reason: "broken", PauseMillis: 60_000})...)
			restoreDriver(t, d)
			d.tickAll()
			d.check()
			if requeue {
				if q := d.queue("q"); q.Delayed != unacked || q.Ready != 0 {
					t.Errorf("%s: %d messages are delayed and %d ready, want %d and 0", name, q.Delayed, q.Ready, unacked)
				}
				continue
			}
			if got := d.queue(DeadQueue).Ready; got != unacked {
				t.Fatalf("%s: dead letters = %d, want %d", name, got, unacked)
			}
			d.apply(&command.Get{Ref: driverChannel, Queue: DeadQueue})
			p, err := content.DecodeProperties(d.effects[0].Properties)
			if reason, _ := p.Headers.Get(headerFailureReason); err != nil || reason != "broken" {
				t.Errorf("%s: failure reason = %q (error %v), want \"broken\"", name, reason, err)
			}
		}
	}
}

// TestBigMultipleAckAndEnds acks or requeues more messages than one log entry may process, in each
// way that a client can cause it.
func TestBigMultipleAckAndEnds(t *testing.T) {
	cases := map[string]command.Command{
		"ack":     &command.Ack{Ref: driverChannel, Tag: many, Multiple: true},
		"requeue": &command.Nack{Ref: driverChannel, Tag: many, Multiple: true, Requeue: true},
		"recover": &command.Recover{Ref: driverChannel},
		"channel": &command.CloseChannel{Ref: driverChannel},
		"session": &command.CloseSession{Ref: command.Ref{Conn: 1}},
		"failure": &command.Ack{Ref: driverChannel, Tag: 1 << 40},
	}
	for name, encoded := range cases {
		t.Run(name, func(t *testing.T) {
			d := newDriver(t)
			d.declare("q", nil)
			d.publishMany("q", many)
			d.apply(consumeAll("q"))
			if d.count(Delivered) != many {
				t.Fatalf("deliveries = %d, want %d", d.count(Delivered), many)
			}
			d.apply(&command.Cancel{Ref: driverChannel, Tag: "c"})
			d.apply(encoded)
			d.check()
			if ticks := d.tickAll(); ticks != 2 {
				t.Fatalf("ticks = %d, want 2", ticks)
			}
			d.check()
			want := many
			if name == "ack" {
				want = 0
			}
			if q := d.queue("q"); q.Ready != want || q.Held != 0 {
				t.Fatalf("final queue = %+v, want %d ready and none unacked", q, want)
			}
		})
	}
}

func TestEveryPriorityKeepsItsPlaceAfterRequeue(t *testing.T) {
	d := newDriver(t)
	d.declare("q", nil)
	for _, half := range []string{"first", "second"} {
		for p := 255; p >= 0; p-- {
			d.apply(publishTo("q", uint8((p*37)%256), half))
		}
	}
	d.apply(consumeAll("q"), &command.Cancel{Ref: driverChannel, Tag: "c"})
	d.apply(&command.Nack{Ref: driverChannel, Multiple: true, Requeue: true})
	d.apply(consumeAll("q"))
	for i := range 512 {
		want := "first"
		if i%2 == 1 {
			want = "second"
		}
		e := d.effects[i+1]
		p, err := content.DecodeProperties(e.Properties)
		if err != nil || int(p.Priority) != 255-i/2 || string(e.Body) != want || !e.Redelivered {
			t.Fatalf("delivery %d has priority %d, body %q, redelivered %v; want %d, %q, true", i, p.Priority, e.Body, e.Redelivered, 255-i/2, want)
		}
	}
}

func TestRetryDelayDependsOnWhyAMessageIsRequeued(t *testing.T) {
	nack := func(d *driver) { d.apply(&command.Nack{Ref: driverChannel, Tag: 1, Requeue: true}) }
	recoverAll := func(d *driver) { d.apply(&command.Recover{Ref: driverChannel}) }
	loseNode := func(d *driver) { d.applyItems(command.AppendOriginDown(nil, driverOrigin)) }
	for name, c := range map[string]struct {
		level   uint32
		retry   string
		requeue func(d *driver)
		delayed int
	}{
		"disabled, after a nack":          {feature.Level5, "disabled", nack, 0},
		"failed, after a nack":            {feature.Level5, "failed", nack, 1},
		"failed, after basic.recover":     {feature.Level5, "failed", recoverAll, 0},
		"all, after basic.recover":        {feature.Level5, "all", recoverAll, 1},
		"all, after the loss of a node":   {feature.Level5, "all", loseNode, 0},
		"all, after that loss at level 2": {feature.LevelExactlyOnce, "all", loseNode, 0},
	} {
		d := newTxDriver(t, c.level, table("x-delayed-retry-type", c.retry, "x-delayed-retry-min", int32(1000)))
		c.requeue(d)
		if q := d.queue("q"); q.Delayed != c.delayed || q.Ready != 1-c.delayed {
			t.Errorf("%s: %d messages are delayed and %d ready, want %d and %d", name, q.Delayed, q.Ready, c.delayed, 1-c.delayed)
		}
	}
}

package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newRenewalDriver returns a driver with a quorum queue "q" that has a timeout of one second and
// three messages. A replica is restored from a snapshot after every entry.
func newRenewalDriver(t *testing.T) *driver {
	d := newReplicatedDriver(t, feature.Level4)
	d.declare("q", table(argQueueType, "quorum", argConsumerTimeout, int32(1000)))
	d.publishMany("q", 3)
	return d
}

// consumeOnly returns a basic.consume on "q" with credit for n messages.
func consumeOnly(tag string, n uint32) *command.Consume {
	c := consumeWith("q", tag, nil)
	c.GrantMessages = n
	return c
}

func renewalOf(tag, progress string) *command.Renew {
	return &command.Renew{Ref: driverChannel, Tag: tag, Progress: progress}
}

// expectUnackedAfter advances the clock and checks the number of unacked messages of "q".
func (d *driver) expectUnackedAfter(millis int64, want int) {
	d.t.Helper()
	d.advance(millis)
	if got := d.queue("q").Held; got != want {
		d.t.Fatalf("unacked messages after another %d ms = %d, want %d", millis, got, want)
	}
}

func TestRenewalExtendsOnlyItsConsumer(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(consumeOnly("busy", 2), consumeOnly("silent", 1))
	d.expectUnackedAfter(900, 3)
	d.apply(renewalOf("busy", ""))
	d.expectUnackedAfter(100, 2)
	for range 5 {
		d.expectUnackedAfter(800, 2)
		d.apply(renewalOf("busy", "half"))
	}
	if c := d.state.Consumers("/", "q")[0]; c.RenewedMillis != d.nowMillis || c.Progress != "half" {
		t.Errorf("consumer = %+v, want a renewal at %d with the progress \"half\"", c, d.nowMillis)
	}
	d.expectUnackedAfter(999, 2)
	d.expectUnackedAfter(1, 0)
}

func TestRenewalDoesNotShortenLaterDeliveries(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(consumeOnly("c", 1), renewalOf("c", "done"), &command.Ack{Ref: driverChannel, Tag: 1})
	if c := d.state.Consumers("/", "q")[0]; c.Progress != "" {
		t.Errorf("progress of an idle consumer = %q, want none", c.Progress)
	}
	d.advance(500)
	d.apply(&command.Grant{Ref: driverChannel, Tag: "c", Messages: 1})
	d.expectUnackedAfter(999, 1)
	d.expectUnackedAfter(1, 0)
}

func TestEmptyTagRenewsDeliveriesWithoutConsumer(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"}, consumeOnly("c", 1))
	d.advance(900)
	d.apply(renewalOf("", ""))
	d.expectUnackedAfter(999, 1) // the consumer has timed out
	d.expectUnackedAfter(1, 0)
}

// A worker that shuts down cancels its consumer and then finishes its job.
func TestRenewalOutlivesCancel(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(consumeOnly("c", 1))
	d.advance(900)
	d.apply(renewalOf("c", ""), &command.Cancel{Ref: driverChannel, Tag: "c"})
	d.expectUnackedAfter(900, 1)
	d.apply(renewalOf("", ""))
	d.expectUnackedAfter(999, 1)
	d.expectUnackedAfter(1, 0)
}

func TestReleasedConsumerLeavesNoRenewal(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"}, consumeOnly("c", 1))
	d.advance(900)
	d.apply(renewalOf("c", ""), &command.ReleaseConsumer{Ref: driverChannel, Queue: "q", Consumer: d.state.Consumers("/", "q")[0].Serial})
	d.expectUnackedAfter(100, 0)
}

func TestOperatorTimeoutLimitsRenewals(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "cap", Operator: true, Pattern: "^q$", ApplyTo: "queues",
		Definition: table("consumer-timeout", int32(2500)).Append(nil)}, &command.Get{Ref: driverChannel, Queue: "q"})
	for range 3 {
		d.expectUnackedAfter(800, 1)
		d.apply(renewalOf("", ""))
	}
	d.expectUnackedAfter(99, 1)
	d.nowMillis++
	if d.tick(); d.count(ChannelFailed) != 1 || !strings.Contains(d.effects[0].Text, "Timeout value used: 2500 ms") {
		t.Errorf("effects = %+v, want a channel exception that names the operator's timeout", d.effects)
	}
}

func TestLateRenewalIsRefusedWithoutHarm(t *testing.T) {
	d := newRenewalDriver(t)
	d.apply(consumeOnly("late", 1))
	d.advance(500)
	d.apply(consumeOnly("other", 1))
	d.expectUnackedAfter(500, 1)
	for tag, want := range map[string]string{"late": "no consumer 'late' on channel 1", "": "use its tag as the routing key"} {
		d.apply(&command.Renew{Ref: driverChannel, Tag: tag, Mandatory: true, Confirm: 7})
		if e := d.effects; len(e) != 3 || e[0].Kind != Returned || !strings.Contains(e[0].Text, want) || e[1].Kind != Published || e[1].Code != NotFound || e[1].Confirm != 7 {
			t.Errorf("effects of renewing %q = %+v, want a return with %q and a nack", tag, e, want)
		}
		if d.apply(renewalOf(tag, "")); len(d.effects) != 1 {
			t.Errorf("effects of renewing %q without asking for an answer = %+v, want only the end of the batch", tag, d.effects)
		}
	}
	d.expectUnackedAfter(0, 1)
}

func TestRenewalMarksQueueAsBusy(t *testing.T) {
	for tag, receive := range map[string]command.Command{"c": consumeOnly("c", 1), "": &command.Get{Ref: driverChannel, Queue: "q"}} {
		d := newLevel4Driver(t)
		d.declare("q", nil)
		d.apply(publishTo("q", 0, "job"), receive)
		for _, step := range []struct{ after, want int64 }{{1000, 60_000}, {600_000, 1_200_000}, {700_000, 1_400_000}} {
			d.advance(step.after)
			d.apply(renewalOf(tag, ""))
			if got := d.state.vhosts["/"].queues["q"].renewingUntilMillis - d.nowMillis; got != step.want {
				t.Errorf("renewing %q after %d ms makes the queue busy for %d ms, want %d", tag, step.after, got, step.want)
			}
		}
	}
}

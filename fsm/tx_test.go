package fsm

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newTxDriver returns a driver with a queue q, whose only message is unacked with tag 1.
func newTxDriver(t *testing.T, level uint32, arguments content.Table) *driver {
	d := newDriver(t)
	if level > 1 {
		d.applyItems(command.AppendFeatureLevel(nil, level))
	}
	d.declare("q", arguments)
	d.apply(publishTo("q", 0, "x"), &command.Get{Ref: driverChannel, Queue: "q"})
	return d
}

// txOf encodes commands as the contents of a transaction.
func txOf(commands ...command.Command) (tx []byte) {
	for _, c := range commands {
		tx = c.Append(tx)
	}
	return tx
}

// mandatoryPublish returns a mandatory publish with a sequence.
func mandatoryPublish(queue string, epoch int64) *command.Publish {
	p := sequencedPublish(queue, "p", epoch, 1, 0)
	p.Mandatory = true
	return p
}

// TestTxSeesTheDeadQueueItCreates checks a transaction whose nack creates triagemq.dead. Its next
// publish is routed there and fences the producer's older epoch. At level 2, earlier versions
// discovered this only during execution, and crashed.
func TestTxSeesTheDeadQueueItCreates(t *testing.T) {
	for _, level := range []uint32{feature.LevelExactlyOnce, feature.Level3} {
		for name, first := range map[string]struct {
			arguments content.Table
			command   command.Command
		}{
			"rejected":       {nil, &command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "broken"}},
			"delivery limit": {content.Table{{Name: argDeliveryLimit, Value: int32(0)}}, &command.Nack{Ref: driverChannel, Tag: 1, Requeue: true}},
		} {
			d := newTxDriver(t, level, first.arguments)
			d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(first.command, mandatoryPublish(DeadQueue, 2), sequencedPublish("q", "p", 2, 2, 0))})
			if got := d.queue(DeadQueue).Ready; got != 2 || d.count(ChannelFailed) > 0 {
				t.Errorf("level %d, %s: %d messages in %s with effects %+v, want 2 and no channel exception", level, name, got, DeadQueue, d.effects)
			}
			d = newTxDriver(t, level, first.arguments)
			d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(first.command, mandatoryPublish(DeadQueue, 2), sequencedPublish("q", "p", 1, 1, 0))})
			if !strings.Contains(d.effects[0].Text, "producer fenced") || d.queue("q").Ready > 1 || d.queue("q").Held > 0 {
				t.Errorf("level %d, %s: effect of a message from an epoch that the transaction fences = %+v, want \"producer fenced\"", level, name, d.effects[0])
			}
		}
	}
}

// TestTxIgnoresItsRequeuesAtLevel2 checks that a transaction whose validation depends on
// triagemq.dead gets the same answer as from the versions of level 2, which ignore its requeues.
func TestTxIgnoresItsRequeuesAtLevel2(t *testing.T) {
	for level, want := range map[uint32]string{feature.LevelExactlyOnce: "y z", feature.Level3: "x y"} {
		d := newTxDriver(t, level, table(argMaxLength, int32(1), argOverflow, "reject-publish"))
		d.apply(publishTo("q", 0, "y"), &command.Get{Ref: driverChannel, Queue: "q"})
		d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(
			&command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "broken"},
			&command.Nack{Ref: driverChannel, Tag: 2, Requeue: true},
			mandatoryPublish(DeadQueue, 1), publishTo("q", 0, "z"),
		)})
		d.wantBodies("q", want)
	}
}

// TestTxFillsAQueue checks that messages that a transaction requeues count toward the length limit
// for its publishes.
func TestTxFillsAQueue(t *testing.T) {
	d := newTxDriver(t, feature.Level3, content.Table{{Name: argMaxLength, Value: int32(1)}, {Name: argOverflow, Value: "reject-publish"}})
	returned := &command.Nack{Ref: driverChannel, Tag: 1, Requeue: true}
	if d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(returned, publishTo("q", 0, "y"))}); !strings.Contains(d.effects[0].Text, "is full") {
		t.Errorf("reply to a requeue and a publish = %+v, want \"is full\"", d.effects[0])
	}
	if d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(&command.Ack{Ref: driverChannel, Tag: 1}, publishTo("q", 0, "y"))}); d.effects[0].Code != OK {
		t.Errorf("reply to an ack and a publish = %+v, want OK", d.effects[0])
	}
}

// TestTxIgnoresExpiredIDs checks that expired IDs do not count toward the cache size in a
// transaction, just as for a single publish.
func TestTxIgnoresExpiredIDs(t *testing.T) {
	d := newTxDriver(t, feature.Level3, nil)
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "fanout", Arguments: content.Table{
		{Name: argDeduplication, Value: true}, {Name: argCacheTTL, Value: int32(1000)}, {Name: argCacheSize, Value: int32(1)}}.Append(nil)})
	publish := func(id string) *command.Publish {
		p := content.Properties{Has: content.HasHeaders, Headers: content.Table{{Name: content.HeaderDeduplication, Value: id}}}
		return &command.Publish{Ref: driverChannel, Exchange: []byte("x"), Properties: p.Append(nil)}
	}
	d.apply(publish("a"))
	if d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(publish("b"))}); d.effects[0].Code != PreconditionFailed {
		t.Errorf("reply before the first ID expires = %+v, want PreconditionFailed", d.effects[0])
	}
	d.nowMillis += 1000
	if d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(publish("b"))}); d.effects[0].Code != OK {
		t.Errorf("reply after the first ID expired = %+v, want OK", d.effects[0])
	}
}

// TestTxOfALaterLevel checks that a transaction is refused if one of its commands needs a higher
// feature level.
func TestTxOfALaterLevel(t *testing.T) {
	d := newTxDriver(t, 1, nil)
	tx := &command.Tx{Ref: driverChannel, Commands: txOf(&command.Ack{Ref: driverChannel, Tag: 1}, &command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "x"})}
	if d.apply(tx); d.count(ChannelFailed) != 1 || d.effects[0].Code != NotYet {
		t.Errorf("effects = %+v, want ChannelFailed with NotYet", d.effects)
	}
}

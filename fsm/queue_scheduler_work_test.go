package fsm

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// These tests check that the work that keys and limits add to a log entry is charged, so that the
// entry ends in time. BenchmarkLongestSchedulerEntry measures the resulting times.

// workOf applies a command as one entry and returns the work that was charged for it.
func (d *driver) workOf(c command.Command) int {
	d.apply(c)
	return d.state.origins[driverOrigin.Node].work
}

func TestFullKeysOfAFanoutAreChargedOncePerQueue(t *testing.T) {
	t.Parallel()
	const queues = 100
	l := &entryTimer{driver: newLevel4Driver(t)}
	l.queues(queues, byKey("x-key-max-length", int32(1), argOverflow, "reject-publish"))
	l.fanout(queues)
	c := publishWithHeaders("", table("k", strings.Repeat("a", 20_000)))
	c.Exchange = []byte("amq.fanout")
	l.driver.apply(c)
	scan := len(c.Properties) / propertyBytesPerWork
	for name, refused := range map[string]command.Command{"publish": c, "transaction": &command.TryTx{Ref: driverChannel, Commands: c.Append(nil)}} {
		if work := l.workOf(refused); work < scan || work >= 2*scan {
			t.Errorf("a refused %s cost %d, want one scan of its headers, which costs %d", name, work, scan)
		}
	}
}

func TestSearchForACandidatesConsumerIsCharged(t *testing.T) {
	t.Parallel()
	const workers = 200
	d := &keyDriver{driver: newLevel4Driver(t), unacked: map[string]Effect{}}
	d.declare("q", byKey("x-delivery-limit", int32(0)))
	for i := range uint32(workers) {
		d.worker(2+i, 0)
	}
	d.publish(numbered("a", 2*workers))
	d.loseWorker(2) // Its two messages become candidates, which no busy worker can receive.
	last := d.unacked[fmt.Sprint("a", 2*workers)]
	if work := d.workOf(&command.Ack{Ref: last.Ref, Tag: last.Tag}); work < workers*workSchedule/2 {
		t.Errorf("an ack that visited %d consumers cost only %d", workers, work)
	}
}

func TestWakingKeysIsChargedByTheirDeliveries(t *testing.T) {
	t.Parallel()
	const keys, burst = 20, 10
	d := &keyDriver{driver: newLevel4Driver(t), unacked: map[string]Effect{}}
	d.declare("q", byKey("x-key-rate", "1/s", "x-key-burst", int32(burst)))
	for i := range keys {
		d.publish(numbered(string(rune('a'+i)), 2*burst))
	}
	d.worker(2, math.MaxUint16)
	d.delivered, d.state.limits.bulkBudget = nil, 5*burst
	d.nowMillis += burst * 1000
	if d.step(); len(d.delivered) > d.state.limits.bulkBudget+2*burst {
		t.Errorf("one Tick made %d deliveries with a budget of %d", len(d.delivered), d.state.limits.bulkBudget)
	}
	if d.pass(0); len(d.delivered) != keys*burst {
		t.Errorf("%d messages were delivered, want %d", len(d.delivered), keys*burst)
	}
}

func TestQueuesTakeTurnsAtReindexing(t *testing.T) {
	d := newKeyDriver(t, nil)
	d.declare("small", nil)
	d.publish(numbered("a", 20))
	d.do(keyedPublish("small", "z1"))
	d.state.limits.bulkBudget = keyCost
	definition := content.Table{{Name: settingKeyFrom, Value: "header:k"}}
	d.do(&command.PutPolicy{Ref: command.Ref{Incarnation: 1}, VHost: "/", Name: "p", Definition: definition.Append(nil)}, consumeAll("small"))
	d.step()
	d.step()
	d.want("z1")
}

func TestExpiryIsChargedForExpensiveRoutes(t *testing.T) {
	t.Parallel()
	const destinations, messages = 1000, 100
	l := &entryTimer{driver: newLevel4Driver(t)}
	l.queues(destinations, nil)
	l.driver.apply(&command.DeclareExchange{Ref: driverChannel, Name: "hash", Type: ConsistentHashExchangeType})
	l.prepare(destinations, func(i int) command.Command {
		return &command.Bind{Ref: driverChannel, Source: "hash", Destination: fmt.Sprint("q", i), Key: "1"}
	})
	l.declare("source", table("x-message-ttl", int32(1000), "x-dead-letter-exchange", "hash"))
	l.driver.apply(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: "source"})
	l.prepare(messages, func(i int) command.Command {
		c := publishTo(fmt.Sprint(i), 0, "")
		c.Exchange = []byte("amq.fanout")
		return c
	})
	l.state.limits.bulkBudget = 5 * messages // enough for all of them if routing were free
	l.nowMillis += 1000
	if l.tick(); l.state.vhosts["/"].queues["source"].ready() == 0 {
		t.Error("one entry routed all messages")
	}
}

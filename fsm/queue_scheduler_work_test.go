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

// TestBulkWorkIsChargedForExpensiveRoutes covers the routes that the work limit cannot stop,
// because they are followed within one command or by a Tick.
func TestBulkWorkIsChargedForExpensiveRoutes(t *testing.T) {
	t.Parallel()
	const destinations, messages = 1000, 100
	// fill publishes messages with different routing keys, so that no route is cached.
	fill := func(l *entryTimer, exchange string, headers content.Table) {
		l.prepare(messages, func(i int) command.Command {
			c := publishWithHeaders(fmt.Sprint(i), headers)
			c.Exchange = []byte(exchange)
			return c
		})
	}
	source := func(l *entryTimer, name string, arguments ...any) {
		l.declare(name, table(append(arguments, argDeadExchange, "hash")...))
		l.driver.apply(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: name})
	}
	for name, run := range map[string]func(l *entryTimer){
		"expiry": func(l *entryTimer) {
			source(l, "source", argMessageTTL, int32(1000))
			fill(l, "amq.fanout", nil)
			l.nowMillis += 1000
			l.tick()
		},
		"a lower length limit": func(l *entryTimer) {
			source(l, "source")
			fill(l, "amq.fanout", nil)
			l.driver.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^source$", Definition: table("max-length", int32(0)).Append(nil)})
		},
		"the first drop of many queues": func(l *entryTimer) {
			for i := range messages {
				source(l, fmt.Sprint("source", i), argMaxLength, int32(0), argDeadKey, fmt.Sprint(i))
			}
			l.driver.apply(toFanout(0))
		},
		"a nack of many messages": func(l *entryTimer) {
			source(l, "source")
			fill(l, "amq.fanout", nil)
			l.driver.apply(consumeAll("source"))
			l.driver.apply(&command.Nack{Ref: driverChannel, Multiple: true})
		},
		"the end of a delay": func(l *entryTimer) {
			l.driver.apply(&command.DeclareExchange{Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Arguments: table(argDelayedType, "fanout").Append(nil)},
				&command.Bind{Ref: driverChannel, Source: "later", Destination: "hash", ToExchange: true})
			fill(l, "later", table(headerDelay, int32(1000)))
			l.nowMillis += 1000
			l.tick()
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := &entryTimer{driver: newLevel4Driver(t)}
			l.queues(destinations, nil)
			l.driver.apply(&command.DeclareExchange{Ref: driverChannel, Name: "hash", Type: ConsistentHashExchangeType})
			l.prepare(destinations, func(i int) command.Command {
				return &command.Bind{Ref: driverChannel, Source: "hash", Destination: fmt.Sprint("q", i), Key: "1"}
			})
			routed := func() (n int) {
				for i := range destinations {
					n += l.state.vhosts["/"].queues[fmt.Sprint("q", i)].ready()
				}
				return n
			}
			l.state.limits.bulkBudget = 4*messages + 1 // enough for all of them if routing were free
			if run(l); routed() == 0 || routed() == messages {
				t.Errorf("one entry routed %d of %d messages, want some but not all", routed(), messages)
			}
			if l.tickAll(); routed() != messages {
				t.Errorf("%d messages were routed in the end, want %d", routed(), messages)
			}
		})
	}
}

package fsm

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/seeds"
)

// shadowedCluster is a cluster whose log a recovery replays too.
type shadowedCluster struct {
	*driver
	recovery *driver
}

func newShadowedCluster(t *testing.T) shadowedCluster {
	return shadowedCluster{newLevel5Driver(t), newLevel5Driver(t)}
}

// log applies each command to both states as an entry of its own.
func (c shadowedCluster) log(commands ...command.Command) {
	for _, one := range commands {
		c.apply(one)
		c.recovery.apply(one)
	}
}

func (c shadowedCluster) wait(millis int64) {
	for _, d := range []*driver{c.driver, c.recovery} {
		d.nowMillis += millis
		d.tick()
	}
}

// refound ends the log in both states, and checks their invariants.
func (c shadowedCluster) refound() {
	for _, d := range []*driver{c.driver, c.recovery} {
		d.state.Refound(d.index + 1)
		d.check()
	}
}

// storedBodies returns the bodies in all queues and delayed exchanges.
func storedBodies(s *State) map[string]bool {
	bodies := map[string]bool{}
	note := func(_ store.Entry, info store.Info) bool {
		bodies[string(s.content(info).Body)] = true
		return true
	}
	for _, gen := range s.generations {
		if !gen.draining {
			gen.messages.Each(note)
			gen.messages.EachHeld(note)
			gen.messages.EachDelayed(note)
		}
	}
	return bodies
}

func durableQueue(name string, arguments content.Table) *command.DeclareQueue {
	return &command.DeclareQueue{Ref: driverChannel, Name: name, Durable: true, Arguments: arguments.Append(nil)}
}

// confirmedWith returns a publish to "q" that asks for a confirm.
func confirmedWith(body string, headers ...any) *command.Publish {
	c := publishWithHeaders("q", table(headers...))
	c.Body, c.Confirm = []byte(body), 1
	return c
}

// In each row, the cluster has the message "kept" in the end, and so must the recovery.
func TestRecoveryKeepsWhatTheClusterHas(t *testing.T) {
	type commands = []command.Command
	const id, producer, epoch, number = content.HeaderDeduplication, content.HeaderProducerID, content.HeaderProducerEpoch, content.HeaderProducerSeq
	var (
		ref      = driverChannel
		plain    = durableQueue("q", nil)
		first    = confirmedWith("first")
		kept     = confirmedWith("kept")
		consume  = &command.Get{Ref: ref, Queue: "q", NoAck: true}
		take     = &command.Get{Ref: ref, Queue: "q"}
		reject   = &command.NackBecause{Ref: ref, Tag: 1, Reason: "broken"}
		ifEmpty  = &command.DeleteQueue{Ref: ref, Name: "q", IfEmpty: true}
		holdsOne = table(argMaxLength, int32(1), argOverflow, "reject-publish")
		cacheOf  = func(size int32) content.Table {
			return table(argDeduplication, true, argCacheTTL, int32(60_000), argCacheSize, size)
		}
		cached = func(size int32) command.Command { return durableQueue("q", append(cacheOf(size), holdsOne...)) }
		inTx   = func(p *command.Publish) command.Command {
			p.Confirm = 0
			return &command.Tx{Ref: ref, Commands: txOf(p)}
		}
		viaX      = func(p *command.Publish) *command.Publish { p.Exchange = []byte("x"); return p }
		exchangeX = func(size int32) commands {
			x := &command.DeclareExchange{Ref: ref, Name: "x", Type: "fanout", Durable: true, Arguments: cacheOf(size).Append(nil)}
			return commands{durableQueue("q", holdsOne), x, &command.Bind{Ref: ref, Source: "x", Destination: "q"}, first, viaX(confirmedWith("refused", id, "1")), consume}
		}
		refusedID = func(size int32) commands {
			return commands{cached(size), first, confirmedWith("refused", id, "1"), consume}
		}
		newerEpoch = commands{durableQueue("q", holdsOne), first, confirmedWith("refused", producer, "p", epoch, int32(2), number, int32(1)), consume}
		toTopic    = func(body string) command.Command {
			c := sendOf("x", body)
			c.Topic, c.Entries[0].DeduplicationID, c.Entries[0].Copies[0].Queues = true, "1", []string{"q"}
			return c
		}
		secondChannel = command.Ref{Conn: 1, Channel: 2, Incarnation: 1}
		otherSession  = command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	)
	for name, c := range map[string]struct {
		log        commands
		waitMillis int64
		then       commands
		in         string // the queue of the recovery that has the message; "" means "q"
	}{
		"a kept queue is declared with other arguments": {log: commands{plain, first, consume, ifEmpty, durableQueue("q", holdsOne), kept}},
		"a kept queue counts toward the queue limit": {log: commands{
			&command.PutVHostLimits{VHost: "/", MaxConnections: -1, MaxQueues: 1}, durableQueue("old", nil), publishTo("old", 0, "first"),
			&command.Get{Ref: ref, Queue: "old", NoAck: true}, &command.DeleteQueue{Ref: ref, Name: "old", IfEmpty: true}, plain, kept,
		}},
		"a dead letter kept a queue from being deleted": {log: commands{
			plain, durableQueue("work", deadLettersTo("q")), publishTo("work", 0, "first"), &command.Get{Ref: ref, Queue: "work"}, reject, ifEmpty,
			&command.OpenChannel{Ref: secondChannel}, &command.Publish{Ref: secondChannel, RoutingKey: kept.RoutingKey, Properties: kept.Properties, Body: kept.Body},
		}},
		"a refused message has the same sequence":         {log: append(newerEpoch[:4:4], confirmedWith("kept", producer, "p", epoch, int32(2), number, int32(1)))},
		"a refused message has the sequence of a commit":  {log: append(newerEpoch[:4:4], inTx(confirmedWith("kept", producer, "p", epoch, int32(2), number, int32(1))))},
		"a kept queue refuses an ID that is not a string": {log: commands{cached(9), ifEmpty, plain, confirmedWith("kept", id, int32(1))}},
		"the cluster confirmed a duplicate for a missing exchange": {log: commands{
			plain, confirmedWith("first", producer, "p", number, int32(1)), viaX(confirmedWith("first", producer, "p", number, int32(1))), kept,
		}},
		"a kept queue has x-expires": {
			log:        commands{durableQueue("q", table(argExpires, int32(1000))), first, consume, ifEmpty, plain},
			waitMillis: 2000, then: commands{kept},
		},
		"the tag of a consumer that timed out is used again": {
			log:        commands{durableQueue("q", table(argQueueType, "quorum", argConsumerTimeout, int32(1000))), first, consumeAll("q")},
			waitMillis: 2000, then: commands{consumeAll("q"), kept},
		},
		"the cluster ignored an unbind after a publish to a missing exchange": {log: commands{
			plain, &command.Bind{Ref: ref, Source: "amq.fanout", Destination: "q"}, viaX(confirmedWith("refused")),
			&command.Unbind{Ref: ref, Source: "amq.fanout", Destination: "q"}, &command.OpenChannel{Ref: secondChannel},
			&command.Publish{Ref: secondChannel, Exchange: []byte("amq.fanout"), Properties: kept.Properties, Body: kept.Body},
		}},
		"the cluster refused a message with the same ID":     {log: append(refusedID(9), confirmedWith("kept", id, "1"))},
		"a transaction has the ID of a refused message":      {log: append(refusedID(9), inTx(confirmedWith("kept", id, "1")))},
		"a refused message fills the cache":                  {log: append(refusedID(1), confirmedWith("kept", id, "2"))},
		"an exchange has the ID of a refused message":        {log: append(exchangeX(9), viaX(confirmedWith("kept", id, "1")))},
		"an exchange has the ID of a transaction":            {log: append(exchangeX(9), inTx(viaX(confirmedWith("kept", id, "1"))))},
		"an exchange has the ID of an SNS message":           {log: append(exchangeX(9), toTopic("kept"))},
		"a refused message fills the cache of an exchange":   {log: append(exchangeX(1), viaX(confirmedWith("kept", id, "2")))},
		"a transaction finds the cache of an exchange full":  {log: append(exchangeX(1), inTx(viaX(confirmedWith("kept", id, "2"))))},
		"a refused message has a newer epoch":                {log: append(newerEpoch[:4:4], confirmedWith("kept", producer, "p", epoch, int32(1), number, int32(9)))},
		"a refused message has a newer epoch than a commit":  {log: append(newerEpoch[:4:4], inTx(confirmedWith("kept", producer, "p", epoch, int32(1), number, int32(9))))},
		"an unacked message survives a purge":                {log: commands{plain, kept, take, &command.PurgeQueue{Ref: ref, Name: "q"}}, in: DeadQueue},
		"an unacked message does not count toward drop-head": {log: commands{durableQueue("q", table(argMaxLength, int32(1))), kept, take, first}, in: DeadQueue},
		"a rejected message outlives its queue":              {log: commands{plain, kept, take, reject, &command.DeleteQueue{Ref: ref, Name: "q"}}, in: DeadQueue},
		"a rejected message outlives its TTL": {
			log:        commands{durableQueue("q", table(argMessageTTL, int32(1000))), kept, take, reject},
			waitMillis: 2000, in: DeadQueue,
		},
		"a kept queue is exclusive, and the queue that replaced it is not": {log: commands{
			&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/"}, &command.OpenChannel{Ref: otherSession},
			&command.DeclareQueue{Ref: otherSession, Name: "q", Exclusive: true}, &command.DeleteQueue{Ref: otherSession, Name: "q", IfEmpty: true},
			plain, &command.CloseSession{Ref: command.Ref{Conn: 2}}, kept,
		}, in: DeadQueue},
		"only the cluster has created the queue of dead letters": {log: commands{
			plain, first, take, reject, publishTo(DeadQueue, 0, "kept"),
		}, in: DeadQueue},
		"the cluster ignored an unbind after an unknown delivery tag": {log: commands{
			plain, &command.Bind{Ref: ref, Source: "amq.fanout", Destination: "q"}, &command.Ack{Ref: ref, Tag: 9},
			&command.Unbind{Ref: ref, Source: "amq.fanout", Destination: "q"}, &command.OpenChannel{Ref: secondChannel},
			&command.Publish{Ref: secondChannel, Exchange: []byte("amq.fanout"), Properties: kept.Properties, Body: kept.Body},
		}, in: DeadQueue},
		"the cluster ignored an unbind from a delayed exchange": {
			log: commands{
				plain, &command.DeclareExchange{Ref: ref, Name: "x", Type: "x-delayed-message", Arguments: table("x-delayed-type", "fanout").Append(nil)},
				&command.Bind{Ref: ref, Source: "x", Destination: "q"}, viaX(confirmedWith("kept", "x-delay", int32(1000))),
				&command.Ack{Ref: ref, Tag: 9}, &command.Unbind{Ref: ref, Source: "x", Destination: "q"},
			},
			waitMillis: 2000, in: DeadQueue,
		},
		"the queue of dead letters is purged and deleted": {log: commands{
			plain, kept, take, &command.PurgeQueue{Ref: ref, Name: "q"},
			&command.PurgeQueue{Ref: ref, Name: DeadQueue}, &command.DeleteQueue{Ref: ref, Name: DeadQueue},
		}, in: DeadQueue},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := newShadowedCluster(t)
			cluster.recovery.state.Diverge()
			cluster.log(c.log...)
			cluster.wait(c.waitMillis)
			cluster.log(c.then...)
			if !storedBodies(cluster.state)["kept"] {
				t.Fatal("the cluster does not have the message")
			}
			cluster.refound()
			queue := cmp.Or(c.in, "q")
			if got := cluster.recovery.bodies(queue); !strings.Contains(got, "kept") {
				t.Errorf("queue %s of the recovery has %q, want the message \"kept\"", queue, got)
			}
		})
	}
}

// The cluster creates DeadQueue and the recovery does not, so later objects get other serials.
func TestRecoveryKeepsMessagesForObjectsWithOtherSerials(t *testing.T) {
	c := newShadowedCluster(t)
	c.recovery.state.Diverge()
	c.log(durableQueue("old", nil), publishTo("old", 0, "failed"), &command.Get{Ref: driverChannel, Queue: "old"})
	c.log(&command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "broken"})
	c.log(durableQueue("q", nil), &command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: "q"}, topicCreation("t", 1))
	v := c.state.vhosts["/"]
	toQueue, toTopic, batch := sendOf("q", "sqs"), sendOf("amq.fanout", "sns"), batchOf(0, 1)
	toQueue.Version = v.queues["q"].version()
	toTopic.Topic, toTopic.Version, toTopic.Entries[0].Copies[0].Queues = true, v.exchanges["amq.fanout"].version(), []string{"q"}
	batch.Serial = v.queues["t"].serial
	c.log(toQueue, toTopic)
	c.recovery.wantBodies("q", "sqs sns")
	c.recovery.expectBatch(batch, 0, 0)
}

// The purge costs the recovery more work than the cluster, which finished the batch in one entry.
func TestRecoveryFinishesABatchThatTheClusterFinished(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.publishMany("q", 100)
	d.state.Diverge()
	d.state.limits.work = 100 * kernel.WorkCopy
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"}, confirmedWith("same-batch"))
	d.apply(confirmedWith("next-batch"))
	d.wantBodies("q", "same-batch next-batch")
}

// Below feature level 4, DeadQueue drops its oldest messages when it is full.
func TestRecoveryDisplacesNoDeadLetter(t *testing.T) {
	d := newLevel3Driver(t)
	d.state.limits.deadQueueMessages = 1
	d.apply(durableQueue("q", nil), confirmedWith("failed"), &command.Get{Ref: driverChannel, Queue: "q"})
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "broken"})
	d.state.Diverge()
	d.apply(confirmedWith("purged"), &command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.wantBodies(DeadQueue, "failed")
}

// The ID of a message depends on the messages that its entry has enqueued before, so a deletion
// could hit another message.
func TestRecoveryDeletesNoMessageByItsID(t *testing.T) {
	for _, way := range []command.Way{command.WayGone, command.WayTrash} {
		d := newLevel5Driver(t)
		d.state.Diverge()
		d.apply(durableQueue("q", nil), confirmedWith("kept"))
		id := d.messages("q")[0].ID
		places := command.AppendPlace(nil, command.Place{Index: id.Index, Ordinal: id.Ordinal})
		d.apply(&command.MoveMessages{Ref: driverChannel, Queue: "q", Way: way, Name: "m", Places: places})
		d.wantBodies("q", "kept")
	}
}

func TestRecoveryStoresNothingWithoutPermission(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	ref := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	d.apply(&command.InitUsers{Name: "u"}, &command.PutPermission{VHost: "/", User: "u", Read: ".*"})
	d.apply(&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", User: "u"}, &command.OpenChannel{Ref: ref})
	d.state.Diverge()
	forbidden, send := publishTo("q", 0, "forbidden"), sendOf("q", "forbidden")
	forbidden.Ref, send.Ref = ref, command.Ref{Conn: 2}
	d.apply(&command.Get{Ref: ref, Queue: "missing"}, &command.Tx{Ref: ref, Commands: txOf(forbidden)}, send, forbidden)
	if !slices.ContainsFunc(d.effects, func(e Effect) bool { return e.Kind == ChannelFailed && e.Code == AccessRefused }) {
		t.Errorf("the effects are %+v, want a channel exception that refuses access", d.effects)
	}
	d.wantBodies("q", "")
}

// A restore of a backup knows what was consumed, so it needs to keep nothing aside.
func TestOnlyADivergedStateKeepsTheMessagesOfExclusiveQueues(t *testing.T) {
	c := newShadowedCluster(t)
	c.log(&command.DeclareQueue{Ref: driverChannel, Name: "q", Exclusive: true}, confirmedWith("kept"))
	c.recovery.state.Diverge()
	c.refound()
	c.recovery.wantBodies(DeadQueue, "kept")
	if bodies := storedBodies(c.state); len(bodies) > 0 {
		t.Errorf("the restore has the messages %v, want none", bodies)
	}
}

func TestRecoverySaysWhyItKeptAnUnroutableMessage(t *testing.T) {
	c := newShadowedCluster(t)
	c.recovery.state.Diverge()
	c.log(publishTo("missing", 0, "unroutable"))
	if bodies := storedBodies(c.state); len(bodies) > 0 {
		t.Errorf("the cluster has the messages %v, want none", bodies)
	}
	kept := c.recovery.messages(DeadQueue)[0]
	if key := string(kept.RoutingKey); key != "missing" {
		t.Errorf("the routing key is %q, want the publisher's", key)
	}
	p, _ := content.DecodeProperties(kept.Properties)
	if reason, _ := p.Headers.Get(headerFailureReason); reason != "kept by a recovery instead of being dropped as unroutable" {
		t.Errorf("the reason is %q", reason)
	}
}

func TestRecoveryDeletesAVirtualHostWithItsMessages(t *testing.T) {
	d := newLevel5Driver(t)
	d.state.Diverge()
	d.apply(durableQueue("q", nil), confirmedWith("gone"), &command.DeleteVHost{Name: "/"})
	d.state.Refound(d.index + 1)
	d.check()
	if bodies := storedBodies(d.state); len(bodies) > 0 {
		t.Errorf("the recovery has the messages %v, want none", bodies)
	}
}

var recoverySeeds = flag.Uint64("recovery-seeds", 50, "the number of random histories that a recovery replays")

// TestRecoveryLosesNoMessageOfRandomHistoriesOverSeeds lets a recovery diverge at a random entry.
// It must have every later message that the cluster still has.
func TestRecoveryLosesNoMessageOfRandomHistoriesOverSeeds(t *testing.T) {
	forLevels(t, feature.Level5, testRecoveryLosesNoMessage)
}

func testRecoveryLosesNoMessage(t *testing.T, level uint32) {
	const entries = 120
	for seed := range seeds.Range(t, seeds.Count(t, 5, *recoverySeeds, "recovery-seeds")) {
		c := newShadowedCluster(t)
		c.applyItems(command.AppendFeatureLevel(nil, level))
		c.recovery.applyItems(command.AppendFeatureLevel(nil, level))
		g := newEntryGenerator(t, rand.NewPCG(seed, 5))
		g.state, g.usesBatches = c.state, true
		history := historyReporter{t: t}
		ref, divergesAt := driverChannel, g.n("entry", 0, entries/2)
		for i := range entries {
			if i == divergesAt {
				c.recovery.state.Diverge()
				history.lines = append(history.lines, "the recovery diverges")
			}
			one := g.commandForRecovery(ref, fmt.Sprint(i))
			if bytes.Contains(one.Append(nil), []byte("stream")) {
				continue // storedBodies does not read streams.
			}
			history.lines = append(history.lines, fmt.Sprintf("%d: %T%+v", i, one, one))
			c.log(one)
			if c.count(SessionFailed) > 0 {
				c.log(&command.CloseSession{Ref: command.Ref{Conn: ref.Conn}})
				ref.Conn++
				c.log(&command.OpenSession{Ref: command.Ref{Conn: ref.Conn}, VHost: "/", CancelNotify: true})
			}
			c.wait(oneOf(g, []int64{0, 0, 10, 400}))
			if c.state.origins[driverOrigin.Node].channel(ref) == nil {
				ref.Incarnation++
				c.log(&command.OpenChannel{Ref: ref})
			}
		}
		want := storedBodies(c.state)
		c.refound()
		got := storedBodies(c.recovery.state)
		for i := divergesAt; i < entries; i++ {
			if body := fmt.Sprint(i); want[body] && !got[body] {
				history.Fatalf("seed %d: the recovery has lost the message %s", seed, body)
			}
		}
	}
}

// commandForRecovery draws the command of a client that waits for every reply. A message gets the
// given body.
func (g *entryGenerator) commandForRecovery(ref command.Ref, body string) command.Command {
	queue, publish := oneOf(g, []string{"a", "b", "dlq"}), g.publish(ref)
	publish.Body = []byte(body)
	switch roll := g.n("command", 1, 100); {
	case g.state.vhosts["/"].queues[queue] == nil:
		return &command.DeclareQueue{Ref: ref, Name: queue, Durable: true, Arguments: g.queueArguments()}
	case roll <= 5 && g.drawsBatches():
		return g.debounceSetting(ref.Conn, queue)
	case roll <= 35:
		return publish
	case roll <= 40:
		publish.Confirm = 0
		return &command.Tx{Ref: ref, Commands: publish.Append(g.nack(ref).Append(nil))}
	case roll <= 58:
		return &command.Get{Ref: ref, Queue: queue, NoAck: g.chance("no-ack", 50)}
	case roll <= 62:
		return &command.Consume{Ref: ref, Queue: queue, Tag: oneOf(g, []string{"t", "u"}), GrantMessages: 5, GrantBytes: 100}
	case roll <= 64:
		return &command.Cancel{Ref: ref, Tag: "t"}
	case roll <= 68:
		return &command.Ack{Ref: ref, Tag: g.tag(ref)}
	case roll <= 74:
		return g.nack(ref)
	case roll <= 78:
		return &command.DeleteQueue{Ref: ref, Name: queue, IfEmpty: true}
	case roll <= 81:
		return g.policyCommand()
	case roll <= 84:
		return g.operatorCommand(ref)
	}
	return g.topologyCommand(ref)
}

package fsm

import (
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/seeds"
)

// queueModel is a simple model of a queue, in which every operation completes at once. It
// identifies messages by their bodies, each of which is published only once.
type queueModel struct {
	ready    map[string]bool
	dead     map[string]bool // dead-lettered messages
	unacked  map[uint64]modelHold
	failures map[string]int
	// limit is the delivery limit. Rejected and expired messages, and those over the limit, are
	// dead-lettered. With -1, there is no limit and no dead-letter exchange.
	limit int

	nowMillis   int64
	expires     map[string]int64 // of messages with a time to live
	retryMillis int64            // retry delay per failure
	notBefore   map[string]int64 // end of the retry delay of each failed message

	consumers    []modelConsumer // oldest first
	prefetch     int
	singleActive bool
	active       string // tag of the single active consumer
}

type modelConsumer struct {
	tag      string
	priority int
}

// expire removes the ready messages that have expired.
func (m *queueModel) expire() {
	for body := range m.ready {
		if expires := m.expires[body]; expires != 0 && expires <= m.nowMillis {
			delete(m.ready, body)
			m.rejected(body)
		}
	}
}

// modelHold is an unacked delivery. Its body is empty if its queue has been deleted since.
type modelHold struct {
	body     string
	consumer string // tag; empty for a get and after the consumer was canceled
}

// settled removes the deliveries that an ack or nack covers, and returns their bodies.
func (m *queueModel) settled(tag uint64, multiple bool) (bodies []string) {
	for _, t := range slices.Sorted(maps.Keys(m.unacked)) {
		if t == tag || multiple && (t < tag || tag == 0) {
			if body := m.unacked[t].body; body != "" {
				bodies = append(bodies, body)
			}
			delete(m.unacked, t)
		}
	}
	return bodies
}

// rejected dead-letters a message if the queue has a dead-letter exchange.
func (m *queueModel) rejected(body string) {
	if m.limit >= 0 {
		m.dead[body] = true
	}
}

// failed counts a failed delivery. The message is requeued with a retry delay, or dead-lettered if
// it exceeds the delivery limit.
func (m *queueModel) failed(body string) {
	if m.failures[body]++; m.limit >= 0 && m.failures[body] > m.limit {
		m.dead[body] = true
		return
	}
	m.ready[body] = true
	m.notBefore[body] = m.nowMillis + m.retryMillis*int64(m.failures[body])
}

// timedOut cancels a consumer and requeues its unacked messages. The oldest delivery counts as
// failed.
func (m *queueModel) timedOut(consumer string) {
	m.removeConsumer(consumer)
	first := true
	for _, tag := range slices.Sorted(maps.Keys(m.unacked)) {
		h := m.unacked[tag]
		if h.consumer != consumer {
			continue
		}
		delete(m.unacked, tag)
		switch {
		case h.body == "":
		case first:
			m.failed(h.body)
		default:
			m.ready[h.body] = true
		}
		first = false
	}
}

func (m *queueModel) removeConsumer(consumer string) {
	m.consumers = slices.DeleteFunc(m.consumers, func(c modelConsumer) bool { return c.tag == consumer })
	if m.active == consumer {
		m.active = ""
	}
}

// preferredConsumer returns the oldest consumer of the highest priority.
func (m *queueModel) preferredConsumer() string {
	return slices.MaxFunc(m.consumers, func(a, b modelConsumer) int { return a.priority - b.priority }).tag
}

// hasRoom reports whether a consumer is below its prefetch limit.
func (m *queueModel) hasRoom(consumer string) bool {
	unacked := 0
	for _, h := range m.unacked {
		if h.consumer == consumer {
			unacked++
		}
	}
	return unacked < m.prefetch
}

// hasNoUnacked reports whether a consumer has no unacked messages. Only then may another one
// replace it as the single active consumer.
func (m *queueModel) hasNoUnacked(consumer string) bool {
	for _, h := range m.unacked {
		if h.consumer == consumer {
			return false
		}
	}
	return true
}

// whyIneligible returns why a consumer must not receive the next message, or "" if it may.
func (m *queueModel) whyIneligible(tag string) string {
	at := slices.IndexFunc(m.consumers, func(c modelConsumer) bool { return c.tag == tag })
	switch {
	case at < 0:
		return "does not exist"
	case !m.hasRoom(tag):
		return "is at its prefetch limit"
	case m.singleActive && m.active != tag:
		return fmt.Sprintf("is on standby behind %s", m.active)
	case m.singleActive && m.preferredConsumer() != tag:
		return fmt.Sprintf("is being replaced by %s", m.preferredConsumer())
	case m.singleActive:
		return ""
	}
	for _, c := range m.consumers {
		if c.priority > m.consumers[at].priority && m.hasRoom(c.tag) {
			return fmt.Sprintf("has a lower priority than %s", c.tag)
		}
	}
	return ""
}

// modelRun compares a queue whose bulk work takes many entries with its model. Whatever work is
// pending, no message may be lost, be delivered twice, or survive a purge or a deletion.
type modelRun struct {
	*driver
	random    *rand.Rand
	model     queueModel
	published int
	channel   command.Ref
	arguments []byte

	// noPendingWork is set if no continuation (bulk work left for later log entries) is pending
	// before or after the current entry. Only then can the model predict the consumer.
	noPendingWork bool
	newConsumer   modelConsumer
}

// newModelRun declares the queues. The seed selects the delivery limit, the retry delay, whether
// there is a single active consumer, and the budget of a log entry.
func newModelRun(d *driver, seed uint64) *modelRun {
	r := &modelRun{driver: d, random: rand.New(rand.NewPCG(seed, 1)), channel: driverChannel}
	r.model = queueModel{
		ready: map[string]bool{}, dead: map[string]bool{}, unacked: map[uint64]modelHold{}, failures: map[string]int{}, limit: int(seed%3) - 1,
		expires: map[string]int64{}, notBefore: map[string]int64{}, retryMillis: int64(seed/3%3) * 50,
	}
	arguments := content.Table{{Name: argConsumerTimeout, Value: int32(0)}, {Name: argDelayedRetry, Value: "failed"},
		{Name: argDelayedRetryMin, Value: r.model.retryMillis}}
	if r.model.limit >= 0 {
		arguments = append(arguments, content.Field{Name: argDeadExchange, Value: ""}, content.Field{Name: argDeadKey, Value: "dead"},
			content.Field{Name: argDeliveryLimit, Value: int32(r.model.limit)})
	}
	if r.model.singleActive = seed/9%2 == 1; r.model.singleActive {
		arguments = append(arguments, content.Field{Name: argSingleActive, Value: true})
	}
	if r.state.env.Level >= feature.Level4 { // only a quorum queue cancels a consumer that times out
		arguments = arguments.With(argQueueType, queueTypeQuorum)
		if r.model.limit < 0 {
			arguments = arguments.With(argDeliveryLimit, int32(math.MaxInt32))
		}
	}
	r.arguments = arguments.Append(nil)
	r.state.limits.bulkBudget = 1 + int(seed%4)
	r.do(&command.DeclareQueue{Ref: r.channel, Name: "dead"}, &command.DeclareQueue{Ref: r.channel, Name: "q", Durable: true, Arguments: r.arguments})
	return r
}

// replicatedModelSeeds can be raised for a longer run:
//
//	go test ./fsm -run AgainstModel -models 500
var replicatedModelSeeds = flag.Uint64("models", 18, "seeds for which a model test restores replicas after every entry")

// forModelSeeds runs a model test for some seeds at level 1 and at the newest level. Restoring
// replicas after every entry takes much longer, so that is done for the first seeds only.
func forModelSeeds(t *testing.T, all uint64, test func(d *driver, seed uint64)) {
	replicated := seeds.Count(t, 2, fewerIfShort(*replicatedModelSeeds), "models")
	first, count := seeds.First(t, 0), seeds.Count(t, 18, fewerIfShort(all), "models")
	forLevels(t, 1, func(t *testing.T, level uint32) {
		for i := range max(count, replicated) {
			seed := first + i
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
				if level == feature.LevelMax && i < replicated {
					test(newReplicatedDriver(t, level), seed)
					return
				}
				d := newDriver(t)
				d.applyItems(command.AppendFeatureLevel(nil, level))
				test(d, seed)
			})
		}
	})
}

func TestQueueAgainstModelOverSeeds(t *testing.T) { forModelSeeds(t, 400, runAgainstModel) }

func runAgainstModel(d *driver, seed uint64) {
	r := newModelRun(d, seed)
	for step := range 150 {
		r.step()
		if err := r.state.Check(); err != nil {
			r.t.Fatalf("seed %d, step %d: %v", seed, step, err)
		}
	}
	r.nextIncarnation()
	// A message that a continuation requeues in the first round may be delayed until the second.
	for range 2 {
		r.tickOnce(10_000)
		for r.isDue() {
			r.tickOnce(0)
		}
	}
	r.drainAndCompare(seed, "q", r.model.ready)
	r.drainAndCompare(seed, "dead", r.model.dead)
}

// isDue reports whether a Tick has work to do now.
func (r *modelRun) isDue() bool {
	millis, ok := r.state.NextDeadline()
	return ok && millis <= r.nowMillis
}

// do applies commands and updates the model with their effects.
func (r *modelRun) do(commands ...command.Command) {
	r.t.Helper()
	r.model.expire()
	noPendingWork := !r.isDue() && len(r.state.continuations) == 0
	r.apply(commands...)
	r.follow(noPendingWork)
}

// tickOnce advances the clock, applies one Tick and updates the model with its effects.
func (r *modelRun) tickOnce(laterMillis int64) {
	r.nowMillis += laterMillis
	r.model.nowMillis = r.nowMillis
	r.model.expire()
	noPendingWork := len(r.state.continuations) == 0
	r.tick()
	r.follow(noPendingWork)
}

// follow updates the model with the effects of the last entry. noPendingWork says that no bulk work
// was pending before that entry.
func (r *modelRun) follow(noPendingWork bool) {
	r.t.Helper()
	r.noPendingWork = noPendingWork && len(r.state.continuations) == 0
	r.followAll(r.effects)
	r.noPendingWork = false
	r.model.expire()
}

// followAll checks each effect against the model and updates the model with it.
func (r *modelRun) followAll(effects []Effect) {
	r.t.Helper()
	for _, e := range effects {
		switch e.Kind {
		case Delivered:
			if e.Ref != r.channel {
				continue // delivered before the channel was closed, which requeued it
			}
			body := string(e.Body)
			if !r.model.ready[body] {
				r.t.Fatalf("message %s was delivered, but it is not ready in the model", body)
			}
			if r.model.notBefore[body] > r.nowMillis {
				r.t.Fatalf("message %s is delivered %d ms early", body, r.model.notBefore[body]-r.nowMillis)
			}
			r.checkConsumer(&e)
			delete(r.model.ready, body)
			r.model.unacked[e.Tag] = modelHold{body, e.Consumer}
		case ConsumerCancelled:
			r.model.timedOut(e.Consumer)
		case Replied:
			switch e.Command {
			case command.KindConsume:
				r.model.consumers = append(r.model.consumers, r.newConsumer)
			case command.KindCancel:
				r.model.removeConsumer(e.Consumer)
			}
		case ChannelFailed, SessionFailed:
			r.t.Fatalf("%v failed: %s", e.Command, e.Text)
		}
	}
}

// checkConsumer checks that a message went to the right consumer.
func (r *modelRun) checkConsumer(e *Effect) {
	r.t.Helper()
	m := &r.model
	if e.Get {
		return
	}
	if len(m.consumers) > 0 && (m.active == "" || m.hasNoUnacked(m.active)) {
		m.active = m.preferredConsumer()
	}
	if reason := m.whyIneligible(e.Consumer); r.noPendingWork && reason != "" {
		r.t.Fatalf("message %s is delivered to %s, which %s; consumers %v, unacked %v", e.Body, e.Consumer, reason, m.consumers, m.unacked)
	}
}

// reply finds the reply to the only command of an entry. Deliveries may precede it, because the
// entry first processes the messages that are due.
func (r *modelRun) reply(encoded command.Kind) (at int, reply Effect) {
	r.t.Helper()
	for i, e := range r.effects {
		if e.Command == encoded {
			return i, e
		}
	}
	r.t.Fatalf("effects of %v = %+v, want a reply", encoded, r.effects)
	return 0, Effect{}
}

// step performs one random operation.
func (r *modelRun) step() {
	switch roll := r.random.IntN(100); {
	case roll < 25:
		r.publish(1 + r.random.IntN(6))
	case roll < 40:
		for range 1 + r.random.IntN(5) {
			r.get()
		}
	case roll < 66:
		r.settle()
	case roll < 69:
		r.transaction()
	case roll < 71:
		r.purge()
	case roll < 73:
		r.replaceQueue()
	case roll < 75:
		r.nextIncarnation()
	case roll < 81:
		r.consume()
	case roll < 83:
		r.cancel()
	default:
		r.tickOnce(int64(r.random.IntN(200)))
	}
}

func (r *modelRun) publish(n int) {
	var commands []command.Command
	for range n {
		r.published++
		body := fmt.Sprint(r.published)
		r.model.ready[body] = true
		properties := content.Properties{}
		if r.random.IntN(3) == 0 {
			ttlMillis := int64(1 + r.random.IntN(300))
			properties.Has, properties.Expiration = content.HasExpiration, fmt.Sprint(ttlMillis)
			r.model.expires[body] = r.nowMillis + ttlMillis
		}
		priority := uint8(r.random.IntN(3))
		commands = append(commands,
			&command.Publish{Ref: r.channel, RoutingKey: []byte("q"), Priority: priority, Properties: properties.Append(nil), Body: []byte(body)})
	}
	r.do(commands...)
}

// transaction publishes and acks in one transaction. One in three transactions has an unknown tag
// at a random position, and must have no effect.
func (r *modelRun) transaction() {
	var commands [][]byte
	add := func(c command.Command) { commands = append(commands, c.Append(nil)) }
	ready := maps.Clone(r.model.ready)
	for range 1 + r.random.IntN(4) {
		r.published++
		body := fmt.Sprint(r.published)
		ready[body] = true
		add(&command.Publish{Ref: r.channel, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: []byte(body)})
	}
	unacked := maps.Clone(r.model.unacked)
	for _, tag := range slices.Sorted(maps.Keys(unacked)) {
		if r.random.IntN(2) == 0 {
			add(&command.Ack{Ref: r.channel, Tag: tag})
			delete(unacked, tag)
		}
	}
	r.random.Shuffle(len(commands), func(i, j int) { commands[i], commands[j] = commands[j], commands[i] })
	if r.random.IntN(3) > 0 {
		r.model.ready, r.model.unacked = ready, unacked
		r.do(&command.Tx{Ref: r.channel, Commands: slices.Concat(commands...)})
		return
	}
	add(&command.Ack{Ref: r.channel, Tag: 1 << 40})
	at := r.random.IntN(len(commands))
	commands[at], commands[len(commands)-1] = commands[len(commands)-1], commands[at]
	if r.state.env.Level >= feature.Level3 {
		// Use TryTx, because a failed Tx closes the channel and counts as a client failure. This
		// model does not cover that, but the tests with workerPool do.
		r.do(&command.TryTx{Ref: r.channel, Commands: slices.Concat(commands...)})
		if _, reply := r.reply(command.KindTryTx); reply.Code != PreconditionFailed {
			r.t.Fatalf("effects of a transaction with an unknown tag = %+v, want a refusal", r.effects)
		}
		return
	}
	r.apply(&command.Tx{Ref: r.channel, Commands: slices.Concat(commands...)})
	if _, reply := r.reply(command.KindTx); reply.Kind != ChannelFailed {
		r.t.Fatalf("effects of a transaction with an unknown tag = %+v, want a refusal", r.effects)
	}
	r.nextIncarnation()
}

func (r *modelRun) get() {
	r.do(&command.Get{Ref: r.channel, Queue: "q"})
	if _, reply := r.reply(command.KindGet); reply.Empty {
		r.checkCount("an empty get", r.queue("q").Delayed)
	}
}

// consume adds one of up to three consumers.
func (r *modelRun) consume() {
	tag := fmt.Sprint("c", r.random.IntN(3))
	if slices.ContainsFunc(r.model.consumers, func(c modelConsumer) bool { return c.tag == tag }) {
		return
	}
	r.model.prefetch = 1 + r.random.IntN(5)
	r.do(&command.SetQos{Ref: r.channel, Count: uint16(r.model.prefetch)})
	r.newConsumer = modelConsumer{tag, r.random.IntN(3) - 1}
	arguments := content.Table{{Name: argConsumerTimeout, Value: int32(1000)}, {Name: argPriority, Value: int32(r.newConsumer.priority)}}
	r.do(&command.Consume{Ref: r.channel, Queue: "q", Tag: tag, Arguments: arguments.Append(nil), GrantMessages: 1000, GrantBytes: 100_000})
}

// cancel removes a consumer. Its unacked messages can no longer time out, because the queue has no
// consumer timeout.
func (r *modelRun) cancel() {
	if len(r.model.consumers) == 0 {
		return
	}
	gone := r.model.consumers[r.random.IntN(len(r.model.consumers))].tag
	r.do(&command.Cancel{Ref: r.channel, Tag: gone})
	for tag, h := range r.model.unacked {
		if h.consumer == gone {
			r.model.unacked[tag] = modelHold{h.body, ""}
		}
	}
}

// settle acks, rejects or requeues one unacked tag. It updates the model first, because the command
// may cause further deliveries.
func (r *modelRun) settle() {
	tags := slices.Sorted(maps.Keys(r.model.unacked))
	if len(tags) == 0 {
		return
	}
	tag, multiple := tags[r.random.IntN(len(tags))], r.random.IntN(3) == 0
	if slices.ContainsFunc(r.state.continuations, func(cont *continuation) bool { return cont.evicted != 0 }) {
		// Multiple would also settle the messages that are still being evicted from a timed-out
		// consumer. That is valid, but the model does not predict it.
		multiple = false
	}
	// An entry delivers the messages that are due before it applies its command. Tag 0 would
	// settle those too, before the model has seen them.
	mayDeliverFirst := r.isDue() && len(r.model.consumers) > 0
	if multiple && r.random.IntN(3) == 0 && !mayDeliverFirst {
		tag = 0
	}
	bodies := r.model.settled(tag, multiple)
	switch r.random.IntN(3) {
	case 0:
		r.do(&command.Ack{Ref: r.channel, Tag: tag, Multiple: multiple})
	case 1:
		for _, body := range bodies {
			r.model.rejected(body)
		}
		r.do(&command.Nack{Ref: r.channel, Tag: tag, Multiple: multiple})
	default:
		for _, body := range bodies {
			r.model.failed(body)
		}
		r.do(&command.Nack{Ref: r.channel, Tag: tag, Multiple: multiple, Requeue: true})
	}
}

func (r *modelRun) purge() {
	returning := r.returning()
	overdue := r.expired()
	r.apply(&command.PurgeQueue{Ref: r.channel, Name: "q"})
	r.dropExpired(overdue)
	at, reply := r.reply(command.KindPurgeQueue)
	r.followAll(r.effects[:at])
	r.checkCount("purge", int(reply.Count))
	maps.DeleteFunc(r.model.ready, func(body string, _ bool) bool { return !returning[body] })
	r.followAll(r.effects[at:])
}

// replaceQueue deletes the queue and declares it again. Messages that a continuation still had to
// settle are deleted with the queue, and are not dead-lettered.
func (r *modelRun) replaceQueue() {
	for body := range r.returning() {
		delete(r.model.dead, body)
	}
	overdue := r.expired()
	clear(r.model.ready)
	for tag, h := range r.model.unacked {
		r.model.unacked[tag] = modelHold{"", h.consumer}
	}
	r.model.consumers, r.model.active = nil, ""
	r.apply(&command.DeleteQueue{Ref: r.channel, Name: "q"}, &command.DeclareQueue{Ref: r.channel, Name: "q", Durable: true, Arguments: r.arguments})
	r.dropExpired(overdue)
	for _, e := range r.effects {
		if e.Kind == Delivered {
			r.model.unacked[e.Tag] = modelHold{}
		}
	}
	for tag := range r.model.unacked {
		r.model.unacked[tag] = modelHold{}
	}
}

// expired lists the messages that have expired but are still in the queue, because they exceeded an
// entry's budget or their requeue is deferred.
func (r *modelRun) expired() (bodies []string) {
	list := func(_ store.Entry, info store.Info) bool {
		if info.ExpiresMillis != 0 && info.ExpiresMillis <= r.nowMillis {
			bodies = append(bodies, string(r.state.store.Content(info.Message).Body))
		}
		return true
	}
	for _, gen := range r.state.vhosts["/"].queues["q"].generations {
		if !gen.draining {
			gen.messages.Each(list)
			gen.messages.EachDelayed(list)
		}
		for _, e := range gen.deferred {
			list(e.entry, r.state.store.Info(e.entry))
		}
	}
	return bodies
}

// dropExpired updates the model after the queue was emptied. Expired messages that had not been
// dead-lettered by then were removed with the rest.
func (r *modelRun) dropExpired(overdue []string) {
	dead := map[string]bool{}
	r.state.vhosts["/"].queues["dead"].newest().messages.Each(func(_ store.Entry, info store.Info) bool {
		dead[string(r.state.store.Content(info.Message).Body)] = true
		return true
	})
	for _, body := range overdue {
		if !dead[body] {
			delete(r.model.dead, body)
		}
	}
}

// returning lists the messages that a continuation still has to settle or requeue. To other
// commands, they are still unacked.
func (r *modelRun) returning() map[string]bool {
	bodies := map[string]bool{}
	k := &checker{s: r.state}
	deferred, _ := k.detachedDeliveries()
	evicted := map[uint64]bool{}
	for _, cont := range r.state.continuations {
		evicted[cont.evicted] = true
	}
	r.state.store.EachHeld(func(_ store.Entry, info store.Info) {
		evicting := info.Hold.Consumer != 0 && evicted[info.Hold.Consumer]
		if (evicting || k.inContinuation(&info.Hold)) && !deferred[info.Hold.Delivery] {
			bodies[string(r.state.store.Content(info.Message).Body)] = true
		}
	})
	return bodies
}

// nextIncarnation closes the channel, which requeues its unacked messages, and opens it again.
func (r *modelRun) nextIncarnation() {
	closed := r.channel
	r.channel.Incarnation++
	for _, body := range r.model.settled(0, true) {
		r.model.ready[body] = true
	}
	r.model.consumers, r.model.active = nil, ""
	r.do(&command.CloseChannel{Ref: closed}, &command.OpenChannel{Ref: r.channel})
}

// checkCount compares a message count with the model, unless work is pending.
func (r *modelRun) checkCount(what string, n int) {
	r.t.Helper()
	if !r.isDue() && n != len(r.model.ready) {
		r.t.Fatalf("message count after %s = %d, want %d", what, n, len(r.model.ready))
	}
}

// drainAndCompare gets all messages from a queue and compares them with want.
func (r *modelRun) drainAndCompare(seed uint64, queue string, want map[string]bool) {
	got := map[string]bool{}
	for {
		r.apply(&command.Get{Ref: r.channel, Queue: queue, NoAck: true})
		if r.effects[0].Empty {
			break
		}
		body := string(r.effects[0].Body)
		if got[body] {
			r.t.Fatalf("seed %d: %s has message %s twice", seed, queue, body)
		}
		got[body] = true
	}
	if !maps.Equal(got, want) {
		r.t.Fatalf("seed %d: %s has %v, want %v", seed, queue, slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)))
	}
}

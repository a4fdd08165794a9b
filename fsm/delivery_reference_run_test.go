package fsm

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

var schedulerSeeds = flag.Uint64("scheduler-seeds", 30, "number of random runs in each property test of keys and limits")

// TestSchedulerAgainstReferenceOverSeeds applies random operations to a queue and to a
// referenceScheduler, and requires the same deliveries in the same order. Three more replicas must
// agree with the first, of which two are restored from a snapshot after every entry, one from each
// format.
func TestSchedulerAgainstReferenceOverSeeds(t *testing.T) {
	count := seeds.Count(t, 4, fewerIfShort(*schedulerSeeds), "scheduler-seeds")
	for seed := range seeds.Range(t, count) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newSchedulerRun(t, seed, feature.Level4+uint32(seed/2%2))
			r.declare("q", deadLettersTo("dead"))
			r.changePolicy()
			for range 150 {
				r.step()
				r.compare()
			}
			if got, want := r.bodies("dead"), strings.Join(r.model.deadBodies(), " "); got != want {
				r.failf("dead letters = %q, want %q", got, want)
			}
		})
	}
}

// schedulerRun drives the queue "q" and its reference.
type schedulerRun struct {
	*driver
	random    *rand.Rand
	model     referenceScheduler
	published int
	// weighted is whether messages carry weights. Such a run keeps its key source, because the
	// first turns after a change depend on the order in which the messages get their new keys.
	weighted  bool
	delivered []string // by the real queue, since the last comparison
	history   []string
	handles   map[string]command.Handle // of the last lease, by body
}

var schedulerKeys = []string{"", "a", "b", "c", "d"}

// newSchedulerRun returns a run whose caller must create the queue "q" and give it a policy.
func newSchedulerRun(t *testing.T, seed uint64, level uint32) *schedulerRun {
	d := &driver{t: t, nowMillis: 1_000_000, replicas: newReplicaSet(t, driverOrigin, stylePlain, styleRestored, styleLoaded, styleFrozen)}
	d.state = d.replicas.first()
	d.applyItems(command.AppendFeatureLevel(nil, level), command.AppendOriginOpen(nil, driverOrigin))
	d.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: driverChannel})
	d.declare("dead", nil)
	r := &schedulerRun{driver: d, random: rand.New(rand.NewPCG(seed, 36)), weighted: seed%2 == 0}
	r.handles = map[string]command.Handle{}
	r.model = referenceScheduler{keys: map[string]*referenceKey{}, nowMillis: d.nowMillis}
	return r
}

func (r *schedulerRun) step() {
	switch roll := r.random.IntN(100); {
	case roll < 42:
		r.publish()
	case roll < 47:
		r.get()
	case roll < 73:
		r.settle()
	case roll < 87:
		r.wait()
	case roll < 93:
		r.consume()
	case roll < 94:
		r.recover()
	case roll < 95:
		r.purge()
	case roll < 97 || r.model.paused:
		r.pause()
	default:
		r.changePolicy()
	}
}

// run applies commands as one entry, followed by the Ticks that the leader would propose.
func (r *schedulerRun) run(commands ...command.Command) (refused bool) {
	if len(commands) > 0 {
		r.apply(commands...)
		refused = r.collect()
	}
	for range 1000 {
		if due, ok := r.state.NextDeadline(); !ok || due > r.nowMillis {
			return refused
		}
		r.tick()
		r.collect()
	}
	r.failf("a Tick is still due after 1,000 Ticks")
	return false
}

// collect records the deliveries of the last entry, and reports whether it refused a publish.
func (r *schedulerRun) collect() (refused bool) {
	for _, e := range r.effects {
		switch {
		case e.Kind == Delivered:
			r.delivered = append(r.delivered, string(e.Body))
		case e.Kind == Leased:
			r.delivered = append(r.delivered, string(e.Body))
			r.handles[string(e.Body)] = e.Lease.Handle
		case e.Kind == Published:
			refused = e.Code != OK
		case e.Code != OK:
			r.failf("%v failed: %s", e.Command, e.Text)
		}
	}
	return refused
}

func (r *schedulerRun) compare() {
	m := &r.model
	if !slices.Equal(r.delivered, m.delivered) {
		r.failf("deliveries = %q, want %q", r.delivered, m.delivered)
	}
	if len(r.delivered) > 0 {
		r.logf("  delivered %q", r.delivered)
	}
	r.delivered, m.delivered = nil, nil
	q := r.state.vhosts["/"].queues["q"]
	got := [...]int{q.ready(), q.unacked(), q.delayed()}
	want := [...]int{len(m.filter((*referenceMessage).ready)), len(m.filter((*referenceMessage).unacked)), len(m.filter((*referenceMessage).retrying))}
	if got != want {
		r.failf("ready, unacked and retrying messages = %v, want %v", got, want)
	}
}

func (r *schedulerRun) logf(format string, args ...any) {
	r.history = append(r.history, fmt.Sprintf(format, args...))
}

func (r *schedulerRun) failf(format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("%s\n%s", strings.Join(r.history, "\n"), fmt.Sprintf(format, args...))
}

func pickFrom[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

func (r *schedulerRun) publish() {
	r.published++
	m := &referenceMessage{
		body: fmt.Sprint("m", r.published), number: r.published, priority: pickFrom[uint8](r.random, 0, 0, 0, 0, 1, 2),
		weight: 1, headers: map[string]string{},
	}
	if r.weighted {
		m.weight = pickFrom[int64](r.random, 1, 1, 1, 2, 5)
	}
	var headers content.Table
	for _, name := range []string{"tenant", "account", HeaderGroup} {
		if key := pickFrom(r.random, schedulerKeys...); key != "" {
			m.headers[name], headers = key, headers.With(name, key)
		}
	}
	if m.weight > 1 {
		headers = headers.With("x-key-weight", m.weight)
	}
	r.logf("publish %s with priority %d and %v", m.body, m.priority, headers)
	c := publishTo("q", m.priority, m.body)
	c.Confirm = uint64(m.number)
	c.Properties = (&content.Properties{Has: content.HasHeaders | content.HasPriority, Headers: headers, Priority: m.priority}).Append(nil)
	if accepted, want := !r.run(c), r.model.publish(m); accepted != want {
		r.failf("accepted = %v, want %v", accepted, want)
	}
}

func (r *schedulerRun) get() {
	noAck := r.random.IntN(3) == 0
	r.logf("get, no-ack %v", noAck)
	if m := r.model.next(); m != nil {
		r.model.deliver(m)
		if noAck {
			r.model.remove(m)
		}
	}
	r.run(&command.Get{Ref: driverChannel, Queue: "q", NoAck: noAck})
}

// settle acks, rejects or requeues a random delivery.
func (r *schedulerRun) settle() {
	unacked := r.model.filter((*referenceMessage).unacked)
	if len(unacked) == 0 {
		return
	}
	m := pickFrom(r.random, unacked...)
	tag, how := m.tag, pickFrom(r.random, "ack", "ack", "ack", "ack", "reject", "requeue", "retry")
	r.logf("%s %s", how, m.body)
	switch how {
	case "ack":
		r.model.remove(m)
		r.run(&command.Ack{Ref: driverChannel, Tag: tag})
	case "reject":
		r.model.deadLetter(m)
		r.run(&command.Nack{Ref: driverChannel, Tag: tag})
	case "requeue":
		r.model.requeue(m, 0)
		r.run(&command.Nack{Ref: driverChannel, Tag: tag, Requeue: true})
	case "retry":
		pause := pickFrom[uint32](r.random, 25, 110, 400)
		r.model.requeue(m, int64(pause))
		r.run(&command.NackBecause{Ref: driverChannel, Tag: tag, Requeue: true, PauseMillis: pause})
	}
	r.model.dispatch()
}

// wait lets time pass. It applies only the Ticks that the state asks for, so a missing wake-up
// shows as a missing delivery. The real queue rounds its wake-ups up to 25 ms, and the reference
// does not, so the clock moves in multiples of that.
func (r *schedulerRun) wait() {
	millis := 25 * pickFrom[int64](r.random, 1, 1, 2, 4, 9, 40)
	r.logf("wait %d ms", millis)
	r.nowMillis += millis
	r.model.advance(millis)
	r.run()
}

// consume replaces the consumer. The old one keeps its unacked messages.
func (r *schedulerRun) consume() {
	if r.model.prefetch > 0 {
		r.run(&command.Cancel{Ref: driverChannel, Tag: "c"})
	}
	for _, m := range r.model.messages {
		m.byConsumer = false
	}
	r.model.prefetch = pickFrom(r.random, 0, 1, 2, 3, 5, 12)
	r.logf("consume with prefetch %d", r.model.prefetch)
	if r.model.prefetch > 0 {
		r.run(&command.SetQos{Ref: driverChannel, Count: uint16(r.model.prefetch)}, consumeAll("q"))
	}
	r.model.dispatch()
}

// recover requeues all unacked messages at once, as the loss of a worker does.
func (r *schedulerRun) recover() {
	r.logf("recover")
	for _, m := range r.model.filter((*referenceMessage).unacked) {
		r.model.requeue(m, 0)
	}
	r.model.dispatch()
	r.run(&command.Recover{Ref: driverChannel})
}

func (r *schedulerRun) purge() {
	r.logf("purge")
	for _, m := range r.model.filter(func(m *referenceMessage) bool { return !m.unacked() }) {
		r.model.remove(m)
	}
	r.runInSmallSteps(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
}

func (r *schedulerRun) pause() {
	r.model.paused = !r.model.paused
	r.logf("paused %v", r.model.paused)
	r.model.dispatch()
	r.run(&command.PauseQueue{Ref: driverChannel, Name: "q", Resume: !r.model.paused})
}

// runInSmallSteps usually lowers the budget of an entry, so that the command's bulk work takes
// several entries, and the replicas are restored in the middle of it.
func (r *schedulerRun) runInSmallSteps(c command.Command) {
	budget := r.state.limits.bulkBudget
	r.state.limits.bulkBudget = pickFrom(r.random, 3, 7, budget)
	r.run(c)
	r.state.limits.bulkBudget = budget
}

func (r *schedulerRun) changePolicy() {
	settings := r.randomSettings()
	r.logf("policy %v", settings.definition())
	r.model.configure(settings)
	r.runInSmallSteps(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", Definition: settings.definition().Append(nil)})
}

func (r *schedulerRun) randomSettings() referenceSettings {
	s := referenceSettings{keyHeader: r.model.settings.keyHeader, ordered: r.model.settings.ordered}
	if r.model.fifo {
		s.keyHeader, s.ordered = HeaderGroup, true
	} else if r.published == 0 || !r.weighted && r.random.IntN(2) == 0 {
		s.keyHeader, s.ordered = pickFrom(r.random, "tenant", "tenant", "account", ""), r.random.IntN(3) == 0
	}
	if r.random.IntN(3) == 0 || s.keyHeader == "" {
		s.queue = r.randomLimits(3)
	}
	if s.keyHeader == "" {
		return referenceSettings{queue: s.queue}
	}
	s.key, s.rules = r.randomLimits(1), map[string]referenceRule{}
	s.keyLength, s.rejectsFull = pickFrom(r.random, 0, 0, 0, 1, 3), r.random.IntN(2) == 0
	for _, key := range schedulerKeys[1:] {
		switch r.random.IntN(12) {
		case 0:
			s.rules[key] = referenceRule{paused: true}
		case 1, 2:
			s.rules[key] = referenceRule{weight: pickFrom[int64](r.random, 1, 3, 1000), limits: r.randomLimits(2)}
		}
	}
	return s
}

func (r *schedulerRun) randomLimits(scale int64) referenceLimits {
	l := referenceLimits{concurrency: scale * pickFrom[int64](r.random, 0, 0, 1, 2), perSecond: scale * pickFrom[int64](r.random, 0, 0, 1, 3, 10, 70)}
	if l.perSecond != 0 {
		l.burst = pickFrom[int64](r.random, 1, 1, 3)
	}
	return l
}

// definition returns the settings as a policy definition.
func (s referenceSettings) definition() content.Table {
	t := s.queue.addTo(table("overflow", "drop-head"), "")
	if s.keyHeader == "" {
		return t
	}
	t = s.key.addTo(t.With("key-from", "header:"+s.keyHeader).With("key-ordered", s.ordered), "key-")
	if s.keyLength != 0 {
		t = t.With("key-max-length", int64(s.keyLength))
	}
	if s.rejectsFull {
		t = t.With("overflow", "reject-publish")
	}
	var rules content.Table
	for _, key := range slices.Sorted(maps.Keys(s.rules)) {
		if rule := s.rules[key]; rule.paused {
			rules = rules.With(key, table("concurrency", int64(0)))
		} else {
			rules = rules.With(key, rule.limits.addTo(table("weight", rule.weight), ""))
		}
	}
	if rules != nil {
		t = t.With("key-rules", rules)
	}
	return t
}

func (l referenceLimits) addTo(t content.Table, prefix string) content.Table {
	if l.concurrency != 0 {
		t = t.With(prefix+"concurrency", l.concurrency)
	}
	if l.perSecond != 0 {
		t = t.With(prefix+"rate", fmt.Sprint(l.perSecond, "/1s")).With(prefix+"burst", l.burst)
	}
	return t
}

package fsm

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// leaseDriver receives messages and remembers the last lease of each, by body.
type leaseDriver struct {
	*driver
	leases map[string]Lease
}

// newLeaseDriver returns a driver that restores a replica after every entry. It has the queue "q"
// with the given attributes.
func newLeaseDriver(t *testing.T, attributes ...any) *leaseDriver {
	d := &leaseDriver{newReplicatedDriver(t, feature.Level4), map[string]Lease{}}
	d.create("q", nil, attributes...)
	return d
}

func (d *leaseDriver) create(name string, arguments content.Table, attributes ...any) {
	d.t.Helper()
	d.request(&command.CreateObject{Ref: driverSession, Name: name, Arguments: arguments.Append(nil), Attributes: table(attributes...).Append(nil)}, OK)
}

// request applies a request, checks the code of its reply, and returns the reply.
func (d *leaseDriver) request(c command.Request, want Code) Effect {
	d.t.Helper()
	d.apply(c)
	i := slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == Replied })
	if i < 0 || d.effects[i].Code != want {
		d.t.Fatalf("effects of %+v = %+v, want a reply with the code %d", c, d.effects, want)
	}
	return d.effects[i]
}

// send publishes messages. The first letter of a body is the message's group.
func (d *leaseDriver) send(queue, bodies string) {
	var commands []command.Command
	for body := range strings.FieldsSeq(bodies) {
		c := publishWithHeaders(queue, table(HeaderGroup, body[:1]))
		c.Body = []byte(body)
		commands = append(commands, c)
	}
	d.apply(commands...)
}

// receive leases up to n messages of "q" for 30 seconds, and checks their bodies.
func (d *leaseDriver) receive(n uint8, want string) {
	d.t.Helper()
	d.receiveWith(command.Receive{Queue: "q", Messages: n, VisibilityMillis: 30_000}, want)
}

// receiveWith also checks that the view predicted whether there was a message.
func (d *leaseDriver) receiveWith(c command.Receive, want string) {
	d.t.Helper()
	if view := d.state.ReceiveView(inRoot(""), c.Queue, c.AttemptID); want != "" && view.Messages == 0 {
		d.t.Errorf("ReceiveView() = %+v, want messages", view)
	}
	c.Ref = driverSession
	d.request(&c, OK)
	var bodies []string
	for _, e := range d.effects {
		if e.Kind == Leased {
			bodies, d.leases[string(e.Body)] = append(bodies, string(e.Body)), e.Lease
		}
	}
	if got := strings.Join(bodies, " "); got != want {
		d.t.Fatalf("received %q, want %q", got, want)
	}
}

func (d *leaseDriver) settle(h command.Handle, want LeaseOutcome) {
	d.t.Helper()
	d.change(&command.Settle{Ref: driverSession, Queue: "q", Handles: []command.Handle{h}}, want)
}

func (d *leaseDriver) extend(h command.Handle, millis uint32, want LeaseOutcome) {
	d.t.Helper()
	d.change(&command.Extend{Ref: driverSession, Queue: "q", Extensions: []command.Extension{{Handle: h, VisibilityMillis: millis}}}, want)
}

func (d *leaseDriver) change(c command.Request, want ...LeaseOutcome) {
	d.t.Helper()
	d.request(c, OK)
	var got []LeaseOutcome
	for _, e := range d.effects {
		if e.Kind == LeaseChanged {
			got = append(got, e.Outcome)
		}
	}
	if !slices.Equal(got, want) {
		d.t.Fatalf("outcomes of %+v = %v, want %v", c, got, want)
	}
}

func (d *leaseDriver) handle(body string) command.Handle { return d.leases[body].Handle }

func (d *leaseDriver) requireCounts(queue string, ready, unacked int) {
	d.t.Helper()
	if q := d.queue(queue); q.Ready != ready || q.Held != unacked {
		d.t.Fatalf("queue %s has %d ready and %d unacked messages, want %d and %d", queue, q.Ready, q.Held, ready, unacked)
	}
}

func TestLeaseHidesAMessageUntilItsDeadline(t *testing.T) {
	d := newLeaseDriver(t)
	d.send("q", "a b c")
	sentMillis := d.nowMillis
	d.advance(5000)
	d.receive(2, "a b")
	first := d.leases["a"]
	d.requireCounts("q", 1, 2)
	d.advance(29_999)
	d.receive(10, "c")
	d.advance(1)
	d.receive(10, "a b")
	again := d.leases["a"]
	if first.Receives != 1 || again.Receives != 2 || again.FirstReceiveMillis != sentMillis+5000 || again.SentMillis != sentMillis || again.Handle == first.Handle {
		t.Errorf("the leases are %+v and %+v, want a growing count, the same times and a new handle", first, again)
	}
	d.settle(first.Handle, LeaseGone)
	d.extend(first.Handle, 0, LeaseGone)
	d.requireCounts("q", 0, 3)
	d.change(&command.Settle{Ref: driverSession, Queue: "q", Handles: []command.Handle{again.Handle, again.Handle, {}, d.handle("c")}},
		LeaseDone, LeaseGone, LeaseForeign, LeaseDone)
	d.extend(again.Handle, 1000, LeaseGone)
	d.requireCounts("q", 0, 1)
}

func TestLeaseOutlivesItsNode(t *testing.T) {
	d := newLeaseDriver(t)
	d.send("q", "a b")
	d.receive(2, "a b")
	other := command.Origin{Node: "n2", Boot: 1}
	d.applyItems(command.AppendOriginDown(nil, driverOrigin), command.AppendOriginOpen(nil, other))
	d.requireCounts("q", 0, 2)
	b := (&command.OpenSession{Ref: driverSession, VHost: "/"}).Append(nil)
	b = (&command.Settle{Ref: driverSession, Queue: "q", Handles: []command.Handle{d.handle("a")}}).Append(b)
	d.applyItems(command.AppendBatch(nil, other, 1, b))
	d.requireCounts("q", 0, 1)
}

func TestRefoundEndsLeases(t *testing.T) {
	d := newLeaseDriver(t)
	d.send("q", "a b c")
	d.receive(2, "a b")
	d.state.Refound(d.index + 1)
	d.requireCounts("q", 3, 0)
}

func TestRetentionAppliesToLeasesThatRefoundEnds(t *testing.T) {
	d := newLeaseDriver(t, AttributeRetention, "60")
	d.send("q", "a")
	d.receiveWith(command.Receive{Queue: "q", Messages: 1, VisibilityMillis: 600_000}, "a")
	d.advance(90_000)
	d.state.Refound(d.index + 1)
	d.requireCounts("q", 1, 0)
	d.state.Apply(d.index+2, command.AppendEntry(nil, d.nowMillis+1, [][]byte{command.AppendTick(nil)}))
	d.requireCounts("q", 0, 0)
}

func TestHandleOfAStandardQueueWorksAfterTheDeadline(t *testing.T) {
	d := newLeaseDriver(t)
	d.send("q", "a b")
	d.receive(2, "a b")
	d.advance(30_000)
	d.requireCounts("q", 2, 0)
	d.settle(d.handle("a"), LeaseDone)
	d.extend(d.handle("b"), 0, LeaseDone)
	d.extend(d.handle("b"), 1000, LeaseDone)
	d.receive(10, "")
	d.advance(1000)
	if d.receive(10, "b"); d.leases["b"].Receives != 2 {
		t.Errorf("the receive count after a resumed lease is %d, want 2", d.leases["b"].Receives)
	}
}

// A restored or rebuilt cluster gives other messages the same serials, IDs and delivery IDs.
func TestHandleOfAnotherClusterDeletesNothing(t *testing.T) {
	var handles []command.Handle
	var d *leaseDriver
	for _, startMillis := range []int64{0, 5000} {
		d = &leaseDriver{newReplicatedDriver(t, feature.Level5), map[string]Lease{}}
		d.create("q", nil)
		d.nowMillis += startMillis
		d.send("q", "a")
		d.receive(1, "a")
		handles = append(handles, d.handle("a"))
	}
	d.settle(handles[0], LeaseGone)
	d.advance(30_000)
	d.receive(1, "a")
	d.settle(handles[0], LeaseGone)
	d.settle(handles[1], LeaseDone)
}

func TestExtendCountsFromNowForTwelveHoursInAll(t *testing.T) {
	d := newLeaseDriver(t)
	d.send("q", "a")
	d.receive(1, "a")
	d.advance(10_000)
	d.extend(d.handle("a"), command.LeaseMillisMax-9_999, LeaseTooLong)
	d.extend(d.handle("a"), command.LeaseMillisMax-10_000, LeaseDone)
	d.advance(60_000)
	d.extend(d.handle("a"), 5000, LeaseDone)
	d.advance(4999)
	d.receive(1, "")
	d.advance(1)
	d.receive(1, "a")
	d.extend(d.handle("a"), 0, LeaseDone)
	d.receiveWith(command.Receive{Queue: "q", Messages: 10}, "a") // not ten times
	d.requireCounts("q", 1, 0)
}

func TestLeaseRequestsAreChecked(t *testing.T) {
	d := newLeaseDriver(t)
	d.create("other", nil)
	d.send("other", "a")
	d.receiveWith(command.Receive{Queue: "other", Messages: 1, VisibilityMillis: 1000}, "a")
	h := d.handle("a")
	d.settle(h, LeaseForeign)
	h.Queue = d.state.QueueSerial("/", "q")
	d.settle(h, LeaseGone)
	d.request(&command.Receive{Ref: driverSession, Queue: "q"}, PreconditionFailed)
	d.request(&command.Receive{Ref: driverSession, Queue: "q", Messages: 11}, PreconditionFailed)
	d.request(&command.Receive{Ref: driverSession, Queue: "q", Messages: 1, VisibilityMillis: command.LeaseMillisMax + 1}, PreconditionFailed)
	d.request(&command.Receive{Ref: driverSession, Queue: "missing", Messages: 1}, NotFound)
	d.request(&command.Receive{Ref: command.Ref{Conn: 9}, Queue: "q", Messages: 1}, Forced)

	ann := command.Ref{Conn: 2}
	d.apply(&command.InitUsers{Name: "admin"}, &command.PutUser{Name: "ann"},
		&command.PutPermission{User: "ann", VHost: "/", Configure: ".*", Write: ".*", Read: "^q$"}, &command.OpenSession{Ref: ann, VHost: "/", User: "ann"})
	d.request(&command.Receive{Ref: ann, Queue: "q", Messages: 1}, OK)
	d.request(&command.Receive{Ref: ann, Queue: "other", Messages: 1}, AccessRefused)
	d.request(&command.Settle{Ref: ann, Queue: "other", Handles: []command.Handle{d.handle("a")}}, AccessRefused)
	d.request(&command.Extend{Ref: ann, Queue: "other", Extensions: []command.Extension{{Handle: d.handle("a")}}}, AccessRefused)
	d.requireCounts("other", 0, 1)

	old := &leaseDriver{driver: newLevel3Driver(t)}
	old.request(&command.Receive{Ref: driverSession, Queue: "q", Messages: 1}, NotYet)
}

func TestFIFOReceiveFillsUpFromOneGroup(t *testing.T) {
	d := newLeaseDriver(t, AttributeFIFOQueue, "true", AttributeGroups, "true")
	d.send("q", "a1 b1 a2 a3")
	d.receive(10, "a1 a2 a3 b1")
	d.send("q", "a4 c1")
	d.settle(d.handle("a1"), LeaseDone)
	d.receive(1, "c1")
	d.extend(d.handle("a3"), 0, LeaseDone)
	d.receive(10, "") // a3 must not pass a2
	d.extend(d.handle("a2"), 0, LeaseDone)
	d.receive(2, "a2 a3")
	d.extend(d.handle("a2"), 0, LeaseDone)
	d.receive(10, "a2") // although a3 is in flight, which a4 must not pass
	d.settle(d.handle("a2"), LeaseDone)
	d.settle(d.handle("a3"), LeaseDone)
	d.receive(10, "a4")

	late := d.handle("a4")
	d.advance(30_000)
	d.settle(late, LeaseExpired)
	d.extend(late, 1000, LeaseExpired)
	d.receive(10, "b1 c1 a4")
	d.settle(late, LeaseExpired)
	d.settle(d.handle("a4"), LeaseDone)
	d.settle(d.handle("a4"), LeaseGone)
}

func TestDelayedMessagesDoNotBlockOlderOnesOfTheirGroup(t *testing.T) {
	d := newLeaseDriver(t, AttributeFIFOQueue, "true", AttributeGroups, "true", AttributeDelay, "2")
	d.send("q", "a1")
	d.advance(1000)
	d.send("q", "a2")
	d.receive(10, "")
	d.advance(1000)
	d.receive(10, "a1")
}

func TestReceiveAttemptIsRepeatedWhileUnchanged(t *testing.T) {
	d := newLeaseDriver(t, AttributeFIFOQueue, "true", AttributeGroups, "true")
	d.send("q", "a1 b1 a2 c1 d1")
	attempt := command.Receive{Queue: "q", Messages: 3, VisibilityMillis: 200_000, AttemptID: "once"}
	d.receiveWith(attempt, "a1 a2 b1")
	first := d.leases["a2"]
	d.advance(150_000)
	if d.receiveWith(attempt, "a1 a2 b1"); d.leases["a2"] != first {
		t.Errorf("the repeated lease is %+v, want %+v", d.leases["a2"], first)
	}
	d.advance(150_000) // The leases have started anew, but the attempt is five minutes old.
	d.receiveWith(attempt, "c1 d1")
	d.receiveWith(attempt, "c1 d1")
	d.extend(d.handle("d1"), 100_000, LeaseDone)
	d.receiveWith(attempt, "")
}

func TestRedriveKeepsCountAndAge(t *testing.T) {
	d := newLeaseDriver(t)
	d.create("dlq", nil, AttributeRetention, "100")
	d.request(&command.SetAttributes{Ref: driverSession, Name: "q", Attributes: table(AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "2").Append(nil)}, OK)
	d.send("q", "a")
	d.receive(1, "a")
	first := d.leases["a"]
	d.advance(30_000)
	d.receive(1, "a")
	d.advance(30_000)
	d.send("q", "b")
	d.receive(1, "b")
	d.settle(d.handle("a"), LeaseGone)
	if m := d.messages("dlq"); len(m) != 1 || !m[0].IsDead() || m[0].Home() != "q" || m[0].DeathReason() != reasonDeliveryLimit || m[0].Attempts().Count != 2 {
		t.Fatalf("the dead-letter queue has %+v, want a dead letter from q after 2 attempts", m)
	}
	d.receiveWith(command.Receive{Queue: "dlq", Messages: 1}, "a")
	want := first
	if want.Handle, want.Receives = d.handle("a"), 3; d.leases["a"] != want || d.effects[0].Queue != "q" {
		t.Errorf("the lease is %+v from %q, want %+v from q", d.leases["a"], d.effects[0].Queue, want)
	}
	d.advance(39_000)
	d.requireCounts("dlq", 1, 0)
	d.advance(6_000)
	d.requireCounts("dlq", 0, 0)
}

// Two queues that are each other's dead-letter queue must not pass a message back and forth without
// delivering it.
func TestMessageIsReceivedInEveryQueueOfARedriveCycle(t *testing.T) {
	d := newLeaseDriver(t, AttributeDeadLetterQueue, "retry", AttributeMaxReceives, "1")
	d.create("retry", nil, AttributeDeadLetterQueue, "q", AttributeMaxReceives, "1")
	d.send("q", "a")
	for _, queue := range []string{"q", "retry", "q"} {
		peek := command.Receive{Queue: queue, Messages: 1}
		d.receiveWith(peek, "a")
		d.receiveWith(peek, "")
	}
	if got := d.leases["a"].Receives; got != 3 {
		t.Errorf("the receive count is %d, want 3", got)
	}
}

func TestRedriveWithoutRoomDeliversAgain(t *testing.T) {
	d := newLeaseDriver(t)
	d.create("dlq", table(argMaxLength, int32(1)))
	d.request(&command.SetAttributes{Ref: driverSession, Name: "q", Attributes: table(AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "1").Append(nil)}, OK)
	d.send("q", "a b")
	peek := command.Receive{Queue: "q", Messages: 10}
	d.receiveWith(peek, "a b")
	d.receiveWith(peek, "b")
	if got := d.bodies("dlq"); got != "a" {
		t.Errorf("the dead-letter queue has %q, want a", got)
	}
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "dlq"})
	d.receiveWith(peek, "b")
}

func TestLeasesIgnoreTheDeliveryLimitAndTheRetryDelay(t *testing.T) {
	d := newLeaseDriver(t)
	d.create("strict", table("x-delivery-limit", int32(1), "x-delayed-retry-type", "all", "x-delayed-retry-min", int32(60_000)))
	d.send("strict", "a")
	for range 4 {
		d.receiveWith(command.Receive{Queue: "strict", Messages: 1}, "a")
	}
}

func TestLeasesObeyPausesAndLimits(t *testing.T) {
	d := newLeaseDriver(t)
	d.create("limited", table("x-concurrency", int32(2)))
	d.send("limited", "a b c")
	c := command.Receive{Queue: "limited", Messages: 10, VisibilityMillis: 1000}
	d.apply(&command.PauseQueue{Ref: driverChannel, Name: "limited"})
	d.receiveWith(c, "")
	d.apply(&command.PauseQueue{Ref: driverChannel, Name: "limited", Resume: true})
	d.receiveWith(c, "a b")
	d.apply(consumeAll("limited"))
	d.change(&command.Settle{Ref: driverSession, Queue: "limited", Handles: []command.Handle{d.handle("a")}}, LeaseDone)
	if d.count(Delivered) != 1 {
		t.Errorf("effects of freeing a slot = %+v, want a delivery", d.effects)
	}
}

func TestConsumerTakesOverAnEndedLease(t *testing.T) {
	d := newLeaseDriver(t)
	d.send("q", "a")
	d.receive(1, "a")
	d.apply(consumeAll("q"))
	d.nowMillis += 30_000
	if d.tick(); d.count(Delivered) != 1 || !d.effects[0].Redelivered {
		t.Fatalf("effects at the deadline = %+v, want a redelivery", d.effects)
	}
	d.settle(d.handle("a"), LeaseGone)
	d.apply(&command.Cancel{Ref: driverChannel, Tag: "c"}, &command.Recover{Ref: driverChannel})
	if d.receive(1, "a"); d.leases["a"].Receives != 3 {
		t.Errorf("the receive count is %d, want 3", d.leases["a"].Receives)
	}
}

func TestLeaseOutlastsRetention(t *testing.T) {
	d := newLeaseDriver(t, AttributeRetention, "60")
	d.send("q", "a b")
	d.receiveWith(command.Receive{Queue: "q", Messages: 2, VisibilityMillis: 100_000}, "a b")
	d.advance(99_000)
	d.settle(d.handle("a"), LeaseDone)
	d.advance(1000)
	d.requireCounts("q", 0, 0)
	d.settle(d.handle("b"), LeaseGone)
}

func TestReceiveIsLimitedInBytes(t *testing.T) {
	d := &leaseDriver{newLevel4Driver(t), map[string]Lease{}}
	d.create("q", nil)
	large := strings.Repeat("x", command.ReceiveBytesMax)
	d.send("q", large+" b c")
	c := command.Receive{Ref: driverSession, Queue: "q", Messages: 10, VisibilityMillis: 1000, BytesMax: 1000}
	needed := d.request(&c, OK).Count
	d.requireCounts("q", 3, 0)
	for _, c.BytesMax = range []uint32{needed - 1, needed} {
		d.request(&c, OK)
	}
	d.requireCounts("q", 2, 1)
	d.advance(1000)
	c.BytesMax = 0
	d.request(&c, OK)
	d.requireCounts("q", 2, 1)
}

func TestManyLeases(t *testing.T) {
	d := &leaseDriver{newLevel4Driver(t), map[string]Lease{}}
	d.create("q", nil)
	d.publishMany("q", LeasesMax+5)
	c := &command.Receive{Ref: driverSession, Queue: "q", Messages: 10, VisibilityMillis: 1000}
	leaseAll := func() {
		for d.state.ReceiveView(inRoot(""), "q", "").Code == OK {
			d.apply(slices.Repeat([]command.Command{c}, 500)...)
		}
	}
	leaseAll()
	d.request(c, ResourceError)
	d.requireCounts("q", 5, LeasesMax)
	if view := d.state.ReceiveView(inRoot(""), "q", ""); view.Messages != 0 {
		t.Errorf("ReceiveView() has %d messages at the limit of leases, want none", view.Messages)
	}
	d.nowMillis += 1000
	d.tick()
	d.requireCounts("q", 5+d.state.limits.bulkBudget, LeasesMax-d.state.limits.bulkBudget)
	d.tickAll()
	d.requireCounts("q", 5+LeasesMax, 0)

	leaseAll()
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.requireCounts("q", 0, 0)
	d.send("q", "a")
	d.receive(10, "a")
	d.advance(1000)
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	if dropped := d.state.Dropped(); d.state.Stats().Entries != 0 || dropped["purged"] != LeasesMax+5 || dropped["queue_deleted"] != 1 {
		t.Errorf("%d messages are left and the drops are %v, want none left and all counted", d.state.Stats().Entries, dropped)
	}
	d.check()
}

type recordingWatcher map[uint64]bool

func (recordingWatcher) Watching() bool            { return true }
func (w recordingWatcher) Receivable(queue uint64) { w[queue] = true }

// TestWatcherMissesNothingOverSeeds checks that in random histories every queue that becomes
// receivable or is deleted is reported, and that watching does not change the state.
func TestWatcherMissesNothingOverSeeds(t *testing.T) {
	first, count := seeds.First(t, 0), seeds.Count(t, 18, 180)
	for i := range count {
		seed := first + i
		g, watcher := newEntryGenerator(t, rand.NewPCG(seed, 5)), recordingWatcher{}
		level := feature.Level4 + int(seed%2)
		if i >= count*5/6 {
			level, g.usesBatches = feature.Level6, true
		}
		g.levelMin, g.levelMax, g.usesLeases = level, level, true
		s, unwatched := New(Options{Watcher: watcher}), New(Options{})
		s.limits = g.limits()
		unwatched.limits = s.limits
		for g.state = s; s.applied < 60; {
			waiting := slices.DeleteFunc(s.collectObjects().queues, func(q *queue) bool { return s.receivable(q) > 0 })
			entry, text := g.entry()
			clear(watcher)
			s.Apply(s.applied+1, entry)
			unwatched.Apply(s.applied, entry)
			for _, q := range waiting {
				if (q.Removed() || s.receivable(q) > 0) && !watcher[q.serial] {
					t.Fatalf("seed %d: queue %s was not reported after %s", seed, q.name, text)
				}
			}
		}
		if s.hash() != unwatched.hash() {
			t.Fatalf("seed %d: watching changed the digest", seed)
		}
	}
}

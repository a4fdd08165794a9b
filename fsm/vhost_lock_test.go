package fsm

import (
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
	"github.com/triagemq/triagemq/fsm/internal/kafkaproducer"
)

const rootIsLocked = "vhost '/' is locked"

func newLockDriver(t *testing.T) *driver { return newReplicatedDriver(t, feature.Level6) }

func (d *driver) lock() {
	d.t.Helper()
	d.wantReply(&command.LockVHost{Name: "/"}, OK)
}

// unlock also opens the driver's session and channel again.
func (d *driver) unlock() {
	d.t.Helper()
	d.wantReply(&command.LockVHost{Name: "/", Unlock: true}, OK)
	d.apply(&command.OpenSession{Ref: driverSession, VHost: "/"}, &command.OpenChannel{Ref: driverChannel})
}

func (d *driver) wantReply(c command.Command, want Code) {
	d.t.Helper()
	scheduleDriver{d}.expect(c, want)
}

func (d *driver) wantQueueExists(name string, want bool) {
	d.t.Helper()
	if _, got := d.state.Queue("/", name); got != want {
		d.t.Fatalf("queue %s exists: %v, want %v", name, got, want)
	}
}

func TestLockNeedsItsLevelAndItsVHost(t *testing.T) {
	newReplicatedDriver(t, feature.Level5).expectCode(&command.LockVHost{Name: "/"}, NotYet, "vhost.lock")
	newLockDriver(t).expectCode(&command.LockVHost{Name: "nowhere"}, NotFound, "nowhere")
}

// The commands behind the lock in its batch stand for those that any node had in flight.
func TestCommandsBehindALockHaveNoEffect(t *testing.T) {
	d := newLockDriver(t)
	d.declare("q", table("x-delivery-limit", int32(0)))
	d.apply(publishTo("q", 0, "unacked"), getFrom("q"))
	d.apply(
		askingForConfirm(publishTo("q", 0, "before")),
		&command.LockVHost{Name: "/"},
		askingForConfirm(publishTo("q", 0, "after")),
		committing(publishTo("q", 0, "in a transaction")),
		ackAll(), purging("q"), getFrom("q"),
		&command.Receive{Ref: driverSession, Queue: "q", Messages: 1},
	)
	if got := d.count(Published); got != 1 {
		t.Errorf("%d publishes were confirmed, want 1", got)
	}
	if got := d.count(Delivered) + d.count(Leased); got != 0 {
		t.Errorf("%d messages were delivered, want none", got)
	}
	closed := d.effects[slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == SessionFailed })]
	if closed.Code != Forced || closed.Text != LockedText("/") {
		t.Errorf("the session ended with %d %q, want the lock as the reason", closed.Code, closed.Text)
	}
	// A failed delivery would have exceeded the delivery limit.
	d.wantBodies("q", "unacked before")
}

func TestLockRefusesSessionsOfItsVHostOnly(t *testing.T) {
	d := newLockDriver(t)
	d.apply(&command.PutVHost{Name: "other"}, &command.OpenSession{Ref: sessionRef(2), VHost: "other"})
	d.lock()
	plain := command.OpenSession{Ref: sessionRef(3), VHost: "/"}
	d.expectCode(&plain, VHostLocked, rootIsLocked)
	d.expectCode(&command.OpenSharedSession{Ref: plain.Ref, VHost: "/"}, VHostLocked, rootIsLocked)
	d.expectCode(&command.OpenTokenSession{OpenSession: plain, LifetimeMillis: 1000}, VHostLocked, rootIsLocked)
	d.expectCode(&command.OpenSession{Ref: plain.Ref, VHost: "other"}, OK, "")
	if other, _ := d.state.VHost("other"); other.Connections != 2 || other.LockedMillis != 0 {
		t.Errorf("the other virtual host is %+v, want 2 connections and no lock", other)
	}
	// A user without permissions learns nothing about the virtual host.
	d.apply(&command.InitUsers{Name: "root"}, &command.PutUser{Name: "outsider"})
	d.expectCode(&command.OpenSession{Ref: sessionRef(4), VHost: "/", User: "outsider"}, NotAllowed, "refused")
}

func TestRepeatedLockAndUnlockChangeNothing(t *testing.T) {
	d := newLockDriver(t)
	d.declare("q", table("x-expires", int32(1000)))
	d.advance(999)
	d.unlock()
	d.advance(1)
	d.wantQueueExists("q", false)

	d.lock()
	lockedMillis := d.nowMillis
	d.advance(5)
	d.lock()
	if v, _ := d.state.VHost("/"); v.LockedMillis != lockedMillis {
		t.Errorf("LockedMillis = %d, want %d", v.LockedMillis, lockedMillis)
	}
}

// TestLockCoversAdminCommands checks that a lock refuses each administrative command that names its
// virtual host, unless the command is exempt.
func TestLockCoversAdminCommands(t *testing.T) {
	exempt := []command.Kind{
		command.KindPutPermission, command.KindDeletePermission, command.KindPutTopicPermission,
		command.KindDeleteTopicPermission, command.KindCreateAccessKey, command.KindAudit, command.KindNoteAct,
		command.KindExpireGroupMembers, // The members have lost their connections.
	}
	d := newLockDriver(t)
	d.lock()
	for i, h := range commands {
		if h.applyAdmin == nil {
			continue
		}
		kind, c := command.Kind(i), h.newCommand()
		field := reflect.ValueOf(c).Elem().FieldByName("VHost")
		if !field.IsValid() {
			continue
		}
		field.SetString("/")
		refused := d.state.checkNotLocked(c) != nil
		if refused == slices.Contains(exempt, kind) {
			t.Errorf("%v: refused is %v; add the command either to changedVHost or to the exemptions", kind, refused)
		}
	}
	d.expectCode(&command.PutVHost{Name: "/"}, VHostLocked, rootIsLocked)
	d.expectCode(&command.PutQuota{VHost: "/", Name: command.QuotaBytes}, VHostLocked, rootIsLocked)
	d.wantReply(&command.PutQuota{Name: command.QuotaBytes}, OK)
	d.wantReply(&command.DeleteVHost{Name: "/"}, OK)
	d.wantReply(&command.PutVHost{Name: "/"}, OK)
	if d.state.IsLocked("/") {
		t.Error("a new virtual host has the lock of the deleted one")
	}
}

func TestLockKeepsDurableAutoDeleteQueues(t *testing.T) {
	d := newLockDriver(t)
	queues := []command.DeclareQueue{
		{Name: "durable", Durable: true, AutoDelete: true},
		{Name: "transient", AutoDelete: true},
		{Name: "exclusive", Exclusive: true},
		{Name: "plain"},
	}
	for _, q := range queues {
		q.Ref = driverChannel
		consume := consumeAll(q.Name)
		consume.Tag = q.Name
		d.apply(&q, consume, publishTo(q.Name, 0, "job"))
	}
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "empty", Exclusive: true})
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "unused", AutoDelete: true}, publishTo("unused", 0, "job"))
	want := LockEffects{Connections: 1, LostQueues: 2, LostMessages: 2, LostQueueNames: []string{"exclusive", "transient"}}
	if got := d.state.LockEffects("/"); !reflect.DeepEqual(got, want) {
		t.Errorf("LockEffects() = %+v, want %+v", got, want)
	}
	d.wantReply(&command.LockVHost{Name: "/", AcceptLoss: true}, OK)
	d.wantQueueExists("transient", false)
	d.wantQueueExists("exclusive", false)
	if transient, _ := d.state.Transient(); len(transient) > 0 {
		t.Errorf("a restart would try to delete %v", transient)
	}
	d.unlock()
	for _, name := range []string{"durable", "plain", "unused"} {
		d.wantBodies(name, "job")
	}
	d.apply(consumeAll("durable"), &command.CloseChannel{Ref: driverChannel})
	d.wantQueueExists("durable", false)
}

func TestLockThatWouldDeleteMessagesIsRefused(t *testing.T) {
	d := newLockDriver(t)
	for i := range lostQueueNamesMax + 1 {
		name := fmt.Sprintf("q%02d", i)
		d.apply(&command.DeclareQueue{Ref: driverChannel, Name: name, Exclusive: true}, publishTo(name, 0, "job"))
	}
	d.expectCode(&command.LockVHost{Name: "/"}, PreconditionFailed, "'q08', 'q09' and others")
	d.apply(purging("q00"))
	d.expectCode(&command.LockVHost{Name: "/"}, PreconditionFailed, "connections: 'q01', 'q02'")
	if d.state.IsLocked("/") {
		t.Fatal("the refused command has locked the virtual host")
	}
	for i := range lostQueueNamesMax + 1 {
		d.apply(purging(fmt.Sprintf("q%02d", i)))
	}
	d.lock()
	d.wantQueueExists("q00", false)
}

// If a recovery applied a lock that the cluster had refused, it would drop all later publishes.
func TestRecoverySkipsALockThatMayHaveBeenRefused(t *testing.T) {
	s := newLockDriver(t).state
	s.Diverge()
	if r := s.setVHostLock(&command.LockVHost{Name: "/"}); r == nil || s.IsLocked("/") {
		t.Errorf("setVHostLock() = %v, want a refusal and no lock", r)
	}
	if r := s.setVHostLock(&command.LockVHost{Name: "/", AcceptLoss: true}); r != nil || !s.IsLocked("/") {
		t.Errorf("setVHostLock() with AcceptLoss = %v, want a lock", r)
	}
}

func TestLockKeepsAutoDeleteExchanges(t *testing.T) {
	d := newLockDriver(t)
	delayed := table("x-delayed-type", "fanout").Append(nil)
	exchanges := []command.DeclareExchange{
		{Name: "durable", Type: "fanout", Durable: true},
		{Name: "waiting", Type: "x-delayed-message", Arguments: delayed},
		{Name: "empty", Type: "x-delayed-message", Arguments: delayed},
		{Name: "transient", Type: "fanout"},
	}
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "exclusive", Exclusive: true})
	for _, x := range exchanges {
		x.Ref, x.AutoDelete = driverChannel, true
		d.apply(&x, &command.Bind{Ref: driverChannel, Source: x.Name, Destination: "exclusive"})
	}
	d.apply(throughExchange("waiting", jobWithHeaders("q", "job", headerDelay, int32(1000))))
	d.lock()
	exists := func(name string) bool { return d.state.vhosts["/"].exchanges[name] != nil }
	for name, want := range map[string]bool{"durable": true, "waiting": true, "empty": false, "transient": false} {
		if got := exists(name); got != want {
			t.Errorf("exchange %s exists: %v, want %v", name, got, want)
		}
	}
	d.unlock()
	d.declare("q", nil)
	for _, name := range []string{"durable", "waiting"} {
		d.apply(&command.Bind{Ref: driverChannel, Source: name, Destination: "q"})
	}
	d.advance(1000)
	d.wantBodies("q", "job")
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	if exists("durable") {
		t.Error("after the unlock, the exchange has outlasted its last binding")
	}
}

// checkIdleTimeRestarts checks that something outlasts a long lock, and expires idleMillis after
// the unlock.
func (d *driver) checkIdleTimeRestarts(idleMillis int64, exists func() bool) {
	d.t.Helper()
	d.lock()
	d.advance(2 * dayMillis)
	d.advance(idleMillis / 2)
	d.unlock()
	d.advance(idleMillis - 1)
	if !exists() {
		d.t.Fatal("the time under the lock has counted as idle")
	}
	d.check()
	d.advance(idleMillis)
	if exists() {
		d.t.Error("it does not expire after the unlock")
	}
}

func TestProducersDoNotExpireDuringALock(t *testing.T) {
	d := newLevel6Driver(t)
	d.state.limits.producers = 1
	d.declare("q", nil)
	d.apply(sequencedPublish("q", "p", 0, 1, 0))
	d.checkIdleTimeRestarts(producerIdleCrowdedMillis, func() bool { return len(d.state.vhosts["/"].producers) == 1 })
}

func TestKafkaProducersDoNotExpireDuringALock(t *testing.T) {
	d := newLevel6Driver(t)
	d.state.limits.producers = 1
	d.expectTopic(topicCreation("t", 2), 0)
	d.expectBatch(sequenced(7, 0, 0, 1), 0, 0)
	d.expectBatch(sequenced(8, 0, 0, 1), 0, 1)
	d.checkIdleTimeRestarts(kafkaproducer.EvictMillis, func() bool { return len(d.state.batchProducers.All()) == 2 })
}

func TestUnsealedBatchDoesNotExpireDuringALock(t *testing.T) {
	d := newBatchDriver(t)
	d.apply(batchMember("q", "a"))
	workStep("q")(d)
	d.checkIdleTimeRestarts(BatchKeepMillis, func() bool { return d.view("b") != nil })
}

func TestLeaseThatOutlastsALockIsNoFailure(t *testing.T) {
	d := &leaseDriver{newLockDriver(t), map[string]Lease{}}
	d.create("q", nil)
	d.send("q", "job")
	d.receive(1, "job")
	d.lock()
	d.advance(29_999)
	d.unlock()
	d.advance(1)
	if got := d.messages("q")[0].Deliveries; got != 0 {
		t.Errorf("the interrupted lease counts as %d deliveries, want 0", got)
	}
	d.receive(1, "job")
	d.advance(30_000)
	if got := d.messages("q")[0].Deliveries; got != 1 {
		t.Errorf("the next lease counts as %d deliveries, want 1", got)
	}
}

func TestQueuesDoNotExpireDuringALock(t *testing.T) {
	d := newLockDriver(t)
	d.declare("q", table("x-expires", int32(1000)))
	d.lock()
	d.advance(5000)
	if _, armed := d.state.NextDeadline(); armed {
		t.Error("the locked queue keeps causing log entries")
	}
	d.unlock()
	d.advance(999)
	d.wantQueueExists("q", true)
	d.advance(1)
	d.wantQueueExists("q", false)
}

func TestGroupOffsetsDoNotExpireDuringALock(t *testing.T) {
	d := newLockDriver(t)
	d.expectTopic(topicCreation("t", 1), 0)
	d.expectGroup(groupCommitOf(0, 0), group.OK)
	d.lock()
	d.advance(consumergroup.OffsetRetentionMillis)
	d.advance(consumergroup.OffsetRetentionMillis - 1)
	d.unlock()
	d.advance(consumergroup.OffsetRetentionMillis - 1)
	d.expectFetched(0, 0)
	d.advance(1)
	d.expectGroupExists(false)
}

func TestLeasesDuringALock(t *testing.T) {
	d := &leaseDriver{newLockDriver(t), map[string]Lease{}}
	d.create("q", nil)
	d.send("q", "ends stays")
	d.receive(1, "ends")
	d.receiveWith(command.Receive{Queue: "q", Messages: 1, VisibilityMillis: 60_000}, "stays")
	d.lock()
	if view := d.state.ReceiveView(inRoot(""), "q", ""); view.Code != VHostLocked {
		t.Errorf("ReceiveView() = %+v, want the lock's refusal", view)
	}
	d.advance(30_000)
	if m := d.messages("q")[0]; string(m.Body) != "ends" || m.Deliveries != 0 {
		t.Errorf("%s has %d counted deliveries, want the message ends with none", m.Body, m.Deliveries)
	}
	// After an undo, both workers can still delete their jobs, so neither job runs twice.
	d.unlock()
	handles := []command.Handle{d.leases["ends"].Handle, d.leases["stays"].Handle}
	d.request(&command.Settle{Ref: driverSession, Queue: "q", Handles: handles}, OK)
	d.advance(60_000)
	d.wantBodies("q", "")
}

func TestSchedulesAndFeedsWaitForTheUnlock(t *testing.T) {
	d := newFeedDriverAt(t, feature.Level6)
	d.expect(annsSchedule(), OK)
	d.expect(annsFeed(), OK)
	run, step := d.dueRun(), d.step()
	d.lock()
	d.expect(run, VHostLocked)
	d.expect(step, VHostLocked)
	if due := len(d.state.DueSchedules(d.nowMillis)) + len(d.state.DueFeeds()); due > 0 {
		t.Errorf("%d schedules and feeds are due, want none", due)
	}
	if f := d.feed(); f.State() != FeedStateBlocked || f.Hold.Cause.String() != "vhost_locked" {
		t.Errorf("the feed is %s with the cause %v, want it blocked by the lock", f.State(), f.Hold.Cause)
	}
	d.unlock()
	d.expect(run, OK)
	d.expect(step, OK)
	d.wantBodies("q", "job 0 1 2")
}

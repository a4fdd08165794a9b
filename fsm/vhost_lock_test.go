package fsm

import (
	"reflect"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/group"
	"github.com/triagemq/triagemq/fsm/internal/consumergroup"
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
	if got, want := d.state.LockEffects("/"), (LockEffects{Connections: 1, LostQueues: 2, LostMessages: 2}); got != want {
		t.Errorf("LockEffects() = %+v, want %+v", got, want)
	}
	d.lock()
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

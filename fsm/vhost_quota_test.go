package fsm

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/jobkey"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/store"
)

func (d *driver) wantUsage(step string, messages int64) {
	d.t.Helper()
	if got := d.usage().Messages; got != messages {
		d.t.Fatalf("%s: the usage is %d messages, want %d", step, got, messages)
	}
}

// publishCode publishes with a confirm, and returns the code of that confirm.
func (d *driver) publishCode(p *command.Publish) Code {
	p.Confirm = 1
	d.apply(p)
	return d.effects[0].Code
}

func TestUsageCountsEveryState(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.declare("q", nil)
	d.declare("s", streamTable())
	job := publishTo("q", 0, "12345")
	d.apply(job)
	want := Usage{Messages: 1, Bytes: int64(len(job.RoutingKey) + len(job.Properties) + len(job.Body))}
	if got := d.usage(); got != want {
		t.Fatalf("the usage is %+v, want %+v", got, want)
	}
	get := &command.Get{Ref: driverChannel, Queue: "q"}
	d.apply(get)
	d.wantUsage("unacked", 1)
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: 1, Requeue: true, PauseMillis: 5000})
	d.wantUsage("retrying", 1)
	d.moveFirst("q", command.WayTrash, "")
	d.wantUsage("deleted", 1)
	d.apply(publishTo("s", 0, "event"))
	d.wantUsage("in a stream", 2)
	d.delayOne()
	d.wantUsage("in a delayed exchange", 3)
	d.apply(job, get, &command.DeleteQueue{Ref: driverChannel, Name: "q"})
	d.wantUsage("unacked from a deleted queue", 4)
	d.apply(&command.Ack{Ref: driverChannel, Tag: 2}, &command.DeleteQueue{Ref: driverChannel, Name: "s"})
	d.advance(undoMillis)
	if got := d.usage(); got != (Usage{}) {
		t.Errorf("the usage is %+v at the end, want none", got)
	}
}

func TestQuotaAffectsOnlyItsVirtualHost(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	other := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	d.apply(&command.PutVHost{Name: "other"}, &command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "other"},
		&command.OpenChannel{Ref: other}, &command.DeclareQueue{Ref: other, Name: "q"})
	d.declare("q", nil)
	d.setQuota(command.QuotaMessages, 1)
	fromOther := publishTo("q", 0, "job")
	fromOther.Ref = other
	for i, step := range []struct {
		publish *command.Publish
		want    Code
	}{{publishTo("q", 0, "job"), OK}, {publishTo("q", 0, "job"), QuotaExceeded}, {fromOther, OK}, {fromOther, OK}} {
		if got := d.publishCode(step.publish); got != step.want {
			t.Errorf("publish %d has the code %d, want %d", i, got, step.want)
		}
	}
	d.apply(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
	if got := d.publishCode(publishTo("q", 0, "job")); got != OK {
		t.Errorf("a publish after draining has the code %d, want OK", got)
	}
	for vhost, want := range map[string]uint64{"/": 1, "other": 0} {
		if quota, _ := d.state.Quota(vhost); quota.Refused != want {
			t.Errorf("virtual host %s counts %d refusals, want %d", vhost, quota.Refused, want)
		}
	}
}

func TestTransactionAtTheQuotaCanReplaceAJob(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.declare("q", nil)
	job, ack := publishTo("q", 0, "job"), &command.Ack{Ref: driverChannel, Tag: 1}
	d.apply(job, &command.Get{Ref: driverChannel, Queue: "q"})
	d.setQuota(command.QuotaMessages, 1)
	d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(job, job, ack)})
	if got := d.effects[0].Code; got != QuotaExceeded {
		t.Errorf("two publishes and an ack have the code %d, want QuotaExceeded", got)
	}
	d.apply(&command.TryTx{Ref: driverChannel, Commands: txOf(job, ack)})
	if got := d.queue("q").Ready; got != 1 {
		t.Errorf("%d messages are ready after a publish and an ack, want 1", got)
	}
}

func TestTransactionAtTheQuotaCanReplaceAJobThatItDrops(t *testing.T) {
	for _, c := range []struct {
		name      string
		level     uint32
		arguments content.Table
		want      Code
	}{
		{name: "a dropped job", level: feature.DropsFreeQuota},
		{name: "a dead letter", level: feature.DropsFreeQuota, arguments: deadLettersTo("dead"), want: QuotaExceeded},
		{name: "a dropped job at level 6", level: feature.Level6, want: QuotaExceeded},
	} {
		d := newReplicatedDriver(t, c.level)
		d.declare("q", c.arguments)
		d.declare("dead", nil)
		job := publishTo("q", 0, "job")
		d.apply(job, &command.Get{Ref: driverChannel, Queue: "q"})
		d.setQuota(command.QuotaMessages, 1)
		d.apply(trying(&command.Nack{Ref: driverChannel, Tag: 1}, job))
		if got := d.effects[0].Code; got != c.want {
			t.Errorf("%s: the transaction has the code %d, want %d", c.name, got, c.want)
		}
	}
}

func TestDeadLetterForAQueueThatItsTransactionCreatesFreesNoQuota(t *testing.T) {
	d := newReplicatedDriver(t, feature.DropsFreeQuota)
	d.declare("q", deadLettersTo(DeadQueue))
	job, get := publishTo("q", 0, "job"), &command.Get{Ref: driverChannel, Queue: "q"}
	d.apply(job, job, get, get)
	d.setQuota(command.QuotaMessages, 2)
	createsQueue := &command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "failed"}
	d.apply(trying(createsQueue, &command.Nack{Ref: driverChannel, Tag: 2}, job))
	if got := d.effects[0].Code; got != QuotaExceeded {
		t.Errorf("the transaction has the code %d, want QuotaExceeded", got)
	}
}

func TestTransactionCountsTheDebouncedJobsThatItReplaces(t *testing.T) {
	for _, c := range []struct {
		name       string
		ids        string // one for each job of the transaction; a job with the ID "a" is waiting
		room       int64
		waitMillis int64
		tableFull  bool
		want       Code
	}{
		{name: "a waiting job", ids: "aaa"},
		{name: "a new series without room", ids: "aab", want: QuotaExceeded},
		{name: "a new series with room for one job", ids: "bbb", room: 1},
		{name: "the last job of a series", ids: "a", waitMillis: 2000},
		{name: "a job after the end of its series", ids: "aa", waitMillis: 2000, want: QuotaExceeded},
		{name: "a waiting job in a full table", ids: "aa", tableFull: true},
		{name: "a new series in a full table", ids: "bb", room: 1, tableFull: true, want: QuotaExceeded},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newLevel6Driver(t)
			d.declare("q", nil)
			definition := table("debounce", int32(1000), "debounce-max", int32(2000)).Append(nil)
			d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", Definition: definition},
				publishWithHeaders("q", table(content.HeaderDebounceID, "a", content.HeaderRunIn, int32(60_000))))
			for i := uint64(1); c.tableFull && i < jobkey.PerVHostMax; i++ {
				d.state.debounced.Add("/", jobkey.Key{Queue: 1000 + i}, jobkey.Job{ID: store.ID{Index: 1000 + i}})
			}
			d.setQuota(command.QuotaMessages, 1+c.room)
			d.advance(c.waitMillis)
			tx := &command.TryTx{Ref: driverChannel}
			for _, id := range c.ids {
				tx.Commands = publishWithHeaders("q", table(content.HeaderDebounceID, string(id))).Append(tx.Commands)
			}
			d.expectCode(tx, c.want, "")
			if got := d.usage().Messages; got > 1+c.room {
				t.Errorf("the virtual host has %d messages, which exceeds its quota", got)
			}
		})
	}
}

func TestQuotaCoversADeadQueueThatItsTransactionCreates(t *testing.T) {
	for level, want := range map[uint32]Code{feature.Level6: OK, feature.QuotaCoversNewDeadQueue: QuotaExceeded} {
		d := newTxDriver(t, level, nil)
		d.setQuota(command.QuotaMessages, 1)
		reject := &command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "broken"}
		d.expectCode(trying(reject, publishTo(DeadQueue, 0, "job")), want, "")
	}
}

func TestTransactionAtTheQuotaCanAckAJobOfADeletedQueue(t *testing.T) {
	d := newTxDriver(t, feature.Level5, nil)
	d.declare("next", nil)
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	d.setQuota(command.QuotaMessages, 1)
	d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(publishTo("next", 0, "job"), &command.Ack{Ref: driverChannel, Tag: 1})})
	d.wantBodies("next", "job")
}

func TestQuotaForMessagesDoesNotLimitTheBytesOfDeadLetters(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", deadLettersTo("dead"))
	d.declare("dead", nil)
	d.setQuota(command.QuotaMessages, 100)
	d.apply(publishTo("dead", 0, strings.Repeat("x", allowanceBytesMin)), publishTo("q", 0, "job"))
	d.reject("q")
	d.wantPostponed("q", 0)
}

func TestNewHeadersCannotOutgrowTheQuota(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", deadLettersTo("dead", "x-message-ttl", int32(100)))
	d.declare("dead", nil)
	d.declare("other", nil)
	d.publishMany("q", 60_000)
	quota := d.usage().Bytes
	d.setQuota(command.QuotaBytes, quota)
	d.advance(100)
	if excess := d.usage().Bytes - quota; excess < allowanceBytesMin-1000 || excess > allowanceBytesMin {
		t.Errorf("dead letters took the usage %d bytes above the quota, want just under %d", excess, allowanceBytesMin)
	}
	for range 10 {
		d.moveFirst("dead", command.WayTo, "other")
	}
	if excess := d.usage().Bytes - quota; excess > allowanceBytesMin {
		t.Errorf("moves took the usage %d bytes above the quota, want at most %d", excess, allowanceBytesMin)
	}
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "dead"})
	d.advance(postponedRetryMillis)
	d.wantPostponed("q", 0)
}

// declareCascade declares levels of queues whose messages expire at once. Each level is bound to
// the exchange of its number, and dead-letters to the next one. The last level keeps its messages.
func (d *driver) declareCascade(levels, width int) {
	for level := range levels {
		exchange := fmt.Sprint("x", level)
		d.apply(&command.DeclareExchange{Ref: driverChannel, Name: exchange, Type: "fanout"})
		arguments := table("x-message-ttl", int32(0), "x-dead-letter-exchange", fmt.Sprint("x", level+1))
		if level == levels-1 {
			arguments = nil
		}
		for i := range width {
			name := fmt.Sprint("q", level, ".", i)
			d.declare(name, arguments)
			d.apply(&command.Bind{Ref: driverChannel, Source: exchange, Destination: name})
		}
	}
}

// runCascade publishes one message to the first queue of a cascade and lets it spread.
func (d *driver) runCascade(body string) {
	d.apply(publishTo("q0.0", 0, body))
	for range 100 {
		d.advance(postponedRetryMillis)
	}
}

func TestCascadeOfDeadLettersStopsAtTheAllowance(t *testing.T) {
	const quota = 100
	d := newLevel5Driver(t)
	d.declareCascade(6, 4)
	d.setQuota(command.QuotaMessages, quota)
	d.runCascade("job")
	if got := d.usage().Messages; got <= quota || got > 2*quota {
		t.Errorf("the cascade stores %d messages, want more than %d and at most %d", got, quota, 2*quota)
	}
}

func TestCascadeOfDeadLettersStopsDuringAnAlarm(t *testing.T) {
	const levels, width, sizeBytes = 6, 4, 1 << 20
	d := newLevel5Driver(t)
	d.declareCascade(levels, width)
	d.setResources(command.Resources{MemoryAlarm: true})
	d.runCascade(strings.Repeat("x", sizeBytes))
	if got, want := d.usage().Bytes, int64(levels*width*(alarmBacklogBytesMax+sizeBytes)); got > want {
		t.Errorf("the cascade stores %d bytes, want at most %d", got, want)
	}
}

func TestDueMessagesThatFillTheQuotaReachAQueueAndAStream(t *testing.T) {
	const jobs = 100
	d := newLevel5Driver(t)
	d.declareDelayed("later")
	d.declare("work", nil)
	d.declare("history", streamTable())
	d.apply(&command.Bind{Ref: driverChannel, Source: "later", Destination: "work"},
		&command.Bind{Ref: driverChannel, Source: "later", Destination: "history"})
	d.setQuota(command.QuotaMessages, jobs)
	job := publishWithHeaders("", table(headerDelay, int32(100)))
	job.Exchange = []byte("later")
	for range jobs {
		d.apply(job)
	}
	d.advance(100)
	if got := d.queue("work").Ready; got != jobs {
		t.Errorf("%d jobs are ready, want %d", got, jobs)
	}
}

func TestDiskAlarmBoundsDeletionsThatCanBeUndone(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.publishMany("q", deletedInDiskAlarmMax+1)
	d.setResources(command.Resources{DiskAlarm: true})
	d.apply(&command.StartMove{Ref: driverChannel, Name: "running", Queue: "q", Way: command.WayTrash})
	deletion := func(way command.Way, messages []MessageView) *command.MoveMessages {
		c := &command.MoveMessages{Ref: driverChannel, Queue: "q", Way: way, Name: "m"}
		for _, m := range messages {
			c.Places = command.AppendPlace(c.Places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal})
		}
		return c
	}
	messages := d.messages("q") // returns only the start of a long queue
	for ; len(messages) > 1; messages = d.messages("q") {
		for step := range slices.Chunk(messages[1:], 500) {
			d.expectCode(deletion(command.WayTrash, step), OK, "")
		}
	}
	d.apply(&command.StepMove{VHost: "/", Name: "running"})
	if m, _ := d.state.Move("/", "running"); m.State != MoveFailed {
		t.Errorf("the running deletion has the state %v, want it failed", m.State)
	}
	start := &command.StartMove{Ref: driverChannel, Name: "new", Queue: "q", Way: command.WayTrash}
	for i, refused := range []command.Command{deletion(command.WayTrash, messages[:1]), start} {
		d.expectCode(refused, PreconditionFailed, "--forever")
		ref := driverChannel
		ref.Incarnation += uint32(i) + 1
		d.apply(&command.OpenChannel{Ref: ref})
		start.Ref = ref
	}
	permanent := deletion(command.WayGone, messages[:1])
	permanent.Ref = start.Ref
	d.apply(permanent)
	if got := d.queue("q").Ready; got != 0 {
		t.Errorf("%d messages are left after a permanent deletion, want none", got)
	}
	d.setResources(command.Resources{})
	d.expectCode(start, OK, "")
}

func TestEditAtAQuotaNamesTheQuota(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.declare("full", table("x-max-length", int32(0)))
	d.publishMany("q", 1)
	d.setQuota(command.QuotaMessages, 1)
	m := d.messages("q")[0]
	d.expectCode(&command.ReplayEdited{
		Ref: driverChannel, Queue: "q", Index: m.ID.Index, Ordinal: m.ID.Ordinal,
		To: "full", Name: "edit", Properties: m.Properties,
	}, QuotaExceeded, "max-messages")
}

func TestDefaultQuotasApplyToNewVirtualHosts(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.apply(&command.PutQuota{Name: command.QuotaBytes, Value: 100}, &command.PutVHost{Name: "new"},
		&command.PutQuota{Name: command.QuotaBytes, Value: 200})
	for vhost, want := range map[string]int64{"/": command.NoLimit, "new": 100} {
		if quota, _ := d.state.Quota(vhost); quota.Limits.Bytes != want {
			t.Errorf("virtual host %s has the quota %d, want %d", vhost, quota.Limits.Bytes, want)
		}
	}
}

func TestPutQuotaRefusals(t *testing.T) {
	d := newLevel4Driver(t)
	d.expectCode(&command.PutQuota{VHost: "/", Name: command.QuotaBytes}, NotYet, "version 0.5.0")
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	d.expectCode(&command.PutQuota{VHost: "/", Name: "max-byte"}, PreconditionFailed, "the quotas are max-bytes")
	d.expectCode(&command.PutQuota{VHost: "nowhere", Name: command.QuotaBytes}, NotFound, "nowhere")
}

func TestRestoreChecksTheVirtualHostOfAnOrphan(t *testing.T) {
	d := newTxDriver(t, feature.Level5, nil)
	v := d.state.vhosts["/"]
	gen := v.queues["q"].newest()
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	valid := orphanVHost{gen.serial, "/"}
	for name, c := range map[string]struct {
		orphans []orphanVHost
		want    error
	}{
		"valid":                {[]orphanVHost{valid}, nil},
		"listed twice":         {[]orphanVHost{valid, valid}, record.ErrReference},
		"unknown generation":   {[]orphanVHost{{gen.serial + 1000, "/"}}, record.ErrReference},
		"unknown virtual host": {[]orphanVHost{{gen.serial, "nowhere"}}, record.ErrReference},
	} {
		gen.countFor(nil) // as a restore reads it
		r := restorer{s: d.state, vhosts: d.state.vhosts, orphanVHosts: c.orphans}
		r.linkOrphanVHosts()
		if !errors.Is(r.Err, c.want) {
			t.Errorf("%s: the error is %v, want %v", name, r.Err, c.want)
		}
	}
}

package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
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

func TestNewHeadersCannotOutgrowTheQuota(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", deadLettersTo("dead", "x-message-ttl", int32(100)))
	d.declare("dead", nil)
	d.declare("other", nil)
	d.publishMany("q", 60_000)
	quota := d.usage().Bytes
	d.setQuota(command.QuotaBytes, quota)
	d.advance(100)
	if excess := d.usage().Bytes - quota; excess < headerAllowanceBytesMin-1000 || excess > headerAllowanceBytesMin {
		t.Errorf("dead letters took the usage %d bytes above the quota, want just under %d", excess, headerAllowanceBytesMin)
	}
	for range 10 {
		d.moveFirst("dead", command.WayTo, "other")
	}
	if excess := d.usage().Bytes - quota; excess > headerAllowanceBytesMin {
		t.Errorf("moves took the usage %d bytes above the quota, want at most %d", excess, headerAllowanceBytesMin)
	}
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "dead"})
	d.advance(postponedRetryMillis)
	d.wantPostponed("q", 0)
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

package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

const dayMillis = 24 * 3600 * 1000

// jobDriver reads the job records of the virtual host "/". It restores a replica after every entry.
type jobDriver struct {
	*leaseDriver
	segments *streamDriver
}

// newJobDriver returns a driver that keeps jobs for a day, and has a queue "q" with the arguments.
func newJobDriver(t *testing.T, arguments content.Table) *jobDriver {
	return newJobDriverAt(t, feature.Level5, arguments)
}

func newJobDriverAt(t *testing.T, level uint32, arguments content.Table) *jobDriver {
	d := newJobDriverWithoutRecords(t, level)
	d.keep(command.JobKeeping{ForMillis: dayMillis})
	d.declare("q", arguments)
	return d
}

func newJobDriverWithoutRecords(t *testing.T, level uint32) *jobDriver {
	d := &jobDriver{leaseDriver: &leaseDriver{newReplicatedDriver(t, level), map[string]Lease{}}}
	d.segments = &streamDriver{files: map[stream.SegmentID][]byte{}, views: map[uint64]stream.View{}}
	d.state.options.Streams, d.state.streams.writer.Sink = d.segments, d.segments
	return d
}

func (d *jobDriver) keep(k command.JobKeeping) { d.apply(&command.KeepJobs{VHost: "/", JobKeeping: k}) }

func jobFor(queue, id string) *command.Publish {
	p := content.Properties{Has: content.HasMessageID | content.HasType, MessageID: id, Type: "email"}
	return &command.Publish{Ref: driverChannel, RoutingKey: []byte(queue), Properties: p.Append(nil), Body: []byte(id)}
}

func getFrom(queue string) *command.Get { return &command.Get{Ref: driverChannel, Queue: queue} }

func ackAll() *command.Ack { return &command.Ack{Ref: driverChannel, Multiple: true} }

func nackAll(requeue bool) *command.Nack {
	return &command.Nack{Ref: driverChannel, Multiple: true, Requeue: requeue}
}

// run publishes a job and acknowledges it.
func (d *jobDriver) run(queue, id string) { d.apply(jobFor(queue, id), getFrom(queue), ackAll()) }

func (d *jobDriver) records() JobRecordsView {
	view, _ := d.state.JobRecords("/")
	return view
}

func (d *jobDriver) events() (events []job.Event) {
	d.t.Helper()
	v := d.segments.views[d.records().Stream.Serial]
	for s := range v.Segments() {
		b := d.segments.files[s.SegmentID][len(stream.SegmentHead):s.RecordsEnd]
		for ; len(b) > 0; b = b[stream.RecordBytes(b):] {
			r, parseErr := stream.ParseRecord(b[:stream.RecordBytes(b)])
			var e job.Event
			if err := cmp.Or(parseErr, e.Decode(r.Body)); err != nil {
				d.t.Fatal(err)
			}
			events = append(events, e)
		}
	}
	return events
}

// wantEvents compares the events with short descriptions.
func (d *jobDriver) wantEvents(want ...string) {
	d.t.Helper()
	var got []string
	for _, e := range d.events() {
		text := fmt.Sprintf("%s %s %s %s %s", e.Queue, e.MessageID, cmp.Or(e.Outcome.String(), "report"), e.Reason, e.To)
		if e.Kind == job.KindBulk {
			text += fmt.Sprint(" ", e.Count)
		}
		if e.Flags.Has(job.Failed) {
			text += " failed"
		}
		if len(e.Text) > 0 {
			text += ": " + string(e.Text)
		}
		got = append(got, strings.ReplaceAll(strings.Join(strings.Fields(text), " "), " :", ":"))
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("events = %q, want %q", got, want)
	}
}

func TestEveryWayOutIsRecorded(t *testing.T) {
	move := func(way command.Way, to string) func(*jobDriver) {
		return func(d *jobDriver) { d.moveFirst("q", way, to) }
	}
	do := func(commands ...command.Command) func(*jobDriver) {
		return func(d *jobDriver) { d.apply(commands...) }
	}
	wait := func(d *jobDriver) { d.advance(2000) }
	for _, c := range []struct {
		name      string
		arguments content.Table
		act       func(*jobDriver)
		want      []string
	}{
		{"ack", nil, do(getFrom("q"), ackAll()), []string{"q a acked"}},
		{"get without ack", nil, do(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true}), []string{"q a auto_acked"}},
		{
			"consumer without ack", nil,
			do(&command.Consume{Ref: driverChannel, Queue: "q", Tag: "c", NoAck: true, GrantMessages: 9, GrantBytes: 999}),
			[]string{"q a auto_acked"},
		},
		{
			"transaction", nil, do(getFrom("q"), &command.Tx{Ref: driverChannel, Commands: ackAll().Append(nil)}),
			[]string{"q a acked"},
		},
		{"retry", nil, do(getFrom("q"), nackAll(true), getFrom("q"), ackAll()), []string{"q a requeued failed", "q a acked"}},
		{"reject", nil, do(getFrom("q"), nackAll(false)), []string{"q a rejected failed", "q a dropped rejected"}},
		{
			"dead letter", deadLettersTo("other"), do(getFrom("q"), nackAll(false)),
			[]string{"q a rejected failed", "q a dead_lettered rejected other"},
		},
		{
			"delivery limit", table("x-delivery-limit", int32(0)), do(getFrom("q"), nackAll(true)),
			[]string{"q a requeued failed", "q a dead_lettered delivery_limit triagemq.dead"},
		},
		{
			"lost worker", nil, do(getFrom("q"), &command.CloseSession{Ref: driverSession}),
			[]string{"q a worker_lost failed"},
		},
		{"closed channel", nil, do(getFrom("q"), &command.CloseChannel{Ref: driverChannel}), []string{"q a returned"}},
		{
			"timeout", table("x-consumer-timeout", int32(1000)), func(d *jobDriver) { d.apply(getFrom("q")); wait(d) },
			[]string{"q a timed_out failed"},
		},
		{"expiry", table("x-message-ttl", int32(1000)), wait, []string{"q a dropped expired"}},
		{"expiry to a queue", deadLettersTo("other", "x-message-ttl", int32(1000)), wait, []string{"q a dead_lettered expired other"}},
		{"length limit", table("x-max-length", int32(1)), do(jobFor("q", "b")), []string{"q a dropped maxlen"}},
		{"move", nil, move(command.WayTo, "other"), []string{"q a moved other"}},
		{
			"cancellation", nil,
			func(d *jobDriver) {
				d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
				d.cancelJob("a", cancelRemoved)
			},
			[]string{"q a canceled"},
		},
		{
			"replacement", nil,
			func(d *jobDriver) {
				d.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
				d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", Definition: table("debounce", int32(1000)).Append(nil)})
				for _, id := range []string{"b", "c"} {
					p := content.Properties{Has: content.HasMessageID | content.HasHeaders, MessageID: id, Headers: table(content.HeaderDebounceID, "d")}
					d.apply(&command.Publish{Ref: driverChannel, RoutingKey: []byte("q"), Properties: p.Append(nil)})
				}
			},
			[]string{"q b replaced: c"},
		},
		{"permanent deletion", nil, move(command.WayGone, ""), []string{"q a deleted"}},
		{
			"deletion and the end of its undo", nil,
			func(d *jobDriver) { d.moveFirst("q", command.WayTrash, ""); d.advance(undoMillis) },
			[]string{"q a deleted triagemq.deleted"},
		},
		{
			"edit", nil,
			func(d *jobDriver) {
				id := d.messages("q")[0].ID
				d.apply(&command.ReplayEdited{
					Ref: driverChannel, Queue: "q", To: "other", Name: "e", Index: id.Index, Ordinal: id.Ordinal, Properties: []byte{0, 0},
				})
			},
			[]string{"q a edited other"},
		},
		{"purge", nil, do(jobFor("q", "b"), &command.PurgeQueue{Ref: driverChannel, Name: "q"}), []string{"q purged 2"}},
		{
			"queue deletion with an unacked job", nil,
			do(jobFor("q", "b"), getFrom("q"), &command.DeleteQueue{Ref: driverChannel, Name: "q"}, ackAll()),
			[]string{"q queue_deleted queue_deleted 2"},
		},
		{"queue expiry", table("x-expires", int32(1000)), wait, []string{"q queue_deleted queue_expired 1"}},
		{
			"SQS", nil,
			func(d *jobDriver) {
				d.receive(1, "a")
				d.advance(30_000)
				d.receive(1, "a")
				d.settle(d.handle("a"), LeaseDone)
			},
			[]string{"q a not_deleted failed", "q a acked"},
		},
		{
			"due message without a route", nil, func(d *jobDriver) { d.delayOne(); wait(d) },
			[]string{"amq.delayed:later dropped delayed_unroutable"},
		},
		{
			"deletion from a delayed exchange", nil,
			func(d *jobDriver) { d.delayOne(); d.moveFirst(DelayedPrefix+"later", command.WayGone, "") },
			[]string{"amq.delayed:later deleted"},
		},
		{"purge of an empty queue", nil, do(&command.PurgeQueue{Ref: driverChannel, Name: "other"}), nil},
		{
			"deletion of a delayed exchange", nil,
			func(d *jobDriver) { d.delayOne(); d.apply(&command.DeleteExchange{Ref: driverChannel, Name: "later"}) },
			[]string{"amq.delayed:later queue_deleted exchange_deleted 1"},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newJobDriver(t, c.arguments)
			d.declare("other", nil)
			d.apply(jobFor("q", "a"))
			c.act(d)
			d.wantEvents(c.want...)
		})
	}
}

func TestEventDescribesTheJob(t *testing.T) {
	d := newJobDriver(t, table("x-key-from", "header:tenant"))
	d.keep(command.JobKeeping{ForMillis: dayMillis, Bodies: true})
	worker := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	p := content.Properties{
		Has: content.HasHeaders | content.HasCorrelationID, CorrelationID: "t1",
		Headers: table("tenant", "acme", "task", "mail.send", "id", "t1"),
	}
	d.apply(&command.Publish{Ref: driverChannel, RoutingKey: []byte("q"), Properties: p.Append(nil), Body: []byte("body")})
	place := d.messages("q")[0].ID
	d.advance(5000)
	d.apply(&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", User: "ada", Name: "10.0.0.7:4000 -> 10.0.0.1:5672"},
		&command.OpenChannel{Ref: worker}, &command.Get{Ref: worker, Queue: "q"})
	d.advance(250)
	d.apply(&command.Ack{Ref: worker, Tag: 1})

	e := d.events()[0]
	for _, field := range []struct {
		name      string
		got, want any
	}{
		{"place", e.Place(), place}, {"task ID", string(e.TaskID), "t1"}, {"correlation ID", string(e.CorrelationID), "t1"},
		{"type", string(e.Type), "mail.send"}, {"key", string(e.Key), "acme"},
		{"user", string(e.User), "ada"}, {"worker", string(e.Worker), "10.0.0.7:4000"},
		{"age", e.AgeMillis, uint64(5250)}, {"run time", e.RunMillis, uint64(250)}, {"attempt", e.Attempt, uint64(1)},
		{"time to keep", e.KeepSeconds, uint64(dayMillis / 1000)},
		{"body", string(e.Body), "body"}, {"properties", string(e.Properties), string(p.Append(nil))},
	} {
		if field.got != field.want {
			t.Errorf("%s = %v, want %v", field.name, field.got, field.want)
		}
	}
}

// Version 0.4 may already have returned the ID of an older message, which has no time in its hash.
func TestSQSIDSurvivesTheUpgradeToLevel5(t *testing.T) {
	d := &leaseDriver{newLevel4Driver(t), map[string]Lease{}}
	d.declare("q", nil)
	lease := d.leaseNew()
	want := string(job.SQSIDOf(lease.Origin, lease.SentMillis, false).AppendTo(nil))
	for _, level := range []uint32{feature.Level4, feature.Level5} {
		d.applyItems(command.AppendFeatureLevel(nil, level))
		if got := string(d.onlyMessage(t, "q").Identity().SQSID); got != want {
			t.Errorf("the SQS ID at level %d is %s, want %s", level, got, want)
		}
	}
}

func TestBodiesAreASeparateChoice(t *testing.T) {
	d := newJobDriver(t, nil)
	d.run("q", "without")
	d.keep(command.JobKeeping{ForMillis: dayMillis, Bodies: true})
	d.run("q", "with")
	large := jobFor("q", "large")
	large.Body = make([]byte, JobMessageBytesMax)
	d.apply(large, getFrom("q"), ackAll())
	d.apply(jobFor("q", "deleted"))
	d.moveFirst("q", command.WayGone, "")
	for i, want := range []job.Flags{0, job.HasMessage, job.MessageTooLarge, 0} {
		e := d.events()[i]
		if e.Flags != want || (len(e.Body) > 0) != (want == job.HasMessage) {
			t.Errorf("event of %s has the flags %b and %d bytes of body, want the flags %b", e.MessageID, e.Flags, len(e.Body), want)
		}
	}
}

func TestPolicyDecidesWhetherBodiesAreKept(t *testing.T) {
	for name, c := range map[string]struct {
		vhostKeeps bool
		policy     content.Table
		want       string
	}{
		"policy forbids them":         {true, table(arguments.PolicyKeepJobBodies, false), ""},
		"policy asks for them":        {false, table(arguments.PolicyKeepJobBodies, true), "a"},
		"policy sets only the period": {true, table(arguments.PolicyKeepJobsFor, int64(1000)), "a"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newJobDriver(t, nil)
			d.keep(command.JobKeeping{ForMillis: dayMillis, Bodies: c.vhostKeeps})
			d.expectCode(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^q$", Definition: c.policy.Append(nil)}, OK, "")
			d.run("q", "a")
			e := d.events()[0]
			if string(e.Body) != c.want {
				t.Errorf("the record has the body %q, want %q", e.Body, c.want)
			}
			if c.want == "" && len(e.Properties) > 0 {
				t.Errorf("the record has the properties %q, want none", e.Properties)
			}
		})
	}
}

func (d *jobDriver) keepByPolicy(pattern string, forMillis int64) {
	definition := table(arguments.PolicyKeepJobsFor, forMillis).Append(nil)
	d.apply(&command.PutPolicy{VHost: "/", Name: pattern, Pattern: pattern, Definition: definition})
}

func TestPolicyOverridesTheVirtualHost(t *testing.T) {
	d := newJobDriver(t, nil)
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "replies", Exclusive: true},
		&command.DeclareQueue{Ref: driverChannel, Name: "events", AutoDelete: true})
	d.run("replies", "exclusive")
	d.run("events", "auto-delete")
	d.keepByPolicy("^q", 0)
	d.run("q", "off")
	d.keep(command.JobKeeping{})
	d.keepByPolicy("^events", 1000)
	d.run("events", "on")
	d.wantEvents("events on acked")
}

func TestSettingsWithoutAPeriodAreInSnapshots(t *testing.T) {
	d := newLevel5Driver(t)
	want := command.JobKeeping{Bytes: JobRecordBytesMin, Bodies: true}
	d.apply(&command.KeepJobs{VHost: "/", JobKeeping: want})
	restoreDriver(t, d)
	if view, _ := d.state.JobRecords("/"); view.JobKeeping != want {
		t.Errorf("the restored settings are %+v, want %+v", view.JobKeeping, want)
	}
}

func TestRecordsOutliveTheirSettingUntilTheyAreOld(t *testing.T) {
	d := newJobDriver(t, nil)
	d.run("q", "a")
	d.keep(command.JobKeeping{})
	d.run("q", "b")
	d.advance(dayMillis - 1)
	d.wantEvents("q a acked")
	d.advance(1)
	d.wantEvents()
	if view := d.records(); view.SinceMillis() != 0 {
		t.Errorf("the oldest record is from %d, want 0 for none", view.SinceMillis())
	}
}

func TestRecordsAreDeletedOnRequestAndWithTheirVirtualHost(t *testing.T) {
	d := newJobDriver(t, nil)
	d.run("q", "a")
	d.apply(&command.ForgetJobs{VHost: "/"})
	d.run("q", "b")
	d.wantEvents("q b acked")
	d.apply(jobFor("q", "c"), &command.DeleteVHost{Name: "/"})
	if len(d.segments.views) > 0 || len(d.state.Streams()) > 0 {
		t.Errorf("streams = %v, want none", d.segments.views)
	}
}

func TestClientsCannotReachTheRecords(t *testing.T) {
	d := newJobDriver(t, nil)
	d.run("q", "a")
	d.apply(jobFor(JobStream, "forged"), &command.DeleteQueue{Ref: driverChannel, Name: JobStream})
	d.wantEvents("q a acked")
	d.expectCode(consumeAll(JobStream), NotFound, "no queue")
}

// runLarge runs jobs whose records have about 10 KB each.
func (d *jobDriver) runLarge(jobs int) {
	for range jobs / 10 {
		var commands []command.Command
		for range 10 {
			p := jobFor("q", "large")
			p.Body = make([]byte, 10_000)
			commands = append(commands, p, getFrom("q"), ackAll())
		}
		d.apply(commands...)
	}
}

func TestOldestRecordsGoAtTheSizeLimit(t *testing.T) {
	d := newJobDriver(t, nil)
	d.keep(command.JobKeeping{ForMillis: dayMillis, Bytes: JobRecordBytesMin, Bodies: true})
	d.runLarge(50)
	if d.records().Shortened {
		t.Error("the records count as shortened below their limit")
	}
	d.runLarge(150)
	view := d.records()
	if view.Stream.Bytes > JobRecordBytesMin || view.Stream.Next != 200 || view.Skipped != 0 || !view.Shortened {
		t.Errorf("records = %+v, want the newest of 200 within the limit", view)
	}
}

func TestRecordsMakeRoomForMessagesUnderAQuota(t *testing.T) {
	const quota = 1 << 20
	d := newJobDriver(t, nil)
	d.keep(command.JobKeeping{ForMillis: dayMillis, Bodies: true})
	d.setQuota(command.QuotaBytes, quota)
	d.runLarge(100)
	view, _ := d.state.Quota("/")
	if view.JobRecordBytes < quota/4 || view.JobRecordBytes > quota/2 {
		t.Fatalf("the records have %d bytes, want up to half of the quota", view.JobRecordBytes)
	}
	p := jobFor("q", "backlog")
	p.Body = make([]byte, quota*9/10)
	if code := d.publishCode(p); code != OK {
		t.Fatalf("a publish that fits the quota got the code %d", code)
	}
	view, _ = d.state.Quota("/")
	if total := view.Used.Bytes + view.JobRecordBytes; total > quota || view.JobRecordBytes == 0 {
		t.Errorf("usage = %+v, want some records, within the quota", view)
	}
}

func TestRecordsAreSkippedWithoutDiskSpace(t *testing.T) {
	d := newJobDriver(t, nil)
	d.setResources(command.Resources{DiskAlarm: true})
	d.run("q", "a")
	d.setResources(command.Resources{})
	d.run("q", "b")
	d.wantEvents("q b acked")
	d.requireCounts("q", 0, 0)
	if view := d.records(); view.Skipped != 1 || view.SkippedMillis != d.nowMillis {
		t.Errorf("records = %+v, want one skipped event", view)
	}
}

// Only a record makes a large message expensive to requeue. Without records, the entry's budget
// covers both messages, so they fill the queue before the publish arrives.
func TestTransactionForeseesNoCostOfRecordsThatAreOff(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", table(argMaxLength, int32(2), argOverflow, "reject-publish"))
	large := publishTo("q", 0, strings.Repeat("x", 20*kernel.ContentBytesPerUnit))
	d.apply(large, large, getFrom("q"), getFrom("q"))
	d.state.limits.bulkBudget = 10
	tx := &command.Tx{Ref: driverChannel, Commands: jobFor("q", "new").Append(nackAll(true).Append(nil))}
	d.expectCode(tx, PreconditionFailed, lengthLimitReason(d.state.vhosts["/"].queues["q"]))
}

// A record needs the content of its message, which may be corrupt during a recovery.
func TestRecoveryWritesNoRecords(t *testing.T) {
	diverged := func(c command.Command) func(*driver) {
		return func(d *driver) {
			d.state.Diverge()
			d.apply(c)
		}
	}
	for name, act := range map[string]func(*driver){
		"ack":     diverged(ackAll()),
		"requeue": diverged(nackAll(true)),
		"purge":   diverged(&command.PurgeQueue{Ref: driverChannel, Name: "q"}),
		"removal of a damaged message": func(d *driver) {
			d.state.DropDamaged([]byte("damaged"), func(LostMessage, []byte) {})
			d.wantBodies("q", "running")
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newLevel5Driver(t)
			d.declare("q", nil)
			d.apply(keepFor(dayMillis), jobFor("q", "running"), jobFor("q", "damaged"), getFrom("q"))
			act(d)
			if streams := d.state.JobStreams(); len(streams) > 0 {
				t.Errorf("JobStreams() = %+v, want none", streams)
			}
		})
	}
}

func TestKeepJobsRefusesBadSettings(t *testing.T) {
	d := newJobDriver(t, nil)
	d.expectCode(&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{ForMillis: -1}}, PreconditionFailed, "negative")
	d.expectCode(&command.KeepJobs{VHost: "/", JobKeeping: command.JobKeeping{Bytes: 5}}, PreconditionFailed, "1 MiB")
	d.expectCode(&command.KeepJobs{VHost: "nowhere"}, NotFound, "nowhere")
	d.expectCode(&command.ForgetJobs{VHost: "nowhere"}, NotFound, "nowhere")
	newLevel4Driver(t).expectCode(&command.KeepJobs{VHost: "/"}, NotYet, "version 0.5.0")
}

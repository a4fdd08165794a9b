package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attachment"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/store"
)

func checkpointOn(tag uint64, value string) *command.LongReport {
	extras := command.ReportExtras{HasCheckpoint: true, Checkpoint: value}
	return &command.LongReport{ExtendedReport: *progressOn(tag, ""), ReportExtras: extras}
}

func (d *jobDriver) checkpointOnLease(h command.Handle, value string, want Code) {
	d.t.Helper()
	c := &command.LongReportRequest{ReportExtras: command.ReportExtras{HasCheckpoint: true, Checkpoint: value}}
	c.Ref, c.Handle, c.Queue, c.Running = driverSession, h, "q", true
	d.request(c, want)
}

// newCheckpointDriver returns a driver whose job "a" runs in "q" with the checkpoint "step 1".
func newCheckpointDriver(t *testing.T, arguments content.Table) *jobDriver {
	d := newJobDriverAt(t, feature.Checkpoints, arguments)
	d.keep(command.JobKeeping{})
	d.declare("other", nil)
	d.apply(jobFor("q", "a"), getFrom("q"))
	d.wantCheckpoint("")
	d.wantAnswer(checkpointOn(1, "step 1"), OK, "")
	return d
}

// wantCheckpoint checks the checkpoint of the delivery that the last entry has made.
func (d *driver) wantCheckpoint(want string) {
	d.t.Helper()
	i := slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == Delivered || e.Kind == Leased })
	if i < 0 {
		d.t.Fatalf("effects = %+v, want a delivery", d.effects)
	}
	if got := d.effects[i].Checkpoint.Value; got != want {
		d.t.Fatalf("the delivery has the checkpoint %q, want %q", got, want)
	}
}

func (d *driver) wantCheckpointIn(queue, want string) {
	d.t.Helper()
	d.apply(getFrom(queue))
	d.wantCheckpoint(want)
}

func (d *driver) wantNoAttachments() {
	d.t.Helper()
	if objects := attachmentKind.objects(d.state, nil); len(objects) > 0 {
		d.t.Errorf("%d attachments are left", len(objects))
	}
	if hasAttachments(d.state) {
		d.t.Error("a message still refers to an attachment")
	}
}

func TestCheckpointFollowsItsJob(t *testing.T) {
	snooze := &command.ExtendedReport{Report: *reportOn(1, ""), ReportOptions: snoozeFor(500)}
	bury := func(d *jobDriver) { d.apply(reportOn(1, "boom"), nackAll(false)) }
	viaDelayedExchange := func(d *jobDriver) {
		arguments := table(argDelayedType, "fanout").Append(nil)
		d.apply(&command.DeclareExchange{Ref: driverChannel, Name: "later", Type: DelayedExchangeType, Arguments: arguments})
		d.apply(&command.Bind{Ref: driverChannel, Source: "later", Destination: "other"}, ackAll())
		d.apply(jobWithHeaders("q", "b", headerDelay, int32(500)), getFrom("q"), checkpointOn(2, "step 1"), nackAll(false))
		d.wantBodies("other", "")
	}
	for _, c := range []struct {
		name      string
		arguments content.Table
		act       func(*jobDriver)
		queue     string
	}{
		{"nack", nil, func(d *jobDriver) { d.apply(nackAll(true)) }, "q"},
		{"progress without a checkpoint", nil, func(d *jobDriver) { d.apply(progressOn(1, "half"), nackAll(true)) }, "q"},
		{"snooze", nil, func(d *jobDriver) { d.apply(snooze, nackAll(true)); d.advance(500) }, "q"},
		{"timeout", table(argConsumerTimeout, int32(1000)), func(d *jobDriver) {
			d.apply(jobFor("q", "b"), getFrom("q"))
			d.advance(900)
			d.apply(progressOn(2, ""))
			d.advance(100)
		}, "q"},
		{"lost connection", nil, func(d *jobDriver) {
			d.apply(&command.CloseSession{Ref: driverSession})
			d.apply(&command.OpenSession{Ref: driverSession, VHost: "/"}, &command.OpenChannel{Ref: driverChannel})
		}, "q"},
		{"dead letter", nil, bury, DeadQueue},
		{"delay queue", deadLettersTo("wait"), func(d *jobDriver) {
			d.declare("wait", deadLettersTo("q", "x-message-ttl", int32(500)))
			d.apply(nackAll(false))
			d.advance(500)
		}, "q"},
		{"delayed exchange", table("x-dead-letter-exchange", "later"), func(d *jobDriver) {
			viaDelayedExchange(d)
			d.advance(500)
		}, "other"},
		{"run now", table("x-dead-letter-exchange", "later"), func(d *jobDriver) {
			viaDelayedExchange(d)
			d.moveFirst(delayedSource, command.WayNow, "")
		}, "other"},
		{"postponed dead letter", table("x-dead-letter-exchange", "amq.fanout"), func(d *jobDriver) {
			d.declare("history", streamTable())
			d.bindToFanout("history", "other")
			d.setResources(command.Resources{DiskAlarm: true})
			bury(d)
			d.wantPostponed("q", 1)
			d.endAlarm()
		}, "other"},
		{"replay", nil, func(d *jobDriver) { bury(d); d.moveFirst(DeadQueue, command.WayHome, "") }, "q"},
		{"move", nil, func(d *jobDriver) { d.apply(nackAll(true)); d.moveFirst("q", command.WayTo, "other") }, "other"},
		{"undone deletion", nil, func(d *jobDriver) {
			d.apply(nackAll(true))
			d.moveFirst("q", command.WayTrash, "")
			d.moveFirst(DeletedQueue, command.WayBack, "")
		}, "q"},
		{"undone edit", nil, func(d *jobDriver) {
			d.editOnlyJob()
			d.moveFirst(DeletedQueue, command.WayBack, "")
		}, "q"},
	} {
		t.Run(c.name, func(t *testing.T) {
			d := newCheckpointDriver(t, c.arguments)
			c.act(d)
			d.wantCheckpointIn(c.queue, "step 1")
			d.apply(ackAll())
			d.wantNoAttachments()
		})
	}
}

// editOnlyJob requeues the running job of "q", and edits it.
func (d *jobDriver) editOnlyJob() {
	d.apply(nackAll(true))
	m := d.messages("q")[0]
	d.apply(&command.ReplayEdited{
		Ref: driverChannel, Queue: "q", To: "q", Index: m.ID.Index, Ordinal: m.ID.Ordinal, Name: "m",
		Properties: m.Properties, Body: []byte("edited"),
	})
	d.wantBodies("q", "edited")
}

func TestEditedJobStartsWithoutACheckpoint(t *testing.T) {
	d := newCheckpointDriver(t, nil)
	d.editOnlyJob()
	d.wantCheckpointIn("q", "")
}

func TestCheckpointEndsWithItsJob(t *testing.T) {
	for name, end := range map[string]func(*jobDriver){
		"ack":          func(d *jobDriver) { d.apply(ackAll()) },
		"reject":       func(d *jobDriver) { d.apply(nackAll(false)) },
		"empty value":  func(d *jobDriver) { d.wantAnswer(checkpointOn(1, ""), OK, "") },
		"purge":        func(d *jobDriver) { d.apply(nackAll(true), &command.PurgeQueue{Ref: driverChannel, Name: "q"}) },
		"expiry":       func(d *jobDriver) { d.apply(nackAll(true)); d.advance(60_000) },
		"cancellation": func(d *jobDriver) { d.apply(nackAll(true)); d.cancelJob("a", cancelRemoved) },
		"deleted queue": func(d *jobDriver) {
			d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
			d.apply(nackAll(true))
		},
		"deleted vhost": func(d *jobDriver) { d.apply(&command.DeleteVHost{Name: "/"}) },
	} {
		t.Run(name, func(t *testing.T) {
			d := newCheckpointDriver(t, table("x-message-ttl", int32(60_000)))
			end(d)
			d.wantNoAttachments()
		})
	}
}

// A large backlog outlives its virtual host by a few log entries.
func TestCheckpointsEndWithTheirVirtualHostBeforeTheirJobs(t *testing.T) {
	d := newDriverAt(t, feature.Checkpoints)
	d.declare("q", nil)
	for tag := range uint64(10) {
		d.apply(jobFor("q", "a"), getFrom("q"), checkpointOn(tag+1, "step 1"))
	}
	d.apply(nackAll(true))
	d.state.limits.bulkBudget = 2
	d.apply(&command.DeleteVHost{Name: "/"})
	if !hasAttachments(d.state) {
		t.Fatal("all jobs were removed at once")
	}
	restoreDriver(t, d)
	d.tickAll()
	d.wantNoAttachments()
}

func TestCopiesOfADeadLetterHaveTheirOwnCheckpoints(t *testing.T) {
	d := newCheckpointDriver(t, table("x-dead-letter-exchange", "amq.fanout"))
	d.bindToFanout("q", "other")
	d.apply(nackAll(false))
	d.wantCheckpointIn("q", "step 1")
	d.apply(checkpointOn(2, "step 2"), nackAll(true))
	d.wantCheckpointIn("other", "step 1")
	d.apply(consumeOnly("c", 1))
	d.wantCheckpoint("step 2")
}

func TestCheckpointKeepsTheProgressAndItsType(t *testing.T) {
	d := newCheckpointDriver(t, nil)
	binary := checkpointOn(1, "\x00\xff")
	binary.IsBinary = true
	d.apply(progressOn(1, "half"), binary)
	m := d.messages("q")[0]
	if got := m.Running().Progress; got != "half" {
		t.Errorf("the progress is %q, want that of the earlier report", got)
	}
	if got := m.Checkpoint(); got != (JobCheckpoint{Value: "\x00\xff", Binary: true}) {
		t.Errorf("the checkpoint is %+v, want two bytes", got)
	}
}

func TestRefusedCheckpointChangesNothing(t *testing.T) {
	d := newCheckpointDriver(t, nil)
	d.apply(nackAll(true), getFrom("q"))
	d.wantAnswer(checkpointOn(1, "of an ended attempt"), NotFound, "no unacked delivery")
	final := checkpointOn(2, "of a final report")
	final.Running = false
	d.wantAnswer(final, PreconditionFailed, "only in a progress report")
	byID := checkpointOn(2, "by ID")
	byID.Queue, byID.JobID = "q", "a"
	d.wantAnswer(byID, PreconditionFailed, "not by an ID")
	d.cancelJob("a", cancelMarked)
	d.wantAnswer(checkpointOn(2, "of a canceled job"), Conflict, TextJobCanceled)
	if got := d.messages("q")[0].Checkpoint().Value; got != "step 1" {
		t.Errorf("the checkpoint is %q, want the first one", got)
	}
}

func TestCheckpointOfALease(t *testing.T) {
	d := newJobDriverAt(t, feature.Checkpoints, nil)
	d.create("dlq", nil)
	redrive := table(AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "2").Append(nil)
	d.request(&command.SetAttributes{Ref: driverSession, Name: "q", Attributes: redrive}, OK)
	d.apply(jobFor("q", "a"))
	d.receive(1, "a")
	first := d.handle("a")
	d.checkpointOnLease(first, "step 1", OK)
	d.advance(30_000)
	d.checkpointOnLease(first, "after the lease", NotFound)
	d.receive(1, "a")
	d.wantCheckpoint("step 1")
	d.checkpointOnLease(d.handle("a"), "step 2", OK)
	d.checkpointOnLease(first, "during the next lease", NotFound)
	d.advance(30_000)
	d.receive(1, "")
	d.wantCheckpointIn("dlq", "step 2")
}

func TestCheckpointSurvivesARestoredBackup(t *testing.T) {
	d := newCheckpointDriver(t, nil)
	restored := &driver{t: t, state: refound(t, snapshotBytes(t, d.state), d.state.applied+1)}
	if got := restored.messages("q")[0].Checkpoint().Value; got != "step 1" {
		t.Errorf("the restored job has the checkpoint %q, want that of the backup", got)
	}
}

func TestRefoundingDropsTheAttachmentsOfLostMessages(t *testing.T) {
	d := newDriverAt(t, feature.Checkpoints)
	d.declare("q", nil)
	d.apply(jobFor("q", "a"), getFrom("q"), checkpointOn(1, "step 1"), nackAll(true))
	messages := d.state.vhosts["/"].queues["q"].newest().messages
	e, _ := messages.Front()
	messages.SetNote(e, store.Checkpoint, 0) // as if a salvage had rebuilt the entry
	if err := d.state.Check(); err == nil || !strings.Contains(err.Error(), "attachment") {
		t.Errorf("Check() = %v, want an error about the attachment", err)
	}
	d.state.Refound(d.state.applied + 1)
	d.wantNoAttachments()
}

// checkpointedJob returns the commands that run a new job and give it a checkpoint.
func (n *tenantDriver) checkpointedJob(value string) []command.Command {
	n.applyItems(command.AppendFeatureLevel(nil, feature.Checkpoints))
	p := n.publish("")
	p.RoutingKey = []byte("q")
	report := checkpointOn(n.state.origins[driverOrigin.Node].channel(n.channel).lastTag+1, value)
	report.Ref = n.channel
	return listOf(p, &command.Get{Ref: n.channel, Queue: "q"}, report)
}

// fillWithCheckpoints stores the largest checkpoints until one is refused, and returns the reason.
func (n *tenantDriver) fillWithCheckpoints() (reason string) {
	for reason == "" {
		reason = n.try(n.checkpointedJob(longText[:command.CheckpointBytesMax])...)
	}
	return reason
}

func TestCheckpointsAreBoundedWithoutAQuota(t *testing.T) {
	d := newDriverAt(t, feature.Checkpoints)
	d.state.options.Check = false // It would pass all checkpoints after each entry.
	limit := checkpointLimit()
	for i, wantBytes := range []int{limit.VHost, limit.Cluster - limit.VHost, limit.Cluster / 20} {
		n := newTenant(d, fmt.Sprint("tenant", i), uint32(2+i))
		if reason := n.fillWithCheckpoints(); !strings.Contains(reason, "no room for the checkpoint") {
			t.Fatalf("the refusal is %q, want one by the fixed limit", reason)
		}
		if got := int(n.metadata()[kernel.Checkpoints]); got > wantBytes+8<<10 || got < wantBytes-8<<10 {
			t.Errorf("virtual host %d has %d bytes of checkpoints, want about %d", i, got, wantBytes)
		}
	}
}

func TestCheckpointThatAddsNothingFitsAFullQuota(t *testing.T) {
	n := newTenant(newDriverAt(t, feature.Checkpoints), "busy", 2)
	n.mustAccept(n.checkpointedJob("step 1")...)
	n.leaveRoom(0)
	n.fillWithCheckpoints()
	n.mustAccept(n.checkpointedJob(longText[:1000])...) // It takes some of the room that is left.
	report := checkpointOn(2, strings.Repeat("y", command.CheckpointBytesMax))
	report.Ref = n.channel
	n.mustAccept(report)
	report.Tag = 1
	n.mustRefuse(report)
	table := &n.state.vhosts["busy"].attachments[attachment.Checkpoint]
	if got := table.Get(table.Oldest()).Value; got != "step 1" {
		t.Errorf("the oldest checkpoint is %.20q, want the one whose replacement was refused", got)
	}
}

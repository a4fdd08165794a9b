package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
)

func reportOn(tag uint64, text string) *command.Report {
	return &command.Report{Ref: driverChannel, Tag: tag, Reported: command.Reported{Text: text}}
}

func failureOf(id, text string) *command.Report {
	reported := command.Reported{JobID: id, Queue: "q", Type: "email", Text: text, Failed: true}
	return &command.Report{Ref: driverChannel, Reported: reported}
}

func (d *jobDriver) wantFailureReason(queue, want string) {
	d.t.Helper()
	messages := d.messages(queue)
	if len(messages) != 1 {
		d.t.Fatalf("queue %s has %d messages, want 1", queue, len(messages))
	}
	if got := findText(headersOf(messages[0].Properties), headerFailureReason); got != want {
		d.t.Errorf("failure reason = %q, want %q", got, want)
	}
}

func (d *jobDriver) wantTypeCounts(attempts, failures uint64) {
	d.t.Helper()
	c := d.state.JobTypes("/", d.nowMillis)[0].Total
	if c.Attempts != attempts || c.Failures != failures {
		d.t.Errorf("counted %d attempts and %d failures, want %d and %d", c.Attempts, c.Failures, attempts, failures)
	}
}

func TestReportIsTheErrorOrTheResultOfItsOwnAttempt(t *testing.T) {
	d := newJobDriver(t, nil)
	d.apply(jobFor("q", "a"), getFrom("q"), reportOn(1, "first"), reportOn(1, "SMTP down"))
	d.apply(nackAll(true))
	if got := d.messages("q")[0].Failure; got != "SMTP down" {
		t.Errorf("the message shows the failure %q, want the report", got)
	}
	d.apply(getFrom("q"), nackAll(true), getFrom("q"), reportOn(3, "sent"))
	d.apply(ackAll())
	d.wantEvents("q a requeued failed: SMTP down", "q a requeued failed", "q a acked: sent")
	d.wantTypeCounts(3, 2)
}

func TestReportReachesTheDeadLetterWithoutRecords(t *testing.T) {
	reject := nackAll(false)
	for name, end := range map[string]command.Command{
		"reject":      reject,
		"transaction": &command.Tx{Ref: driverChannel, Commands: reject.Append(nil)},
	} {
		for _, report := range []*command.Report{reportOn(1, "no such user"), failureOf("a", "no such user")} {
			t.Run(name+"/"+report.JobID, func(t *testing.T) {
				d := newJobDriver(t, nil)
				d.keep(command.JobKeeping{})
				d.apply(jobFor("q", "a"), getFrom("q"), report)
				d.apply(end)
				d.wantFailureReason(DeadQueue, "no such user")
			})
		}
	}
}

// The reject creates DeadQueue only because of the report, and the publish needs that queue.
func TestTransactionForeseesTheEffectOfAReport(t *testing.T) {
	d := newJobDriver(t, nil)
	d.apply(jobFor("q", "a"), getFrom("q"), reportOn(1, "broken"))
	p := jobFor(DeadQueue, "b")
	p.Mandatory = true
	d.apply(&command.TryTx{Ref: driverChannel, Commands: p.Append(nackAll(false).Append(nil))})
	d.wantBodies(DeadQueue, "a b")
}

// Two running jobs have the same ID. Only the first takes the report, whose text routes it to the
// queue "broken". The publish therefore still fits into that queue.
func TestTransactionGivesAReportToOneJob(t *testing.T) {
	d := newJobDriver(t, table("x-dead-letter-exchange", "amq.headers"))
	d.declare("broken", table(argMaxLength, int32(2), argOverflow, "reject-publish"))
	match := table("x-match", "all-with-x", headerFailureReason, "broken").Append(nil)
	d.apply(&command.Bind{Ref: driverChannel, Source: "amq.headers", Destination: "broken", Arguments: match})
	d.apply(jobFor("q", "a"), jobFor("q", "a"), getFrom("q"), getFrom("q"), failureOf("a", "broken"), failureOf("other", "broken"))
	d.apply(&command.TryTx{Ref: driverChannel, Commands: jobFor("broken", "b").Append(nackAll(false).Append(nil))})
	d.wantBodies("broken", "a b")
}

func TestAcknowledgedFailureCountsOnce(t *testing.T) {
	t.Run("by tag", func(t *testing.T) {
		d := newJobDriver(t, nil)
		report := reportOn(1, "boom")
		report.Failed = true
		d.apply(jobFor("q", "a"), getFrom("q"), report, ackAll())
		d.wantEvents("q a acked failed: boom")
		d.wantTypeCounts(1, 1)
	})
	t.Run("by ID before the ack", func(t *testing.T) {
		d := newJobDriver(t, nil)
		d.apply(jobFor("q", "other"), jobFor("q", "a"), getFrom("q"), getFrom("q"), failureOf("a", "boom"))
		d.apply(ackAll())
		d.wantEvents("q a report failed: boom", "q other acked", "q a acked failed: boom")
		d.wantTypeCounts(2, 1)
		if !d.events()[2].Flags.Has(job.ReportedByID) {
			t.Error("the ack is not marked as having taken the report")
		}
	})
	t.Run("by ID after the ack", func(t *testing.T) {
		d := newJobDriver(t, nil)
		d.run("q", "a")
		d.apply(failureOf("a", "boom"))
		d.wantEvents("q a acked", "q a report failed: boom")
		d.wantTypeCounts(1, 1)
	})
}

func TestReportByIDIgnoresLaterDeliveries(t *testing.T) {
	d := newJobDriver(t, nil)
	d.apply(jobFor("q", "other"), getFrom("q"), failureOf("a", "boom"))
	d.apply(jobFor("q", "a"), getFrom("q"), ackAll())
	d.wantEvents("q a report failed: boom", "q other acked", "q a acked")
}

func TestLateDeleteIgnoresAReportFromBeforeItsDelivery(t *testing.T) {
	d := newJobDriver(t, nil)
	d.apply(jobFor("q", "other"), getFrom("q"), failureOf("a", "boom"), jobFor("q", "a"))
	d.receive(1, "a")
	d.advance(31_000)
	d.settle(d.handle("a"), LeaseDone)
	d.wantEvents("q a report failed: boom", "q a not_deleted failed", "q a acked")
	if got := d.events()[2].RunMillis; got != 31_000 {
		t.Errorf("the run time is %d ms, want the 31,000 since the receive", got)
	}
}

// Matching a report by ID means reading the message, which may be corrupt during a recovery.
func TestRecoveryMatchesNoReportByID(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	d.apply(jobFor("q", "a"), getFrom("q"), failureOf("a", "boom"))
	d.state.Diverge()
	d.apply(nackAll(true))
	if got := d.onlyMessage(t, "q").Failure; got != "" {
		t.Errorf("the message shows the failure %q, want none", got)
	}
}

// The work of an entry decides where it stops, so a released level must always charge the same.
func TestOtherReportsCostNothing(t *testing.T) {
	for name, c := range map[string]command.Command{
		"ack of another job":        &command.Ack{Ref: driverChannel, Tag: 2},
		"deletion of another queue": &command.DeleteQueue{Ref: driverChannel, Name: "other"},
	} {
		workWith := func(reports ...command.Command) int {
			d := newLevel5Driver(t)
			d.declare("q", nil)
			d.declare("other", nil)
			d.apply(jobFor("q", "a"), publishTo("q", 0, strings.Repeat("x", 10_000)), getFrom("q"), getFrom("q"))
			d.apply(reports...)
			return d.workOf(c)
		}
		if with, without := workWith(reportOn(1, "done")), workWith(); with != without {
			t.Errorf("%s: the work is %d with a waiting report, and %d without", name, with, without)
		}
	}
}

func (d *jobDriver) reportOnLease(h command.Handle, text string, want Code) {
	d.t.Helper()
	d.request(&command.ReportRequest{Ref: driverSession, Handle: h, Reported: command.Reported{Queue: "q", Text: text}}, want)
}

func TestReportOfAnSQSWorker(t *testing.T) {
	d := newJobDriver(t, nil)
	d.declare("dlq", nil)
	redrive := table(AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "2").Append(nil)
	d.request(&command.SetAttributes{Ref: driverSession, Name: "q", Attributes: redrive}, OK)
	d.apply(jobFor("q", "a"))
	d.receive(1, "a")
	first := d.handle("a")
	d.reportOnLease(first, "one", OK)
	d.advance(30_000)
	d.receive(1, "a")
	d.reportOnLease(first, "outdated", NotFound)
	d.advance(30_000)
	d.reportOnLease(d.handle("a"), "two", OK)
	d.receive(1, "")
	d.wantEvents("q a not_deleted failed: one", "q a not_deleted failed", "q a report: two", "q a dead_lettered delivery_limit dlq")
	d.wantFailureReason("dlq", "two")
	if id := d.events()[0].SQSID; len(id) != 36 {
		t.Errorf("SQS ID = %q, want a UUID", id)
	}
}

func TestRefusedReportIsReturnedAndKeepsTheChannel(t *testing.T) {
	d := newJobDriver(t, nil)
	d.apply(jobFor("q", "a"), getFrom("q"))
	wantRefusal := func(c *command.Report, want Code) {
		t.Helper()
		c.Mandatory, c.Confirm = true, 1
		d.apply(c)
		if d.count(Returned) != 1 || d.count(Published) != 1 || d.count(ChannelFailed) != 0 || d.effects[0].Code != want {
			t.Errorf("effects of %+v = %+v, want a return and a nack with the code %d", c, d.effects, want)
		}
	}
	wantRefusal(reportOn(2, "unknown tag"), NotFound)
	elsewhere := failureOf("a", "unknown queue")
	elsewhere.Queue = "nowhere"
	wantRefusal(elsewhere, NotFound)

	d.apply(&command.InitUsers{Name: "admin"}, &command.PutUser{Name: "web"},
		&command.PutPermission{VHost: "/", User: "web", Configure: ".*", Write: ".*", Read: "^other$"})
	web := failureOf("a", "forged")
	web.Ref = command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	d.apply(&command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "/", User: "web"}, &command.OpenChannel{Ref: web.Ref})
	wantRefusal(web, AccessRefused)
	if slices.ContainsFunc(d.events(), func(e job.Event) bool { return len(e.Text) > 0 }) {
		t.Error("a refused report was recorded")
	}
}

func TestReportNeedsARunningAttempt(t *testing.T) {
	t.Run("timed out", func(t *testing.T) {
		d := newJobDriver(t, table(argQueueType, queueTypeQuorum, "x-consumer-timeout", int32(1000)))
		d.apply(jobFor("q", "a"), consumeAll("q"))
		d.advance(1000)
		d.apply(getFrom("q"))
		report := reportOn(1, "too late")
		report.Mandatory = true
		d.expectCode(report, NotFound, "no unacked delivery")
		d.apply(ackAll())
		d.wantEvents("q a timed_out failed", "q a acked")
	})
	t.Run("queue deleted", func(t *testing.T) {
		d := newJobDriver(t, nil)
		d.apply(jobFor("q", "a"), getFrom("q"))
		d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
		report := reportOn(1, "too late")
		report.Mandatory = true
		d.expectCode(report, NotFound, "has been deleted")
	})
}

func TestWaitingReportsAreBounded(t *testing.T) {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, 5))
	d.declare("q", nil)
	d.apply(jobFor("q", "a"), getFrom("q"), reportOn(1, "kept"))
	text := string(make([]byte, command.ReportBytesMax))
	for i := range 3000 {
		d.apply(failureOf(fmt.Sprint(i), text))
	}
	table := &d.state.vhosts["/"].reports
	if table.byID.textBytes > reportListBytesMax || len(table.byMessage.reports) != 1 {
		t.Errorf("reports by ID take %d bytes, beside %d others", table.byID.textBytes, len(table.byMessage.reports))
	}
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	if len(table.byKey) != 0 {
		t.Errorf("%d reports have outlived their queue", len(table.byKey))
	}
	d.check()
}

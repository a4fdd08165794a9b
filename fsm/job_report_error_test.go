package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/attachment"
	"github.com/triagemq/triagemq/fsm/job"
)

const stackTrace = "Error: SMTP down\n    at send (mail.js:7)"

func longReportOn(tag uint64, text string) *command.LongReport {
	return &command.LongReport{ExtendedReport: command.ExtendedReport{Report: *reportOn(tag, text)}}
}

func (d *jobDriver) wantLastError(queue, want string) {
	d.t.Helper()
	if got := d.messages(queue)[0].LastError(); got != want {
		d.t.Errorf("the last error is %.80q, want %.80q", got, want)
	}
}

func TestErrorSummary(t *testing.T) {
	const frames = pythonTraceback + "\n  File \"a.py\", line 1, in <module>\n    run()\n"
	for text, want := range map[string]string{
		stackTrace:                         "Error: SMTP down",
		"\n\r\n  first\r\nsecond":          "first",
		"\n":                               "\n",
		strings.Repeat("x", 1024) + "\ny":  strings.Repeat("x", 1024),
		strings.Repeat("€", 400):           strings.Repeat("€", 340) + "…",
		frames + "KeyError: 'id'\nnote\n":  "KeyError: 'id'",
		frames + "…":                       pythonTraceback,
		"cannot send\n" + frames + "Error": "cannot send",

		frames + "KeyError\n\nDuring handling, another exception occurred:\n\n" + frames + "OSError: full\n": "OSError: full",
	} {
		if got := ErrorSummary(text); got != want {
			t.Errorf("ErrorSummary(%.80q) = %.80q, want %.80q", text, got, want)
		}
	}
}

func TestDeadLetterKeepsItsStackTrace(t *testing.T) {
	shortTraceback, longTraceback := pythonTraceback+"\n  run()\nKeyError", pythonTraceback+"\n  "+longText[:2000]+"\nKeyError"
	because := func(reason string) command.Command {
		return &command.NackBecause{Ref: driverChannel, Tag: 1, Reason: reason}
	}
	for name, c := range map[string]struct {
		report, end       command.Command
		reason, lastError string
	}{
		"reject":          {reportOn(1, stackTrace), nackAll(false), stackTrace, stackTrace},
		"by ID":           {failureOf("a", stackTrace), nackAll(false), stackTrace, stackTrace},
		"transaction":     {reportOn(1, stackTrace), &command.Tx{Ref: driverChannel, Commands: nackAll(false).Append(nil)}, stackTrace, stackTrace},
		"same reason":     {reportOn(1, stackTrace), because("Error: SMTP"), "Error: SMTP", stackTrace},
		"other reason":    {reportOn(1, stackTrace), because("panic"), "panic", ""},
		"long trace":      {longReportOn(1, "boom\n"+longText[:2000]), nackAll(false), "boom\n" + longText[:1016] + "…", "boom\n" + longText[:2000]},
		"short traceback": {reportOn(1, shortTraceback), nackAll(false), shortTraceback, shortTraceback},
		"long traceback":  {longReportOn(1, longTraceback), nackAll(false), "KeyError", longTraceback},
		"one short line":  {reportOn(1, "boom"), nackAll(false), "boom", ""},
		"one long line":   {longReportOn(1, longText[:1025]), nackAll(false), longText[:1021] + "…", longText[:1025]},
	} {
		t.Run(name, func(t *testing.T) {
			d := newJobDriverAt(t, feature.LongReports, nil)
			d.keep(command.JobKeeping{})
			d.apply(jobFor("q", "a"), getFrom("q"), c.report)
			d.apply(c.end)
			d.wantFailureReason(DeadQueue, c.reason)
			d.wantLastError(DeadQueue, c.lastError)
			d.apply(getFrom(DeadQueue), nackAll(true)) // Looking at a dead letter must not erase its error.
			d.wantLastError(DeadQueue, c.lastError)
			d.apply(getFrom(DeadQueue), ackAll())
			d.wantNoAttachments()
		})
	}
}

func TestReportWithSeveralLinesIsTheWholeReasonBeforeLongReports(t *testing.T) {
	d := newJobDriverAt(t, feature.Level6, nil)
	d.apply(jobFor("q", "a"), getFrom("q"), reportOn(1, stackTrace), nackAll(false))
	d.wantFailureReason(DeadQueue, stackTrace)
	d.wantNoAttachments()
}

func TestOnlyALaterErrorReplacesTheLastOne(t *testing.T) {
	d := newJobDriverAt(t, feature.LongReports, nil)
	d.apply(jobFor("q", "a"), getFrom("q"), reportOn(1, stackTrace), nackAll(true))
	if got := d.messages("q")[0].Failure; got != stackTrace {
		t.Errorf("the failure is %q, want the reported text", got)
	}
	snooze := &command.ExtendedReport{Report: *reportOn(2, "busy"), ReportOptions: snoozeFor(0)}
	d.apply(getFrom("q"), snooze, nackAll(true))
	d.wantLastError("q", stackTrace)
	d.apply(getFrom("q"), reportOn(3, "boom"), nackAll(true))
	d.wantNoAttachments()
	if got := string(d.events()[0].Text); got != stackTrace {
		t.Errorf("the first attempt has the error %q, want the whole text", got)
	}
}

func TestRedriveKeepsTheStackTrace(t *testing.T) {
	for _, isLate := range []bool{false, true} {
		d := newJobDriverAt(t, feature.LongReports, nil)
		d.create("dlq", nil)
		redrive := table(AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "1").Append(nil)
		d.request(&command.SetAttributes{Ref: driverSession, Name: "q", Attributes: redrive}, OK)
		d.apply(jobFor("q", "a"))
		d.receive(1, "a")
		if isLate {
			d.advance(30_000)
		}
		d.reportOnLease(d.handle("a"), stackTrace, OK)
		d.advance(30_000)
		d.receive(1, "")
		d.wantFailureReason("dlq", stackTrace)
		d.wantLastError("dlq", stackTrace)
	}
}

func TestLongResultIsRecordedWhole(t *testing.T) {
	text := "{\n" + longText[:command.LongReportBytesMax-2]
	for _, isCut := range []bool{false, true} {
		d := newJobDriverAt(t, feature.LongReports, nil)
		byTag, byID := longReportOn(1, text), longReportOn(0, text)
		byID.Queue, byID.JobID = "q", "a"
		byTag.IsCut, byID.IsCut = isCut, isCut
		d.apply(jobFor("q", "a"), getFrom("q"), byTag)
		d.apply(ackAll(), byID)
		events := d.events()
		if len(events) != 2 {
			t.Fatalf("there are %d events, want one for the ack and one for the late report", len(events))
		}
		for _, e := range events {
			if string(e.Text) != text {
				t.Errorf("an event of the kind %d has a text of %d bytes, want the whole result", e.Kind, len(e.Text))
			}
			if e.Flags.Has(job.TextCut) != isCut {
				t.Errorf("an event of the kind %d has the flags %b, but IsCut was %v", e.Kind, e.Flags, isCut)
			}
		}
	}
}

// sendLongReports starts jobs in a tenant's queue, and sends the longest report about each.
func (n *tenantDriver) sendLongReports(count int) {
	for range count {
		commands := n.checkpointedJob("")
		report := commands[2].(*command.LongReport)
		report.HasCheckpoint, report.Running, report.Text = false, false, longText[:command.LongReportBytesMax]
		n.mustAccept(commands...)
	}
}

func TestManyLongReportsWaitAtOnce(t *testing.T) {
	d := newDriverAt(t, feature.LongReports)
	d.state.options.Check = false // It would pass all reports after each entry.
	for i, want := range []int{2048, 2048, 128} {
		n := newTenant(d, fmt.Sprint("tenant", i), uint32(2+i))
		n.sendLongReports(want + 1)
		if got := len(d.state.vhosts[n.vhost].reports.byKey); got != want {
			t.Errorf("virtual host %d has %d waiting reports, want %d", i, got, want)
		}
	}
}

func TestNewErrorsDisplaceTheOldest(t *testing.T) {
	d := newDriverAt(t, feature.LongReports)
	d.state.options.Check = false // It would pass all errors after each entry.
	d.declare("q", nil)
	text := longText[:command.LongReportBytesMax]
	fitting := lastErrorLimit().VHost / attachment.Value{Value: text}.MemoryBytes()
	for tag := range uint64(fitting + 1) {
		d.apply(jobFor("q", "a"), getFrom("q"), longReportOn(tag+1, text), nackAll(false))
	}
	restoreDriver(t, d)
	for i, m := range d.messages(DeadQueue) {
		if kept := m.LastError() == text; kept != (i > 0) {
			t.Fatalf("dead letter %d has an error of %d bytes, want only the oldest to be displaced", i, len(m.LastError()))
		}
	}
	d.moveFirst(DeadQueue, command.WayHome, "")
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: DeadQueue})
	d.tickAll()
	d.wantNoAttachments()
}

func TestAnAttemptEarnsOneLongLateReport(t *testing.T) {
	d := newBusyJobDriver(t, feature.LongReports)
	d.run("q", "a")
	late := longReportOn(0, longText[:command.LongReportBytesMax])
	late.Queue, late.JobID = "q", "a"
	if got := d.recordedOf(3, late); got != 1 {
		t.Errorf("%d late reports were recorded, want 1", got)
	}
}

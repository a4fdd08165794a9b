package jobs

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
)

func TestSplitError(t *testing.T) {
	const python = "Traceback (most recent call last):\n  File \"a.py\"\nKeyError: 7"
	long := strings.Repeat("x", 2000)
	for _, c := range []struct{ text, summary, stackTrace string }{
		{"", "", ""},
		{"boom\n", "boom", ""},
		{"\nboom\r\n  at a\r\n  at b\r\n", "boom", "  at a\r\n  at b"},
		{python + "\n", "KeyError: 7", python},
		{long, long[:1021] + "…", long},
	} {
		if summary, stackTrace := SplitError(c.text); summary != c.summary || stackTrace != c.stackTrace {
			t.Errorf("SplitError(%.80q) = %.80q, %.80q, want %.80q, %.80q", c.text, summary, stackTrace, c.summary, c.stackTrace)
		}
	}
}

// longReport reports a failure of the delivery with a tag.
func longReport(tag uint64, text string) command.Command {
	report := command.Report{Ref: channel, Tag: tag, Reported: command.Reported{Text: text, Failed: true}}
	return &command.LongReport{ExtendedReport: command.ExtendedReport{Report: report}}
}

func TestADeadLetterHasItsStackTraceWithoutRecords(t *testing.T) {
	fill := strings.Repeat("x", command.LongReportBytesMax-len("boom\n…"))
	for stackTrace, wantCut := range map[string]bool{"  at a…": false, fill + "xxx": false, fill + "…": true} {
		r := newTracingReplica(t)
		r.each(&command.KeepJobs{VHost: "/"}, publishID("a"), get, longReport(1, "boom\n"+stackTrace), &command.Nack{Ref: channel, Tag: 1})
		result := r.find("a")
		wantJobs(t, result, "dlq dead 1 boom")
		j := result.Jobs[0]
		if j.StackTrace != stackTrace || j.ErrorCut != wantCut {
			t.Errorf("the stack trace is %.20q (cut: %t), want %.20q (cut: %t)", j.StackTrace, j.ErrorCut, stackTrace, wantCut)
		}
		if step := j.Timeline()[0]; step.Detail != "boom" || step.StackTrace != stackTrace || step.Cut != wantCut {
			t.Errorf("the first step has %.20q and %.20q (cut: %t)", step.Detail, step.StackTrace, step.Cut)
		}
	}
}

func TestASearchKeepsOnlyTheNewestLongTexts(t *testing.T) {
	const attempts, jobCount = 2 * longTextsBytesMax / command.LongReportBytesMax / 4, 4
	text := "boom\n" + strings.Repeat("x", command.LongReportBytesMax-len("boom\n"))
	r := newTracingReplica(t)
	tag := uint64(0)
	for i := range jobCount {
		r.apply(publishOrder(jobID(i)))
		for range attempts - 1 {
			tag++
			r.each(get, longReport(tag, text), &command.Nack{Ref: channel, Tag: tag, Requeue: true})
		}
		tag++
		r.each(get, longReport(tag, text), ack)
	}
	result := r.find("order")
	wantJobs(t, result, "q failed 32 boom", "q failed 32 boom", "q failed 32 boom", "q failed 32 boom")
	for i, j := range result.Jobs {
		want, wantCut := text, i < jobCount/2
		if wantCut {
			want = "boom"
		}
		for _, a := range j.Attempts {
			if a.Text != want || a.TextCut != wantCut {
				t.Fatalf("attempt %d of job %d has %d bytes (cut: %t), want %d (cut: %t)", a.Number, i, len(a.Text), a.TextCut, len(want), wantCut)
			}
		}
	}

	page, err := r.Events(t.Context(), asAdmin, RecordID{}, eventsMax)
	if want := attempts * jobCount / 2; err != nil || len(page.Events) != want || !page.More || page.Next.Offset != uint64(want) {
		t.Errorf("the first page has %d events and continues at %v (%v), want %d", len(page.Events), page.Next, err, want)
	}
}

func TestTheBudgetCutsOnlyLongTexts(t *testing.T) {
	short, long := strings.Repeat("s", ShortTextBytesMax), strings.Repeat("l", longTextsBytesMax)
	var budget textBudget
	var events []Event
	uncut := 0
	for _, text := range []string{short, long, long} {
		events = budget.add(events, &uncut, Event{Text: text})
	}
	for i, want := range []Event{{Text: short}, {Text: long[:ShortTextBytesMax-3] + "…", Flags: job.TextCut}, {Text: long}} {
		if got := events[i]; got != want {
			t.Errorf("event %d has %d bytes and the flags %d, want %d and %d", i, len(got.Text), got.Flags, len(want.Text), want.Flags)
		}
	}
}

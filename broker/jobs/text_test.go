package jobs

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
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
}

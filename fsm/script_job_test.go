package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
)

// This file defines the script commands for job records, and prints the records.
//
//	keep-jobs AT VHOST [for=MILLIS] [bytes=N] [bodies]
//	forget-jobs AT VHOST, shorten-jobs AT VHOST
//	report AT TEXT tag=N|queue=QUEUE id=ID [failed]
//	extended-report AT TEXT tag=N [running] [snoozed] [retry-after=MILLIS]
//	report-lease AT TEXT queue=QUEUE leases=a [running] [snoozed] [retry-after=MILLIS]
//	cancel-jobs AT queue=QUEUE messages=a,b
//	renew-jobs AT PROGRESS queue=QUEUE messages=a,b

func (c *scriptCluster) jobCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "keep-jobs":
		keeping := command.JobKeeping{ForMillis: l.integer("for"), Bytes: l.integer("bytes"), Bodies: l.has("bodies")}
		return &command.KeepJobs{Ref: ref, VHost: name, JobKeeping: keeping}
	case "forget-jobs":
		return &command.ForgetJobs{Ref: ref, VHost: name}
	case "report":
		reported := command.Reported{Text: name, Failed: l.has("failed"), JobID: l.text("id", ""), Queue: l.text("queue", "")}
		return &command.Report{Ref: ref, Tag: l.number("tag", 0), Reported: reported}
	case "extended-report":
		report := command.Report{Ref: ref, Tag: l.number("tag", 0), Reported: command.Reported{Text: name}}
		return &command.ExtendedReport{Report: report, ReportOptions: l.reportOptions()}
	case "report-lease":
		reported := command.Reported{Text: name, Queue: l.text("queue", "")}
		request := command.ReportRequest{Ref: ref, Handle: c.handles(l)[0], Reported: reported}
		return &command.ExtendedReportRequest{ReportRequest: request, ReportOptions: l.reportOptions()}
	case "shorten-jobs":
		return &command.ShortenJobs{Ref: ref, VHost: name}
	case "cancel-jobs":
		return &command.CancelJobs{FoundJobs: c.foundJobs(l, ref)}
	case "renew-jobs":
		return &command.RenewJobs{FoundJobs: c.foundJobs(l, ref), Progress: name}
	}
	return nil
}

func (l *scriptLine) reportOptions() command.ReportOptions {
	return command.ReportOptions{
		Running: l.has("running"), Snoozed: l.has("snoozed"),
		HasRetryAfter: l.text("retry-after", "") != "", RetryAfterMillis: l.integer("retry-after"),
	}
}

func (c *scriptCluster) foundJobs(l *scriptLine, ref command.Ref) command.FoundJobs {
	return command.FoundJobs{Ref: ref, Queue: l.text("queue", ""), Places: c.places(l)}
}

// showJobs prints the limits of the job records, and the events from the offset from= on.
func (c *scriptCluster) showJobs(text *strings.Builder, l *scriptLine) {
	view, _ := c.first().JobRecords("/")
	from := l.number("from", 0)
	fmt.Fprintf(text, "age=%dms limit=%d bytes=%d skipped=%d\n", view.AgeMillis, view.LimitBytes, view.Stream.Bytes, view.Skipped)
	for _, r := range c.recordsOf(&view.Stream) {
		var event job.Event
		if err := event.Decode(r.Body); err != nil {
			c.Fatalf("%v", err)
		}
		if r.Offset >= from {
			fmt.Fprintf(text, "%d %s %s\n", r.Offset, scriptTime(r.TimeMillis), describeJobEvent(&event))
		}
	}
}

func describeJobEvent(e *job.Event) string {
	kinds := [...]string{job.KindAttempt: "attempt", job.KindEnd: "end", job.KindReport: "report", job.KindBulk: "bulk"}
	text := kinds[e.Kind] + flagNames(e.Outcome.String(), e.Outcome != 0, "failed", e.Flags.Has(job.Failed))
	for _, field := range []struct {
		name  string
		value []byte
	}{
		{"queue", e.Queue}, {"id", e.MessageID}, {"sqs-id", e.SQSID}, {"user", e.User}, {"worker", e.Worker},
		{"text", e.Text}, {"reason", e.Reason}, {"to", e.To}, {"body", e.Body},
	} {
		text += flagNames(fmt.Sprintf("%s=%s", field.name, field.value), len(field.value) > 0)
	}
	return text + flagNames(
		"too-large", e.Flags.Has(job.MessageTooLarge),
		fmt.Sprint("jobs=", e.Count), e.Kind == job.KindBulk,
		fmt.Sprint("attempt=", e.Attempt), e.Attempt > 0,
		fmt.Sprintf("ran=%dms", e.RunMillis), e.RunMillis > 0,
		fmt.Sprintf("kept=%ds", e.KeepSeconds), true,
	)
}

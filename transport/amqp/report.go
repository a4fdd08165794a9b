package amqp

import (
	"context"
	"strconv"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/transport/text"
)

// The headers of a report.
const (
	headerJobID     = "x-job-id"
	headerJobFailed = command.HeaderJobFailed
)

// unknownTag is the tag of a report that is invalid or matches no delivery. The state machine
// refuses it, so the client gets the refusal in order with the outcomes of its other publishes.
const unknownTag = 0

// reportProperties holds what the properties of a report say.
type reportProperties struct {
	isExact bool // the delay replaces the back-off of the queue
	byID    bool // the header x-job-id is present, even if jobID is empty
	failed  bool
	invalid bool // the header x-job-failed is neither true nor false
	jobID   string
	jobType string
	options command.ReportOptions

	checkpoint reportedCheckpoint
}

// parseReportProperties reads properties that have been validated.
func parseReportProperties(properties []byte) reportProperties {
	var found content.Identity
	found.Scan(properties)
	id, byID := content.Find(found.Headers, headerJobID)
	header, _ := content.Find(found.Headers, headerJobFailed)
	failed, valid := booleanOf(header)
	if !valid {
		return reportProperties{invalid: true, options: command.ReportOptions{Malformed: true}}
	}
	header, _ = content.Find(found.Headers, command.HeaderRetryExact)
	isExact, _ := booleanOf(header)
	return reportProperties{
		isExact: isExact, byID: byID, failed: failed, jobID: jobIDOf(id), jobType: string(found.Type),
		options: parseReportOptions(found.Headers), checkpoint: parseCheckpoint(found.Headers),
	}
}

// parseReportOptions reads the encoded headers of a report. The state machine checks the range of
// the delay.
func parseReportOptions(headers []byte) command.ReportOptions {
	header, _ := content.Find(headers, command.HeaderJobSnoozed)
	snoozed, valid := booleanOf(header)
	header, _ = content.Find(headers, command.HeaderJobRunning)
	running, validRunning := booleanOf(header)
	o, valid := command.ReportOptions{Snoozed: snoozed, Running: running}, valid && validRunning
	header, o.HasRetryAfter = content.Find(headers, command.HeaderRetryAfter)
	if o.HasRetryAfter && valid {
		o.RetryAfterMillis, valid = millisOf(header)
	}
	o.Malformed = !valid
	return o
}

// millisOf parses a header that is a number or a string with an integer. It truncates fractions.
func millisOf(v content.Value) (millis int64, valid bool) {
	spelled, isText := v.Text()
	if !isText {
		return content.Truncate(v.Decode())
	}
	millis, err := strconv.ParseInt(string(spelled), 10, 64)
	return millis, err == nil
}

// jobIDOf returns the ID in a header, or "" if it is neither a text nor an integer. A long ID is
// cut in the same way as the job's own, so that the two still match.
func jobIDOf(v content.Value) string {
	if n, ok := v.Integer(); ok {
		return strconv.FormatInt(n, 10)
	}
	id, _ := v.Text()
	return string(job.CutName(id))
}

// booleanOf accepts a boolean, a number, and texts such as "true", "False" and "1". A missing value
// and an empty text are false. valid is false for any other text.
func booleanOf(v content.Value) (value, valid bool) {
	switch decoded := v.Decode().(type) {
	case bool:
		return decoded, true
	case string, []byte:
		spelled, _ := v.Text()
		parsed, err := strconv.ParseBool(string(spelled))
		return parsed, err == nil || len(spelled) == 0
	default:
		n, _ := content.Truncate(decoded)
		return n != 0, true
	}
}

// queueReport queues the command for the report that the channel has received.
func (ch *channel) queueReport() error {
	pub := &ch.incoming
	given := &pub.pseudo.reported
	report := command.Report{Ref: ch.ref, Mandatory: pub.command.Mandatory, Confirm: pub.command.Confirm}
	report.Reported = command.Reported{Failed: given.failed, JobID: given.jobID, Queue: string(pub.key), Type: given.jobType}
	level := ch.conn.server.broker.FeatureLevel()
	if reason := given.checkpoint.check(level, &report.Reported, given.options); reason != "" {
		return ch.refuseReport(reason)
	}
	if !given.byID && !given.invalid {
		report.Tag = ch.reportedTag(report.Queue)
	}
	// Until the feature level allows extended reports, their headers have no special meaning.
	isExtended := given.options != (command.ReportOptions{}) && level >= command.KindExtendedReport.Level()
	extras := given.checkpoint.extras
	extras.IsExactDelay = given.isExact && given.options.HasRetryAfter && level >= feature.ExactRetryDelays
	if isExtended && given.options.Running {
		report.Text = sanitizeText(pub.pseudo.text, command.ProgressBytesMax)
	} else {
		report.Text = text.Cut(string(pub.pseudo.text), command.ReportBytesAt(level))
		extras.IsCut = command.MarksAsCut(level, len(pub.pseudo.text))
	}
	if isExtended && given.byID && given.options.IsPlainProgress(&report.Reported) {
		return ch.reportProgressByID(&report.Reported)
	}
	b := ch.conn.beginCommand()
	extended := command.ExtendedReport{Report: report, ReportOptions: given.options}
	switch {
	case extras.NeedsLongReport(&report.Reported):
		b.b = (&command.LongReport{ExtendedReport: extended, ReportExtras: extras}).Append(b.b)
	case isExtended:
		b.b = extended.Append(b.b)
	default:
		b.b = report.Append(b.b)
	}
	return nil
}

// refuseReport refuses a report that no command can express, in order with the outcomes of the
// channel's earlier publishes.
func (ch *channel) refuseReport(reason string) error {
	return ch.answerAfterSearch(func(context.Context) error {
		return &broker.Refusal{Code: fsm.PreconditionFailed, Text: reason}
	})
}

// reportedTag returns the state machine's tag for the delivery that a routing key names. A delivery
// from a stream has none.
func (ch *channel) reportedTag(key string) uint64 {
	tag, err := strconv.ParseUint(key, 10, 64)
	if err != nil {
		return unknownTag
	}
	t := ch.tags.Load()
	if t == nil || tag <= t.base {
		return tag
	}
	ch.conn.mu.Lock()
	defer ch.conn.mu.Unlock()
	r := t.unacked.Find(tag)
	if r == nil || r.Source != nil {
		return unknownTag
	}
	return r.Value(tag)
}

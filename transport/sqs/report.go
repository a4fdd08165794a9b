package sqs

import (
	"strconv"
	"strings"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/transport/sqs/message"
	"github.com/triagemq/triagemq/transport/text"
)

// A message to the pseudo-queue triagemq.report gives the error or the result of a job. It stores
// no message, so it is treated like a delete: alarms and publish rates do not hold it up, and it
// needs only read permission on the job's queue.

// reportQueue is the name of the pseudo-queue.
const reportQueue = command.ReportExchange

// The message attributes of a report. The first two are named like the parameters of DeleteMessage.
// Other attributes are ignored, because tracing libraries add their own to every message.
const (
	reportQueueURL      = "QueueUrl"
	reportReceiptHandle = "ReceiptHandle"
	reportFailed        = "Failed"
	reportJobID         = "JobId"
	reportJobType       = "JobType"
)

// sendReports submits each message as a report, in order.
func (c *call) sendReports(messages []*outgoingMessage) ([]sendOutcome, error) {
	needed, level := command.KindReportRequest.Level(), c.node.FeatureLevel()
	if level < needed {
		return nil, &apiError{codeUnsupportedOperation, sentence(feature.NotYet("a report", needed, level))}
	}
	outcomes := make([]sendOutcome, len(messages))
	for i, m := range messages {
		result := m.resultWithID(message.NewID()) // while m still has all its attributes
		outcomes[i] = sendOutcome{result, c.sendReport(m)}
	}
	return outcomes, nil
}

func (c *call) sendReport(m *outgoingMessage) error {
	level := c.node.FeatureLevel()
	extras, err := m.takeCheckpoint()
	if err != nil {
		return err
	}
	report, err := c.parseReport(m)
	if err != nil {
		return err
	}
	options, err := c.parseReportOptions(m)
	if err != nil {
		return err
	}
	if extras.HasCheckpoint {
		if reason := fsm.CheckCheckpoint(level, &report.Reported, options, len(extras.Checkpoint)); reason != "" {
			return newError(codeInvalidParameterValue, "The report is refused: %s.", reason)
		}
	}
	if options.Running {
		report.Text = text.Cut(m.Body, command.ProgressBytesMax)
	} else {
		report.Text = text.Cut(m.Body, command.ReportBytesAt(level))
		extras.IsCut = command.MarksAsCut(level, len(m.Body))
	}
	if report.JobID != "" && options.IsPlainProgress(&report.Reported) {
		err = c.node.ReportProgress(c.ctx, c.who, report.Queue, report.JobID, report.Text)
		return c.explainJobRefusal(err, report.Queue, codeJobNotFound)
	}
	_, err = c.node.Request(c.ctx, c.who, func(ref command.Ref, request uint64) command.Command {
		report.Ref, report.Request = ref, request
		extended := command.ExtendedReportRequest{ReportRequest: *report, ReportOptions: options}
		switch {
		case extras.NeedsLongReport(&report.Reported):
			return &command.LongReportRequest{ExtendedReportRequest: extended, ReportExtras: extras}
		case options != (command.ReportOptions{}):
			return &extended
		}
		return report
	})
	return c.explainJobRefusal(err, report.Queue, codeReceiptHandleIsInvalid)
}

// parseReport converts a message to a command that has no text yet. It does not validate the body,
// because a worker does not control the texts of its errors.
func (c *call) parseReport(m *outgoingMessage) (*command.ReportRequest, error) {
	err := message.ValidateAttributes(m.Attributes)
	if err != nil {
		return nil, newError(codeInvalidParameterValue, "%s", sentence(err.Error()))
	}
	report := new(command.ReportRequest)
	report.JobID = string(job.CutName([]byte(m.reportAttribute(reportJobID))))
	report.Type = string(job.CutName([]byte(m.reportAttribute(reportJobType))))
	report.Failed, err = m.reportFlag(reportFailed)
	if err != nil {
		return nil, err
	}
	queueURL, receipt := m.reportAttribute(reportQueueURL), m.reportAttribute(reportReceiptHandle)
	if queueURL == "" || (receipt == "") == (report.JobID == "") {
		const rule = "A report must have the message attribute %s, and either %s or %s."
		return nil, newError(codeMissingParameter, rule, reportQueueURL, reportReceiptHandle, reportJobID)
	}
	report.Queue, err = c.queueName(queueURL)
	if err == nil && receipt != "" {
		report.Handle, err = parseReceipt(receipt)
	}
	return report, err
}

// parseReportOptions reads the attributes for retries and progress. Below their feature level,
// they are ignored like other unknown attributes. The state machine checks the range of the delay.
func (c *call) parseReportOptions(m *outgoingMessage) (o command.ReportOptions, err error) {
	if c.node.FeatureLevel() < command.KindExtendedReportRequest.Level() {
		return o, nil
	}
	o.Snoozed, err = m.reportFlag(command.HeaderJobSnoozed)
	if err != nil {
		return o, err
	}
	o.Running, err = m.reportFlag(command.HeaderJobRunning)
	if err != nil {
		return o, err
	}
	delay := m.reportAttribute(command.HeaderRetryAfter)
	if delay == "" {
		return o, nil
	}
	if m.reportAttribute(reportReceiptHandle) == "" {
		const rule = "A report with %s must have the message attribute %s."
		return o, newError(codeMissingParameter, rule, command.HeaderRetryAfter, reportReceiptHandle)
	}
	o.HasRetryAfter = true
	o.RetryAfterMillis, err = strconv.ParseInt(delay, 10, 64)
	if err != nil {
		return o, errInvalidValue(command.HeaderRetryAfter, delay, "The attribute must be a whole number of milliseconds.")
	}
	return o, nil
}

// reportFlag returns an attribute that is true or false. A missing one is false.
func (m *outgoingMessage) reportFlag(name string) (bool, error) {
	spelled := m.reportAttribute(name)
	value, err := strconv.ParseBool(spelled)
	if err != nil && spelled != "" {
		return false, errInvalidValue(name, spelled, "The attribute must be true or false.")
	}
	return value, nil
}

// reportAttribute returns the text of an attribute, or "". It ignores the case of the name, because
// a misspelled attribute would go unnoticed.
func (m *outgoingMessage) reportAttribute(name string) string {
	if a, ok := m.Attributes[name]; ok {
		return a.StringValue
	}
	for given, a := range m.Attributes {
		if strings.EqualFold(given, name) {
			return a.StringValue
		}
	}
	return ""
}

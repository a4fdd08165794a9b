package command

// Kinds of the commands below. They require feature level 6.
const (
	KindExtendedReport        Kind = 124
	KindExtendedReportRequest Kind = 125
)

// These are the names of the headers, and of the SQS message attributes, for ReportOptions.
const (
	HeaderRetryAfter = "x-retry-after"
	HeaderJobSnoozed = "x-job-snoozed"
	HeaderJobRunning = "x-job-running"
)

// HeaderRetryExact is the name of the header for ReportExtras.IsExactDelay.
const HeaderRetryExact = "x-job-retry-exact"

// HeaderJobFailed is the name of the header for Reported.Failed.
const HeaderJobFailed = "x-job-failed"

// ReportOptions is what a report asks the broker to do with its job.
type ReportOptions struct {
	Snoozed       bool // the next requeue is not a failure
	HasRetryAfter bool
	// Running makes it a progress report, which has no other options. It names a delivery. For a
	// progress report that names a job by its ID, see RenewJobs.
	Running bool
	// Malformed means that the front end could not parse an option. The state machine refuses the
	// report, so that the client gets the refusal in order with the outcomes of its publishes.
	Malformed bool
	// RetryAfterMillis is the minimum delay after the next requeue. In a report that names a
	// lease, it is the time from now until the lease ends.
	RetryAfterMillis int64
}

// IsPlainProgress reports whether a report with these options gives only the progress of its job.
// If such a report names the job by an ID, a front end submits it as a RenewJobs. Any other
// progress report with an ID is submitted as an extended report, which the state machine refuses.
func (o ReportOptions) IsPlainProgress(r *Reported) bool {
	return !r.Failed && o == ReportOptions{Running: true}
}

// ExtendedReport is a Report with options.
type ExtendedReport struct {
	Report
	ReportOptions
}

// Append implements Command.
func (c *ExtendedReport) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindExtendedReport, c.Ref), ReportBytesMax).finishEncode()
}

// Decode implements Command.
func (c *ExtendedReport) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload), ReportBytesMax).finishDecode(KindExtendedReport)
}

func (c *ExtendedReport) fields(f codec, textBytesMax int) codec {
	f.flags(&c.Mandatory, &c.Failed, &c.Snoozed, &c.HasRetryAfter, &c.Malformed, &c.Running)
	f.uint64(&c.Confirm)
	f.uint64(&c.Tag)
	c.Reported.fields(&f, textBytesMax)
	f.int64(&c.RetryAfterMillis)
	return f
}

// ExtendedReportRequest is a ReportRequest with options.
type ExtendedReportRequest struct {
	ReportRequest
	ReportOptions
}

// Append implements Command.
func (c *ExtendedReportRequest) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindExtendedReportRequest, c.Ref), ReportBytesMax).finishEncode()
}

// Decode implements Command.
func (c *ExtendedReportRequest) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload), ReportBytesMax).finishDecode(KindExtendedReportRequest)
}

func (c *ExtendedReportRequest) fields(f codec, textBytesMax int) codec {
	f.flags(&c.Failed, &c.Snoozed, &c.HasRetryAfter, &c.Malformed, &c.Running)
	f.uint64(&c.Request)
	f.handle(&c.Handle)
	c.Reported.fields(&f, textBytesMax)
	f.int64(&c.RetryAfterMillis)
	return f
}

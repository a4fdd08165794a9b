package command

// Kinds of the commands below. They require feature level 5.
const (
	KindReport        Kind = 82
	KindReportRequest Kind = 83
)

// ReportExchange is the name of the pseudo-exchange to which AMQP clients publish reports, and of
// the pseudo-queue to which SQS clients send them.
const ReportExchange = "triagemq.report"

// ReportBytesMax bounds the text of a report, unless it is a LongReport or a LongReportRequest.
const ReportBytesMax = FailureReasonBytesMax

// Reported is what a worker says about an attempt at a job. The text is the job's result if the
// attempt ends with an ack, and its error otherwise. A later report replaces an earlier one.
type Reported struct {
	Text   string
	Failed bool // the text is an error even if the job is acknowledged

	// JobID, if it is not empty, selects the job by one of its IDs instead of by its delivery. The
	// report then applies to a delivery that is unacked now, or else to the last one that ended.
	JobID string
	Queue string
	Type  string // of the job, for the statistics; used only with JobID
}

// fields handles all fields but Failed, which is among the flags of the command.
func (r *Reported) fields(f *codec, textBytesMax int) {
	f.short(&r.JobID)
	f.short(&r.Queue)
	f.short(&r.Type)
	f.long(&r.Text)
	f.limit(len(r.Text), textBytesMax)
}

// Report is a report on a channel. It is answered like a Publish, and never fails the channel. A
// report that is refused is returned with Queue as its routing key, so the front end sets that to
// the routing key in any case.
type Report struct {
	Ref       Ref
	Mandatory bool   // return the report if it is refused
	Confirm   uint64 // publish sequence number from 1, or 0 for no confirm
	Tag       uint64 // the delivery tag, unless JobID is set
	Reported
}

// Append implements Command.
func (c *Report) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindReport, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Report) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindReport)
}

func (c *Report) fields(f codec) codec {
	f.flags(&c.Mandatory, &c.Failed)
	f.uint64(&c.Confirm)
	f.uint64(&c.Tag)
	c.Reported.fields(&f, ReportBytesMax)
	return f
}

// ReportRequest is a report from a client that has no channel. It needs Queue in any case. It fails
// with NotFound if the handle no longer refers to the last receipt of a message in that queue.
type ReportRequest struct {
	Ref     Ref
	Request uint64
	Handle  Handle // the lease, unless JobID is set
	Reported
}

// RequestNumber implements Request.
func (c *ReportRequest) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *ReportRequest) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindReportRequest, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ReportRequest) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindReportRequest)
}

func (c *ReportRequest) fields(f codec) codec {
	f.flags(&c.Failed)
	f.uint64(&c.Request)
	f.handle(&c.Handle)
	c.Reported.fields(&f, ReportBytesMax)
	return f
}

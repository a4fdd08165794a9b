package command

import "github.com/triagemq/triagemq/fsm/feature"

// Kinds of the commands below. They require feature.LongReports.
const (
	KindLongReport        Kind = 148
	KindLongReportRequest Kind = 149
)

// These constants bound the text and the checkpoint of the commands below.
const (
	LongReportBytesMax = 16 << 10
	CheckpointBytesMax = 4 << 10
)

// ReportBytesAt returns the length at which a front end cuts an error or a result.
func ReportBytesAt(level uint32) int {
	if level < feature.LongReports {
		return ReportBytesMax
	}
	return LongReportBytesMax
}

// MarksAsCut returns ReportExtras.IsCut for a worker's text of the given size.
func MarksAsCut(level uint32, sizeBytes int) bool {
	return level >= feature.LongReports && sizeBytes > LongReportBytesMax
}

// ReportExtras is what a long report can have in addition to a longer text.
type ReportExtras struct {
	IsCut         bool // the worker's text was longer than LongReportBytesMax
	IsExactDelay  bool // RetryAfterMillis replaces the back-off of the queue
	HasCheckpoint bool
	IsBinary      bool   // the worker gave the checkpoint as a byte array
	Checkpoint    string // an empty one removes the job's checkpoint
}

// NeedsLongReport reports whether a report with these extras fits only into the commands below.
func (x *ReportExtras) NeedsLongReport(r *Reported) bool {
	return x.IsCut || x.IsExactDelay || x.HasCheckpoint || len(r.Text) > ReportBytesMax
}

func (x *ReportExtras) fields(f *codec) {
	f.flags(&x.IsCut, &x.HasCheckpoint, &x.IsBinary, &x.IsExactDelay)
	f.long(&x.Checkpoint)
	f.limit(len(x.Checkpoint), CheckpointBytesMax)
}

// LongReport is an ExtendedReport with a long text or a checkpoint.
type LongReport struct {
	ExtendedReport
	ReportExtras
}

// Append implements Command.
func (c *LongReport) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindLongReport, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *LongReport) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindLongReport)
}

func (c *LongReport) fields(f codec) codec {
	f = c.ExtendedReport.fields(f, LongReportBytesMax)
	c.ReportExtras.fields(&f)
	return f
}

// LongReportRequest is an ExtendedReportRequest with a long text or a checkpoint.
type LongReportRequest struct {
	ExtendedReportRequest
	ReportExtras
}

// Append implements Command.
func (c *LongReportRequest) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindLongReportRequest, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *LongReportRequest) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindLongReportRequest)
}

func (c *LongReportRequest) fields(f codec) codec {
	f = c.ExtendedReportRequest.fields(f, LongReportBytesMax)
	c.ReportExtras.fields(&f)
	return f
}

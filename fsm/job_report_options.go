package fsm

import (
	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// retryWish holds the retry options of a waiting report. They apply when its job is requeued.
type retryWish struct {
	snoozed     bool  // the requeue is not a failure
	pauseMillis int64 // the minimum delay; it does not apply to a lease
	isExact     bool  // the back-off of the queue does not lengthen the delay
}

func checkReport(level uint32, c *command.Reported, o command.ReportOptions, x *command.ReportExtras) *refusal {
	if o.Running && (c.Failed || o.Snoozed || o.HasRetryAfter) {
		return refuse(PreconditionFailed, "a report with %s cannot also report a failure, a delay or a snooze",
			command.HeaderJobRunning)
	}
	if o.Malformed || o.RetryAfterMillis < 0 || o.RetryAfterMillis > arguments.ExpiryMillisMax {
		return refuse(PreconditionFailed, "%s must be a whole number of milliseconds from 0 to ten years, "+
			"and %s, %s and %s must be true or false",
			command.HeaderRetryAfter, command.HeaderJobFailed, command.HeaderJobSnoozed, command.HeaderJobRunning)
	}
	if x.HasCheckpoint {
		return checkCheckpoint(level, c, o, len(x.Checkpoint))
	}
	return nil
}

func retryWishOf(o command.ReportOptions, x *command.ReportExtras) retryWish {
	return retryWish{snoozed: o.Snoozed, pauseMillis: o.RetryAfterMillis, isExact: x.IsExactDelay}
}

// These are the optional fields of a report.
const (
	fieldReportSnoozed record.Tag = 14
	fieldReportPause   record.Tag = 15
	fieldReportLong    record.Tag = 19
	fieldReportCut     record.Tag = 20
	fieldReportExact   record.Tag = 27
)

func (w retryWish) encodeFields(dst []byte) []byte {
	dst = record.PutUintField(dst, fieldReportSnoozed, uint64(record.Bits(w.snoozed)))
	return record.PutUintField(dst, fieldReportPause, uint64(w.pauseMillis))
}

func readRetryWish(r *record.Reader) retryWish {
	snoozed := readFlagField(r, fieldReportSnoozed)
	pauseMillis := r.UintField(fieldReportPause)
	return retryWish{snoozed: snoozed, pauseMillis: int64(pauseMillis)}
}

// readFlagField reads an optional field that is 1 if it is present.
func readFlagField(r *record.Reader, tag record.Tag) bool {
	n := r.UintField(tag)
	if n > 1 {
		r.Fail(record.ErrValue)
	}
	return n == 1
}

package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// A report that may have come after its attempt gets an event of its own, in the stream that all
// queues of a virtual host share. The broker cannot tell whether its job ever existed. From feature
// level 6 on, a queue therefore earns an allowance for such events by ending attempts, so that
// reports alone cannot displace the records of other queues.

const (
	// reportNamesBytes is enough for everything in a report's event but its text.
	reportNamesBytes = 1 << 10
	// reportEventBytes estimates the size of a report's event without its texts.
	reportEventBytes = 128
	// reportShareDivisor limits a burst of reports to this fraction (1/n) of the space for job
	// records.
	reportShareDivisor = 32
)

// lateReportBytes returns what a late report by receipt handle costs, given the size of its text.
func lateReportBytes(textBytes int) int64 {
	return int64(reportNamesBytes + max(textBytes, command.ReportBytesMax))
}

// reportBytesPerAttempt returns what an attempt earns. It is enough for the largest report.
func reportBytesPerAttempt(level uint32) int64 {
	if level >= feature.LongReports {
		return lateReportBytes(command.LongReportBytesMax)
	}
	return lateReportBytes(command.ReportBytesMax)
}

// reportAllowanceMax returns how much a queue can save up, and how much it can borrow.
func (v *vhost) reportAllowanceMax(level uint32) int64 {
	return max(v.jobRecordLimit()/reportShareDivisor, reportBytesPerAttempt(level))
}

// earnReportAllowance is called for each attempt that gets an event.
func (q *queue) earnReportAllowance(env *kernel.Env) {
	if env.Level >= feature.Level6 {
		q.setReportAllowance(env, min(q.reportAllowance+reportBytesPerAttempt(env.Level), q.vhost.reportAllowanceMax(env.Level)))
	}
}

// spendReportAllowance reports whether a report may get an event, and charges the queue for it. A
// queue can borrow what its running attempts will earn.
func (q *queue) spendReportAllowance(env *kernel.Env, sizeBytes int64) bool {
	if env.Level < feature.Level6 {
		return true
	}
	v := q.vhost
	freeShare := min(v.jobRecordLimit(), v.freeQuotaBytes()) / reportShareDivisor
	if v.jobRecordBytes()+sizeBytes <= freeShare {
		return true // The stream is nearly empty, so the event displaces nothing.
	}
	loan := min(int64(q.unacked())*reportBytesPerAttempt(env.Level), v.reportAllowanceMax(env.Level))
	if sizeBytes > q.reportAllowance+loan {
		return false
	}
	q.setReportAllowance(env, q.reportAllowance-sizeBytes)
	return true
}

func (q *queue) setReportAllowance(env *kernel.Env, bytes int64) {
	q.reportAllowance = bytes
	env.MarkDirty(q)
}

// grantReportAllowances is called when the cluster reaches feature level 6. Workers may be running
// jobs that they have acknowledged already, and those have earned nothing.
func grantReportAllowances(env *kernel.Env, queues []*queue) {
	for _, q := range queues {
		if len(q.consumers) > 0 && q.stream == nil && q.keeping().forMillis > 0 {
			q.setReportAllowance(env, q.vhost.reportAllowanceMax(env.Level))
		}
	}
}

func (q *queue) encodeReportAllowance(dst []byte) []byte {
	if q.reportAllowance == 0 {
		return dst
	}
	var buffer [10]byte
	return record.PutField(dst, fieldQueueReportAllowance, record.PutInt(buffer[:0], q.reportAllowance))
}

func (r *restorer) reportAllowance(q *queue) {
	r.Field(fieldQueueReportAllowance, func() {
		q.reportAllowance = r.Int()
		if q.reportAllowance == 0 {
			r.Fail(record.ErrField)
		}
	})
}

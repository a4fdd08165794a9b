package client

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// A progress report renews one delivery and carries its progress text. It is mandatory, so the
// broker returns it if the job has been canceled or has timed out. The client then revokes the job.
//
// Reports do not replace renewals (see consumer_renewal.go), because one renewal covers all
// prefetched messages. While a handler is hung, there are no renewals, and reports keep the
// consumer's other jobs alive.

// ErrJobCanceled is the [context.Cause] of a handler's context if the job has been canceled, for
// example with [Client.CancelJob]. The job is not retried, whatever the handler returns.
//
// No failure is logged, the messages that the handler has passed to [Delivery.Publish] are dropped,
// and the job does not count toward ConsumerConfig.Limit. If a prefetched job has waited for a
// second or more, the client checks with the broker before it calls the handler, and skips a job
// that has been canceled or has timed out.
var ErrJobCanceled = errors.New("client: the job has been canceled")

// errJobTakenBack is the cause for a job that the broker has taken from a channel that stays open.
var errJobTakenBack error = takenBackError{}

type takenBackError struct{}

func (takenBackError) Error() string { return "client: the broker has timed out the job" }
func (takenBackError) Unwrap() error { return ErrTakenAway }

const (
	headerRunning = "x-job-running"
	// textJobCanceled ends the reply text of a report about a canceled job.
	textJobCanceled = "the job has been canceled"
	// textNoDelivery is in the reply text of a report about a job that the broker has taken back.
	textNoDelivery = "no unacked delivery"
	// textLateCommit is in the reply text of a commit that acknowledges such a job.
	textLateCommit = "has timed out or was released"

	// quietReportInterval is the time between the reports of a job whose progress does not change.
	// It is rounded up to the next tick of renewCheckInterval.
	quietReportInterval = 2500 * time.Millisecond
	// reportBatchSize limits the reports that a consumer sends at once.
	reportBatchSize = 200
	// uncheckedWaitMax is how long a prefetched job may wait and still start without a check.
	uncheckedWaitMax = time.Second
)

// progressReport is a publish to reportExchange. An empty text keeps the job's previous one.
type progressReport struct {
	key, progress string
	hasCheckpoint bool
	checkpoint    []byte
}

// dueReports returns the reports that are due, and records them as sent. If there are too many,
// the jobs that have gone longest without one come first. waiting returns the prefetched jobs.
func (r *runningJobs) dueReports(now time.Time, waiting func() []*job) []progressReport {
	r.mu.Lock()
	defer r.mu.Unlock()
	var due []*job
	healthy := 0
	for j := range r.jobs {
		if j.ctx.Err() != nil {
			continue
		}
		healthy++
		isUrgent := j.progress != j.sentProgress || r.draining
		isLong := now.Sub(j.began) >= renewCheckInterval
		if isLong && (isUrgent || now.Sub(j.reportedAt) >= quietReportInterval) {
			due = append(due, j)
		}
	}
	r.hasHung = healthy < len(r.jobs)
	// If all handlers are hung, the prefetched jobs must time out and go to another worker.
	if r.hasHung && healthy > 0 {
		for _, j := range waiting() {
			if j.revoked == nil && now.Sub(j.confirmedAt()) >= renewInterval {
				due = append(due, j)
			}
		}
	}
	slices.SortFunc(due, func(a, b *job) int { return a.confirmedAt().Compare(b.confirmedAt()) })
	// However many jobs there are, each gets its turn in about renewInterval.
	size := max(reportBatchSize, len(due)/int(renewInterval/renewCheckInterval))
	return r.recordReports(due[:min(len(due), size)], now)
}

// confirmedAt returns the last time at which the client asked or learned that the job is its own.
func (j *job) confirmedAt() time.Time {
	if j.reportedAt.IsZero() {
		return j.receivedAt
	}
	return j.reportedAt
}

// recordReports returns a report for each job. The caller must hold r.mu, and must send them.
func (r *runningJobs) recordReports(jobs []*job, now time.Time) (reports []progressReport) {
	if r.reported == nil {
		r.reported = map[uint64]*job{}
	}
	for _, j := range jobs {
		report := progressReport{key: strconv.FormatUint(j.tag, 10)}
		if j.progress != j.sentProgress {
			report.progress = j.progress
		}
		j.reportedAt, j.sentProgress = now, j.progress
		r.reported[j.tag], r.reportedAt = j, now
		reports = append(reports, report)
	}
	return reports
}

// sendReports sends reports in one write, so that the broker can put them into one log entry.
func (cc *consumeChannel) sendReports(reports []progressReport) {
	if len(reports) == 0 {
		return
	}
	plainProperties := progressProperties()
	// An error means that the channel has ended, so there is nothing left to report on.
	_ = cc.ch.Send(func(dst []byte, channel uint16, frameMax uint32) []byte {
		for _, report := range reports {
			properties := plainProperties
			if report.hasCheckpoint {
				properties = progressProperties(checkpointHeader(report.checkpoint))
			}
			m := wire.BasicPublish{Exchange: []byte(reportExchange), RoutingKey: []byte(report.key), Mandatory: true}
			dst = wire.AppendContent(m.AppendFrame(dst, channel), channel, frameMax, properties, []byte(report.progress))
		}
		return dst
	})
}

// progressProperties returns the encoded properties of a progress report with further headers.
func progressProperties(headers ...content.Field) []byte {
	headers = append(headers, content.Field{Name: headerRunning, Value: true})
	properties := content.Properties{Has: content.HasHeaders, Headers: headers}
	return properties.Append(nil)
}

// refuse handles a report that the broker has returned. Most reasons do not end the job. For
// example, a shutdown deletes an auto-delete queue while its last jobs are still running.
func (r *runningJobs) refuse(returned link.Return) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if answered := r.checks[returned.Key]; answered != nil {
		delete(r.checks, returned.Key)
		close(answered)
		return
	}
	tag, _ := strconv.ParseUint(returned.Key, 10, 64)
	j := r.reported[tag]
	if j == nil || j.revoked != nil { // The handler may have returned since the report.
		return
	}
	j.refusals++
	j.lastRefusal = returned.Text
	switch {
	case strings.HasSuffix(returned.Text, textJobCanceled):
		j.revoked = ErrJobCanceled
	case strings.Contains(returned.Text, textNoDelivery) && !r.draining:
		j.revoked = errJobTakenBack
	default:
		return
	}
	if j.cancel != nil {
		j.cancel(j.revoked)
	}
}

// isLateCommit reports whether a commit was refused because the broker has taken its job back.
func isLateCommit(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Code == preconditionFailed && strings.Contains(refusal.Reason, textLateCommit)
}

// release forgets a job that is about to be settled. It returns the reason if the job was revoked.
func (r *runningJobs) release(j *job) (revoked error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.reported, j.tag)
	return j.revoked
}

// settleRevoked ends the delivery of a job that has been canceled or has timed out. It drops the
// handler's result and its transactional messages.
func (cc *consumeChannel) settleRevoked(d *Delivery, reason error) {
	if errors.Is(reason, ErrJobCanceled) {
		cc.pool.failures.remove(d)
		cc.pool.log.Info("client: job was canceled", "queue", cc.queue, "id", d.ID)
		// The broker has told this worker of the cancellation, so the ack does not mean success.
		cc.sendSettlement(&wire.BasicAck{DeliveryTag: d.tag})
		return
	}
	cc.pool.log.Warn("client: the broker has timed out a job and taken it back", "queue", cc.queue, "id", d.ID)
	cc.sendSettlement(&wire.BasicNack{DeliveryTag: d.tag, Requeue: true}) // This only frees the tag.
}

// admit reports whether a prefetched job may start. If the job has waited for a while, admit first
// asks the broker whether it is still valid, and settles it if it is not.
func (cc *consumeChannel) admit(d *Delivery) bool {
	if !cc.reportsProgress {
		return true
	}
	reports, answered := cc.jobs.beginCheck(d.job, time.Now(), func() []*job { return cc.pool.waitingJobs(cc, reportBatchSize-1) })
	if answered != nil {
		cc.sendReports(reports)
		timeout := time.NewTimer(cc.client.conf.DialTimeout)
		defer timeout.Stop()
		select {
		case <-answered:
		case <-timeout.C: // The job starts, and is revoked if a refusal arrives later.
		case <-cc.ctx.Done():
		case <-cc.pool.runCtx.Done():
		}
		if cc.ctx.Err() != nil || cc.pool.runCtx.Err() != nil {
			return false // The broker requeues the job when the channel closes.
		}
	}
	if !cc.jobs.isRevoked(d.job) {
		return true
	}
	cc.settle(d, nil)
	return false
}

func (r *runningJobs) isRevoked(j *job) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return j.revoked != nil
}

// beginCheck returns the reports that must be sent before a job starts, and a channel that is
// closed when the broker has answered those that cover the job. The channel is nil if the job needs
// no check. A check also covers the next jobs, so that a deep prefetch buffer does not cost a round
// trip for each one. It covers at most twice as many jobs as have started since the previous check,
// because it would expire before a slow consumer reaches the others.
//
// The broker does not answer a report that it accepts, and a transactional channel has no confirms.
// A check therefore ends with a report that names no delivery, which is returned after the others.
func (r *runningJobs) beginCheck(j *job, now time.Time, next func() []*job) (_ []progressReport, answered <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.startsSinceCheck++
	isUnchecked := func(j *job) bool { return now.Sub(j.confirmedAt()) >= uncheckedWaitMax }
	// Without a recent report, the timeout of a hung job would evict the whole consumer.
	looksDead := r.hasHung && now.Sub(r.reportedAt) >= renewInterval
	if !isUnchecked(j) && !looksDead {
		return nil, j.check
	}
	jobs := []*job{j}
	for _, other := range next() {
		if isUnchecked(other) && len(jobs) < 2*r.startsSinceCheck {
			jobs = append(jobs, other)
		}
	}
	r.startsSinceCheck = 0
	last, check := r.addCheck(fmt.Sprint("check-", j.tag))
	for _, covered := range jobs {
		covered.check = check
	}
	return append(r.recordReports(jobs, now), last), check
}

// addCheck returns a report that names no delivery, and a channel that is closed when the broker
// has returned it. The caller must hold r.mu.
func (r *runningJobs) addCheck(key string) (_ progressReport, answered <-chan struct{}) {
	if r.checks == nil {
		r.checks = map[string]chan struct{}{}
	}
	check := make(chan struct{})
	r.checks[key] = check
	return progressReport{key: key}, check
}

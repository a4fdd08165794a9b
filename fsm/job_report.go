package fsm

import (
	"cmp"
	"math"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// A worker's report waits in its virtual host (see job_report_table.go) until the attempt ends. Its
// text then becomes the reason of a failure, as if the nack had carried it, or the job's result.
//
// A report that names its job by an ID cannot be matched to a delivery when it arrives, because
// that would mean reading every unacked message. It is matched when a delivery ends. The job may
// also have been acknowledged already, as Celery does by default, so the report is recorded at
// once, and a search joins it to the job. job_report_allowance.go limits such events.

func (s *State) reportOnChannel(ch *channel, c *command.Report, _ struct{}) {
	extendedReport(s, ch, &command.ExtendedReport{Report: *c}, struct{}{})
}

func extendedReport(s *State, ch *channel, c *command.ExtendedReport, _ struct{}) {
	applyLongReport(s, ch, &command.LongReport{ExtendedReport: *c}, struct{}{})
}

// applyLongReport executes a report. As with a renewal, a refusal must not fail the channel.
func applyLongReport(s *State, ch *channel, c *command.LongReport, _ struct{}) {
	r := checkReport(s.env.Level, &c.Reported, c.ReportOptions, &c.ReportExtras)
	switch {
	case r != nil:
	case c.JobID != "" && !c.Running:
		r = s.reportByID(ch.session, &c.Reported, c.IsCut, retryWishOf(c.ReportOptions, &c.ReportExtras))
	default:
		r = s.reportByTag(ch, c)
	}
	e := Effect{Command: command.KindReport, Confirm: c.Confirm}
	if r != nil {
		e.Code, e.Text = r.Code, r.Text
		e.Exchange, e.RoutingKey, e.Body = []byte(command.ReportExchange), []byte(c.Queue), []byte(c.Text)
	}
	s.answerLikePublish(ch, e, c.Mandatory)
}

func (s *State) reportRequest(ses *session, c *command.ReportRequest) (Effect, *refusal) {
	return extendedReportRequest(s, ses, &command.ExtendedReportRequest{ReportRequest: *c})
}

func extendedReportRequest(s *State, ses *session, c *command.ExtendedReportRequest) (Effect, *refusal) {
	return applyLongReportRequest(s, ses, &command.LongReportRequest{ExtendedReportRequest: *c})
}

// applyLongReportRequest applies a report from a client that has no channel.
func applyLongReportRequest(s *State, ses *session, c *command.LongReportRequest) (Effect, *refusal) {
	if r := checkReport(s.env.Level, &c.Reported, c.ReportOptions, &c.ReportExtras); r != nil {
		return Effect{}, r
	}
	if c.JobID != "" && !c.Running {
		return Effect{}, s.reportByID(ses, &c.Reported, c.IsCut, retryWishOf(c.ReportOptions, &c.ReportExtras))
	}
	return Effect{}, s.reportByHandle(ses, c)
}

func (s *State) reportByTag(ch *channel, c *command.LongReport) *refusal {
	e, stale, ok := ch.unacked.Get(c.Tag)
	if stale && c.Running {
		return refuse(NotFound, "no unacked delivery on channel %d has the routing key as its tag, "+
			"because the job has timed out or was released", ch.number)
	}
	if !ok || stale {
		return refuse(NotFound, "no unacked delivery on channel %d has the routing key as its tag; "+
			"report before the ack, on the channel of the delivery", ch.number)
	}
	info := s.store.Info(e)
	q := s.generations[info.Queue].queue
	if q == nil {
		return refuse(NotFound, "the queue of the delivery has been deleted")
	}
	r := ch.session.CheckQueueAccess(read, q.name)
	switch {
	case r != nil:
		return r
	case c.Running:
		return applyProgress(s, q, e, c.Text, &c.ReportExtras)
	}
	key := reportKey{queue: q.serial, message: info.ID}
	s.addReport(q, key, attemptNumber(&info), ch.session, &c.Reported, c.IsCut, retryWishOf(c.ReportOptions, &c.ReportExtras))
	return nil
}

func (s *State) reportByHandle(ses *session, c *command.LongReportRequest) *refusal {
	q, r := ses.accessQueue(read, c.Queue)
	if r != nil {
		return r
	}
	found, outcome := s.findClaim(q, c.Handle)
	if outcome != LeaseDone || found.late {
		return refuse(NotFound, "the receipt handle is not that of the last receive of a message in %s; "+
			"report before you delete the message", queueLabel(q.name, q.vhost))
	}
	switch {
	case c.Running && found.receipt.UntilMillis == 0:
		return noRunningJob(q)
	case c.Running:
		return applyProgress(s, q, found.entry, c.Text, &c.ReportExtras)
	}
	leftMillis := kernel.AddMillis(found.receipt.ReceivedMillis, command.LeaseMillisMax) - s.env.NowMillis
	if c.RetryAfterMillis > max(leftMillis, 0) {
		return refuse(PreconditionFailed, "%s must end within 12 hours of the receive", command.HeaderRetryAfter)
	}
	info := s.store.Info(found.entry)
	key := reportKey{queue: q.serial, message: info.ID}
	added := s.addReport(q, key, attemptNumber(&info), ses, &c.Reported, c.IsCut, retryWish{snoozed: c.Snoozed})
	isLate := !info.Held && s.recordsJobsOf(found.generation) // The attempt already has its event.
	if isLate && q.spendReportAllowance(&s.env, lateReportBytes(len(c.Text))) {
		event := added.event()
		s.recordJobEvent(found.generation, found.entry, &info, &event)
	}
	// The lease keeps the snooze itself, because a waiting report can be evicted.
	if info.Held && found.receipt.Snoozed != c.Snoozed {
		found.receipt.Snoozed = c.Snoozed
		found.generation.messages.SetReceipt(found.entry, found.receipt)
	}
	if c.HasRetryAfter {
		s.extendLease(found, uint32(c.RetryAfterMillis)) // It fails only for an expired message.
	}
	return nil
}

func (s *State) reportByID(ses *session, c *command.Reported, isCut bool, wish retryWish) *refusal {
	q, r := ses.accessQueue(read, c.Queue)
	if r != nil {
		return r
	}
	forMillis := q.keeping().forMillis
	sizeBytes := reportEventBytes + len(q.name) + len(c.JobID) + len(ses.User) + len(c.Text)
	getsEvent := forMillis > 0 && q.spendReportAllowance(&s.env, int64(sizeBytes))
	if forMillis > 0 && !getsEvent && q.unacked() == 0 {
		return refuse(PreconditionFailed, "%s has used up its allowance for late reports; "+
			"report only on jobs that it has delivered", queueLabel(q.name, q.vhost))
	}
	added := s.addReport(q, reportKey{queue: q.serial, jobID: c.JobID}, 0, ses, c, isCut, wish)
	if added.counted {
		s.countLateFailure(q, c.Type)
	}
	if getsEvent {
		event := added.event()
		event.Queue, event.MessageID = []byte(q.name), []byte(c.JobID)
		s.appendJobEvent(q.vhost, &event, forMillis)
	}
	if q.unacked() == 0 && !added.Removed() {
		s.dropReport(added)
	}
	return nil
}

func (r *report) event() job.Event {
	event := job.Event{Kind: job.KindReport, Attempt: uint64(r.attempt), User: []byte(r.user), Text: []byte(r.text)}
	if r.failed {
		event.Flags = job.Failed
	}
	if r.isCut {
		event.Flags |= job.TextCut
	}
	return event
}

// takeReport returns the report for the attempt that is ending, or nil, and removes it. q may be
// nil.
func (s *State) takeReport(q *queue, e store.Entry, info *store.Info) *report {
	if q == nil || q.reports == (reportCounts{}) {
		return nil
	}
	r, cost := s.findReport(q, e, info, nil)
	s.env.Charge(cost)
	if r != nil {
		s.dropReport(r)
	}
	return r
}

// takenReports is the set of reports that the earlier commands of a transaction would remove.
type takenReports struct {
	reports map[*report]bool
	byID    map[*queue]int
}

func (t *takenReports) add(r *report) {
	if t.reports == nil {
		t.reports, t.byID = map[*report]bool{}, map[*queue]int{}
	}
	t.reports[r] = true
	if r.jobID != "" {
		t.byID[r.owner]++
	}
}

// findReport returns the report for a message's current or last attempt, or nil. It ignores those
// in taken, which may be nil. cost is that of reading the message and the report, in units of the
// entry's budget.
func (s *State) findReport(q *queue, e store.Entry, info *store.Info, taken *takenReports) (_ *report, cost int) {
	if taken == nil {
		taken = &takenReports{}
	}
	table := q.vhost.reports.byKey
	own := table[reportKey{queue: q.serial, message: info.ID}]
	if own != nil && own.attempt == attemptNumber(info) {
		return own, own.cost()
	}
	if q.reports.byID == taken.byID[q] || !info.Held || s.diverged {
		return nil, 0
	}
	c := s.content(*info)
	var identity job.Identity
	s.identify(&identity, e, c.Properties)
	last := cmp.Or(s.running.Get(info.Hold.Delivery).LastReport, math.MaxUint64)
	for _, id := range identity.IDs() {
		r := table[reportKey{queue: q.serial, jobID: string(id)}]
		if r != nil && r.number > info.Hold.Delivery && r.number <= last && !taken.reports[r] {
			return r, s.contentCost(&c) + r.cost()
		}
	}
	return nil, s.contentCost(&c)
}

// withReport returns the settlement with a report applied to it. The report may be nil. The nack's
// own reason takes precedence over the report's text, and the longer of the two pauses applies.
func (end settlement) withReport(r *report) settlement {
	if r == nil {
		return end
	}
	if end.reason == "" {
		end.reason = r.reason()
	}
	end.pauseMillis = max(end.pauseMillis, r.pauseMillis)
	end.isExactPause = r.isExact
	if r.snoozed && (end.kind == requeued || end.kind >= clientLost) {
		end.kind, end.timedOut = requeuedWithoutFailure, false
	}
	return end
}

// keepForRedrive keeps the report of a lease that has ended. A later Receive may redrive the
// message, and its dead letter needs the error. So may a late delete, as the job's result.
func (s *State) keepForRedrive(q *queue, info *store.Info, r *report) {
	kept := &report{
		reportKey: reportKey{queue: q.serial, message: info.ID}, owner: q, attempt: attemptNumber(info),
		user: r.user, text: r.text, failed: r.failed, isLong: r.isLong, isCut: r.isCut,
	}
	s.putReport(kept)
}

// dropReportOf removes the report of a message that leaves its queue, if it has one.
func (s *State) dropReportOf(q *queue, e store.Entry) {
	if q == nil || q.reports.byMessage == 0 {
		return
	}
	if r := q.vhost.reports.byKey[reportKey{queue: q.serial, message: s.store.Info(e).ID}]; r != nil {
		s.dropReport(r)
	}
}

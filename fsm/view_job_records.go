package fsm

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/stream"
)

// JobRecordsView describes the job records of a virtual host.
type JobRecordsView struct {
	VHost string
	command.JobKeeping
	LimitBytes int64       // the effective size limit, which a quota can lower
	AgeMillis  int64       // no record is kept for longer than this
	Stream     stream.View // its Serial is 0 if there has been no record

	// Some records were written for EarlierMillis, which is longer than any current setting. The
	// last of them expires at EarlierUntilMillis. Both are 0 if there are no such records.
	EarlierMillis, EarlierUntilMillis int64

	// Skipped counts the events that were not recorded, for lack of disk space or quota.
	Skipped       uint64
	SkippedMillis int64 // the time of the last of them
	// Shortened reports that the size limit or the quota removes records long before their time.
	Shortened bool
}

// SinceMillis returns the time of the oldest event, or 0 if there is none.
func (view *JobRecordsView) SinceMillis() int64 {
	if view.Stream.Len() == 0 {
		return 0
	}
	return view.Stream.At(0).FirstMillis
}

// JobRecords describes the job records of a virtual host. It reads no record.
func (s *State) JobRecords(vhost string) (JobRecordsView, bool) {
	v := s.vhosts[vhost]
	if v == nil {
		return JobRecordsView{}, false
	}
	j := &v.jobs
	view := JobRecordsView{
		VHost: v.name, JobKeeping: j.settings, LimitBytes: v.jobRecordLimit(), AgeMillis: j.ageMillis,
		Skipped: j.skipped, SkippedMillis: j.skippedMillis,
	}
	if j.stream == nil {
		return view, true
	}
	view.Stream = *j.stream.log.View()
	if p := j.periods.longest(); view.Stream.Len() > 0 && p.forMillis > v.longestJobSetting() {
		view.EarlierMillis, view.EarlierUntilMillis = p.forMillis, p.untilMillis
	}
	isFull := view.Stream.Bytes >= min(view.LimitBytes, v.freeQuotaBytes())/2
	isYoung := s.env.NowMillis-view.SinceMillis() < j.ageMillis-j.ageMillis/4
	view.Shortened = view.Stream.First() > 0 && isFull && isYoung
	return view, true
}

// QueuesAskingForRecords counts the queues that keep records because of their argument
// x-job-records, whatever the virtual host sets. It visits every queue of the virtual host.
func (s *State) QueuesAskingForRecords(vhost string) (count int) {
	v := s.vhosts[vhost]
	if v == nil {
		return 0
	}
	for _, q := range v.queues { //fsm:unordered The result is a count.
		if q.args.AsksForRecords && !q.args.Jobs.HasFor {
			count++
		}
	}
	return count
}

// JobStreams describes the streams of job records of all virtual hosts, in order of serial.
func (s *State) JobStreams() (views []stream.View) {
	for _, p := range s.jobStreams() {
		views = append(views, *p.log.View())
	}
	return views
}

// JobSource is a queue or a delayed exchange, as a search for a job sees it.
type JobSource struct {
	ObjectName
	Jobs     int // messages in any state
	Readable bool
	// Unrecorded reports that it keeps no records, although it is of a kind that holds jobs.
	Unrecorded bool
}

// JobSource describes the target with the given serial for a user. It returns false unless that is
// a queue or a delayed exchange of the virtual host.
func (s *State) JobSource(who Principal, serial uint64) (JobSource, bool) {
	q := s.jobSourceOf(serial)
	if q == nil || q.vhost.name != who.VHost {
		return JobSource{}, false
	}
	holdsJobs := q.newest().exchange == nil && q.owner == nil && !q.autoDelete && !q.isSystem()
	return JobSource{
		ObjectName: ObjectName{VHost: who.VHost, Name: q.name, Serial: serial},
		Jobs:       q.ready() + q.delayed() + q.unacked(),
		Readable:   s.resolve(who).checkBrowseAccess(q.name) == nil,
		Unrecorded: holdsJobs && q.keeping().forMillis == 0,
	}, true
}

// jobSourceOf returns the queue or the delayed exchange with the given serial. It returns nil for a
// stream and for any other exchange.
func (s *State) jobSourceOf(serial uint64) *queue {
	switch t := s.targets[route.Dest(serial)]; {
	case t.exchange != nil && t.exchange.delayed != nil:
		return t.exchange.asSource()
	case t.queue != nil && t.queue.stream == nil:
		return t.queue
	}
	return nil
}

// Identity returns the IDs and the type of the message's job.
func (m *MessageView) Identity() (id job.Identity) {
	m.state.identify(&id, m.Entry, m.Properties)
	return id
}

// Wait returns what a ready message waits for. In a queue with keys, that is what its key waits
// for.
func (m *MessageView) Wait() KeyWait {
	q := m.source
	switch {
	case q.paused:
		return WaitsForQueueResume
	case q.keys() != nil:
		id := messageKey(q.args.Scheduling.KeyFrom, &m.Content).ID
		key, _ := m.state.Key(ObjectName{VHost: q.vhost.name, Name: q.name}, id)
		return key.WaitingFor
	case q.scheduler != nil && q.atConcurrencyLimit():
		return WaitsForQueueConcurrency
	case q.scheduler != nil && q.scheduler.asleep:
		return WaitsForQueueRate
	}
	return WaitsForWorker
}

// PendingReport returns what the worker has reported about the message's current or last attempt.
// It does not include a report that names the job by an ID.
func (m *MessageView) PendingReport() (text string, failed bool) {
	r := m.vhost.reports.byKey[reportKey{queue: m.source.serial, message: m.ID}]
	if r == nil || r.attempt != attemptNumber(&m.Info) {
		return "", false
	}
	return r.text, r.failed
}

// Worker returns the user and the name of the connection that has the unacked message. Both are
// empty if the message has no consumer.
func (m *MessageView) Worker() (user, name string) {
	o := m.state.origins[m.Session.Origin.Node]
	if o == nil || o.sessions[m.Session.Conn] == nil {
		return "", ""
	}
	ses := o.sessions[m.Session.Conn]
	return ses.User, ses.workerName()
}

package fsm

import (
	"cmp"
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A virtual host keeps the records of its jobs in one stream, whose messages are job.Event values.
// That stream has no generations, and is not among the virtual host's queues or routing targets. No
// client can therefore read the records of a queue that it may not read, or forge a record.
//
// Records never hold up a job. They are not part of vhost.usage, which admission compares with the
// quota. Instead they take only the part of the quota that messages leave free, and the oldest
// are dropped when messages need it. An event for which there is no room is skipped and counted.

// JobStream is the name of the stream of job records, as the tools for data directories show it.
const JobStream = systemPrefix + "jobs"

// These are the default and the lowest value of command.JobKeeping.Bytes.
const (
	JobRecordBytesDefault = 2 << 30
	JobRecordBytesMin     = 1 << 20
)

// jobStreamStartBytes is the part of a quota that must be free before an empty stream takes an
// event. A virtual host at its quota would otherwise create and delete a file for each job.
const jobStreamStartBytes = 64 << 10

// jobRecords is the state of a virtual host's job records.
type jobRecords struct {
	settings command.JobKeeping
	// ageMillis is the age limit of the stream. See vhost.jobRecordAge.
	ageMillis     int64
	skipped       uint64     // events for which there was no room
	skippedMillis int64      // the time of the last of them
	stream        *partition // nil until the first event
	periods       jobPeriods // of the records in the stream
}

// keeping is the effective setting of one queue. The zero value keeps no records.
type keeping struct {
	forMillis int64
	bodies    bool
}

// keeping returns the setting for a queue. Exclusive and auto-delete queues carry replies and
// events rather than jobs, so only a policy or an argument turns their records on.
func (q *queue) keeping() keeping {
	own, inherited := &q.args.Jobs, &q.vhost.jobs.settings
	var k keeping
	switch {
	case own.HasFor:
		k.forMillis = own.ForMillis
	case q.args.AsksForRecords:
		k.forMillis = cmp.Or(inherited.ForMillis, arguments.JobRecordsMillis)
	case q.owner == nil && !q.autoDelete && q.stream == nil:
		k.forMillis = inherited.ForMillis
	}
	k.bodies = own.Bodies || !own.HasBodies && inherited.Bodies
	return k
}

func (q *queue) lacksJobRecordsArgument() bool {
	return q.stream != nil || !arguments.AsksForJobRecords(kernel.TableOf(q.arguments))
}

// keepsJobs reports whether the messages of a generation get records. Those of a deleted queue do
// not, because one event covers them all.
func (gen *generation) keepsJobs() bool {
	if gen.queue != nil {
		return gen.queue.keeping().forMillis > 0
	}
	return gen.exchange != nil && gen.vhost.jobs.settings.ForMillis > 0
}

func (s *State) keepJobs(c *command.KeepJobs) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return kernel.NoVHost(c.VHost)
	}
	r := checkJobKeeping(&c.JobKeeping)
	if r != nil {
		return r
	}
	v.jobs.settings = c.JobKeeping
	s.env.MarkDirty(v)
	s.configureJobRecords(v)
	return nil
}

func checkJobKeeping(k *command.JobKeeping) *refusal {
	switch {
	case k.ForMillis < 0 || k.ForMillis > arguments.ExpiryMillisMax:
		return refuse(PreconditionFailed, "job records can be kept for at most ten years, and not for a negative time")
	case k.Bytes != 0 && k.Bytes < JobRecordBytesMin:
		return refuse(PreconditionFailed, "the size limit of job records must be at least 1 MiB")
	}
	return nil
}

func (s *State) forgetJobs(c *command.ForgetJobs) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return kernel.NoVHost(c.VHost)
	}
	s.dropJobStream(v)
	v.jobs.skipped, v.jobs.skippedMillis = 0, 0
	s.env.MarkDirty(v)
	if s.env.Level >= feature.Level6 { // The periods of the deleted records no longer count.
		s.configureJobRecords(v)
	}
	return nil
}

// configureJobRecords applies a change of the settings, the policies, the quota or the periods.
func (s *State) configureJobRecords(v *vhost) {
	ageMillis := v.jobRecordAge()
	if ageMillis != v.jobs.ageMillis {
		v.jobs.ageMillis = ageMillis
		s.env.MarkDirty(v)
	}
	if p := v.jobs.stream; p != nil {
		p.queue.args = v.jobStreamArguments()
		s.trimStream(p)
		s.yieldJobRecords(v)
	}
}

func (v *vhost) jobStreamArguments() arguments.Queue {
	a := arguments.MergeQueue(nil, nil, feature.Level5)
	a.Stream = arguments.Stream{On: true, Retention: stream.Retention{AgeMillis: v.jobs.ageMillis, Bytes: v.jobRecordLimit()}}
	return a
}

// jobRecordLimit returns the size limit of the records, which is at most half of the quota.
func (v *vhost) jobRecordLimit() int64 {
	limit := cmp.Or(v.jobs.settings.Bytes, JobRecordBytesDefault)
	if v.quotas.Bytes >= 0 {
		limit = min(limit, max(v.quotas.Bytes/2, 1)) // 0 would mean no limit
	}
	return limit
}

// freeQuotaBytes returns the part of the quota that messages do not use.
func (v *vhost) freeQuotaBytes() int64 {
	if v.quotas.Bytes < 0 {
		return math.MaxInt64
	}
	return max(v.quotas.Bytes-v.usage.Bytes, 0)
}

// jobRecordBytes returns the size of the records.
func (v *vhost) jobRecordBytes() int64 {
	if v.jobs.stream == nil {
		return 0
	}
	return v.jobs.stream.log.View().Bytes
}

// yieldJobRecords drops the oldest records until they fit into the quota beside the messages.
func (s *State) yieldJobRecords(v *vhost) {
	if v.quotas.Bytes < 0 || v.jobRecordBytes() <= v.freeQuotaBytes() {
		return
	}
	p := v.jobs.stream
	s.env.Work += kernel.WorkCopy * p.log.TrimTo(v.freeQuotaBytes())
	s.streamChanged(p)
}

// appendJobEvent appends an event to the records of a virtual host, if there is room for it. The
// event is kept for forMillis.
func (s *State) appendJobEvent(v *vhost, e *job.Event, forMillis int64) {
	e.KeepSeconds = wholeSeconds(forMillis)
	if s.env.Level >= feature.TracedJobRecords {
		e.StoreTrace()
	}
	s.jobBuffer, s.jobTexts = e.Append(append(s.jobBuffer[:0], noProperties...)), s.jobTexts[:0]
	m := stream.Message{Properties: s.jobBuffer[:len(noProperties)], Body: s.jobBuffer[len(noProperties):]}
	s.env.Work += workJobEvent
	if forMillis > v.jobs.ageMillis && s.env.Level >= feature.QueueJobRecords {
		s.raiseJobRecordAge(v, forMillis)
	}
	if !s.hasRoomForJobEvent(v, int64(len(m.Body))) {
		v.jobs.skipped++
		v.jobs.skippedMillis = s.env.NowMillis
		s.env.MarkDirty(v)
		return
	}
	if v.jobs.stream == nil {
		q := &queue{serial: s.env.NextSerial(), vhost: v, name: JobStream, args: v.jobStreamArguments()}
		v.jobs.stream = s.addStream(q)
	}
	s.writeToStream(v.jobs.stream, &m)
	s.noteJobPeriod(v.jobs.stream, forMillis)
	s.yieldJobRecords(v)
}

// raiseJobRecordAge makes room for a period that comes from a queue's argument, which
// vhost.jobRecordAge learns only from the records.
func (s *State) raiseJobRecordAge(v *vhost, ageMillis int64) {
	v.jobs.ageMillis = ageMillis
	s.env.MarkDirty(v)
	if p := v.jobs.stream; p != nil {
		p.queue.args = v.jobStreamArguments()
	}
}

// noProperties is the encoding of a message without properties.
const noProperties = "\x00\x00"

func (s *State) hasRoomForJobEvent(v *vhost, sizeBytes int64) bool {
	if v.jobRecordBytes() == 0 {
		sizeBytes = max(sizeBytes, min(jobStreamStartBytes, v.jobRecordLimit()/2))
	}
	return sizeBytes <= v.freeQuotaBytes() && !s.streamsLackDisk(sizeBytes)
}

func (s *State) dropJobStream(v *vhost) {
	p := v.jobs.stream
	if p == nil {
		return
	}
	v.jobs.stream, v.jobs.periods = nil, nil
	s.env.Disarm(p.queue)
	s.env.MarkRemoved(p.queue)
	s.unlistStream(p)
}

func (q *queue) isJobStream() bool { return q.name == JobStream }

// jobStreams returns the streams of job records, sorted by serial.
func (s *State) jobStreams() (streams []*partition) {
	for _, p := range s.streams.all {
		if p.queue.isJobStream() {
			streams = append(streams, p)
		}
	}
	return streams
}

// encode returns the value of a snapshot field, which is empty if jobs have never been kept. The
// stream is encoded among the queues, with the periods.
func (j *jobRecords) encode() []byte {
	if j.settings == (command.JobKeeping{}) && j.ageMillis == 0 {
		return nil
	}
	value := record.PutInt(record.PutInt([]byte{record.Bits(j.settings.Bodies)}, j.settings.ForMillis), j.settings.Bytes)
	return record.PutInt(record.PutUint(record.PutInt(value, j.ageMillis), j.skipped), j.skippedMillis)
}

func (r *restorer) jobRecords() (j jobRecords) {
	j.settings = command.JobKeeping{Bodies: r.Flags()(0), ForMillis: r.Int(), Bytes: r.Int()}
	j.ageMillis, j.skipped, j.skippedMillis = r.Int(), r.Uint(math.MaxUint64), r.Int()
	validAge := j.ageMillis >= j.settings.ForMillis && j.ageMillis <= arguments.ExpiryMillisMax
	if !validAge || checkJobKeeping(&j.settings) != nil {
		r.Fail(record.ErrValue)
	}
	return j
}

// jobStream finishes reading a queue that is the stream of a virtual host's records.
func (r *restorer) jobStream(q *queue) {
	v := q.vhost
	if v.jobs.stream != nil || v.jobs.ageMillis == 0 || len(q.generations) > 0 {
		r.Fail(record.ErrReference)
		return
	}
	q.args = v.jobStreamArguments()
	if q.DeadlineMillis != 0 {
		r.s.env.PushTimer(q)
	}
	r.stream(q)
	v.jobs.stream = q.stream
	r.Field(fieldQueueJobPeriods, func() { r.jobPeriods(q) })
	r.s.env.MarkDirty(q)
}

// checkJobRecords verifies the age limits and the streams of job records.
func (k *checker) checkJobRecords() {
	for _, v := range kernel.BySerial(k.s.vhosts) {
		if v.longestJobSetting() > v.jobs.ageMillis {
			k.Failf("virtual host %d keeps jobs for longer than the age limit of their records", v.serial)
		}
	}
	for _, p := range k.s.jobStreams() {
		v := p.queue.vhost
		k.checkStream(p.queue)
		if v.jobs.stream != p || v.Removed() || v.queues[p.queue.name] != nil {
			k.Failf("stream %d is not linked to its virtual host as the stream of job records", p.queue.serial)
		}
		if want := v.jobStreamArguments(); !p.queue.args.Equal(&want) {
			k.Failf("stream %d has the retention %+v instead of %+v", p.queue.serial, p.queue.args.Stream, want.Stream)
		}
		if !k.s.jobPeriodsValid(p) {
			k.Failf("stream %d has the invalid periods %v", p.queue.serial, p.queue.vhost.jobs.periods)
		}
		if v.jobRecordBytes() > v.freeQuotaBytes() {
			k.Failf("virtual host %d has job records that do not fit into its quota", v.serial)
		}
	}
}

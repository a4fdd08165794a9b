package fsm

import (
	"cmp"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
)

// This file decides how long job records stay. The stream of a virtual host has one age limit, but
// each of its records was written for a period of its own. From feature level 6 on, the stream
// remembers those periods, and its age limit does not fall below one that is still running. Below
// that level it remembers none, so a change of the settings also applies to existing records.

// jobPeriod says that some records were written to be kept for forMillis, and that the last of them
// expires at untilMillis.
type jobPeriod struct{ forMillis, untilMillis int64 }

// jobPeriods is sorted by descending forMillis and by ascending untilMillis. It omits a period that
// ends within a longer one. It is nil if it is empty.
type jobPeriods []jobPeriod

// jobPeriodsMax limits jobPeriods. Beyond it, the shortest period also covers the shorter ones.
const jobPeriodsMax = 8

// with adds the period of a record that is at least as new as all others. It may modify ps.
func (ps jobPeriods) with(p jobPeriod) jobPeriods {
	for len(ps) > 0 && ps[len(ps)-1].forMillis <= p.forMillis {
		ps = ps[:len(ps)-1]
	}
	last := len(ps) - 1
	switch {
	case last >= 0 && ps[last].untilMillis >= p.untilMillis:
		return ps
	case len(ps) == jobPeriodsMax:
		ps[last].untilMillis = p.untilMillis
		return ps
	}
	return append(ps, p)
}

// runningAt returns the periods that have not ended at a time.
func (ps jobPeriods) runningAt(nowMillis int64) jobPeriods {
	for i, p := range ps {
		if p.untilMillis > nowMillis {
			return ps[i:]
		}
	}
	return nil
}

// longest returns the longest period, or the zero value if there is none.
func (ps jobPeriods) longest() jobPeriod {
	if len(ps) == 0 {
		return jobPeriod{}
	}
	return ps[0]
}

// longestJobSetting returns the longest period that the settings or a policy give to new records.
func (v *vhost) longestJobSetting() int64 {
	longest := v.jobs.settings.ForMillis
	for _, ranked := range v.policies {
		for _, p := range ranked {
			longest = max(longest, p.jobs.ForMillis)
		}
	}
	return longest
}

// jobRecordAge returns the age limit that the stream must have. If neither a setting nor a record
// asks for a period, the limit stays as it is.
func (v *vhost) jobRecordAge() int64 {
	return cmp.Or(max(v.longestJobSetting(), v.jobs.periods.longest().forMillis), v.jobs.ageMillis)
}

// noteJobPeriod protects a record that has just been written.
func (s *State) noteJobPeriod(p *partition, forMillis int64) {
	if s.env.Level >= feature.Level6 {
		s.setJobPeriods(p, p.queue.vhost.jobs.periods.with(jobPeriod{forMillis, kernel.AddMillis(s.env.NowMillis, forMillis)}))
	}
}

func (s *State) setJobPeriods(p *partition, periods jobPeriods) {
	p.queue.vhost.jobs.periods = periods
	s.env.MarkDirty(p.queue)
	if len(periods) > 0 {
		s.env.ArmExpiry(p.queue, periods.longest().untilMillis)
	}
}

// onePeriodForAll returns the periods of a stream whose records are all kept for forMillis.
func (p *partition) onePeriodForAll(forMillis int64) jobPeriods {
	view := p.log.View()
	if view.Len() == 0 {
		return nil
	}
	return jobPeriods{{forMillis, kernel.AddMillis(view.Tail.LastMillis, forMillis)}}
}

// adoptJobRecords protects the records that exist when the cluster reaches feature level 6. Their
// own periods are only in the files, but none of them is kept beyond its stream's age limit.
func (s *State) adoptJobRecords() {
	for _, p := range s.jobStreams() {
		s.setJobPeriods(p, p.onePeriodForAll(p.queue.vhost.jobs.ageMillis))
	}
}

// endJobPeriods lowers the age limit of a stream when its longest period has ended.
func (s *State) endJobPeriods(p *partition) {
	before := p.queue.vhost.jobs.periods
	if !p.queue.isJobStream() || len(before) == 0 {
		return
	}
	running := before.runningAt(s.env.ExpiryMillis())
	s.setJobPeriods(p, running)
	if len(running) == len(before) {
		return
	}
	if len(running) == 0 { // Every record has expired.
		s.afterTrim(p, p.log.TrimTo(0))
	}
	s.env.Work += kernel.WorkCopy * p.queue.vhost.policyCount()
	s.configureJobRecords(p.queue.vhost)
}

func (s *State) shortenJobs(c *command.ShortenJobs) *refusal {
	v := s.vhosts[c.VHost]
	if v == nil {
		return kernel.NoVHost(c.VHost)
	}
	periods, r := v.shortenedJobPeriods()
	if r != nil || v.jobs.stream == nil {
		return r
	}
	s.setJobPeriods(v.jobs.stream, periods)
	s.configureJobRecords(v)
	return nil
}

// shortenedJobPeriods returns the periods that command.ShortenJobs leaves.
func (v *vhost) shortenedJobPeriods() (jobPeriods, *refusal) {
	limit, periods := v.longestJobSetting(), v.jobs.periods
	switch {
	case limit == 0:
		return nil, refuse(PreconditionFailed,
			"neither vhost '%s' nor its policies keep jobs, so there is no period to shorten the records to; "+
				"set a period, or delete all records", v.name)
	case periods.longest().forMillis <= limit:
		return periods, nil
	}
	return v.jobs.stream.onePeriodForAll(limit), nil
}

// encodeJobPeriods appends the periods if q is a stream of job records. They are a field of the
// stream and not of the virtual host, because they change with every record, as the stream does.
func (q *queue) encodeJobPeriods(dst []byte) []byte {
	if !q.isJobStream() {
		return dst
	}
	var value []byte
	for _, p := range q.vhost.jobs.periods {
		value = record.PutInt(record.PutInt(value, p.forMillis), p.untilMillis)
	}
	return record.PutField(dst, fieldQueueJobPeriods, value)
}

func (r *restorer) jobPeriods(q *queue) {
	var periods jobPeriods
	for len(r.Rest) > 0 && r.Err == nil && len(periods) < jobPeriodsMax {
		periods = append(periods, jobPeriod{r.Int(), r.Int()})
	}
	q.vhost.jobs.periods = periods
	if !r.s.jobPeriodsValid(q.stream) {
		r.Fail(record.ErrValue)
	}
}

// jobPeriodsValid reports whether the periods of a stream are sorted and within its age limit, and
// whether its deadline will end them.
func (s *State) jobPeriodsValid(t *partition) bool {
	previous := jobPeriod{forMillis: t.queue.vhost.jobs.ageMillis + 1}
	for _, p := range t.queue.vhost.jobs.periods {
		isSorted := p.forMillis > 0 && p.forMillis < previous.forMillis && p.untilMillis > previous.untilMillis
		hasDeadline := t.queue.DeadlineMillis != 0 && t.queue.DeadlineMillis <= max(p.untilMillis, s.env.Pause.UntilMillis)
		if !isSorted || !hasDeadline || s.env.Level < feature.Level6 {
			return false
		}
		previous = p
	}
	return true
}

package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/stream"
)

// JobRecordLoss says what a change would do to the job records that exist. The zero value means
// that they all stay as they are.
type JobRecordLoss struct {
	// Events and Bytes count the segments that would be deleted at once. The events may include
	// some that have expired already.
	Events uint64
	Bytes  int64
	// ExcessBytes is the amount by which the remaining records would exceed a lower size limit.
	// They go when new records arrive.
	ExcessBytes int64
	// The period of the records would fall from at most FromMillis to ToMillis, and the older ones
	// would be hidden at once. Both are 0 if the period stays.
	FromMillis, ToMillis int64
}

// PreviewJobRecords returns what some commands for one virtual host would do to its job records if
// they were applied at the given time. It understands KeepJobs, ShortenJobs, PutPolicy,
// DeletePolicy and PutQuota. It skips a command that would be refused, and returns the code and the
// reason of the first refusal.
func (s *State) PreviewJobRecords(name string, nowMillis int64, commands ...command.Command) (loss JobRecordLoss, code Code, reason string) {
	v := s.vhosts[name]
	if v == nil {
		r := kernel.NoVHost(name)
		return loss, r.Code, r.Text
	}
	trial := jobTrial{vhost: *v, lowestAgeMillis: v.jobs.ageMillis}
	for _, c := range commands {
		r := trial.apply(s, c)
		if r != nil && code == OK {
			code, reason = r.Code, r.Text
		}
		trial.jobs.ageMillis = trial.jobRecordAge()
		trial.lowestAgeMillis = min(trial.lowestAgeMillis, trial.jobs.ageMillis)
	}
	if v.jobs.stream != nil {
		loss = s.jobRecordLoss(v, &trial, max(nowMillis, s.env.NowMillis))
	}
	return loss, code, reason
}

// jobTrial is a shallow copy of a virtual host, whose settings can be changed without effect.
type jobTrial struct {
	vhost
	// lowestAgeMillis is the lowest age limit after any command. A later command that raises the
	// limit again does not bring records back.
	lowestAgeMillis int64
}

func (t *jobTrial) apply(s *State, c command.Command) *refusal {
	switch c := c.(type) {
	case *command.KeepJobs:
		if r := checkJobKeeping(&c.JobKeeping); r != nil {
			return r
		}
		t.jobs.settings = c.JobKeeping
	case *command.ShortenJobs:
		periods, r := t.shortenedJobPeriods()
		if r != nil {
			return r
		}
		t.jobs.periods = periods
	case *command.PutQuota:
		return t.quotas.set(c, s.env.Level)
	case *command.DeletePolicy:
		t.omitPolicy(policyKindOf(c.Operator), c.Name)
	case *command.PutPolicy:
		p, r := s.checkPolicy(&t.vhost, c)
		if r != nil {
			return r
		}
		t.omitPolicy(p.kind, p.name)
		t.policies[p.kind] = append(t.policies[p.kind], p)
	}
	return nil
}

// omitPolicy replaces a list of policies by a copy that lacks the named one.
func (t *jobTrial) omitPolicy(kind policyKind, name string) {
	t.policies[kind] = slices.DeleteFunc(slices.Clone(t.policies[kind]), func(p *policy) bool { return p.name == name })
}

// jobRecordLoss trims a copy of a stream's log as configureJobRecords would.
func (s *State) jobRecordLoss(v *vhost, trial *jobTrial, nowMillis int64) (loss JobRecordLoss) {
	heldMillis := v.jobs.ageMillis
	if s.env.Level >= feature.Level6 {
		heldMillis = v.jobs.periods.runningAt(nowMillis).longest().forMillis
	}
	log := v.jobs.stream.log
	log.Trim(nowMillis, stream.Retention{AgeMillis: heldMillis}) // These have expired in any case.
	before := *log.View()
	if heldMillis == 0 || before.Len() == 0 {
		return loss
	}
	ageMillis := trial.lowestAgeMillis
	if ageMillis < heldMillis {
		loss.FromMillis, loss.ToMillis = heldMillis, ageMillis
	}
	limitBytes := trial.jobRecordLimit()
	log.Trim(nowMillis, stream.Retention{AgeMillis: ageMillis, Bytes: limitBytes})
	log.TrimTo(trial.freeQuotaBytes())
	after := log.View()
	loss.Events, loss.Bytes = before.Messages()-after.Messages(), before.Bytes-after.Bytes
	if limitBytes < v.jobRecordLimit() {
		loss.ExcessBytes = max(after.Bytes-limitBytes, 0)
	}
	return loss
}

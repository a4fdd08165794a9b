package fsm

import (
	"maps"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/job"
	"github.com/triagemq/triagemq/fsm/store"
)

// Every replica counts the attempts, failures and run times of each type of job in each queue. The
// counts are node-local. Publishers choose the types, so their number is limited. Further types
// count as OtherJobTypes in their queue or, if that has no row yet, in their virtual host. At a
// limit, the rows without recent counts are freed first.

// These are the limits for the rows of the statistics.
const (
	JobTypesPerQueueMax = 50
	JobTypesPerVHostMax = 250
	JobTypesMax         = 1000
)

// OtherJobTypes is the type of the rows that count the types beyond the limits.
const OtherJobTypes = "(other)"

// RunTimeBuckets is the number of buckets for run times. The last one has no upper bound.
const RunTimeBuckets = 16

// RunTimeBoundsMillis returns the inclusive upper bounds of the other buckets.
func RunTimeBoundsMillis() [RunTimeBuckets - 1]int64 {
	return [...]int64{10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10_000, 30_000, 60_000, 300_000, 900_000, 3_600_000}
}

// JobTypeCounts counts the attempts that ended with an ack or a failure.
type JobTypeCounts struct {
	Attempts, Failures uint64
	RunMillis          uint64 // the sum over all attempts
	LongestMillis      uint64
	Buckets            [RunTimeBuckets]uint64
}

// add adds other counts to c.
func (c *JobTypeCounts) add(other *JobTypeCounts) {
	c.Attempts += other.Attempts
	c.Failures += other.Failures
	c.RunMillis += other.RunMillis
	c.LongestMillis = max(c.LongestMillis, other.LongestMillis)
	for i, n := range other.Buckets {
		c.Buckets[i] += n
	}
}

// The recent counts cover the current period and those before it, which is about an hour.
const (
	jobTypePeriodMillis = 5 * 60 * 1000
	jobTypePeriods      = 12
)

// jobTypeRow holds the counts of one type in one queue.
type jobTypeRow struct {
	earlier JobTypeCounts                 // before the periods
	periods [jobTypePeriods]JobTypeCounts // indexed by the number of the period
	period  int64                         // the number of the newest one
}

// current returns the counts of the period that includes a time.
func (row *jobTypeRow) current(nowMillis int64) *JobTypeCounts {
	now := max(nowMillis/jobTypePeriodMillis, row.period)
	for p := max(row.period+1, now-jobTypePeriods+1); p <= now; p++ {
		reused := &row.periods[p%jobTypePeriods]
		row.earlier.add(reused)
		*reused = JobTypeCounts{}
	}
	row.period = now
	return &row.periods[now%jobTypePeriods]
}

// queueJobTypes holds the rows of a queue.
type queueJobTypes struct {
	rows    map[string]*jobTypeRow
	untyped uint32 // see countAttempt
	// possible is false as long as no message of the queue can have a type. Its messages then need
	// no label, and its acks do not look for one.
	possible bool
}

// vhostJobTypes is what a virtual host knows about the rows of its queues.
type vhostJobTypes struct {
	queues []*queue    // those that have rows
	rows   int         // in those queues
	other  *jobTypeRow // for the queues that came too late for a row, or nil
	labels jobTypeLabels
	// sweptPeriod is the last period in which idle rows were freed. No row becomes idle within one.
	sweptPeriod int64
}

// untypedProbeInterval says how often the type of a message in a data file is read, in a queue in
// which no job has had one. A backlog without types is thus not read from disk by every replica.
const untypedProbeInterval = 64

// countAttempt counts an attempt for its job's type. A delivery that only went back to its queue,
// for example because a channel was closed, does not count.
func (s *State) countAttempt(q *queue, e store.Entry, info *store.Info, a *attempt) {
	if !q.jobTypes.possible || a.outcome != job.Acked && !a.failed {
		return
	}
	if q.jobTypes.rows == nil && s.store.InFile(info.Message) {
		q.jobTypes.untyped++
		if q.jobTypes.untyped%untypedProbeInterval != 1 {
			return
		}
	}
	name := s.jobTypeOf(q.vhost, info.Message)
	if len(name) == 0 {
		return
	}
	runMillis, bounds := max(s.runMillis(e, info), 0), RunTimeBoundsMillis()
	bucket, _ := slices.BinarySearch(bounds[:], runMillis)
	c := s.jobTypeRow(q, name).current(s.env.NowMillis)
	c.Attempts++
	c.Buckets[bucket]++
	c.RunMillis += uint64(runMillis)
	c.LongestMillis = max(c.LongestMillis, uint64(runMillis))
	if a.failed && (a.report == nil || !a.report.counted) {
		c.Failures++
	}
}

// countLateFailure counts the failure of an attempt that may already have counted as a success.
func (s *State) countLateFailure(q *queue, name string) {
	s.jobTypeRow(q, []byte(name)).current(s.env.NowMillis).Failures++
}

// jobTypeRow returns the row that counts a type, and creates it if the limits allow.
func (s *State) jobTypeRow(q *queue, name []byte) *jobTypeRow {
	own, all := &q.jobTypes, &q.vhost.jobTypes
	if row := own.rows[string(name)]; row != nil {
		return row
	}
	s.makeRoomForJobTypes(q)
	hasRoom := all.rows < JobTypesPerVHostMax && s.jobTypeRows < JobTypesMax
	text := strings.ToValidUTF8(string(name), "\uFFFD") // A metric's label must be valid.
	if own.rows[text] == nil && (len(own.rows) >= JobTypesPerQueueMax || !hasRoom) {
		text = OtherJobTypes
	}
	if row := own.rows[text]; row != nil {
		return row
	}
	if !hasRoom {
		if all.other == nil {
			all.other = new(jobTypeRow)
		}
		return all.other
	}
	if own.rows == nil {
		own.rows = map[string]*jobTypeRow{}
		all.queues = append(all.queues, q)
	}
	own.rows[text] = new(jobTypeRow)
	all.rows++
	s.jobTypeRows++
	return own.rows[text]
}

// makeRoomForJobTypes frees idle rows if a limit keeps a queue from getting another row. It touches
// other virtual hosts only at the limit that they all share.
func (s *State) makeRoomForJobTypes(q *queue) {
	all, period := &q.vhost.jobTypes, s.env.NowMillis/jobTypePeriodMillis
	if s.env.Level < feature.IdleJobTypesMakeRoom || all.sweptPeriod == period {
		return
	}
	switch {
	case s.jobTypeRows >= JobTypesMax:
		for _, v := range kernel.BySerial(s.vhosts) {
			s.freeIdleJobTypes(v, period, 0)
		}
	case all.rows >= JobTypesPerVHostMax:
		s.freeIdleJobTypes(q.vhost, period, 0)
	case len(q.jobTypes.rows) >= JobTypesPerQueueMax:
		s.freeIdleJobTypes(q.vhost, period, JobTypesPerQueueMax)
	}
}

// freeIdleJobTypes frees the rows without recent counts in the queues that have at least rowsMin.
func (s *State) freeIdleJobTypes(v *vhost, period int64, rowsMin int) {
	all := &v.jobTypes
	all.sweptPeriod = period
	for _, q := range all.queues {
		own, before := &q.jobTypes, len(q.jobTypes.rows)
		if before < rowsMin {
			continue
		}
		maps.DeleteFunc(own.rows, func(_ string, row *jobTypeRow) bool { return row.period <= period-jobTypePeriods })
		all.rows -= before - len(own.rows)
		s.jobTypeRows -= before - len(own.rows)
		if len(own.rows) == 0 {
			own.rows, own.untyped = nil, 0
		}
	}
	all.queues = slices.DeleteFunc(all.queues, func(q *queue) bool { return q.jobTypes.rows == nil })
}

// dropJobTypes frees the rows of a queue that is being deleted.
func (s *State) dropJobTypes(q *queue) {
	all, rows := &q.vhost.jobTypes, len(q.jobTypes.rows)
	if rows > 0 {
		all.queues = slices.DeleteFunc(all.queues, func(other *queue) bool { return other == q })
		all.rows -= rows
		s.jobTypeRows -= rows
	}
}

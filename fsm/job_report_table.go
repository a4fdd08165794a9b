package fsm

import (
	"cmp"
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/route"
	"github.com/triagemq/triagemq/fsm/store"
)

// report is a worker's report that waits for the end of its attempt.
type report struct {
	kernel.DigestState
	reportKey
	retryWish
	owner   *queue
	number  uint64 // from the counter of deliveries, so that it is above those made before it
	attempt uint32 // the attempt that it is about; 0 with a jobID
	user    string
	text    string
	failed  bool
	counted bool // the statistics of the job's type already have this failure
	isLong  bool // see isLongReport
	isCut   bool // the worker's text was longer
}

// reportKey identifies the job of a report, either by its message or by one of its IDs.
type reportKey struct {
	queue   uint64 // serial
	message store.ID
	jobID   string
}

// reportCounts counts the waiting reports of a queue.
type reportCounts struct{ byMessage, byID int }

// reportTable holds the waiting reports of a virtual host. Many reports by ID never meet a
// delivery, so they have a list of their own, where they cannot displace the others.
type reportTable struct {
	byKey           map[reportKey]*report // nil if it is empty (derived)
	byMessage, byID reportList
}

// reportList is sorted by number. Beyond limits.reports or its limit of bytes, it drops the oldest.
// From feature level 6 on, it drops the oldest report of the user whose reports take the most room.
type reportList struct {
	reports   []*report
	textBytes int
	byUser    map[string]reportUsage // has no zero values, and is nil if it is empty (derived)
}

// reportUsage is what the reports of one user take of a list.
type reportUsage struct{ count, textBytes int }

const (
	// A list may always have reportListBytesMax of text. From feature.LongReports on, it may have
	// up to longReportListBytesMax, as long as all lists together stay within allReportsBytesMax.
	reportListBytesMax     = 2 << 20
	longReportListBytesMax = 32 << 20
	allReportsBytesMax     = 64 << 20

	workReportUser = 2 // to look up the usage of a user
)

// place returns the list of a report, and the count of its queue that includes it.
func (r *report) place() (*reportList, *int) {
	q := r.owner
	if r.jobID != "" {
		return &q.vhost.reports.byID, &q.reports.byID
	}
	return &q.vhost.reports.byMessage, &q.reports.byMessage
}

// addReport stores a report that a session has sent.
func (s *State) addReport(q *queue, key reportKey, attempt uint32, ses *session, c *command.Reported, isCut bool, wish retryWish) *report {
	r := &report{reportKey: key, retryWish: wish, owner: q, attempt: attempt, user: ses.User, text: c.Text, failed: c.Failed}
	r.counted = c.Failed && c.JobID != "" && c.Type != ""
	r.isLong, r.isCut = isLongReport(s.env.Level, c.Text), isCut
	s.env.Work += kernel.WorkPerContentUnit * r.cost()
	s.putReport(r)
	return r
}

// cost returns the cost of copying a report's text, in units of the entry's budget.
func (r *report) cost() int {
	if !r.isLong {
		return 0
	}
	return len(r.text) / kernel.ContentBytesPerUnit
}

// putReport gives a report its number and stores it, in place of any other with the same key.
func (s *State) putReport(r *report) {
	if old := r.owner.vhost.reports.byKey[r.reportKey]; old != nil {
		s.dropReport(old)
	}
	r.number = s.nextDelivery()
	s.insertReport(r)
	list, _ := r.place()
	bytesMax := reportListLimit(s, list)
	for len(list.reports) > s.limits.reports || list.textBytes > bytesMax {
		s.dropReport(list.nextToDrop(&s.env, bytesMax))
	}
}

// reportListLimit returns how many bytes of text a list may keep.
func reportListLimit(s *State, l *reportList) int {
	if s.env.Level < feature.LongReports || l.textBytes <= reportListBytesMax {
		return reportListBytesMax
	}
	all := sumOverVHosts(s, func(v *vhost) int { return v.reports.byMessage.textBytes + v.reports.byID.textBytes })
	left := allReportsBytesMax - (all - l.textBytes)
	return min(max(left, reportListBytesMax), longReportListBytesMax)
}

// nextToDrop returns the report that a list beyond one of its limits gives up.
func (l *reportList) nextToDrop(env *kernel.Env, bytesMax int) *report {
	if env.Level < feature.Level6 {
		return l.reports[0]
	}
	share := func(u reportUsage) int { return u.count }
	if l.textBytes > bytesMax {
		share = func(u reportUsage) int { return u.textBytes }
	}
	largest := 0
	//fsm:unordered a maximum does not depend on the order
	for _, u := range l.byUser {
		largest = max(largest, share(u))
	}
	i := slices.IndexFunc(l.reports, func(r *report) bool { return share(l.byUser[r.user]) == largest })
	env.Work += workReportUser * (len(l.byUser) + i)
	return l.reports[i]
}

// account adds a report to the totals of a list, or subtracts it if sign is -1.
func (l *reportList) account(r *report, sign int) {
	if l.byUser == nil {
		l.byUser = map[string]reportUsage{}
	}
	u := l.byUser[r.user]
	u.count += sign
	u.textBytes += sign * len(r.text)
	l.textBytes += sign * len(r.text)
	l.byUser[r.user] = u
	if u.count == 0 {
		delete(l.byUser, r.user)
	}
	if len(l.byUser) == 0 {
		l.byUser = nil
	}
}

func (s *State) insertReport(r *report) {
	table := &r.owner.vhost.reports
	if table.byKey == nil {
		table.byKey = map[reportKey]*report{}
	}
	table.byKey[r.reportKey] = r
	list, count := r.place()
	list.reports = append(list.reports, r)
	list.account(r, 1)
	*count++
	s.env.MarkDirty(r)
}

func (s *State) dropReport(r *report) {
	list, _ := r.place()
	i, _ := slices.BinarySearchFunc(list.reports, r.number, func(other *report, number uint64) int {
		return cmp.Compare(other.number, number)
	})
	if i == 0 {
		list.reports[0], list.reports = nil, list.reports[1:]
	} else {
		s.env.Work += (len(list.reports) - i) / reportsShiftedPerWork
		list.reports = slices.Delete(list.reports, i, i+1)
	}
	s.unindexReport(r)
}

// unindexReport finishes the removal of a report that has left its list.
func (s *State) unindexReport(r *report) {
	table := &r.owner.vhost.reports
	delete(table.byKey, r.reportKey)
	list, count := r.place()
	list.account(r, -1)
	*count--
	s.env.Work += workReport
	s.env.MarkRemoved(r)
	if len(table.byKey) == 0 {
		*table = reportTable{}
	}
}

// dropReports removes the reports of a queue that is being deleted.
func (s *State) dropReports(q *queue) {
	if q.reports == (reportCounts{}) {
		return
	}
	table := &q.vhost.reports
	isOwn := func(r *report) bool { return r.owner == q }
	all := table.all()
	s.env.Work += len(all)
	table.byMessage.reports = slices.DeleteFunc(table.byMessage.reports, isOwn)
	table.byID.reports = slices.DeleteFunc(table.byID.reports, isOwn)
	for _, r := range all {
		if isOwn(r) {
			s.unindexReport(r)
		}
	}
}

func (t *reportTable) all() []*report { return slices.Concat(t.byMessage.reports, t.byID.reports) }

// allReports returns the reports of all virtual hosts, in the order of a snapshot.
func (s *State) allReports() (reports []*report) {
	for _, v := range kernel.BySerial(s.vhosts) {
		reports = append(reports, v.reports.all()...)
	}
	return reports
}

func (r *report) Encode(dst []byte) []byte {
	dst = record.PutUint(record.PutUint(append(dst, record.KindReport), r.number), r.queue)
	dst = record.PutUint(record.PutUint(dst, r.message.Index), uint64(r.message.Ordinal))
	dst = record.PutUint(record.PutText(dst, r.jobID), uint64(r.attempt))
	dst = record.PutText(record.PutText(append(dst, record.Bits(r.failed, r.counted)), r.user), r.text)
	dst = r.encodeFields(dst)
	dst = record.PutUintField(dst, fieldReportLong, uint64(record.Bits(r.isLong)))
	dst = record.PutUintField(dst, fieldReportCut, uint64(record.Bits(r.isCut)))
	return record.PutUintField(dst, fieldReportExact, uint64(record.Bits(r.isExact)))
}

func (r *restorer) report() {
	r.Kind(record.KindReport)
	read := &report{number: r.Uint(r.s.lastDelivery)}
	read.queue = r.Serial()
	read.message = store.ID{Index: r.Uint(math.MaxUint64), Ordinal: r.Uint32()}
	read.jobID, read.attempt = r.Text(), r.Uint32()
	flag := r.Flags()
	read.failed, read.counted, read.user, read.text = flag(0), flag(1), r.Text(), r.Text()
	read.retryWish = readRetryWish(&r.Reader)
	read.isLong = readFlagField(&r.Reader, fieldReportLong)
	read.isCut = readFlagField(&r.Reader, fieldReportCut)
	read.isExact = readFlagField(&r.Reader, fieldReportExact)
	read.owner = r.s.targets[route.Dest(read.queue)].queue
	if r.Err != nil || read.owner == nil || read.owner.vhost.reports.byKey[read.reportKey] != nil {
		r.Fail(record.ErrReference)
		return
	}
	list, _ := read.place()
	if n := len(list.reports); n > 0 && list.reports[n-1].number >= read.number {
		r.Fail(record.ErrValue)
		return
	}
	r.s.insertReport(read)
}

// checkReports verifies the index and the counts of the waiting reports.
func (k *checker) checkReports() {
	counts := map[*queue]int{}
	for _, r := range k.s.allReports() {
		counts[r.owner]++
		if r.owner.Removed() || r.owner.vhost.reports.byKey[r.reportKey] != r {
			k.Failf("report %d is not indexed, or belongs to a deleted queue", r.number)
		}
	}
	for _, q := range k.all.queues {
		if q.reports.byMessage+q.reports.byID != counts[q] {
			k.Failf("queue %d has %d reports and counts %+v", q.serial, counts[q], q.reports)
		}
	}
}

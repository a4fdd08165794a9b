package schedule

import (
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// View describes a schedule. Its slices stay valid, and must not be modified.
type View struct {
	VHost, Name, Owner string
	command.ScheduleDefinition

	Version     uint64 // changes whenever the planned runs become void
	Paused      bool
	StartMillis int64 // when the cron expression or the zone was last set
	AfterMillis int64 // no regular run up to this time is left to execute
	NextMillis  int64 // the next run, or 0 if it is the first one after AfterMillis

	Last Run // Its outcome is RunNone if the schedule has not run yet.
	// Runs counts the published runs, and Failed those that failed. Missed counts the runs that
	// were merged into a later one, were too late, or were duplicates.
	Runs, Failed, Missed uint64

	earlier []Run // see RecentRuns
}

func (sc *schedule) view() View {
	p := &sc.progress
	return View{
		VHost: sc.VHost, Name: sc.Name, Owner: sc.owner.Name, ScheduleDefinition: sc.definition,
		Version: p.version, Paused: p.paused, StartMillis: sc.startMillis, AfterMillis: p.afterMillis, NextMillis: p.nextMillis,
		Last: p.last, Runs: p.runs, Failed: p.failed, Missed: p.missed, earlier: p.earlier,
	}
}

// Get returns one schedule.
func (t *Table) Get(vhost, name string) (view View, ok bool) {
	if sc := t.schedules.Named(vhost, name); sc != nil {
		return sc.view(), true
	}
	return view, false
}

// In returns the schedules of a virtual host, sorted by name.
func (t *Table) In(vhost string) (views []View) {
	for _, sc := range t.schedules.In(vhost) {
		views = append(views, sc.view())
	}
	return views
}

// Due returns the schedules for which the leader has to propose a FireSchedule at the given time.
// They have a run that is due, or no time for their next run. The runs in a locked virtual host
// wait, as they do during an outage.
func (t *Table) Due(nowMillis int64) (views []View) {
	for _, sc := range t.schedules {
		if !sc.progress.paused && sc.progress.nextMillis <= nowMillis && !t.host.IsLocked(sc.VHost) && !t.waitsForClock(sc) {
			views = append(views, sc.view())
		}
	}
	return views
}

// Access reports whether a user may see the payload and the properties of a schedule, and whether
// the user may change and run it.
func (t *Table) Access(who auth.Principal, name string) (mayRead, mayChange bool) {
	sc := t.schedules.Named(who.VHost, name)
	if sc == nil {
		return false, false
	}
	p := t.users.Resolve(who)
	return t.mayRead(sc, p), t.mayChange(sc, p)
}

// PutRefused returns the error that a command would get now. The code is OK if there is none.
// scopes are those of the command's Actor.
func (t *Table) PutRefused(c *command.PutSchedule, scopes string) (code kernel.Code, text string) {
	if r := t.validatePut(c, scopes); r != nil {
		return r.Code, r.Text
	}
	return kernel.OK, ""
}

// Totals sums up the schedules of a virtual host. The sums fall when a schedule is deleted.
type Totals struct {
	VHost                string
	Schedules, Paused    int
	Failing              int // schedules that are not paused and whose last run failed
	Runs, Failed, Missed uint64
	EarliestDueMillis    int64 // the earliest next run, or 0 if none is planned
}

// Totals returns the totals of the virtual hosts that have schedules, sorted by name.
func (t *Table) Totals() (totals []Totals) {
	for _, sc := range t.schedules {
		if len(totals) == 0 || totals[len(totals)-1].VHost != sc.VHost {
			totals = append(totals, Totals{VHost: sc.VHost})
		}
		sum, p := &totals[len(totals)-1], &sc.progress
		sum.Schedules++
		sum.Runs, sum.Failed, sum.Missed = sum.Runs+p.runs, sum.Failed+p.failed, sum.Missed+p.missed
		if p.paused {
			sum.Paused++
		} else if p.last.Outcome.Failed() {
			sum.Failing++
		}
		if p.nextMillis != 0 && (sum.EarliestDueMillis == 0 || p.nextMillis < sum.EarliestDueMillis) {
			sum.EarliestDueMillis = p.nextMillis
		}
	}
	return totals
}

// NextMessage returns the message that a run would publish now, or else why it could not. The
// outcome is RunPublished if m is valid, and RunNone if there is no such schedule.
func (t *Table) NextMessage(vhost, name string) (m Message, outcome Outcome, reason string) {
	sc := t.schedules.Named(vhost, name)
	if sc == nil {
		return m, RunNone, ""
	}
	outcome, reason = t.checkRun(sc, t.users.StoredUser(vhost, sc.owner.Name))
	if outcome.Failed() {
		return m, outcome, reason
	}
	return sc.message(Run{}), RunPublished, ""
}

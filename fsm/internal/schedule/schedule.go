package schedule

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// These limits bound the size of one schedule. limits.go has those for all of them.
const (
	// BodyBytesMax is the size limit of a schedule's payload.
	BodyBytesMax       = 64 << 10
	PropertiesBytesMax = 8 << 10
)

// These are the costs of the commands, in the units of kernel.Env.Work.
const (
	workChange = 1000 // to save or delete a schedule
	workRun    = 500  // to build the message of a run, without its headers
)

// schedule publishes a message at regular times. Schedules exist from feature level 4 on.
//
// The state machine does not interpret the cron expression or the time zone, because nodes may have
// different zone data. The leader computes the times and proposes them (see run.go).
type schedule struct {
	kernel.DigestState
	kernel.Key
	owner      auth.Actor
	definition command.ScheduleDefinition
	// startMillis is when the cron expression or the zone was last set. Intervals count from it.
	startMillis int64

	// The progress is a separate object, so that a run does not make the digest hash the payload.
	progress progress
}

// progress is the part of a schedule that changes with every run.
type progress struct {
	kernel.DigestState
	// version is a serial that is replaced whenever the planned runs become void.
	version uint64
	paused  bool
	// afterMillis is the time up to which no regular run is left to execute.
	afterMillis int64
	// nextMillis is the time of the next run, or 0 until the leader has computed it.
	nextMillis int64

	last                 Run
	earlier              []Run // the runs before last, newest first (see recent.go)
	runs, failed, missed uint64
}

func label(name, vhost string) string {
	return "schedule '" + name + "' in vhost '" + vhost + "'"
}

// Change applies one of the commands on a schedule for an actor with scopes.
func (t *Table) Change(c *command.ChangeSchedule) *kernel.Refusal {
	t.env.Work += auth.WorkScopeByte * len(c.Scopes)
	who := auth.Principal{VHost: c.VHost, User: c.Actor, Scopes: c.Scopes}
	switch c.Change {
	case command.KindPutSchedule:
		return t.putAs(&c.PutSchedule, c.Scopes)
	case command.KindDeleteSchedule:
		return t.deleteAs(who, c.Name)
	case command.KindPauseSchedule:
		return t.pauseAs(who, c.Name, !c.Resume)
	case command.KindRunSchedule:
		return t.runAs(who, c.Name)
	}
	return kernel.Refuse(kernel.NotImplemented, "command kind %d does not change a schedule", uint8(c.Change))
}

// Put creates a schedule, or changes its definition and its owner.
func (t *Table) Put(c *command.PutSchedule) *kernel.Refusal { return t.putAs(c, "") }

func (t *Table) putAs(c *command.PutSchedule, scopes string) *kernel.Refusal {
	t.env.Work += workChange + len(t.schedules.In(c.VHost))
	if r := t.validatePut(c, scopes); r != nil {
		return r
	}
	sc := t.schedules.Named(c.VHost, c.Name)
	isNew := sc == nil
	if isNew {
		sc = &schedule{Key: kernel.Key{VHost: c.VHost, Name: c.Name}}
		t.add(sc)
	}
	if isNew || sc.definition.Cron != c.Cron || sc.definition.Zone != c.Zone {
		sc.startMillis = t.env.NowMillis
		t.restart(sc)
	}
	t.count(sc, -1)
	sc.owner, sc.definition = t.users.StoredUser(sc.VHost, c.Owner).Actor(), c.ScheduleDefinition
	sc.definition.Properties, sc.definition.Body = slices.Clone(c.Properties), append([]byte(nil), c.Body...)
	t.count(sc, 1)
	t.env.MarkDirty(sc)
	t.env.Charge(sizeOf(&sc.definition) / kernel.ContentBytesPerUnit)
	if c.Pause || c.Resume {
		t.setPaused(sc, c.Pause)
	}
	return nil
}

// validatePut changes nothing, not even a cache, so that views can call it.
func (t *Table) validatePut(c *command.PutSchedule, scopes string) *kernel.Refusal {
	by := t.users.Resolve(auth.Principal{VHost: c.VHost, User: c.Actor, Scopes: scopes})
	old := t.schedules.Named(c.VHost, c.Name)
	switch {
	case !t.host.HasVHost(c.VHost):
		return kernel.NoVHost(c.VHost)
	case c.Name == "":
		return kernel.Refuse(kernel.PreconditionFailed, "the schedule name must not be empty")
	}
	if r := t.users.CheckMayAssign("schedule", by, c.Owner, c.Imported); r != nil {
		return r
	}
	if old != nil && !t.mayChange(old, by) {
		return old.changeRefused()
	}
	if r := checkDefinition(&c.ScheduleDefinition); r != nil {
		return r
	}
	found, _ := content.Scan(c.Properties) // checkDefinition has validated them.
	if _, has := content.Find(found.Headers, content.HeaderIdempotencyKey); has && t.env.Level >= feature.JobKeys {
		return refuseRepeating(content.HeaderIdempotencyKey)
	}
	if !c.Imported {
		if r := t.checkCanRun(t.users.StoredUser(c.VHost, c.Owner), &c.ScheduleDefinition); r != nil {
			return r
		}
	}
	return t.checkRoom(c, old)
}

// checkDefinition checks what does not depend on the state.
func checkDefinition(d *command.ScheduleDefinition) *kernel.Refusal {
	switch {
	case d.LateLimitMillis < 0:
		return kernel.Refuse(kernel.PreconditionFailed, "the late limit must not be negative")
	case len(d.Body) > BodyBytesMax:
		return kernel.Refuse(kernel.PreconditionFailed, "the payload has %d bytes, but that of a schedule can have at most %d", len(d.Body), BodyBytesMax)
	case len(d.Properties) > PropertiesBytesMax:
		return kernel.Refuse(kernel.PreconditionFailed, "the properties and headers take %d bytes, but those of a schedule can take at most %d", len(d.Properties), PropertiesBytesMax)
	}
	found, err := content.Scan(d.Properties)
	if err == nil {
		_, err = runProperties(d.Properties, "", Run{Manual: true})
	}
	switch {
	case err != nil:
		return kernel.Refuse(kernel.PreconditionFailed, "invalid properties: %v", err)
	case found.Sequence:
		return refuseRepeating(content.HeaderProducerID)
	}
	return nil
}

func refuseRepeating(header string) *kernel.Refusal {
	return kernel.Refuse(kernel.PreconditionFailed, "a schedule cannot have the header %s, because every run after the first would be a duplicate", header)
}

func (t *Table) add(sc *schedule) {
	t.schedules.Insert(sc)
	t.count(sc, 1)
	t.env.MarkDirty(sc)
	t.env.MarkDirty(&sc.progress)
}

// restart discards the planned run, so that the next run is the first one after now.
func (t *Table) restart(sc *schedule) {
	p := &sc.progress
	p.version, p.afterMillis, p.nextMillis = t.env.NextSerial(), t.env.NowMillis, 0
	t.env.MarkDirty(p)
}

// SetClockBack plans the schedules again that have run or started in what is now the future. The
// others keep their planned runs.
func (t *Table) SetClockBack(back kernel.SetBack) {
	for _, sc := range t.schedules {
		if sc.progress.afterMillis > back.ToMillis {
			back.Apply(&sc.startMillis)
			t.env.MarkDirty(sc)
			t.restart(sc)
		}
	}
}

// Pause pauses or resumes a schedule.
func (t *Table) Pause(c *command.PauseSchedule) *kernel.Refusal {
	return t.pauseAs(auth.Principal{VHost: c.VHost, User: c.Actor}, c.Name, !c.Resume)
}

func (t *Table) pauseAs(who auth.Principal, name string, paused bool) *kernel.Refusal {
	sc, r := t.findToChange(who, name)
	if r == nil {
		t.setPaused(sc, paused)
	}
	return r
}

func (t *Table) setPaused(sc *schedule, paused bool) {
	if sc.progress.paused != paused {
		sc.progress.paused = paused
		t.restart(sc)
	}
}

// Delete removes a schedule.
func (t *Table) Delete(c *command.DeleteSchedule) *kernel.Refusal {
	return t.deleteAs(auth.Principal{VHost: c.VHost, User: c.Actor}, c.Name)
}

func (t *Table) deleteAs(who auth.Principal, name string) *kernel.Refusal {
	sc, r := t.findToChange(who, name)
	if r == nil {
		t.env.Work += workChange
		t.forget(sc)
		t.schedules.Delete(sc)
	}
	return r
}

// DropVHost removes the schedules of a virtual host that is being deleted.
func (t *Table) DropVHost(vhost string) {
	for _, sc := range t.schedules.In(vhost) {
		t.forget(sc)
	}
	t.schedules.DeleteIn(vhost)
}

// forget accounts for a schedule that the caller removes from the list.
func (t *Table) forget(sc *schedule) {
	t.count(sc, -1)
	t.env.MarkRemoved(sc)
	t.env.MarkRemoved(&sc.progress)
}

package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

const hourMillis int64 = 3600_000

type clockDriver struct{ *driver }

func newClockDriver(t *testing.T) *clockDriver {
	d := &clockDriver{driver: newReplicatedDriver(t, feature.ClockSteps)}
	d.advance(20_000 * dayMillis)
	d.declare("orders", table("x-message-ttl", 96*hourMillis))
	d.declare("jobs", nil)
	return d
}

// step applies a step of the clock by a duration, as the leader proposes it.
func (d *clockDriver) step(kind command.ClockStepKind, byMillis int64, lateIndex uint64) {
	toMillis := d.nowMillis + byMillis
	d.nowMillis = 0
	d.applyItems(command.AppendClockStep(nil, command.ClockStep{
		Number: d.state.Clock().Steps + 1, Kind: kind, ToMillis: toMillis, PauseMillis: 60_000, LateIndex: lateIndex,
	}))
	d.nowMillis = toMillis
	d.tickAll()
}

func (d *clockDriver) schedule(body, header string, millis int64) {
	c := publishWithHeaders("jobs", table(header, millis))
	c.Body = []byte(body)
	d.apply(c)
}

// dueIn returns how long the job with the body still waits.
func (d *clockDriver) dueIn(body string) int64 {
	d.t.Helper()
	for _, m := range d.messages("jobs") {
		if string(m.Body) == body && m.Delayed {
			if header := dueMillisIn(headersOf(m.Properties), content.HeaderRunAt, feature.LevelMax); header != m.Delay.DueMillis {
				d.t.Errorf("job %s is due at %d, but its header says %d", body, m.Delay.DueMillis, header)
			}
			return m.Delay.DueMillis - d.nowMillis
		}
	}
	d.t.Fatalf("job %s is not waiting", body)
	return 0
}

// fill stores something for each kind of deadline that destroys or releases data.
func (d *clockDriver) fill() {
	d.declare("events", streamTable("x-max-age", "7D"))
	d.declare("unused", table("x-expires", 24*hourMillis))
	d.apply(publishTo("orders", 0, "order"), publishTo("events", 0, "event"))
	d.schedule("renewal", content.HeaderRunIn, 30*dayMillis)
}

type clockSurvivors struct{ order, event, queue, waitingJob bool }

func (d *clockDriver) expectSurvivors(when string, want bool) {
	d.t.Helper()
	queues := d.state.vhosts["/"].queues
	got := clockSurvivors{
		order: queues["orders"].ready() == 1, event: queues["events"].stream.log.View().Len() > 0,
		queue: queues["unused"] != nil, waitingJob: queues["jobs"].delayed() == 1,
	}
	if got != (clockSurvivors{want, want, want, want}) {
		d.t.Errorf("%s, these remain: %+v, want all %v", when, got, want)
	}
}

func TestPausedStepTakesEffectIfItLasts(t *testing.T) {
	d := newClockDriver(t)
	d.fill()
	d.step(command.StepAndPause, 700*dayMillis, 0)
	if due, _ := d.state.NextDeadline(); due != d.nowMillis+60_000 {
		t.Errorf("the next deadline is in %d ms, want it at the end of the pause", due-d.nowMillis)
	}
	d.advance(59_999)
	d.expectSurvivors("during the pause", true)
	if !d.state.AreJobsPaused() {
		t.Error("AreJobsPaused() = false, although messages are overdue")
	}
	d.advance(1)
	d.expectSurvivors("after the pause", false)
}

func TestConfirmedStepEndsThePause(t *testing.T) {
	d := newClockDriver(t)
	d.fill()
	d.step(command.StepAndPause, 700*dayMillis, 0)
	d.step(command.StepForward, 0, d.index)
	d.expectSurvivors("after the confirmation", false)
}

func TestPauseHoldsOnlyWhatTheStepHasSkipped(t *testing.T) {
	d := newClockDriver(t)
	d.step(command.StepAndPause, dayMillis, 0)
	d.schedule("soon", content.HeaderRunIn, 1000)
	d.advance(1000)
	if ready := d.queue("jobs").Ready; ready != 1 {
		t.Errorf("%d jobs are ready, want the one that was scheduled after the step", ready)
	}
}

func TestUndoneStepChangesNoDeadline(t *testing.T) {
	for _, stepMillis := range []int64{8 * hourMillis, 700 * dayMillis} {
		d := newClockDriver(t)
		d.fill()
		d.step(command.StepAndPause, stepMillis, 0)
		d.step(command.StepAndPause, 20_000, 0) // The nodes start again, still with a wrong clock.
		d.step(command.StepBack, -stepMillis-20_000, 0)
		d.advance(dayMillis - 1)
		d.expectSurvivors("after a day", true)
		if got := d.dueIn("renewal"); got != 29*dayMillis+1 {
			t.Errorf("the renewal is due in %d ms, want 29 days", got)
		}
		d.advance(30 * dayMillis)
		d.expectSurvivors("after a month", false)
	}
}

func TestClockBackKeepsDurationsAndAbsoluteTimes(t *testing.T) {
	d := newClockDriver(t)
	d.apply(publishTo("orders", 0, "order"))
	d.schedule("relative", content.HeaderRunIn, hourMillis)
	d.schedule("absolute", content.HeaderRunAt, d.nowMillis+hourMillis)
	d.step(command.StepBack, -8*hourMillis, 0)
	if got := d.dueIn("relative"); got != hourMillis {
		t.Errorf("the job with x-run-in is due in %d ms, want an hour", got)
	}
	if got := d.dueIn("absolute"); got != 9*hourMillis {
		t.Errorf("the job with x-run-at is due in %d ms, want nine hours", got)
	}
	if got := d.messages("orders")[0].ExpiresMillis - d.nowMillis; got != 4*dayMillis {
		t.Errorf("the order expires in %d ms, want four days", got)
	}
	if o, _ := d.state.Origin(driverOrigin.Node); o.Open {
		t.Error("the clients are still connected")
	}
}

func TestClockBackMovesATTLWithTheJobThatHoldsUpItsKey(t *testing.T) {
	d := newClockDriver(t)
	arguments := table(append(orderedByRoutingKey(), "x-message-ttl", int32(1000))...)
	relative := []any{content.HeaderRunIn, int64(2 * hourMillis)}
	absolute := []any{content.HeaderRunAt, d.nowMillis + hourMillis}
	for queue, scheduled := range map[string][][]any{"relative": {relative}, "absolute": {absolute}, "both": {absolute, relative}} {
		d.apply(durableQueue(queue, arguments))
		for _, headers := range scheduled {
			d.apply(jobWithHeaders(queue, "scheduled", headers...))
		}
		d.apply(publishTo(queue, 0, "behind"))
	}
	d.step(command.StepBack, -8*hourMillis, 0)
	for queue, want := range map[string]int64{"relative": 2 * hourMillis, "absolute": 9 * hourMillis, "both": 9 * hourMillis} {
		messages := d.messages(queue)
		i := slices.IndexFunc(messages, func(m MessageView) bool { return string(m.Body) == "behind" })
		if got := messages[i].ExpiresMillis - d.nowMillis; got != want+1000 {
			t.Errorf("the message in %s expires in %d ms, want %d", queue, got, want+1000)
		}
	}
}

// A retry that began before a wrong step keeps its time, and one that began after it its duration.
func TestUndoneStepMovesOnlyLaterRetries(t *testing.T) {
	for _, kind := range []command.ClockStepKind{command.StepAndPause, command.StepForward} {
		checkRetriesAroundAStep(t, kind)
	}
}

func checkRetriesAroundAStep(t *testing.T, kind command.ClockStepKind) {
	d := newClockDriver(t)
	retry := func(body string) {
		d.apply(publishTo("jobs", 0, body), &command.Get{Ref: driverChannel, Queue: "jobs"},
			&command.NackBecause{Ref: driverChannel, Multiple: true, Requeue: true, PauseMillis: uint32(10 * hourMillis)})
	}
	retry("before")
	d.step(kind, hourMillis, d.index)
	retry("after")
	d.step(command.StepForward, 0, d.index) // A confirmation does not count as the last step.
	d.advance(2 * hourMillis)
	d.step(command.StepBack, -hourMillis, 0)
	messages := d.messages("jobs")
	if len(messages) != 2 {
		t.Fatalf("the queue has %d messages, want 2", len(messages))
	}
	for _, m := range messages {
		if got := m.Delay.DueMillis - d.nowMillis; got != 8*hourMillis {
			t.Errorf("the retry %s the step is due in %d ms, want eight hours", m.Body, got)
		}
	}
}

func TestClockBackKeepsTheDelayInAnExchange(t *testing.T) {
	d := newClockDriver(t)
	d.delayOne()
	d.step(command.StepBack, -hourMillis, 0)
	if due, _ := d.state.store.NextDue(); due != d.nowMillis+1000 {
		t.Errorf("the message is due in %d ms, want a second", due-d.nowMillis)
	}
}

func TestStepForwardSparesLateArrivals(t *testing.T) {
	d := newClockDriver(t)
	d.apply(publishTo("orders", 0, "old"))
	lateIndex := d.index
	d.apply(publishTo("orders", 0, "new"))
	d.schedule("relative", content.HeaderRunIn, hourMillis)
	d.schedule("absolute", content.HeaderRunAt, d.nowMillis+5*dayMillis+2*hourMillis)
	d.step(command.StepForward, 5*dayMillis, lateIndex)
	if got := d.bodies("orders"); got != "new" {
		t.Errorf("the orders are %q, want only the one that arrived after the step of the wall clocks", got)
	}
	if got := d.dueIn("relative"); got != hourMillis {
		t.Errorf("the job with x-run-in is due in %d ms, want an hour", got)
	}
	if got := d.dueIn("absolute"); got != 2*hourMillis {
		t.Errorf("the job with x-run-at is due in %d ms, want two hours", got)
	}
}

func TestUndoneStepKeepsWhatTheBrokerRemembers(t *testing.T) {
	jobs := newJobDriverAt(t, feature.ClockSteps, nil)
	d := &clockDriver{jobs.driver}
	d.declare("unique", table("x-message-deduplication", true, "x-cache-ttl", hourMillis))
	jobs.run("q", "recorded")
	d.apply(publishWithHeaders("unique", table(content.HeaderDeduplication, "a")),
		publishWithHeaders("q", table(content.HeaderProducerID, "p", content.HeaderProducerSeq, int64(1))),
		publishWithHeaders("q", table(content.HeaderAfterBatch, "empty")))
	remembered := func() [4]int {
		open, ended := d.state.batches.CountIn("/")
		window := d.state.windowOf(d.state.vhosts["/"].queues["unique"].serial)
		records := jobs.records().Stream
		return [4]int{min(records.Len(), 1), len(window.positions), len(d.state.vhosts["/"].producers), open + ended}
	}
	d.step(command.StepAndPause, 700*dayMillis, 0)
	d.step(command.StepBack, -700*dayMillis, 0)
	d.advance(hourMillis - 1)
	if got := remembered(); got != [4]int{1, 1, 1, 1} {
		t.Errorf("job records, deduplication IDs, producers and batches: %v remain, want one of each", got)
	}
	d.advance(2 * dayMillis)
	if got := remembered(); got != [4]int{} {
		t.Errorf("job records, deduplication IDs, producers and batches: %v remain after two days, want none", got)
	}
}

func TestRepeatedStepAppliesOnce(t *testing.T) {
	d := newClockDriver(t)
	step := command.ClockStep{Number: 1, Kind: command.StepBack, ToMillis: d.nowMillis - hourMillis}
	d.nowMillis = 0
	d.applyItems(command.AppendClockStep(nil, step))
	d.applyItems(command.AppendClockStep(nil, command.ClockStep{Number: 1, Kind: command.StepBack, ToMillis: step.ToMillis + 5}))
	d.applyItems(command.AppendClockStep(nil, step))
	if got := d.state.NowMillis(); got != step.ToMillis+5 {
		t.Errorf("the time is %d, want %d", got, step.ToMillis+5)
	}
}

func TestClockStepNeedsItsFeatureLevel(t *testing.T) {
	d := &clockDriver{driver: newReplicatedDriver(t, feature.ClockSteps-1)}
	beforeMillis := d.nowMillis
	d.step(command.StepBack, -1000, 0)
	if got := d.state.NowMillis(); got != beforeMillis {
		t.Errorf("the time is %d, want %d", got, beforeMillis)
	}
}

func TestScheduleFollowsClockSteps(t *testing.T) {
	schedules := newScheduleDriver(t)
	d := &clockDriver{driver: schedules.driver}
	d.applyItems(command.AppendFeatureLevel(nil, feature.ClockSteps))
	d.apply(annsSchedule())
	fire := func(dueMillis, nextMillis int64, want Code) {
		t.Helper()
		sc, _ := d.state.Schedule("/", "s")
		schedules.expect(&command.FireSchedule{
			VHost: "/", Name: "s", Version: sc.Version, StoredMillis: sc.NextMillis, DueMillis: dueMillis, NextMillis: nextMillis,
		}, want)
	}
	firstMillis := d.nowMillis + hourMillis
	fire(0, firstMillis, OK)
	if got := d.state.EarliestDueMillis(); got != firstMillis {
		t.Errorf("EarliestDueMillis() = %d, want the first run at %d", got, firstMillis)
	}
	d.step(command.StepAndPause, dayMillis, 0)
	if due := d.state.DueSchedules(d.nowMillis); len(due) > 0 {
		t.Error("the schedule is due during the pause")
	}
	fire(firstMillis, d.nowMillis+hourMillis, PreconditionFailed)
	d.advance(60_000)
	fire(firstMillis, d.nowMillis+hourMillis, OK)

	d.step(command.StepBack, -dayMillis, 0)
	if sc, _ := d.state.Schedule("/", "s"); sc.NextMillis != 0 || sc.AfterMillis != d.nowMillis {
		t.Errorf("the schedule runs after %d, next at %d, want a new plan from %d", sc.AfterMillis, sc.NextMillis, d.nowMillis)
	}
	d.step(command.StepAndPause, dayMillis, 0)
	if due := d.state.DueSchedules(d.nowMillis); len(due) > 0 || !d.state.AreJobsPaused() {
		t.Error("a schedule without a plan is not paused")
	}
}

func TestStreamTimesNeverDecrease(t *testing.T) {
	d := newClockDriver(t)
	d.fill()
	aheadMillis := d.nowMillis
	d.step(command.StepBack, -hourMillis, 0)
	if got := d.state.StreamsAhead(0); got != 1 {
		t.Errorf("StreamsAhead() = %d, want 1", got)
	}
	if got := d.state.appendMillis(d.state.vhosts["/"].queues["events"].stream); got != aheadMillis {
		t.Errorf("the next record would have the time %d, want that of the last one, %d", got, aheadMillis)
	}
	d.advance(hourMillis)
	if got := d.state.StreamsAhead(0); got != 0 {
		t.Errorf("StreamsAhead() = %d after an hour, want 0", got)
	}
}

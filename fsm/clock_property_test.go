package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/testing/seeds"
)

// clockStep returns an entry with a random step of the clock.
func (g *entryGenerator) clockStep() (entry []byte, text string) {
	beforeMillis := g.state.NowMillis()
	sizeMillis := oneOf(g, []int64{0, 300, 5000, hourMillis, 700 * dayMillis})
	step := command.ClockStep{
		Number:   g.state.clockSteps.count + uint64(g.n("is new", 0, 9)+8)/9,
		Kind:     oneOf(g, []command.ClockStepKind{command.StepForward, command.StepAndPause, command.StepAndPause, command.StepBack}),
		ToMillis: beforeMillis + sizeMillis, PauseMillis: oneOf(g, []uint32{0, 2000, 60_000}),
		LateIndex: uint64(g.n("late index", 0, int(g.state.applied))),
	}
	if step.Kind == command.StepBack {
		step.ToMillis = max(oneOf(g, []int64{beforeMillis - sizeMillis, g.state.env.Pause.FromMillis + 100}), 1)
	}
	step.Number, g.nowMillis = max(step.Number, 1), step.ToMillis
	return command.AppendEntry(nil, 0, [][]byte{command.AppendClockStep(nil, step)}), fmt.Sprintf("clock step %+v", step)
}

func TestReplicasAgreeOnClockStepsOverSeeds(t *testing.T) {
	t.Parallel()
	for seed := range seeds.Range(t, seeds.Count(t, 5, 40)) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			g := newEntryGenerator(t, rand.NewPCG(seed, 5))
			g.stepsClock, g.levelMin, g.levelMax = true, feature.LevelMax, feature.LevelMax
			compareOnHistory(g, 50)
		})
	}
}

// timesThatStayAhead lists the fields that setClockBack may leave in the future, with the reason.
var timesThatStayAhead = map[string]string{
	"attribute.Set.CreatedMillis":  "it is only shown",
	"attribute.Set.ModifiedMillis": "it is only shown",
	"auth.accessKey.createdMillis": "it is only shown",
	"feed.feed.resumedMillis":      "it is only shown",
	"fsm.longMove.startedMillis":   "it is only shown",
	"fsm.longMove.endedMillis":     "it is only shown",
	"running.Job.ProgressMillis":   "it is only shown",
	"schedule.Run.AtMillis":        "it is only shown",
	"schedule.Run.DueMillis":       "it is only shown",

	"running.Job.RenewedMillis": "only leases outlive their connections, and those have their own deadline",
	"auth.signOut.timeMillis":   "remembering a sign-out for longer does no harm",
	"fsm.jobPeriod.untilMillis": "it must cover the job records, whose times stay",

	"batch.Seal.NotBeforeMillis":        "a client may have named this time",
	"command.FeedDefinition.FromMillis": "a client may have named this time",

	"stream.IndexEntry.TimeMillis": "it describes a segment file",
	"stream.Segment.FirstMillis":   "it describes a segment file",
	"stream.Segment.LastMillis":    "it describes a segment file",
	"stream.Timestamps.MaxMillis":  "it describes a segment file",
	"stream.Position.TimeMillis":   "it refers to the times in segment files",
}

// TestClockBackLeavesNoTimeAheadOverSeeds runs random histories on a clock that is centuries ahead,
// sets it back, and searches the whole state for times of the old clock.
func TestClockBackLeavesNoTimeAheadOverSeeds(t *testing.T) {
	t.Parallel()
	const trueMillis, aheadMillis = 1 << 40, 1 << 43
	isAhead := func(millis int64) bool { return millis >= aheadMillis && millis < 2*aheadMillis }
	found := map[string]bool{}
	for seed := range seeds.Range(t, seeds.Count(t, 15, 150)) {
		g := newEntryGenerator(t, rand.NewPCG(seed, 6))
		g.nowMillis, g.levelMin, g.levelMax = aheadMillis, feature.LevelMax, feature.LevelMax
		s := New(Options{Check: true})
		g.state = s
		for index := uint64(1); index <= 30; index++ {
			entry, _ := g.entry()
			s.Apply(index, entry)
		}
		step := command.AppendClockStep(nil, command.ClockStep{Number: 1, Kind: command.StepBack, ToMillis: trueMillis})
		s.Apply(31, command.AppendEntry(nil, 0, [][]byte{step}))

		walkState(s, func(*structField) bool { return true }, func(f *structField, _, field reflect.Value) {
			if field.Kind() == reflect.Int64 && isAhead(field.Int()) && timesThatStayAhead[f.name] == "" {
				found[f.name] = true
			}
		})
		hasDeadlineAhead := func(info *store.Info) bool {
			return isAhead(info.ExpiresMillis) || isAhead(info.Delay.DueMillis) && info.Delay.Postponed == 0
		}
		s.eachMessage(hasDeadlineAhead, func(gen *generation, _ store.Entry, info *store.Info) {
			if isAhead(info.ExpiresMillis) || !s.namesItsDueTime(gen, info) {
				t.Errorf("seed %d: a message keeps a deadline of the old clock: %+v", seed, *info)
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		t.Errorf("%s keeps a time of the old clock. Adapt it in setClockBack, or give a reason in timesThatStayAhead.", name)
	}
}

package fsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// These tests play publishers, workers and operators in random scenarios. They know only what a
// user knows: what was asked for, and what the deliveries, the queues and the batches have shown.
// The checks are in job_promises_check_test.go.

// jobPromise is something that users expect of any combination of job features.
type jobPromise string

const (
	promiseNotEarly  jobPromise = "no job runs early unless someone asked for that"
	promiseNotLost   jobPromise = "a job is dropped only by a limit that it could have met"
	promiseSucceeded jobPromise = "succeeded means that every member's work was done"
	promiseFailed    jobPromise = "incomplete means that something went wrong"
	promiseEnds      jobPromise = "every job and every sealed batch ends without a timeout"
)

const scenarioSteps = 50

func TestJobPromisesOverSeeds(t *testing.T) {
	checks := map[jobPromise]int{}
	for seed := range seeds.Range(t, seeds.Count(t, 300, 10_000)) {
		s := playScenario(t, feature.LevelMax, seed, nil)
		if s.broken != "" {
			t.Fatalf("seed %d: %s", seed, shortestScenario(s))
		}
		for promise, count := range s.checks {
			checks[promise] += count
		}
	}
	for _, promise := range []jobPromise{promiseNotEarly, promiseNotLost, promiseSucceeded, promiseFailed, promiseEnds} {
		if checks[promise] == 0 {
			t.Errorf("no scenario has put this promise to the test: %s", promise)
		}
	}
}

// Level 6 keeps its released behavior, so it shows that the checks can fail.
func TestJobPromisesAreBrokenAtLevel6(t *testing.T) {
	unbroken := map[jobPromise]bool{
		promiseNotEarly: true, promiseNotLost: true, promiseSucceeded: true, promiseFailed: true, promiseEnds: true,
	}
	for seed := uint64(0); seed < 1000 && len(unbroken) > 0; seed++ {
		delete(unbroken, playScenario(t, feature.Level6, seed, nil).broken)
	}
	for _, promise := range slices.Sorted(maps.Keys(unbroken)) {
		t.Errorf("no scenario has broken this promise: %s", promise)
	}
}

// scenario is one random history of a virtual host.
type scenario struct {
	*driver
	level       uint32
	seed        uint64
	random      *rand.Rand
	startMillis int64

	queues    []*scenarioQueue // "work" and "other"
	workers   []*scenarioWorker
	debugging bool // the temporary queue exists
	undoable  []scenarioMove
	lastConn  uint32

	jobs       []*scenarioJob
	published  []*scenarioMessage // indexed by their numbers
	batches    []*scenarioBatch
	deliveries []Effect // those that observe has yet to see

	checks  map[jobPromise]int // how often each promise could have been broken
	broken  jobPromise         // the first one
	fault   string             // the format of its description
	history []string
}

// playScenario plays the steps of a seed that are not skipped, until a promise is broken.
func playScenario(t *testing.T, level uint32, seed uint64, skipped map[int]bool) *scenario {
	s := &scenario{driver: newDriver(t), level: level, seed: seed, lastConn: driverChannel.Conn, checks: map[jobPromise]int{}}
	s.startMillis = 1_800_000_000_000 // Small numbers are not valid due times.
	s.nowMillis = s.startMillis
	s.applyItems(command.AppendFeatureLevel(nil, level))
	s.random = rand.New(rand.NewPCG(seed, 0))
	s.setUp()
	for step := 1; step <= scenarioSteps && s.broken == ""; step++ {
		if !skipped[step] {
			s.random = rand.New(rand.NewPCG(seed, uint64(step))) // Skipping a step keeps the others.
			s.redeclareExpired()
			s.step(scenarioSteps - step)
			s.observe()
		}
	}
	if s.broken == "" {
		s.drain()
	}
	if err := s.state.Check(); err != nil {
		t.Fatalf("seed %d: %v\n%s", seed, err, s)
	}
	return s
}

// shortestScenario skips all steps that are not needed to fail the same check.
func shortestScenario(s *scenario) *scenario {
	skipped := map[int]bool{}
	for range 3 {
		for step := scenarioSteps; step > 0; step-- {
			if skipped[step] {
				continue
			}
			skipped[step] = true
			shorter := playScenario(s.t.(*testing.T), s.level, s.seed, skipped)
			if shorter.fault == s.fault {
				s = shorter
			} else {
				delete(skipped, step)
			}
		}
	}
	return s
}

func (s *scenario) step(stepsLeft int) {
	switch n := s.random.IntN(100); {
	case stepsLeft < len(s.batches):
		s.seal(s.batches[stepsLeft])
	case n < 26:
		s.publishJob(driverChannel, s.drawBatch())
	case n < 31:
		s.seal(s.drawBatch())
	case n < 38:
		s.startWorker(drawOne(s, s.queues...), drawOne[uint16](s, 1, 2))
	case n < 68:
		s.finishJob()
	case n < 82:
		s.wait(drawOne[int64](s, 1, 10, 45, 100, 250) * 1000)
	default:
		s.operate()
	}
}

// drain lets workers succeed at all jobs for an hour. Nobody reads the dead letters, the error
// queue or the temporary queue.
func (s *scenario) drain() {
	s.note("from now on, the workers succeed at every job")
	s.redeclareExpired()
	for _, q := range s.queues {
		s.startWorker(q, 1)
	}
	for endMillis := s.nowMillis + 3_600_000; s.nowMillis < endMillis && s.broken == ""; {
		if busy := s.busyWorkers(); len(busy) > 0 {
			s.succeed(busy[0])
		} else {
			s.passTime(endMillis)
		}
	}
	s.checkDrained()
}

// wait lets time pass, while the workers report progress.
func (s *scenario) wait(millis int64) {
	s.note("%d s pass", millis/1000)
	for endMillis := s.nowMillis + millis; s.nowMillis < endMillis && s.broken == ""; {
		s.reportProgress()
		s.passTime(min(endMillis, s.nowMillis+scenarioTimeoutMillis/3))
	}
}

// passTime advances the clock to the broker's next deadline, but not beyond limitMillis.
func (s *scenario) passTime(limitMillis int64) {
	if dueMillis, ok := s.state.NextDeadline(); ok {
		limitMillis = min(limitMillis, max(dueMillis, s.nowMillis+1))
	}
	s.nowMillis = limitMillis
	s.tick()
	s.collect()
	s.observe()
}

// send applies commands, and reports whether none was refused. The caller enters the result in the
// ledger, and then calls observe.
func (s *scenario) send(commands ...command.Command) bool {
	s.apply(commands...)
	s.collect()
	return !slices.ContainsFunc(s.effects, func(e Effect) bool { return e.Code != OK })
}

// mustSend is send for the commands that prepare a scenario.
func (s *scenario) mustSend(commands ...command.Command) {
	if !s.send(commands...) {
		s.t.Fatalf("seed %d: a command was refused: %+v\n%s", s.seed, s.effects, s)
	}
}

func (s *scenario) collect() {
	for _, e := range s.effects {
		switch e.Kind {
		case Delivered:
			s.deliveries = append(s.deliveries, e)
		case ChannelFailed, SessionFailed, ConsumerCancelled:
			isRefusedEdit := e.Command == command.KindReplayEdited
			s.expect(promiseEnds, isRefusedEdit, "the broker has stopped a client that did nothing wrong: %s", e.Text)
		}
	}
}

// connect opens a connection with one channel.
func (s *scenario) connect() command.Ref {
	s.lastConn++
	ref := command.Ref{Conn: s.lastConn, Channel: 1, Incarnation: 1}
	s.mustSend(&command.OpenSession{Ref: command.Ref{Conn: ref.Conn}, VHost: "/", CancelNotify: true}, &command.OpenChannel{Ref: ref})
	return ref
}

func (s *scenario) disconnect(ref command.Ref) {
	s.mustSend(&command.CloseSession{Ref: command.Ref{Conn: ref.Conn}})
}

func (s *scenario) note(format string, args ...any) {
	if s.broken == "" {
		s.history = append(s.history, fmt.Sprintf("%5d s  ", s.second(s.nowMillis))+fmt.Sprintf(format, args...))
	}
}

// second returns a time as it appears in the history.
func (s *scenario) second(millis int64) int64 { return (millis - s.startMillis) / 1000 }

func (s *scenario) String() string {
	return fmt.Sprintf("broken promise: %s\n%s", s.broken, strings.Join(s.history, "\n"))
}

func (s *scenario) oneIn(n int) bool { return s.random.IntN(n) == 0 }

// drawOne returns one of the values, or the zero value if there are none.
func drawOne[T any](s *scenario, values ...T) (value T) {
	// It draws a fraction, so that a similar list gives a similar choice.
	if fraction := s.random.Float64(); len(values) > 0 {
		value = values[int(fraction*float64(len(values)))]
	}
	return value
}

// drawRarely returns one of the values once in n times, and otherwise the zero value.
func drawRarely[T any](s *scenario, n int, values ...T) (value T) {
	if drawn := drawOne(s, values...); s.oneIn(n) {
		value = drawn
	}
	return value
}

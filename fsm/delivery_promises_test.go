package fsm

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// TestKeysKeepTheirPromisesWithFailingWorkersOverSeeds covers what the reference scheduler leaves
// out: workers that crash or time out, poison candidates, back-off, expiry, and wake-ups at
// arbitrary times. It does not predict deliveries. It checks each one against the order, the
// concurrency and the rate of its key, and finally that healthy workers can finish all jobs.
func TestKeysKeepTheirPromisesWithFailingWorkersOverSeeds(t *testing.T) {
	count := seeds.Count(t, 4, fewerIfShort(*schedulerSeeds), "scheduler-seeds")
	for seed := range seeds.Range(t, count) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newPromiseRun(t, seed)
			for range 120 {
				r.step()
			}
			r.finish()
		})
	}
}

type promiseRun struct {
	*driver
	random      *rand.Rand
	ordered     bool
	concurrency int   // per key
	stepMillis  int64 // of each key's rate, which has a burst of 2; 0 means no rate

	keys       []string // by job
	acked      map[int]bool
	holders    map[int]promiseDelivery // by job
	deliveries map[string][]int64      // times, by key
	workers    []command.Ref
	lastConn   uint32
}

type promiseDelivery struct {
	worker command.Ref
	tag    uint64
}

func newPromiseRun(t *testing.T, seed uint64) *promiseRun {
	random := rand.New(rand.NewPCG(seed, 37))
	r := &promiseRun{
		driver: newReplicatedDriver(t, feature.Level4), random: random, lastConn: 1,
		ordered: seed%2 == 0, concurrency: pickFrom(random, 1, 2, 3), stepMillis: pickFrom[int64](random, 0, 100, 700),
		acked: map[int]bool{}, holders: map[int]promiseDelivery{}, deliveries: map[string][]int64{},
	}
	if r.stepMillis != 0 {
		r.applyItems(command.AppendFeatureLevel(nil, feature.RatesFindCandidates))
	}
	arguments := deadLettersTo("dead", "x-key-from", "header:k", "x-key-ordered", r.ordered, "x-key-concurrency", int64(r.concurrency),
		argDeliveryLimit, pickFrom[int64](random, 0, 1, 3), argConsumerTimeout, int64(4000), argMessageTTL, pickFrom[int64](random, 9000, arguments.ExpiryMillisMax),
		argDelayedRetry, pickFrom(random, "disabled", "all"), argDelayedRetryMin, int64(130))
	if r.stepMillis != 0 {
		arguments = arguments.With("x-key-rate", fmt.Sprintf("10/%ds", r.stepMillis/100)).With("x-key-burst", int64(2))
	}
	if random.IntN(3) == 0 {
		arguments = arguments.With("x-concurrency", int64(3)).With("x-rate", "7/1s")
	}
	r.declare("dead", nil)
	r.declare("q", arguments)
	if r.ordered {
		r.concurrency = 1
	}
	r.state.limits.bulkBudget = pickFrom(random, 2, 5, r.state.limits.bulkBudget)
	for range 3 {
		r.startWorker()
	}
	return r
}

func (r *promiseRun) step() {
	switch roll := r.random.IntN(100); {
	case roll < 40:
		key := pickFrom(r.random, "a", "a", "b", "c", "d", "e")
		c := publishWithHeaders("q", table("k", key))
		c.Body, r.keys = []byte(strconv.Itoa(len(r.keys))), append(r.keys, key)
		r.run(c)
	case roll < 70:
		r.settle(r.random.IntN(3) > 0)
	case roll < 82:
		r.replaceWorker(pickFrom(r.random, r.workers...))
	default:
		r.nowMillis += r.random.Int64N(pickFrom[int64](r.random, 30, 300, 3000))
		r.run()
	}
}

func (r *promiseRun) startWorker() {
	r.lastConn++
	ref := command.Ref{Conn: r.lastConn, Channel: 1, Incarnation: 1}
	r.workers = append(r.workers, ref)
	consume := consumeAll("q")
	consume.Ref = ref
	r.run(&command.OpenSession{Ref: command.Ref{Conn: ref.Conn}, VHost: "/", CancelNotify: true}, &command.OpenChannel{Ref: ref},
		&command.SetQos{Ref: ref, Count: pickFrom[uint16](r.random, 1, 2, 4)}, consume)
}

// replaceWorker ends a worker's connection without settling its deliveries, and starts another.
func (r *promiseRun) replaceWorker(ref command.Ref) {
	r.release(ref)
	r.workers = slices.DeleteFunc(r.workers, func(other command.Ref) bool { return other == ref })
	r.run(&command.CloseSession{Ref: command.Ref{Conn: ref.Conn}})
	r.startWorker()
}

func (r *promiseRun) release(worker command.Ref) {
	for job, d := range r.holders {
		if d.worker == worker {
			delete(r.holders, job)
		}
	}
}

// settle acks or requeues a random delivery, and reports whether there was one.
func (r *promiseRun) settle(ack bool) bool {
	var jobs []int
	for job := range r.keys {
		if _, held := r.holders[job]; held {
			jobs = append(jobs, job)
		}
	}
	if len(jobs) == 0 {
		return false
	}
	job := pickFrom(r.random, jobs...)
	d := r.holders[job]
	delete(r.holders, job)
	if r.acked[job] = ack; ack {
		r.run(&command.Ack{Ref: d.worker, Tag: d.tag})
	} else {
		r.run(&command.Nack{Ref: d.worker, Tag: d.tag, Requeue: true})
	}
	return true
}

// run applies commands and the Ticks that are due. It replaces the workers that time out.
func (r *promiseRun) run(commands ...command.Command) {
	var timedOut []command.Ref
	if len(commands) > 0 {
		r.apply(commands...)
		timedOut = r.observe()
	}
	for ticks := 0; ; ticks++ {
		if due, ok := r.state.NextDeadline(); !ok || due > r.nowMillis {
			break
		}
		if ticks == 1000 {
			r.t.Fatal("a Tick is still due after 1,000 Ticks")
		}
		r.tick()
		timedOut = append(timedOut, r.observe()...)
	}
	for _, ref := range timedOut {
		if slices.Contains(r.workers, ref) {
			r.replaceWorker(ref)
		}
	}
}

// observe checks the deliveries of the last entry, and returns the workers that timed out in it.
func (r *promiseRun) observe() (timedOut []command.Ref) {
	for _, e := range r.effects {
		switch e.Kind {
		case Delivered:
			job, _ := strconv.Atoi(string(e.Body))
			r.checkDelivery(job)
			r.holders[job] = promiseDelivery{e.Ref, e.Tag}
		case ConsumerCancelled, ChannelFailed:
			r.release(e.Ref)
			timedOut = append(timedOut, e.Ref)
		}
	}
	return timedOut
}

func (r *promiseRun) checkDelivery(job int) {
	key, dead, running := r.keys[job], r.deadJobs(), 0
	for other, otherKey := range r.keys {
		if _, held := r.holders[other]; held && otherKey == key {
			running++
		}
		if r.ordered && other < job && otherKey == key && !r.acked[other] && !dead[other] {
			r.t.Fatalf("job %d of key %s was delivered before job %d was finished", job, key, other)
		}
	}
	if running >= r.concurrency || r.acked[job] {
		r.t.Fatalf("job %d of key %s (acked: %v) was delivered while %d were running, and the limit is %d", job, key, r.acked[job], running, r.concurrency)
	}
	times := append(r.deliveries[key], r.nowMillis)
	r.deliveries[key] = times
	for i, since := range times {
		if span := r.nowMillis - since; r.stepMillis != 0 && int64(len(times)-i) > 2+(span+50)/r.stepMillis {
			r.t.Fatalf("key %s had %d deliveries in %d ms, at a rate of one in %d ms", key, len(times)-i, span, r.stepMillis)
		}
	}
}

func (r *promiseRun) deadJobs() map[int]bool {
	dead := map[int]bool{}
	for _, m := range r.messages("dead") {
		job, _ := strconv.Atoi(string(m.Body))
		dead[job] = true
	}
	return dead
}

// finish acks every delivery at once. Only the deadlines that the state asks for move the clock,
// and all jobs must end long before the quarantine of a poison candidate would.
func (r *promiseRun) finish() {
	limit := r.nowMillis + quarantineMillis/2
	for {
		for r.settle(true) {
		}
		due, ok := r.state.NextDeadline()
		if !ok || due > limit {
			break
		}
		r.nowMillis = due
		r.run()
	}
	dead := r.deadJobs()
	for job, key := range r.keys {
		if r.acked[job] == dead[job] {
			r.t.Fatalf("job %d of key %s: acked = %v and dead = %v, want exactly one of them", job, key, r.acked[job], dead[job])
		}
	}
}

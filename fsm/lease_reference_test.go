package fsm

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/seeds"
)

// TestReceiveAgainstReferenceOverSeeds is like TestSchedulerAgainstReferenceOverSeeds for a
// standard or a FIFO queue whose workers take leases. A consumer that keeps crashing leaves poison
// candidates to them.
func TestReceiveAgainstReferenceOverSeeds(t *testing.T) {
	count := seeds.Count(t, 2, fewerIfShort(*schedulerSeeds/2), "scheduler-seeds")
	for seed := range seeds.Range(t, count) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r := newSchedulerRun(t, seed, feature.Level5)
			r.model.fifo = seed%3 != 0
			r.run(&command.CreateObject{
				Ref: driverSession, Name: "q", Arguments: deadLettersTo("dead", argDeliveryLimit, int32(0)).Append(nil),
				Attributes: table(AttributeFIFOQueue, fmt.Sprint(r.model.fifo)).Append(nil),
			})
			r.changePolicy()
			for range 120 {
				r.leaseStep()
				r.compare()
			}
		})
	}
}

func (r *schedulerRun) leaseStep() {
	switch roll := r.random.IntN(100); {
	case roll < 40:
		r.publish()
	case roll < 60:
		r.receive()
	case roll < 82:
		r.endLease()
	case roll < 89:
		r.wait()
	case roll < 95:
		r.crash()
	case roll < 96 || r.model.paused:
		r.pause()
	default:
		r.changePolicy()
	}
}

// receive also checks that the view predicts whether there is a message.
func (r *schedulerRun) receive() {
	n := pickFrom[uint8](r.random, 1, 3, 10)
	r.logf("receive %d", n)
	predicted := r.state.ReceiveView(inRoot(""), "q", "").Messages > 0
	r.model.receive(int(n))
	if want := len(r.model.delivered) > 0; predicted != want {
		r.failf("ReceiveView() has messages: %v, want %v", predicted, want)
	}
	r.run(&command.Receive{Ref: driverSession, Queue: "q", Messages: n, VisibilityMillis: command.LeaseMillisMax})
}

// endLease deletes or returns a random leased message.
func (r *schedulerRun) endLease() {
	leased := r.model.filter((*referenceMessage).unacked)
	if len(leased) == 0 {
		return
	}
	m := pickFrom(r.random, leased...)
	if r.random.IntN(3) == 0 {
		r.logf("return %s", m.body)
		m.leased = false
		now := command.Extension{Handle: r.handles[m.body]}
		r.run(&command.Extend{Ref: driverSession, Queue: "q", Extensions: []command.Extension{now}})
		return
	}
	r.logf("delete %s", m.body)
	r.model.remove(m)
	r.run(&command.Settle{Ref: driverSession, Queue: "q", Handles: []command.Handle{r.handles[m.body]}})
}

// crash connects a consumer and loses it. It does nothing while there are poison candidates,
// because the reference does not model their isolation in a session.
func (r *schedulerRun) crash() {
	if len(r.model.filter((*referenceMessage).retrying)) > 0 {
		return
	}
	r.model.prefetch = pickFrom(r.random, 2, 5)
	r.logf("crash with prefetch %d", r.model.prefetch)
	r.run(crashingConsumer(uint16(r.model.prefetch))...)
	r.model.dispatch()
	r.model.crash()
}

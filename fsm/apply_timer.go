package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
)

// maxMillis limits durations, so that sums of them cannot overflow.
// maxMillis is a span of time that can be added to any timestamp without overflow.
const maxMillis = arguments.MillisMax

// addMillis adds a duration to a time. It saturates instead of overflowing into the past.
func addMillis(millis, spanMillis int64) int64 {
	if millis > math.MaxInt64-spanMillis {
		return math.MaxInt64
	}
	return millis + spanMillis
}

// An object has at most one deadline. For a channel, it is the earliest time at which a delivery
// may time out. For a queue, it is the time at which x-expires may run out or a rate allows another
// delivery.
//
// A deadline only ever moves earlier, and stays when its cause goes away. When it fires, the object
// checks what is really due and sets a new deadline if it needs one. A delivery therefore costs
// only one comparison, and each deadline fires once.

// deadline is embedded in every object that can have a deadline.
type deadline struct {
	deadlineMillis int64 // 0 means none
	heapPosition   int   // index in the timerHeap plus 1, or 0 if the object is not in it
}

func (a *deadline) timerState() *deadline { return a }

// timed is an object that may have a deadline.
type timed interface {
	object
	hasSerial
	timerState() *deadline
	// onDeadline is called when the deadline has passed, after it has been disarmed.
	onDeadline(s *State)
}

// timerHeap is a min-heap of objects, ordered by deadline and then by serial.
type timerHeap []timed

func (h timerHeap) less(i, j int) bool {
	if a, b := h[i].timerState().deadlineMillis, h[j].timerState().deadlineMillis; a != b {
		return a < b
	}
	return h[i].serialNumber() < h[j].serialNumber()
}

func (h timerHeap) swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].timerState().heapPosition, h[j].timerState().heapPosition = i+1, j+1
}

func (h timerHeap) up(i int) {
	for i > 0 && h.less(i, (i-1)/2) {
		h.swap(i, (i-1)/2)
		i = (i - 1) / 2
	}
}

func (h timerHeap) down(i int) {
	for {
		least := i
		for child := 2*i + 1; child <= 2*i+2 && child < len(h); child++ {
			if h.less(child, least) {
				least = child
			}
		}
		if least == i {
			return
		}
		h.swap(i, least)
		i = least
	}
}

// arm sets an object's deadline, unless it already has an earlier one.
func (s *State) arm(t timed, deadlineMillis int64) {
	a := t.timerState()
	// A deadline of 0 would mean none.
	deadlineMillis = max(deadlineMillis, 1)
	if a.deadlineMillis != 0 && a.deadlineMillis <= deadlineMillis {
		return
	}
	a.deadlineMillis = deadlineMillis
	s.markDirty(t)
	s.pushTimer(t)
}

// pushTimer adds an object to the heap, or fixes its position after its deadline has moved earlier.
func (s *State) pushTimer(t timed) {
	a := t.timerState()
	if a.heapPosition == 0 {
		s.timers = append(s.timers, t)
		a.heapPosition = len(s.timers)
	}
	s.timers.up(a.heapPosition - 1)
}

func (s *State) disarm(t timed) {
	a := t.timerState()
	if a.heapPosition == 0 {
		return
	}
	i, last := a.heapPosition-1, len(s.timers)-1
	s.timers.swap(i, last)
	s.timers[last] = nil
	s.timers = s.timers[:last]
	if i < last {
		s.timers.down(i)
		s.timers.up(i)
	}
	a.heapPosition, a.deadlineMillis = 0, 0
	s.markDirty(t)
}

// NextDeadline returns the earliest time at which a Tick item in the log would have work to do. ok
// is false if there is no such time. Continuations, the bulk work left over from earlier log
// entries, are due immediately unless they wait for an alarm to end.
func (s *State) NextDeadline() (millis int64, ok bool) {
	for _, cont := range s.continuations {
		if !s.waitsForAlarm(cont) {
			return s.nowMillis, true
		}
	}
	millis, ok = s.store.NextDue()
	if len(s.timers) > 0 && (!ok || s.timers[0].timerState().deadlineMillis < millis) {
		millis, ok = s.timers[0].timerState().deadlineMillis, true
	}
	return millis, ok
}

// tick runs the continuations and fires the deadlines that have passed.
func (s *State) tick() {
	s.runContinuations(beforeDeadlines)
	for s.budget > 0 && len(s.timers) > 0 && s.timers[0].timerState().deadlineMillis <= s.nowMillis {
		t := s.timers[0]
		s.disarm(t)
		t.onDeadline(s)
	}
	s.dropUnackedIndexes()
	s.runContinuations(afterDeadlines)
}

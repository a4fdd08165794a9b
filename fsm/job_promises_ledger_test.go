package fsm

import (
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
)

const scenarioDelayedExchange = "amq.delayed:later"

// scenarioJob is a piece of work. Each retry by a framework gives it another message.
type scenarioJob struct {
	id       string
	isCelery bool
	batch    *scenarioBatch // or nil

	isDone     bool
	isCanceled bool
	hadTrouble bool         // it was dropped, rejected or removed at least once
	substitute *scenarioJob // does its work, because it replaced this job or is its original
}

func (j *scenarioJob) isWorkDone() bool {
	return j.isDone || j.substitute != nil && j.substitute.isWorkDone()
}

// scenarioMessage is what a user knows about one publish.
type scenarioMessage struct {
	job                                          *scenarioJob
	number                                       int
	queue                                        *scenarioQueue // in which it is to run
	firstQueue                                   *scenarioQueue // to which it was published directly, or nil
	awaited                                      *scenarioBatch // if it is a completion job
	debounceID, deduplicationID                  string
	isRetry, usesDelayQueue, usesDelayedExchange bool

	publishedMillis int64
	arrivalMillis   int64 // when it reaches its queue
	firstDueMillis  int64 // the earliest time at which a worker could have had it
	dueMillis       int64 // the same for its next attempt
	expiresMillis   int64 // from its own expiration, or 0
	limitMillis     int64 // the shortest TTL or retention that its queues have had
	failures        int64

	isConfirmed, wasDelivered bool
	isExpected                bool // it should be waiting or running
	isUnacked                 bool // in the latest listing
	isDuplicate               bool
	isCanceled                bool // while it was expected
	isRestart                 bool // a copy, a replay or an undo has queued it after a cancellation
	isPresent                 bool // in the latest listing
}

func (m *scenarioMessage) String() string {
	if m.isRetry {
		return fmt.Sprintf("%s (copy %d)", m.job.id, m.number)
	}
	return m.job.id
}

func (m *scenarioMessage) makeDue(millis int64) { m.firstDueMillis, m.dueMillis = millis, millis }

// hurry records that an operator wants the message to run now.
func (m *scenarioMessage) hurry(nowMillis int64) {
	m.dueMillis, m.awaited = nowMillis, nil
	m.firstDueMillis, m.arrivalMillis = min(m.firstDueMillis, nowMillis), min(m.arrivalMillis, nowMillis)
}

func (m *scenarioMessage) giveUp() { m.isExpected, m.job.hadTrouble = false, true }

type scenarioBatch struct {
	name       string
	members    []*scenarioJob // those that were confirmed before it ended
	completion *scenarioJob
	isCanceled bool
	isDetached bool // its completion job was gone when its outer batch was canceled
	outcome    BatchOutcome
}

// wasCanceled reports whether an operator has canceled the batch, or one that it is a part of.
func (b *scenarioBatch) wasCanceled() bool {
	if b == nil {
		return false
	}
	// An outer batch no longer reaches a batch that has released or lost its completion job.
	isInner := b.completion != nil && !b.isDetached && (b.outcome == BatchNotEnded || b.outcome == BatchAbandoned)
	return b.isCanceled || isInner && b.completion.batch.wasCanceled()
}

// listedMessage is a line of `message list`.
type listedMessage struct {
	*scenarioMessage
	in         string
	place      command.Place
	properties []byte
	isUnacked  bool
	isWaiting  bool // it is listed as scheduled or retrying
}

func (s *scenario) list(queues ...string) (all []*listedMessage) {
	for _, name := range queues {
		s.state.WalkMessages(ObjectName{VHost: "/", Name: name}, MessagePosition{}, many, func(v *MessageView) bool {
			l := &listedMessage{in: name, properties: slices.Clone(v.Properties), isUnacked: v.Held, isWaiting: v.CanHurry()}
			l.scenarioMessage = s.labeled(v.Properties)
			l.place = command.Place{Index: v.ID.Index, Ordinal: v.ID.Ordinal}
			all = append(all, l)
			return true
		})
	}
	return all
}

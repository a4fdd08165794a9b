package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
)

// expect counts a check of a promise, and ends the scenario if it has failed.
func (s *scenario) expect(promise jobPromise, isKept bool, format string, args ...any) {
	s.checks[promise]++
	if !isKept && s.broken == "" {
		s.note("BROKEN: "+format, args...)
		s.broken, s.fault = promise, format
	}
}

// observe lets the broker finish its work, and compares what users can see with the ledger.
func (s *scenario) observe() {
	for dueMillis, ok := s.state.NextDeadline(); ok && dueMillis <= s.nowMillis; dueMillis, ok = s.state.NextDeadline() {
		s.tick()
		s.collect()
	}
	s.observeQueues()
	s.observeBatches()
	for _, e := range s.deliveries {
		s.observeDelivery(e)
	}
	s.deliveries = nil
}

func (s *scenario) observeDelivery(e Effect) {
	w := s.workers[slices.IndexFunc(s.workers, func(w *scenarioWorker) bool { return w.ref == e.Ref })]
	w.unacked = append(w.unacked, e)
	m := s.labeled(e.Properties)
	s.note("  a worker of %s gets %s", w.queue.name, m)
	if m.dueMillis > m.publishedMillis {
		s.expect(promiseNotEarly, s.nowMillis >= m.dueMillis, "%s is not due until %d s", m, s.second(m.dueMillis))
	}
	if b := m.awaited; b != nil {
		s.expect(promiseNotEarly, b.outcome != BatchNotEnded, "%s has not ended", b.name)
		if findText(headersOf(e.Properties), content.HeaderBatchOutcome) == BatchSucceeded.String() {
			s.checkSucceeded(b)
		}
	}
	m.wasDelivered = true
}

func (s *scenario) observeQueues() {
	present, unacked := map[*scenarioMessage]bool{}, map[*scenarioMessage]bool{}
	for _, q := range s.queues {
		for _, l := range s.list(q.name) {
			present[l.scenarioMessage], unacked[l.scenarioMessage] = true, l.isUnacked
			l.queue, l.usesDelayQueue = q, false
			l.isExpected = true // A dead letter may be back from a delay queue.
		}
		for _, l := range s.list(q.delayQueue()) {
			present[l.scenarioMessage] = present[l.scenarioMessage] || l.usesDelayQueue
		}
	}
	for _, l := range s.list(scenarioDelayedExchange) {
		present[l.scenarioMessage] = true
	}

	var dropped []*scenarioMessage
	waiting := map[*scenarioQueue]int64{} // the jobs that may have counted toward a length limit
	for _, m := range s.published {
		wasRunning := m.isUnacked && unacked[m]
		hasArrived := present[m] && !m.isPresent
		m.isUnacked, m.isPresent = unacked[m], present[m]
		if !m.isExpected {
			continue
		}
		m.isCanceled = m.job.isCanceled || m.job.batch.wasCanceled()
		m.isRestart = m.isRestart || hasArrived && m.isCanceled
		for _, millis := range []int64{m.queue.ttlMillis, m.queue.retentionMillis} {
			if millis != 0 {
				m.limitMillis = min(m.limitMillis, millis)
			}
		}
		if !wasRunning && m.dueMillis <= s.nowMillis {
			waiting[m.queue]++
		}
		if !present[m] {
			dropped = append(dropped, m)
		}
	}
	for _, m := range dropped {
		s.checkDrop(m, waiting[m.queue])
		m.isExpected = false
	}
}

// checkDrop looks for a reason that a user would accept for the loss of a message.
func (s *scenario) checkDrop(m *scenarioMessage, waiting int64) {
	j := m.job
	if m.isCanceled {
		j.hadTrouble = true
		return
	}
	limit := s.exceededLimit(m, waiting)
	substitute, relation := s.substituteFor(m)
	s.expect(promiseNotLost, limit != "" || substitute != nil, "%s is gone from %s after %d failures, and was first due at %d s",
		m, m.queue.name, m.failures, s.second(m.firstDueMillis))
	if limit != "" {
		s.note("  %s is gone because of %s", m, limit)
		j.hadTrouble = true
	}
	if substitute != nil {
		s.note("  %s is gone, and %s %s", m, relation, substitute.id)
		j.substitute = substitute
		j.hadTrouble = j.hadTrouble || substitute.batch != j.batch
	}
}

// exceededLimit returns a limit that a message has exceeded and could have met, or "".
func (s *scenario) exceededLimit(m *scenarioMessage, waiting int64) string {
	q, dueMillis := m.queue, m.firstDueMillis
	if m.awaited != nil {
		dueMillis = max(dueMillis, s.endOf(m.awaited))
	}
	switch waitedMillis := s.nowMillis - dueMillis; {
	case m.expiresMillis != 0 && s.nowMillis >= m.expiresMillis:
		return "its own expiration"
	case waitedMillis >= m.limitMillis:
		return "a TTL or a retention period"
	case !s.exists(q) && waitedMillis > 0:
		return "x-expires"
	case q.lengthMax != 0 && waiting > q.lengthMax && waitedMillis >= 0:
		return "the length limit"
	case q.deliveryLimit != 0 && m.failures > q.deliveryLimit:
		return "the delivery limit"
	}
	return ""
}

// substituteFor returns another job whose work makes that of a message unnecessary, or nil.
func (s *scenario) substituteFor(m *scenarioMessage) (_ *scenarioJob, relation string) {
	canSubstitute := func(other *scenarioMessage) bool {
		return other.job != m.job && other.isConfirmed && !other.isDuplicate && other.arrivalMillis <= s.nowMillis
	}
	var original *scenarioJob
	for _, other := range slices.Backward(s.published) {
		// A move can give a queue without a window several originals. One in the same batch wins.
		isResend := m.queue.cacheMillis == 0 && other.job.batch == m.job.batch
		if canSubstitute(other) && s.isDuplicateOf(m, other) && (original == nil || isResend) {
			original = other.job
		}
	}
	if original != nil {
		m.isDuplicate = true
		return original, "is a duplicate of"
	}
	var newest *scenarioJob
	for _, other := range s.published {
		if canSubstitute(other) && s.isReplacedBy(m, other) {
			newest = other.job
			// Several jobs can arrive at once, and any of them may have been the first.
			m.job.hadTrouble = m.job.hadTrouble || newest.batch != m.job.batch
		}
	}
	if newest != nil {
		return newest, "is replaced by"
	}
	return nil, ""
}

func (s *scenario) isDuplicateOf(m, other *scenarioMessage) bool {
	q := m.queue
	isNew := m.number == len(s.published)-1 && m.publishedMillis == s.nowMillis
	if !isNew || !q.deduplicates || m.deduplicationID == "" || m.deduplicationID != other.deduplicationID {
		return false
	}
	if other.isCanceled && !other.isRestart {
		return false
	}
	if q.cacheMillis != 0 {
		// A window remembers only the IDs of messages that were published directly to its queue.
		// A framework's retry bypasses deduplication, so it adds no ID.
		return other.firstQueue == q && !other.isRetry && s.nowMillis <= other.publishedMillis+q.cacheMillis
	}
	return other.isExpected && other.queue == q
}

// isReplacedBy reports whether other is a newer version of a debounced job. A framework's retry is
// as old as its job.
func (s *scenario) isReplacedBy(m, other *scenarioMessage) bool {
	isDebounced := m.queue.debounceMillis != 0 && m.debounceID != "" && !m.wasDelivered
	if !isDebounced || m.debounceID != other.debounceID || other.isRetry {
		return false
	}
	arrivesLater := other.number > m.number || other.usesDelayedExchange
	return other.queue == m.queue && other.arrivalMillis == s.nowMillis && arrivesLater
}

// endOf returns when a batch has ended, or never.
func (s *scenario) endOf(b *scenarioBatch) int64 {
	if view, _ := s.state.Batch(inRoot(""), b.name); view.Outcome != BatchNotEnded {
		return view.EndedMillis
	}
	return never
}

func (s *scenario) observeBatches() {
	for _, b := range s.batches {
		view, _ := s.state.Batch(inRoot(""), b.name)
		if view.Outcome == b.outcome {
			continue
		}
		b.outcome = view.Outcome
		s.note("  %s ends: %s", b.name, summarizeBatch(&view))
		switch b.outcome {
		case BatchSucceeded:
			s.checkSucceeded(b)
		case BatchIncomplete:
			hadTrouble := slices.ContainsFunc(b.members, func(j *scenarioJob) bool { return j.hadTrouble })
			s.expect(promiseFailed, hadTrouble || b.wasCanceled(), "no member of %s has failed or was removed", b.name)
		}
	}
}

func (s *scenario) checkSucceeded(b *scenarioBatch) {
	s.expect(promiseSucceeded, !b.isCanceled, "%s was canceled", b.name)
	for _, j := range b.members {
		s.expect(promiseSucceeded, j.isWorkDone(), "the work of %s in %s has not been done", j.id, b.name)
	}
}

func (s *scenario) checkDrained() {
	for _, b := range s.batches {
		if view, _ := s.state.Batch(inRoot(""), b.name); b.completion != nil {
			hasEnded := b.outcome != BatchNotEnded && b.outcome != BatchTimedOut
			s.expect(promiseEnds, hasEnded, "%s has not ended: %s", b.name, summarizeBatch(&view))
		}
	}
	for _, m := range s.published {
		s.expect(promiseEnds, !m.isExpected, "%s is still waiting", m)
	}
}

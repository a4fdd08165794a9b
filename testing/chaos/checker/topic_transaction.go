package checker

import (
	"fmt"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// loggedTransaction records what happened to one transaction of a topicLog.
type loggedTransaction struct {
	records     []uint64
	askedAt     uint32       // index of the request to commit; 0 if none
	outcome     history.Type // of that request
	rolledBack  bool         // its producer has aborted it
	isCommitted bool         // set by checkTransactions
}

func (t *loggedTransaction) observe(e *history.Event) {
	switch {
	case e.F == "rollback":
		t.rolledBack = e.Type == history.OK
	case e.Type == history.Invoke:
		t.askedAt = eventIndex(e)
	default:
		t.outcome = e.Type
	}
}

// mayHaveCommitted reports whether the producer asked to commit, and was not told of an abort.
func (t *loggedTransaction) mayHaveCommitted() bool {
	return t.askedAt != 0 && t.outcome != history.Fail
}

// checkTransactions decides which transactions have committed, and reports the visible records of
// the others. It returns statistics for the summary.
func (l *topicLog) checkTransactions() string {
	var committed, aborted, abandoned, unclear, unclearCommitted int
	for _, t := range l.transactions.all() {
		if len(t.records) == 0 {
			continue
		}
		isSeen := l.checkAbortedReads(t)
		t.isCommitted = t.outcome == history.OK || t.mayHaveCommitted() && isSeen
		switch {
		case t.outcome == history.OK:
			committed++
		case t.rolledBack, t.outcome == history.Fail:
			aborted++
		case t.askedAt == 0:
			abandoned++
		case t.isCommitted:
			unclear++
			unclearCommitted++
		default:
			unclear++
		}
	}
	if committed == 0 {
		l.markUnknown("no transaction was committed")
	}
	if aborted == 0 {
		l.markUnknown("no transaction was aborted")
	}
	return fmt.Sprintf("%d transactions committed, %d aborted, %d left open, %d commits with an error (%d took effect)",
		committed, aborted, abandoned, unclear, unclearCommitted)
}

// checkAbortedReads reports the records of a transaction that were visible while it cannot have
// been committed. It returns whether any of its records was visible.
func (l *topicLog) checkAbortedReads(t *loggedTransaction) (isSeen bool) {
	for _, id := range t.records {
		seenAt := l.records.at(id).seenAt
		at := Anomaly{Kind: Aborted, ID: id, Index: uint64(seenAt)}
		switch {
		case seenAt == 0:
			continue
		case !t.mayHaveCommitted():
			l.addAnomaly(at, "was read or became a job, although its transaction did not commit")
		case seenAt < t.askedAt:
			l.addAnomaly(at, "was read or became a job before its producer asked to commit")
		}
		isSeen = true
	}
	return isSeen
}

// checkAtomicity checks that all records of each committed transaction are present in a place.
func (l *topicLog) checkAtomicity(place string, isPresent func(*loggedRecord) bool) {
	for first, t := range l.transactions.all() {
		if !t.isCommitted {
			continue
		}
		var missing []uint64
		for _, id := range t.records {
			if !isPresent(l.records.at(id)) {
				missing = append(missing, id)
			}
		}
		switch len(missing) {
		case 0:
		case len(t.records):
			l.addAnomaly(Anomaly{Kind: Lost, ID: first},
				"began a transaction that committed, but none of its %d records is %s", len(t.records), place)
		default:
			l.addAnomaly(Anomaly{Kind: Torn, ID: missing[0]}, "is not %s, although %d of the %d records of its transaction are",
				place, len(t.records)-len(missing), len(t.records))
		}
	}
}

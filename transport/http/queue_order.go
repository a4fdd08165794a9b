package http

import (
	"slices"

	"github.com/triagemq/triagemq/broker/findings"
)

// sortByTrouble is a value of the sort parameter that is not a field. With sort_reverse, it lists
// the queues that need attention first. Clients cannot do that themselves without fetching all
// queues.
const sortByTrouble = "trouble"

// troubleColumns are the fields that troubleScore reads.
var troubleColumns = []string{"backlog", "oldest_ready_age", "messages_retrying", "messages_dead"}

// troubleScore returns the sort key for sortByTrouble. Queues with a finding come first. Queues
// with the same kind of backlog are ordered by the age of their oldest message, and then by their
// number of retrying jobs.
func troubleScore(queue object, found []*findings.Finding) float64 {
	const ageSecondsMax = 1e10
	// A healthy queue is often a little behind for a moment.
	const slowAfterSeconds = 5
	number := func(path string) float64 {
		value, _ := queue.get(path)
		n, _ := asFloat(value)
		return n
	}
	backlog, _ := queue.get("backlog")
	age := number("oldest_ready_age")
	rank := 1.0
	switch {
	case backlog == findings.BacklogKept, backlog == findings.BacklogScheduled:
		rank = 0 // messages are supposed to wait in these queues
	case backlog == findings.BacklogRefusing:
		rank = 9
	case backlog == findings.BacklogFailing, backlog == findings.BacklogRetrying, number("messages_retrying") > 0:
		rank = 8
	case backlog == findings.BacklogStuck:
		rank = 7
	case backlog == findings.BacklogSlow && age >= slowAfterSeconds:
		rank = 6
	case backlog == findings.BacklogPaused:
		rank = 5
	case backlog == findings.BacklogNoConsumer:
		rank = 4
	case age >= slowAfterSeconds:
		rank = 3
	case number("messages_dead") > 0:
		rank = 2
	}
	// Dead letters have a rank of their own, and a queue that has only those is working.
	i := slices.IndexFunc(found, func(f *findings.Finding) bool { return f.Code != findings.DeadLetters })
	if i >= 0 { // The first finding is the most severe.
		rank += 10 * float64(found[i].Severity)
	}
	// Jobs in a back-off have no age, so each counts as a millisecond. That puts an outage above a
	// single poison job.
	return rank*ageSecondsMax + age + number("messages_retrying")/1000
}

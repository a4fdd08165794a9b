package findings

import (
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/fsm"
)

// millisAt returns a time relative to testTime in Unix milliseconds.
func millisAt(d time.Duration) int64 { return testTime.Add(d).UnixMilli() }

// queueCase describes a queue in states that take long to reach with real clients.
type queueCase struct {
	name string
	// rounds change the facts before each round. The rounds are a minute apart, and the last one is
	// at testTime.
	rounds       []queueChange
	codes        string // after the last round, as returned by codesAbout
	text, absent string // must and must not be in the description
}

type queueChange = func(q *queueFacts)

func once(changes ...queueChange) []queueChange { return []queueChange{together(changes...)} }

func together(changes ...queueChange) queueChange {
	return func(q *queueFacts) {
		for _, change := range changes {
			change(q)
		}
	}
}

func unchanged(*queueFacts) {}

// oldBacklog gives the queue ready messages that have waited for an hour.
func oldBacklog(ready, limited int) queueChange {
	return func(q *queueFacts) {
		q.Ready, q.Limited, q.work.OldestMillis, q.OldestMillis = ready, limited, millisAt(-time.Hour), 0
		if ready > limited {
			q.OldestMillis = q.work.OldestMillis
		}
	}
}

func consumed(q *queueFacts) { q.Consumers = 1 }

func ackedAt(d time.Duration) queueChange {
	return func(q *queueFacts) { q.work.AckedMillis = millisAt(d) }
}

func queueNamed(name string) queueChange { return func(q *queueFacts) { q.Name = name } }

func holding(jobs ...fsm.JobView) queueChange {
	return func(q *queueFacts) { q.Held, q.work.Unacked = len(jobs), jobs }
}

func returned(jobs ...fsm.JobView) queueChange {
	return func(q *queueFacts) { q.work.Returned = jobs }
}

func runQueueCases(t *testing.T, cases []queueCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			q := &queueFacts{QueueDetail: &fsm.QueueDetail{}}
			q.VHost, q.Name, q.Durable = "/", "q", true
			var memory queueMemory
			var list *List
			for i, change := range c.rounds {
				change(q)
				r := &round{now: testTime.Add(time.Duration(i+1-len(c.rounds)) * time.Minute), previous: list}
				examineQueue(r, q, &memory, false)
				list = r.finish()
			}
			text := textAbout(list, q.Name, true)
			if got := codesAbout(list, q.Name); got != c.codes {
				t.Errorf("the codes are %q, want %q\n%s", got, c.codes, text)
			}
			if !strings.Contains(text, c.text) {
				t.Errorf("the findings lack %q:\n%s", c.text, text)
			}
			if c.absent != "" && strings.Contains(text, c.absent) {
				t.Errorf("the findings mention %q:\n%s", c.absent, text)
			}
		})
	}
}

func TestQueuesInWhichMessagesMayWait(t *testing.T) {
	backlog := oldBacklog(5, 0)
	deadLetters := func(q *queueFacts) { q.DeadStored = 5 }
	reindexing := func(q *queueFacts) { q.Keys.Reindexing = true }
	paused := func(q *queueFacts) { q.Paused = true }
	runQueueCases(t, []queueCase{
		{name: "a paused queue", rounds: once(backlog, paused), codes: "paused"},
		{name: "an empty paused queue", rounds: once(paused), codes: "paused", text: "oldest_seconds 0"},
		{name: "a new message", rounds: once(backlog, func(q *queueFacts) { q.work.OldestMillis = millisAt(-time.Second) })},
		{name: "a queue of the broker", rounds: once(backlog, queueNamed(fsm.DeletedQueue))},
		{name: "a journal", rounds: once(backlog, queueNamed(JournalPrefix+"old"))},
		{name: "dead letters", rounds: once(backlog, deadLetters)},
		{name: "dead letters with a consumer", rounds: once(backlog, deadLetters, consumed), codes: "not_advancing"},
		{name: "reindexing without an alarm", rounds: once(backlog, reindexing), codes: "no_consumer"},
	})
}

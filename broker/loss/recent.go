package loss

import (
	"cmp"
	"hash/fnv"
	"slices"

	"github.com/triagemq/triagemq/fsm/job"
)

// JobsMax is the number of lost jobs whose IDs are remembered, for one cause in one virtual host.
const JobsMax = 256

// lostJob is a lost message that had an ID.
type lostJob struct {
	idHashes             [3]uint64
	atMillis             int64
	subject              *Subject
	exchange, routingKey string // shared with its series while they do not change
}

// recentJobs is a ring of the latest lost jobs.
type recentJobs struct {
	jobs []lostJob
	next int // the oldest element, once the ring is full
}

// add remembers the last loss of a series, if its message has an ID.
func (r *recentJobs) add(properties []byte, s *Series) {
	if len(properties) == 0 {
		return
	}
	var id job.Identity
	id.Scan(properties)
	if len(id.MessageID)+len(id.CorrelationID)+len(id.TaskID) == 0 {
		return
	}
	j := lostJob{
		idHashes: [...]uint64{hashID(id.MessageID), hashID(id.CorrelationID), hashID(id.TaskID)},
		atMillis: s.LastMillis, subject: &s.Subject, exchange: s.Exchange, routingKey: s.RoutingKey,
	}
	if len(r.jobs) < JobsMax {
		r.jobs = append(r.jobs, j)
		return
	}
	r.jobs[r.next] = j
	r.next = (r.next + 1) % JobsMax
}

func hashID(id []byte) uint64 {
	h := fnv.New64a()
	h.Write(id)
	return h.Sum64()
}

// Find returns the remembered losses of the jobs that have an ID, the latest first. Each series
// counts only those jobs, and has no reason and no share.
func (t *Table) Find(vhostSerial uint64, id string, nowMillis int64) []Series {
	if id == "" {
		return nil
	}
	hash := hashID([]byte(id))
	var found []Series
	t.mu.Lock()
	for key, d := range t.ledgers {
		if key.vhostSerial == vhostSerial {
			found = d.recent.appendMatches(found, hash, nowMillis)
		}
	}
	t.mu.Unlock()
	found = Merge(found)
	slices.SortStableFunc(found, func(a, b Series) int { return cmp.Compare(b.LastMillis, a.LastMillis) })
	return found
}

func (r *recentJobs) appendMatches(found []Series, hash uint64, nowMillis int64) []Series {
	for _, j := range r.jobs {
		if slices.Contains(j.idHashes[:], hash) && !isForgotten(j.atMillis, nowMillis) {
			found = append(found, Series{
				Subject: *j.subject, IsLocal: true, Messages: 1, FirstMillis: j.atMillis, LastMillis: j.atMillis,
				Passed: -1, Exchange: j.exchange, RoutingKey: j.routingKey,
			})
		}
	}
	return found
}

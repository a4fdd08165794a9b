package http

import (
	"errors"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/fsm"
)

var (
	// lateParam selects the queues that have been behind for at least this many seconds.
	lateParam = intParam("late", 0, 0, math.MaxInt32)
	// failingParam selects the queues that have retrying jobs or whose backlog is "failing".
	failingParam = boolParam("failing")
	// streamParam selects only streams if it is true, and no streams if it is false.
	streamParam = nonEmpty(boolParam("stream"))
	// backlogParam selects the queues whose backlog has one of the given values.
	backlogParam = &backlogsParam{}
)

// backlogsParam is the query parameter "backlog". Unlike a param, it may be repeated.
type backlogsParam struct{}

func (*backlogsParam) names() []string { return []string{"backlog"} }

func (*backlogsParam) parse(query url.Values) (any, error) {
	for _, value := range query["backlog"] {
		if !slices.Contains(findings.BacklogStates, value) {
			return nil, invalidParam("backlog", value, errors.New("must be one of "+strings.Join(findings.BacklogStates, ", ")))
		}
	}
	return query["backlog"], nil
}

// queueFilter selects queues by their condition. A queue must meet all conditions that are set.
type queueFilter struct {
	lateSeconds int
	failing     bool
	backlogs    []string
	stream      *bool
}

func queueFilterOf(r *request) queueFilter {
	backlogs, _ := r.params[backlogParam].([]string)
	f := queueFilter{lateSeconds: lateParam.get(r), failing: failingParam.get(r), backlogs: backlogs}
	if streamParam.isSet(r) {
		f.stream = new(streamParam.get(r))
	}
	return f
}

// filterQueues returns the queues that match the request's filter. It reuses the memory of names.
func (h *queueHandlers) filterQueues(r *request, names []fsm.ObjectName) []fsm.ObjectName {
	f := queueFilterOf(r)
	if f.lateSeconds == 0 && !f.failing && len(f.backlogs) == 0 && f.stream == nil {
		return names
	}
	matching, table := names[:0], h.broker.Rates()
	now := r.clusterTime()
	for chunk := range slices.Chunk(names, queueChunkSize) {
		for _, q := range h.broker.QueueDetails(chunk) {
			if rates := table.Of(q.Serial); f.matches(&q, &rates, now) {
				matching = append(matching, queueNameOf(&q))
			}
		}
	}
	return matching
}

func (f *queueFilter) matches(q *fsm.QueueDetail, rates *broker.Rates, now time.Time) bool {
	if f.stream != nil && *f.stream != (q.Stream != nil) {
		return false
	}
	state, _ := findings.Backlog(q, rates, now)
	return lateSeconds(q, state) >= float64(f.lateSeconds) &&
		(!f.failing || q.Jobs.Retrying > 0 || state == findings.BacklogFailing) &&
		(len(f.backlogs) == 0 || slices.Contains(f.backlogs, state))
}

// lateSeconds returns how long a queue with the given backlog state has been behind. That is
// normally the age of its oldest ready message.
func lateSeconds(q *fsm.QueueDetail, state string) float64 {
	switch {
	case q.DelayQueue:
		return ageSeconds(q.NextExpiryMillis)
	case state == findings.BacklogStuck:
		return max(ageSeconds(q.OldestMillis), ageSeconds(q.StalledMillis))
	}
	return ageSeconds(q.OldestMillis)
}

package http

import (
	"math"
	"time"

	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// historyBackend is the part of the broker that historyHandlers uses.
type historyBackend interface {
	History() *history.Store
	QueueDetails(names []fsm.ObjectName) []fsm.QueueDetail
}

// historyHandlers serves /api/history, and the lag history of streams.
type historyHandlers struct {
	broker historyBackend
}

// rangeParam is how many seconds of history a request asks for.
var rangeParam = intParam("range", 3600, 60, int(history.SpanMax/time.Second))

func (r *request) historySpan() time.Duration { return time.Duration(rangeParam.get(r)) * time.Second }

// getTotalHistory returns the history of the cluster, or of the part of it that the user may see.
func (h *historyHandlers) getTotalHistory(r *request) (response, error) {
	if r.isMonitor() {
		chart, loads := h.broker.History().ClusterWithLog(r.historySpan())
		out := historyOf(chart)
		addLogColumns(&out, loads)
		return ok(objectOf(out))
	}
	return h.vhostsHistory(r, r.visibleVHosts())
}

func (h *historyHandlers) getVHostHistory(r *request) (response, error) {
	return h.vhostsHistory(r, []string{r.vhost()})
}

func (h *historyHandlers) vhostsHistory(r *request, names []string) (response, error) {
	var serials []uint64
	r.view(func(s *fsm.State) {
		for _, name := range names {
			serials = append(serials, s.VHostSerial(name))
		}
	})
	return ok(chartObject(h.broker.History().VHosts(serials, r.historySpan())))
}

func (h *historyHandlers) getQueueHistory(r *request) (response, error) {
	found := h.broker.QueueDetails([]fsm.ObjectName{{VHost: r.vhost(), Name: r.pathArgs["queue"]}})
	if len(found) == 0 {
		return response{}, notFound()
	}
	q := &found[0]
	chart := h.broker.History().Queue(q.Serial, r.historySpan())
	out := historyOf(chart)
	// The messages of these queues count as jobs of other queues, or of none.
	if q.DelayQueue || q.DeadStored > 0 || q.Name == fsm.DeadQueue || q.Name == fsm.DeletedQueue {
		out.Stored = depthColumn(chart, history.Deliverable)
	}
	return ok(objectOf(out))
}

func chartObject(c history.Chart) object { return objectOf(historyOf(c)) }

// historyOf returns a chart as one array for each measure, with null for gaps.
func historyOf(c history.Chart) schema.History {
	return schema.History{
		Timeline:    timelineOf(c),
		PublishRate: rateColumn(c, history.Published),
		AckRate:     rateColumn(c, history.Acked),
		FailureRate: rateColumn(c, history.Failed),
		Ready:       depthColumn(c, history.Ready),
		Unacked:     depthColumn(c, history.Unacked),
		Retrying:    depthColumn(c, history.Retrying),
		Scheduled:   depthColumn(c, history.Scheduled),
		Dead:        depthColumn(c, history.Dead),
		OldestAge:   chartColumn(c, func(p *history.Point) any { return p.OldestAgeSeconds }),
	}
}

func timelineOf(c history.Chart) schema.Timeline {
	times := make([]int64, len(c.Points))
	for i := range c.Points {
		times[i] = c.Points[i].At.Unix()
	}
	return schema.Timeline{Every: int(c.Every / time.Second), Shortened: c.Shortened, Times: times}
}

// rateColumn rounds to three decimals, which still shows one event in the longest slot.
func rateColumn(c history.Chart, kind int) []any {
	return chartColumn(c, func(p *history.Point) any { return math.Round(1000*p.PerSecond[kind]) / 1000 })
}

func depthColumn(c history.Chart, kind int) []any {
	return chartColumn(c, func(p *history.Point) any { return p.Depths[kind] })
}

func chartColumn(c history.Chart, value func(p *history.Point) any) []any {
	column := make([]any, len(c.Points))
	for i := range c.Points {
		if p := &c.Points[i]; p.Known {
			column[i] = value(p)
		}
	}
	return column
}

// readyHistory returns the "ready_history" column of a queue.
func readyHistory(store *history.Store, serial uint64) object {
	every, samples := store.Lengths(serial)
	return object{{"every", every.Seconds()}, {"samples", samples}}
}

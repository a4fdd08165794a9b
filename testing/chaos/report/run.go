package report

import (
	"io"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/checker"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// run is what the page tells of a history.
type run struct {
	header history.Header
	length time.Duration // until the last event
	broken error         // why the history ended before its end; nil: it did not

	timeline *timeline
	works    []work // by workload
	faults   faults
	costs    checker.Costs
	leaders  spans
	phases   spans
	stories  stories

	workloads map[string]int        // by name: the place in header.Workloads
	nodes     map[string]int        // by name: the place in header.Nodes
	asked     map[int]time.Duration // by process: when the publish that goes on began
}

// read gathers a history.
func read(from io.Reader, j checker.Judgement) (*run, error) {
	h, err := history.NewReader(from)
	if err != nil {
		return nil, err
	}
	r := newRun(h.Header, j)
	for e := range h.Events() {
		r.observe(e)
	}
	r.broken = h.Err()
	r.leaders.end(r.length)
	r.phases.end(r.length)
	r.timeline.slot(r.length) // the last, if nothing happened in it
	costs := r.costs.Finish()
	for _, f := range r.faults {
		f.cost = costs[f.Number]
	}
	return r, nil
}

func newRun(h history.Header, j checker.Judgement) *run {
	r := &run{
		header:    h,
		timeline:  newTimeline(len(h.Workloads), len(h.Nodes)),
		works:     make([]work, len(h.Workloads)),
		costs:     checker.NewCosts(),
		stories:   newStories(j),
		workloads: map[string]int{},
		nodes:     map[string]int{},
		asked:     map[int]time.Duration{},
	}
	for i, w := range h.Workloads {
		r.workloads[w.Name] = i
	}
	for i, n := range h.Nodes {
		r.nodes[n] = i
	}
	return r
}

func (r *run) observe(e *history.Event) {
	at := time.Duration(e.Time)
	r.length = at
	r.costs.Observe(e)
	r.stories.observe(e)
	switch e.F {
	case "phase":
		r.phases.begin(at, e.Value.Phase, 0)
	case "strike", "heal":
		r.faults.observe(e)
	case "leader":
		r.leaders.begin(at, e.Node, e.Value.Count)
	case "memory":
		if i, ok := r.nodes[e.Node]; ok {
			s := r.timeline.slot(at)
			s.memory[i] = max(s.memory[i], e.Value.Count)
		}
	default:
		if i, ok := r.workloads[e.Workload]; ok {
			r.observeWork(i, at, e)
		}
	}
}

func (r *run) observeWork(i int, at time.Duration, e *history.Event) {
	w := &r.works[i]
	switch {
	case e.F == "deliver":
		w.delivered++
		if e.Value.Redelivered {
			w.redelivered++
		}
		r.timeline.slot(at).delivered[i]++
	case (e.F == "publish" || e.F == "fill") && e.Type == history.Invoke:
		w.published++
		r.asked[e.Process] = at
	case e.F == "publish", e.F == "fill":
		asked := r.asked[e.Process]
		delete(r.asked, e.Process)
		switch e.Type {
		case history.OK:
			w.confirmed++
			s := r.timeline.slot(at)
			s.confirmed[i]++
			s.latency.add(at - asked)
		case history.Fail:
			w.refused++
		}
	case e.Type == history.OK:
		w.others++
	}
}

// confirmed counts publishes of all workloads.
func (r *run) confirmed() (n int) {
	for _, w := range r.works {
		n += w.confirmed
	}
	return n
}

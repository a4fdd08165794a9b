package http

import (
	"cmp"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

var (
	lagNameParam = textParam("name", command.ShortStringBytesMax)
	// The highest limit is below the number of histories that a request can exempt from shortening.
	lagLimitParam = intParam("limit", 10, 1, 20)
)

// getLagHistory responds with the lag over time of those consumer names of a stream that are
// furthest behind now.
func (h *historyHandlers) getLagHistory(r *request) (response, error) {
	s, err := r.readableStream()
	if err != nil {
		return response{}, err
	}
	part := strings.ToLower(lagNameParam.get(r))
	offsets := slices.DeleteFunc(r.consumerNames(&s), func(o broker.ConsumerName) bool {
		return !strings.Contains(strings.ToLower(o.Name), part)
	})
	slices.SortStableFunc(offsets, func(a, b broker.ConsumerName) int { return cmp.Compare(b.Lag, a.Lag) })
	var names []string
	for _, o := range offsets[:min(len(offsets), lagLimitParam.get(r))] {
		names = append(names, o.Name)
	}

	times, lags := h.broker.History().Readers(s.name.Serial, names, r.historySpan())
	out := schema.LagHistory{Timeline: timelineOf(times), Total: len(offsets), Items: []schema.NameLag{}}
	out.Shortened = slices.ContainsFunc(lags, func(c history.Chart) bool { return c.Shortened })
	for i, chart := range lags {
		out.Items = append(out.Items, schema.NameLag{Name: names[i], Lag: depthColumn(chart, history.Ready)})
	}
	return ok(objectOf(out))
}

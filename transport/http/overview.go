package http

import (
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// overviewBackend is the part of the broker that overviewHandlers uses.
type overviewBackend interface {
	Rates() *broker.RateTable
	Jobs() fsm.JobTable
	OwnDetails() broker.NodeDetails
}

// overviewHandlers serves /api/overview and /api/whoami.
type overviewHandlers struct {
	broker     overviewBackend
	parameters *parameterHandlers
	nodes      *nodeHandlers
}

// These values are reported to RabbitMQ's clients, which use rabbitmq_version to decide which
// features the broker has.
const (
	rabbitVersion = "4.3.0"
	productName   = "TriageMQ"
	erlangVersion = "27.0" // a placeholder, because clients parse it
)

func (h *overviewHandlers) getOverview(r *request) (response, error) {
	own := h.broker.OwnDetails()
	var counts fsm.Counts
	var totals fsm.Counters
	streamVHosts := map[uint64]bool{} // the serials of the virtual hosts that have streams
	r.view(func(s *fsm.State) {
		counts = s.Counts()
		for _, name := range s.StreamNames() {
			if name.Name != fsm.JobStream { // No consumer reads it.
				streamVHosts[s.VHostSerial(name.VHost)] = true
			}
		}
		for _, name := range s.VHostNames() {
			x, _ := s.Exchange(name, "")
			for i, n := range x.Meter.Counts {
				totals[i] += n
			}
		}
	})
	rates := h.broker.Rates().Total
	for serial := range streamVHosts {
		addStreamReads(&totals, &rates, h.nodes.clusterTallies(r.ctx())[serial])
	}
	o := h.productFields()
	o = append(o, object{
		{"management_version", rabbitVersion},
		{"rates_mode", "basic"},
		{"sample_retention_policies", object{{"global", []int{5}}, {"basic", []int{5}}, {"detailed", []int{5}}}},
		{"exchange_types", exchangeTypes()},
		{"cluster_name", h.parameters.clusterName()},
		{"cluster_tags", object{}},
		{"node_tags", object{}},
		{"erlang_version", erlangVersion},
		{"erlang_full_version", "none: " + productName + " is written in Go"},
		{"release_series_support_status", "supported"},
		{"disable_stats", false},
		{"is_op_policy_updating_enabled", true},
		{"enable_queue_totals", false},
		{"message_stats", append(messageStats(vhostCounters, &totals, &rates), h.clusterEmptyGets(r)...)},
		{"churn_rates", h.totalChurn(r)},
		{"queue_totals", messageCounts(counts.Ready, counts.Held, &rates)},
		{"job_totals", jobCountsObject(h.visibleJobs(r))},
		{"object_totals", object{
			{"channels", counts.Channels}, {"connections", counts.Sessions}, {"consumers", counts.Consumers},
			{"exchanges", counts.Exchanges}, {"queues", counts.Queues},
		}},
		{"statistics_db_event_queue", 0},
		{"statistics_level", "fine"},
		{"node", own.Name},
		{"listeners", h.clusterListeners(r)},
		{"contexts", r.contexts(&own)},
	}...)
	return r.respondObject(o)
}

// visibleJobs adds up the jobs of the virtual hosts that the user may see.
func (h *overviewHandlers) visibleJobs(r *request) (total fsm.JobCounts) {
	for vhost, jobs := range h.broker.Jobs().VHosts {
		if r.isMonitor() || r.hasVHostAccess(vhost) {
			total.Add(jobs)
		}
	}
	return total
}

func jobCountsObject(c fsm.JobCounts) object {
	return object{{"ready", c.Ready}, {"unacked", c.Unacked}, {"retrying", c.Retrying}, {"scheduled", c.Scheduled}, {"dead", c.Dead}, {"limited", c.Limited}}
}

// clusterEmptyGets returns the number of gets that found no message. Nodes answer such gets without
// writing to the Raft log, so the total is the sum of the nodes' own counts.
func (h *overviewHandlers) clusterEmptyGets(r *request) object {
	sum := int64(0)
	for _, n := range h.nodes.nodeDetails(r.ctx()) {
		sum += int64(n.GetsEmpty)
	}
	return withRate("get_empty", sum, max(0, r.server.rates.perSecond("get_empty", sum, time.Now())))
}

func (h *overviewHandlers) productFields() object {
	return object{{"product_name", productName}, {"product_version", h.broker.OwnDetails().Version}, {"rabbitmq_version", rabbitVersion}}
}

func (h *overviewHandlers) clusterListeners(r *request) []object {
	list := []object{}
	for _, n := range h.nodes.nodeDetails(r.ctx()) {
		for _, l := range listenersOf(&n) {
			list = append(list, l.object())
		}
	}
	return list
}

func (h *overviewHandlers) totalChurn(r *request) object {
	var total fsm.Churn
	var rates broker.ChurnRates
	table := h.broker.Rates()
	r.view(func(s *fsm.State) {
		for _, o := range s.Churn() {
			total.ConnectionsCreated += o.ConnectionsCreated
			total.ConnectionsClosed += o.ConnectionsClosed
			total.ChannelsCreated += o.ChannelsCreated
			total.ChannelsClosed += o.ChannelsClosed
			total.QueuesDeclared += o.QueuesDeclared
			total.QueuesCreated += o.QueuesCreated
			total.QueuesDeleted += o.QueuesDeleted
			rate := table.Churn(o.Node)
			rates.ConnectionsCreated += rate.ConnectionsCreated
			rates.ConnectionsClosed += rate.ConnectionsClosed
			rates.ChannelsCreated += rate.ChannelsCreated
			rates.ChannelsClosed += rate.ChannelsClosed
			rates.QueuesDeclared += rate.QueuesDeclared
			rates.QueuesCreated += rate.QueuesCreated
			rates.QueuesDeleted += rate.QueuesDeleted
		}
	})
	return churnObject(total, rates)
}

func churnObject(n fsm.Churn, rates broker.ChurnRates) object {
	var o object
	for _, c := range []struct {
		name      string
		n         uint64
		perSecond float64
	}{
		{"connection_created", n.ConnectionsCreated, rates.ConnectionsCreated}, {"connection_closed", n.ConnectionsClosed, rates.ConnectionsClosed},
		{"channel_created", n.ChannelsCreated, rates.ChannelsCreated}, {"channel_closed", n.ChannelsClosed, rates.ChannelsClosed},
		{"queue_declared", n.QueuesDeclared, rates.QueuesDeclared}, {"queue_created", n.QueuesCreated, rates.QueuesCreated},
		{"queue_deleted", n.QueuesDeleted, rates.QueuesDeleted},
	} {
		o = append(o, withRate(c.name, c.n, c.perSecond)...)
	}
	return o
}

func (h *overviewHandlers) whoami(r *request) (response, error) {
	tags := r.identity.Tags
	if tags == nil {
		tags = []string{}
	}
	body := object{{"name", r.identity.User}, {"tags", tags}, {"is_internal_user", r.identity.IsStored()}}
	if t := r.identity.Token; t != nil {
		token := object{
			{"issuer", t.Issuer}, {"subject", t.Subject},
			{"scopes", orEmpty(strings.Fields(t.Scopes))}, {"expires", t.Expires.UnixMilli()},
		}
		if len(t.InvalidScopes) > 0 {
			token = append(token, field{"invalid_scopes", t.InvalidScopes})
		}
		body = append(body, object{{"token", token}}...)
	}
	return ok(body)
}

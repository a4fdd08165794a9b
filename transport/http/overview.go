package http

import (
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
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
	every5Seconds := []int{5}
	return r.respondObject(objectOf(schema.Overview{
		Product: h.product(), ClusterName: h.parameters.clusterName(), Node: own.Name,
		MessageStats: append(messageStats(vhostCounters, &totals, &rates), h.clusterEmptyGets(r)...),
		ChurnRates:   h.totalChurn(r), QueueTotals: messageCountsOf(counts.Ready, counts.Held, &rates),
		JobTotals: jobTotalsOf(h.visibleJobs(r)),
		ObjectTotals: schema.ObjectTotals{
			Channels: counts.Channels, Connections: counts.Sessions, Consumers: counts.Consumers,
			Exchanges: counts.Exchanges, Queues: counts.Queues,
		},
		Listeners: h.clusterListeners(r), Contexts: contextsOf(&own),

		// These fields are constant, and exist for RabbitMQ's tools.
		ManagementVersion: rabbitVersion, RatesMode: "basic", ExchangeTypes: exchangeTypes(),
		SampleRetentionPolicies: schema.SampleRetention{Global: every5Seconds, Basic: every5Seconds, Detailed: every5Seconds},
		ClusterTags:             object{}, NodeTags: object{}, IsOpPolicyUpdatingEnabled: true, StatisticsLevel: "fine",
		ErlangVersion: erlangVersion, ErlangFullVersion: "none: " + productName + " is written in Go",
		ReleaseSeriesSupportStatus: "supported",
	}))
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

func jobTotalsOf(c fsm.JobCounts) schema.JobTotals {
	return schema.JobTotals{
		Ready: c.Ready, Unacked: c.Unacked, Retrying: c.Retrying, Scheduled: c.Scheduled, Dead: c.Dead, Limited: c.Limited,
	}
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

func (h *overviewHandlers) product() schema.Product {
	return schema.Product{ProductName: productName, ProductVersion: h.broker.OwnDetails().Version, RabbitMQVersion: rabbitVersion}
}

func (h *overviewHandlers) clusterListeners(r *request) []schema.Listener {
	list := []schema.Listener{}
	for _, n := range h.nodes.nodeDetails(r.ctx()) {
		list = append(list, listenersOf(&n)...)
	}
	return list
}

func (h *overviewHandlers) totalChurn(r *request) schema.Churn {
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
	return churnOf(total, rates)
}

func churnOf(n fsm.Churn, rates broker.ChurnRates) schema.Churn {
	return schema.Churn{
		ConnectionCreated: n.ConnectionsCreated, ConnectionCreatedDetails: schema.Rate{Rate: rates.ConnectionsCreated},
		ConnectionClosed: n.ConnectionsClosed, ConnectionClosedDetails: schema.Rate{Rate: rates.ConnectionsClosed},
		ChannelCreated: n.ChannelsCreated, ChannelCreatedDetails: schema.Rate{Rate: rates.ChannelsCreated},
		ChannelClosed: n.ChannelsClosed, ChannelClosedDetails: schema.Rate{Rate: rates.ChannelsClosed},
		QueueDeclared: n.QueuesDeclared, QueueDeclaredDetails: schema.Rate{Rate: rates.QueuesDeclared},
		QueueCreated: n.QueuesCreated, QueueCreatedDetails: schema.Rate{Rate: rates.QueuesCreated},
		QueueDeleted: n.QueuesDeleted, QueueDeletedDetails: schema.Rate{Rate: rates.QueuesDeleted},
	}
}

func (h *overviewHandlers) whoami(r *request) (response, error) {
	body := schema.Identity{Name: r.identity.User, Tags: orEmpty(r.identity.Tags), IsInternalUser: r.identity.IsStored()}
	if t := r.identity.Token; t != nil {
		body.Token = &schema.Token{
			Issuer: t.Issuer, Subject: t.Subject, Scopes: orEmpty(strings.Fields(t.Scopes)), Expires: t.Expires.UnixMilli(),
			InvalidScopes: append([]string(nil), t.InvalidScopes...), // An empty list is omitted.
		}
	}
	return ok(objectOf(body))
}

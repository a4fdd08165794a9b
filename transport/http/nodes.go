package http

import (
	"context"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// nodeBackend is the part of the broker that nodeHandlers uses.
type nodeBackend interface {
	Rates() *broker.RateTable
	OwnDetails() broker.NodeDetails
	Details(ctx context.Context) []broker.NodeDetails
	Tallies(ctx context.Context, nodes []string) broker.Tallies
}

// nodeHandlers serves /api/nodes. Other handlers use its cached reports from all nodes.
type nodeHandlers struct {
	broker     nodeBackend
	nodeCache  nodeCache
	tallyCache tallyCache
}

// nodeCache caches the details that the nodes report. Every queue listing needs them, and querying
// a dead node costs a timeout.
type nodeCache struct {
	mu        sync.Mutex // held during the query, so that waiting requests share it
	fetchedAt time.Time
	nodes     []broker.NodeDetails
}

// nodeCacheTTL is how long the results of a query to all nodes are cached.
const nodeCacheTTL = time.Second

func (h *nodeHandlers) nodeDetails(ctx context.Context) []broker.NodeDetails {
	c := &h.nodeCache
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.nodes == nil || time.Since(c.fetchedAt) > nodeCacheTTL {
		c.nodes = h.broker.Details(ctx)
		c.fetchedAt = time.Now()
	}
	return c.nodes
}

// runningNodes returns the server IDs of the nodes that answer. A query that skips the others saves
// another timeout.
func (h *nodeHandlers) runningNodes(ctx context.Context) (running []string) {
	for _, n := range h.nodeDetails(ctx) {
		if n.Running {
			running = append(running, n.Node)
		}
	}
	return running
}

// memberList describes the cluster's nodes. Every queue is replicated on all of them.
type memberList struct {
	leader          string // "" if there is no leader
	members, online []string
	names           map[string]string // display names by node ID
}

func (h *nodeHandlers) members(r *request) memberList {
	out := memberList{members: []string{}, online: []string{}, names: map[string]string{}}
	for _, n := range h.nodeDetails(r.ctx()) {
		out.names[n.Node] = n.Name
		if n.IsStandby() { // Monitors expect every member to be online and to count toward the quorum.
			continue
		}
		out.members = append(out.members, n.Name)
		if n.Running {
			out.online = append(out.online, n.Name)
		}
		if n.Leader {
			out.leader = n.Name
		}
	}
	return out
}

// name returns the display name of a node, or its ID if it is no longer a member.
func (m *memberList) name(node string) string {
	if name, known := m.names[node]; known {
		return name
	}
	return node
}

func (h *nodeHandlers) listNodes(r *request) (response, error) {
	var items []object
	for _, n := range h.nodeDetails(r.ctx()) {
		items = append(items, h.nodeObject(r, &n))
	}
	return r.respondList(items)
}

// findNode returns the node that the path names. Tools for RabbitMQ build node names of the form
// rabbit@HOST, so that form is accepted too. HOST is either the name of a node, or the first label
// of the request's Host header, which selects this node.
func (h *nodeHandlers) findNode(r *request) (*broker.NodeDetails, error) {
	wanted := r.pathArgs["node"]
	_, host, qualified := strings.Cut(wanted, "@")
	if qualified {
		wanted = host
	}
	nodes := h.nodeDetails(r.ctx())
	for i := range nodes {
		if nodes[i].Name == wanted {
			return &nodes[i], nil
		}
	}
	if requestHost, _, _ := strings.Cut(r.http.Host, "."); qualified && requestHost != "" && strings.Split(requestHost, ":")[0] == host {
		own := h.broker.OwnDetails()
		return &own, nil
	}
	return nil, notFound()
}

func (h *nodeHandlers) getNode(r *request) (response, error) {
	n, err := h.findNode(r)
	if err != nil {
		return response{}, err
	}
	return r.respondObject(h.nodeObject(r, n))
}

func (h *nodeHandlers) nodeObject(r *request, n *broker.NodeDetails) object {
	out := schema.Node{
		Name: n.Name, Running: n.Running, OSPID: strconv.Itoa(n.PID), Uptime: n.UptimeMillis,
		RunQueue: int(n.Use.Runnable), Processors: n.Processors, FDTotal: max(n.FDTotal, 0), SocketsTotal: max(n.FDTotal, 0),
		MemLimit: n.MemLimit, MemAlarm: n.MemAlarm, DiskFreeLimit: n.DiskLimit, DiskFreeAlarm: n.DiskAlarm,
		Applications: []schema.Application{{Name: "triagemq", Description: productName, Version: n.Version}},
		Contexts:     contextsOf(n), Listeners: listenersOf(n),
		TriageMQ: schema.NodeExtras{Leader: n.Leader, Voter: n.Voter}, Churn: h.nodeChurn(r, n.Node),

		// These fields are constant, and exist for RabbitMQ's tools.
		Type: "disc", RatesMode: "basic", ProcTotal: 1 << 20, NetTicktime: 60, MemCalculationStrategy: "rss",
		ExchangeTypes: exchangeTypes(), AuthMechanisms: authMechanisms(), EnabledPlugins: []string{"rabbitmq_management"},
		Partitions: []string{}, LogFiles: []string{}, ConfigFiles: []string{}, ClusterLinks: []schema.Table{},
		MetricsGCQueueLength: object{},
	}
	if n.ZoneData.Release != "" {
		out.TriageMQ.ZoneData = n.ZoneData
	}
	r.addNodeFigures(&out, n)
	return objectOf(out)
}

// addNodeFigures fills in the figures of a node that have a rate.
func (r *request) addNodeFigures(out *schema.Node, n *broker.NodeDetails) {
	rated := func(name string, value int64) (int64, schema.Rate) {
		return value, schema.Rate{Rate: r.server.rates.perSecond(n.Node+"/"+name, value, time.Now())}
	}
	out.MemUsed, out.MemUsedDetails = rated("mem_used", max(n.MemUsed, 0))
	out.FDUsed, out.FDUsedDetails = rated("fd_used", int64(max(n.FDUsed, 0)))
	out.SocketsUsed, out.SocketsUsedDetails = rated("sockets_used", int64(n.Use.Sockets))
	out.ProcUsed, out.ProcUsedDetails = rated("proc_used", int64(n.Goroutines))
	out.DiskFree, out.DiskFreeDetails = rated("disk_free", max(n.DiskFree, 0))
	out.GCNum, out.GCNumDetails = rated("gc_num", n.Use.Collections)
	out.GCBytesReclaimed, out.GCBytesReclaimedDetails = rated("gc_bytes_reclaimed", n.Use.CollectedBytes)
	out.IOReadCount, out.IOReadCountDetails = rated("io_read_count", n.Use.Reads)
	out.IOReadBytes, out.IOReadBytesDetails = rated("io_read_bytes", n.Use.ReadBytes)
	out.IOWriteCount, out.IOWriteCountDetails = rated("io_write_count", n.Use.Writes)
	out.IOWriteBytes, out.IOWriteBytesDetails = rated("io_write_bytes", n.Use.WrittenBytes)
}

// contextsOf lists a node's management listeners in RabbitMQ's format.
func contextsOf(n *broker.NodeDetails) []schema.WebContext {
	all := []schema.WebContext{}
	for _, l := range listenersOf(n) {
		if l.Protocol == "http" || l.Protocol == "https" {
			all = append(all, schema.WebContext{
				Node: n.Name, Description: "TriageMQ management API", Path: "/", Port: strconv.Itoa(l.Port),
				Protocol: l.Protocol, SSLOpts: []string{},
			})
		}
	}
	return all
}

func listenersOf(n *broker.NodeDetails) []schema.Listener {
	all := []schema.Listener{}
	for _, l := range []struct{ protocol, addr string }{
		{"amqp", n.AMQPAddr}, {"amqp/ssl", n.AMQPSAddr}, {"clustering", n.PeerAddr}, {"http", n.HTTPAddr}, {"https", n.HTTPSAddr},
		{"sqs", n.SQS.Plain}, {"sqs/ssl", n.SQS.TLS}, {"kafka", n.Kafka.Plain}, {"kafka/ssl", n.Kafka.TLS},
	} {
		host, port, err := net.SplitHostPort(l.addr)
		number, portErr := strconv.Atoi(port)
		if err == nil && portErr == nil {
			all = append(all, schema.Listener{Node: n.Name, Protocol: l.protocol, Host: host, Port: number, SocketOpts: object{}})
		}
	}
	return all
}

func exchangeTypes() []schema.Capability {
	var types []schema.Capability
	for _, name := range []string{"direct", "fanout", "headers", "topic"} {
		types = append(types, schema.Capability{Name: name, Description: "AMQP " + name + " exchange, as per the AMQP specification", Enabled: true})
	}
	return append(types,
		schema.Capability{Name: fsm.DelayedExchangeType, Description: "Delayed Message Exchange.", Enabled: true},
		schema.Capability{Name: fsm.ConsistentHashExchangeType, Description: "Routes each message to one destination by a consistent hash. Binding keys are weights.", Enabled: true},
		schema.Capability{Name: fsm.ModulusHashExchangeType, Description: "Routes each message to one destination by the hash of its routing key.", Enabled: true})
}

func authMechanisms() []schema.Capability {
	var mechanisms []schema.Capability
	for _, m := range []struct{ name, description string }{
		{"PLAIN", "SASL PLAIN authentication mechanism"}, {"AMQPLAIN", "QPid AMQPLAIN mechanism"},
	} {
		mechanisms = append(mechanisms, schema.Capability{Name: m.name, Description: m.description, Enabled: true})
	}
	return mechanisms
}

// nodeChurn returns how many connections, channels and queues the clients of one node have created
// and closed.
func (h *nodeHandlers) nodeChurn(r *request, node string) schema.Churn {
	var churn fsm.Churn
	r.view(func(s *fsm.State) {
		for _, o := range s.Churn() {
			if o.Node == node {
				churn = o.Churn
			}
		}
	})
	return churnOf(churn, h.broker.Rates().Churn(node))
}

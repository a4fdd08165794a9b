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
	o := object{
		{"name", n.Name},
		{"type", "disc"},
		{"running", n.Running},
		{"being_drained", false},
		{"partitions", []string{}},
		{"rates_mode", "basic"},
		{"os_pid", strconv.Itoa(n.PID)},
		{"uptime", n.UptimeMillis},
		{"run_queue", n.Use.Runnable},
		{"processors", n.Processors},
		{"fd_total", max(n.FDTotal, 0)},
		{"sockets_total", max(n.FDTotal, 0)},
		{"proc_total", 1 << 20},
		{"mem_limit", n.MemLimit},
		{"mem_alarm", n.MemAlarm},
		{"disk_free_limit", n.DiskLimit},
		{"disk_free_alarm", n.DiskAlarm},
		{"exchange_types", exchangeTypes()},
		{"auth_mechanisms", authMechanisms()},
		{"applications", []object{{{"name", "triagemq"}, {"description", "TriageMQ"}, {"version", n.Version}}}},
		{"contexts", r.contexts(n)},
		{"listeners", listenerObjects(n)},
		{"log_files", []string{}},
		{"db_dir", ""},
		{"config_files", []string{}},
		{"enabled_plugins", []string{"rabbitmq_management"}},
		{"net_ticktime", 60},
		{"mem_calculation_strategy", "rss"},
		{"cluster_links", []object{}},
		{"metrics_gc_queue_length", object{}},
		{"triagemq", ownNodeFields(n)},
	}
	for _, figure := range []struct {
		name string
		n    int64
	}{
		{"mem_used", max(n.MemUsed, 0)}, {"fd_used", int64(max(n.FDUsed, 0))}, {"sockets_used", int64(n.Use.Sockets)}, {"proc_used", int64(n.Goroutines)},
		{"disk_free", max(n.DiskFree, 0)}, {"gc_num", n.Use.Collections}, {"gc_bytes_reclaimed", n.Use.CollectedBytes},
		{"io_read_count", n.Use.Reads}, {"io_read_bytes", n.Use.ReadBytes}, {"io_write_count", n.Use.Writes}, {"io_write_bytes", n.Use.WrittenBytes},
	} {
		o = append(o, withRate(figure.name, figure.n, r.server.rates.perSecond(n.Node+"/"+figure.name, figure.n, time.Now()))...)
	}
	return append(o, h.nodeChurn(r, n.Node)...)
}

// ownNodeFields returns the fields of a node that RabbitMQ does not have.
func ownNodeFields(n *broker.NodeDetails) object {
	o := object{{"leader", n.Leader}, {"voter", n.Voter}}
	if n.ZoneData.Release != "" {
		o = append(o, object{{"zone_data", n.ZoneData}}...)
	}
	return o
}

// contexts lists the node's management listeners in RabbitMQ's format.
func (r *request) contexts(n *broker.NodeDetails) []object {
	all := []object{}
	for _, l := range listenersOf(n) {
		if l.protocol == "http" || l.protocol == "https" {
			all = append(all, object{
				{"node", n.Name}, {"description", "TriageMQ management API"}, {"path", "/"}, {"port", strconv.Itoa(l.port)},
				{"protocol", l.protocol}, {"ssl_opts", []string{}}, {"cowboy_opts", ""},
			})
		}
	}
	return all
}

func listenerObjects(n *broker.NodeDetails) []object {
	all := []object{}
	for _, l := range listenersOf(n) {
		all = append(all, l.object())
	}
	return all
}

// listener is a port on which a node accepts connections for one protocol.
type listener struct {
	node, protocol, host string
	port                 int
}

func listenersOf(n *broker.NodeDetails) []listener {
	var all []listener
	for _, l := range []struct{ protocol, addr string }{
		{"amqp", n.AMQPAddr}, {"amqp/ssl", n.AMQPSAddr}, {"clustering", n.PeerAddr}, {"http", n.HTTPAddr}, {"https", n.HTTPSAddr},
		{"sqs", n.SQS.Plain}, {"sqs/ssl", n.SQS.TLS}, {"kafka", n.Kafka.Plain}, {"kafka/ssl", n.Kafka.TLS},
	} {
		host, port, err := net.SplitHostPort(l.addr)
		number, portErr := strconv.Atoi(port)
		if err == nil && portErr == nil {
			all = append(all, listener{node: n.Name, protocol: l.protocol, host: host, port: number})
		}
	}
	return all
}

func (l listener) object() object {
	return object{{"node", l.node}, {"protocol", l.protocol}, {"ip_address", l.host}, {"port", l.port}, {"socket_opts", object{}}}
}

func exchangeTypes() []object {
	var types []object
	for _, name := range []string{"direct", "fanout", "headers", "topic"} {
		types = append(types, object{{"name", name}, {"description", "AMQP " + name + " exchange, as per the AMQP specification"}, {"enabled", true}})
	}
	return append(types,
		object{{"name", fsm.DelayedExchangeType}, {"description", "Delayed Message Exchange."}, {"enabled", true}},
		object{{"name", fsm.ConsistentHashExchangeType}, {"description", "Routes each message to one destination by a consistent hash. Binding keys are weights."}, {"enabled", true}},
		object{{"name", fsm.ModulusHashExchangeType}, {"description", "Routes each message to one destination by the hash of its routing key."}, {"enabled", true}})
}

func authMechanisms() []object {
	var mechanisms []object
	for _, m := range []struct{ name, description string }{
		{"PLAIN", "SASL PLAIN authentication mechanism"}, {"AMQPLAIN", "QPid AMQPLAIN mechanism"},
	} {
		mechanisms = append(mechanisms, object{{"name", m.name}, {"description", m.description}, {"enabled", true}})
	}
	return mechanisms
}

// nodeChurn returns how many connections, channels and queues the clients of one node have created
// and closed.
func (h *nodeHandlers) nodeChurn(r *request, node string) object {
	var churn fsm.Churn
	r.view(func(s *fsm.State) {
		for _, o := range s.Churn() {
			if o.Node == node {
				churn = o.Churn
			}
		}
	})
	return churnObject(churn, h.broker.Rates().Churn(node))
}

package broker

import (
	"context"
	"encoding/json"
)

// KafkaAddrs holds the advertised addresses of a node's Kafka listeners. An address is empty if the
// node has no such listener.
type KafkaAddrs struct{ Plain, TLS string }

// kafkaListeners holds the arguments of ServeKafka.
type kafkaListeners struct {
	addrs   KafkaAddrs
	serving func() bool
}

// requestKafka asks a node at which addresses it serves Kafka clients now, as KafkaAddrs in JSON.
const requestKafka = "kafka"

// ServeKafka tells the node that it has Kafka listeners. serving reports whether they admit clients
// at the moment. It must be safe for concurrent use, and must not block.
func (n *Node) ServeKafka(addrs KafkaAddrs, serving func() bool) {
	n.reporter.kafka.Store(&kafkaListeners{addrs, serving})
}

// kafkaAddrs returns the addresses that were passed to ServeKafka.
func (r *statusReporter) kafkaAddrs() KafkaAddrs {
	if l := r.kafka.Load(); l != nil {
		return l.addrs
	}
	return KafkaAddrs{}
}

// ownKafkaAddrs returns this node's answer to requestKafka.
func (n *Node) ownKafkaAddrs() KafkaAddrs {
	if l := n.reporter.kafka.Load(); l != nil && l.serving() {
		return l.addrs
	}
	return KafkaAddrs{}
}

// KafkaNode describes a member of the cluster for Kafka clients.
type KafkaNode struct {
	Name     string // from --node-id
	Server   string // its server ID
	Self     bool
	Answered bool
	Addrs    KafkaAddrs // zero unless the node has answered that it serves Kafka clients
}

// KafkaNodes asks the members of the active site whether they serve Kafka clients. It waits for
// 500 ms at most. Standbys are listed too, as if they had answered that they do not.
func (n *Node) KafkaNodes(ctx context.Context) []KafkaNode {
	link := n.reporter.link
	if !link.isAttached() {
		return nil
	}
	members, layout := link.log.Members(), n.Layout()
	var servers []string
	for _, m := range members {
		if !layout.IsStandby(m.Node) {
			servers = append(servers, m.Node)
		}
	}
	answers := callEach(ctx, link, servers, requestKafka, n.ownKafkaAddrs, func(b []byte) (KafkaAddrs, error) {
		var addrs KafkaAddrs
		err := json.Unmarshal(b, &addrs)
		return addrs, err
	})
	nodes := make([]KafkaNode, len(members))
	for i, m := range members {
		addrs, answered := answers[m.Node]
		answered = answered || layout.IsStandby(m.Node)
		nodes[i] = KafkaNode{Name: m.Name, Server: m.Node, Self: m.Node == link.self, Answered: answered, Addrs: addrs}
	}
	return nodes
}

package sqs

import (
	"net"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
)

// This file describes a caller for the list of a queue's recent receivers.

const agentBytesMax = 64

// host returns the address from which the request came, without its port.
func (c *call) host() string {
	host, _, _ := net.SplitHostPort(c.http.RemoteAddr) // The address of a TCP connection is valid.
	return host
}

// agent returns the first product in the request's User-Agent, such as "Boto3/1.43.0".
func (c *call) agent() string {
	product, _, _ := strings.Cut(c.http.UserAgent(), " ")
	return strings.ToValidUTF8(product[:min(len(product), agentBytesMax)], "")
}

// countDeletes records the messages that a Settle has removed from a queue. A repeated delete
// succeeds too, but is not counted.
func (c *call) countDeletes(queue string, results []fsm.Effect) {
	deleted := 0
	for i := range results {
		if results[i].Outcome == fsm.LeaseDone {
			deleted++
		}
	}
	if deleted > 0 {
		id := broker.ReceiverID{User: c.who.User, AccessKey: c.accessKey, Host: c.host()}
		c.node.CountDeletes(c.who.VHost, queue, id, deleted)
	}
}

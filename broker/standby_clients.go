package broker

import "github.com/triagemq/triagemq/broker/replicated"

// Brief is like Error, but names no site. It is for clients that have not logged in.
func (e *InactiveError) Brief() string {
	if e.Fence == nil {
		return "this node is a standby and serves no clients; connect to the active site"
	}
	return "this node's cluster is fenced and serves no clients; connect to the active site"
}

// AMQPAddrs returns the advertised AMQP addresses of the members in the active site.
func (n *Node) AMQPAddrs() []string {
	return n.activeAddrs(func(m replicated.Member) string { return m.AMQP })
}

// AMQPSAddrs is like AMQPAddrs for the members that have a listener for AMQP over TLS.
func (n *Node) AMQPSAddrs() []string {
	return n.activeAddrs(func(m replicated.Member) string { return m.AMQPS })
}

func (n *Node) activeAddrs(addrOf func(replicated.Member) string) []string {
	layout := n.Layout()
	return n.reporter.listenerAddrs(func(m replicated.Member) string {
		if layout.IsStandby(m.Node) {
			return ""
		}
		return addrOf(m)
	})
}

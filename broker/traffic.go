package broker

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// Traffic counts what went over the socket of a client, TLS included. The door counts, and anybody reads.
type Traffic struct {
	ReceivedBytes, SentBytes atomic.Int64
	Reads, Writes            atomic.Int64 // of the socket
}

// TrafficReading is what a Traffic showed.
type TrafficReading struct{ ReceivedBytes, SentBytes, Reads, Writes int64 }

// askTraffic asks a node for the traffic of its sessions: JSON, by number of the connection.
const askTraffic = "traffic"

// ownTraffic is that of the sessions of this node's boot whose doors count.
func (n *Node) ownTraffic() map[uint32]TrafficReading {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	all := make(map[uint32]TrafficReading, len(n.sessions))
	for conn, s := range n.sessions {
		if t := s.traffic; t != nil {
			all[conn] = TrafficReading{t.ReceivedBytes.Load(), t.SentBytes.Load(), t.Reads.Load(), t.Writes.Load()}
		}
	}
	return all
}

func decodeTraffic(b []byte) (all map[uint32]TrafficReading, err error) {
	err = json.Unmarshal(b, &all)
	return all, err
}

// Traffic asks all nodes at once what went over the sockets of their clients, which the replicated state does not know. Nodes that do not answer within 500 ms, or have
// an earlier version, are left out. Any goroutine.
func (n *Node) Traffic(ctx context.Context) map[fsm.SessionKey]TrafficReading {
	boots := map[string]command.Origin{}
	for _, s := range n.Sessions() {
		boots[s.Origin.Node] = s.Origin
	}
	out := map[fsm.SessionKey]TrafficReading{}
	for node, all := range askEach(ctx, n, slices.Collect(maps.Keys(boots)), askTraffic, n.ownTraffic, decodeTraffic) {
		for conn, t := range all {
			out[fsm.SessionKey{Origin: boots[node], Conn: conn}] = t
		}
	}
	return out
}

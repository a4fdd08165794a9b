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

	// Pending, unless it is nil, reports what the connection has under way. It is called like the
	// methods of a Handler, and must not block.
	Pending func() Pending
}

// TrafficReading is what a Traffic showed.
type TrafficReading struct {
	ReceivedBytes, SentBytes, Reads, Writes int64

	Pending Pending `json:",omitzero"`
}

// Pending is what a connection has under way that is not in the replicated state.
type Pending struct {
	UnsentBytes int                       `json:",omitzero"`
	Channels    map[uint16]ChannelPending `json:",omitzero"` // by number, without the zero values
}

// ChannelPending is what a channel has under way.
type ChannelPending struct {
	Transactional        bool `json:",omitzero"`
	UncommittedPublishes int  `json:",omitzero"`
	UncommittedAcks      int  `json:",omitzero"`
	Unconfirmed          int  `json:",omitzero"` // publishes that wait for their confirm
	Unanswered           int  `json:",omitzero"` // other commands that wait for their reply
}

func (t *Traffic) read() TrafficReading {
	r := TrafficReading{ReceivedBytes: t.ReceivedBytes.Load(), SentBytes: t.SentBytes.Load(), Reads: t.Reads.Load(), Writes: t.Writes.Load()}
	if t.Pending != nil {
		r.Pending = t.Pending()
	}
	return r
}

// askTraffic asks a node for the traffic of its sessions: JSON, by number of the connection.
const askTraffic = "traffic"

// ownTraffic is that of the sessions of this node's boot whose doors count.
func (n *Node) ownTraffic() map[uint32]TrafficReading {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	all := make(map[uint32]TrafficReading, len(n.sessions))
	for conn, s := range n.sessions {
		if t := s.traffic; t != nil {
			all[conn] = t.read()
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

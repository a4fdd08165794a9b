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

// Traffic counts the traffic on a client's socket, including TLS overhead. The front end updates
// it, and any goroutine may read it.
type Traffic struct {
	ReceivedBytes, SentBytes atomic.Int64
	Reads, Writes            atomic.Int64 // calls on the socket

	// Pending, if not nil, reports the connection's work in progress. It is called under the same
	// conditions as the methods of a Handler, and must not block.
	Pending func() Pending
}

// TrafficReading is a copy of a Traffic's values at one moment.
type TrafficReading struct {
	ReceivedBytes, SentBytes, Reads, Writes int64

	Pending Pending `json:",omitzero"`
	// Throttled is the reason if the publish rate of its virtual host is slowing the connection.
	Throttled string `json:",omitzero"`
}

// Pending describes a connection's work in progress that is not in the replicated state.
type Pending struct {
	Blocked     string                    `json:",omitzero"` // why the connection cannot publish
	UnsentBytes int                       `json:",omitzero"`
	Channels    map[uint16]ChannelPending `json:",omitzero"` // by number; zero values are omitted
}

// ChannelPending describes a channel's work in progress.
type ChannelPending struct {
	Transactional        bool `json:",omitzero"`
	UncommittedPublishes int  `json:",omitzero"`
	UncommittedAcks      int  `json:",omitzero"`
	Unconfirmed          int  `json:",omitzero"` // publishes waiting for a confirm
	Unanswered           int  `json:",omitzero"` // other commands waiting for a reply
}

func (t *Traffic) read() TrafficReading {
	r := TrafficReading{ReceivedBytes: t.ReceivedBytes.Load(), SentBytes: t.SentBytes.Load(), Reads: t.Reads.Load(), Writes: t.Writes.Load()}
	if t.Pending != nil {
		r.Pending = t.Pending()
	}
	return r
}

// requestTraffic asks a node for the traffic of its sessions, as a JSON object keyed by connection
// number.
const requestTraffic = "traffic"

// ownTraffic returns the traffic of this node's sessions, for those that count it.
func (n *Node) ownTraffic() map[uint32]TrafficReading {
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	all := make(map[uint32]TrafficReading, len(n.sessions))
	for conn, s := range n.sessions {
		if t := s.traffic; t != nil {
			reading := t.read()
			reading.Throttled = s.throttledReason()
			all[conn] = reading
		}
	}
	return all
}

func decodeTraffic(b []byte) (all map[uint32]TrafficReading, err error) {
	err = json.Unmarshal(b, &all)
	return all, err
}

// Traffic fetches the socket traffic of all sessions from their nodes in parallel, because the
// replicated state does not include it. It leaves out nodes that run an earlier version or do not
// answer within 500 ms.
func (n *Node) Traffic(ctx context.Context) map[fsm.SessionKey]TrafficReading {
	boots := map[string]command.Origin{}
	for _, s := range n.Sessions() {
		boots[s.Origin.Node] = s.Origin
	}
	out := map[fsm.SessionKey]TrafficReading{}
	nodes := slices.Collect(maps.Keys(boots))
	for node, all := range callEach(ctx, &n.attachment, nodes, requestTraffic, n.ownTraffic, decodeTraffic) {
		for conn, t := range all {
			out[fsm.SessionKey{Origin: boots[node], Conn: conn}] = t
		}
	}
	return out
}

package mux

import "fmt"

// Protocol identifies what a connection carries after its handshake.
type Protocol byte

// These are the protocols of the peer port. Their numbers are never reused.
const (
	ProtocolRaft    Protocol = 1 // hashicorp/raft's network transport
	ProtocolForward Protocol = 2 // streams that forward batches to the leader
	ProtocolCall    Protocol = 3 // requests and responses between nodes
	ProtocolPost    Protocol = 4 // one-way datagrams between nodes
	// The gossip port uses the next two if certificates are required. Number 5 is reserved.
	ProtocolGossipPackets Protocol = 6 // memberlist's one-way packets
	ProtocolGossipStream  Protocol = 7 // one memberlist stream

	ProtocolBulk Protocol = 8 // log entries and large commands; see cluster/bulk
	// ProtocolFence tells a cluster that another one has superseded it. It is the only protocol
	// between clusters, so its handshake carries no cluster IDs. The credentials must still match.
	ProtocolFence Protocol = 9
)

// identity returns how this server identifies itself on a connection for a protocol.
func (p *Port) identity(protocol Protocol) Identity {
	local := p.cfg.Local()
	if protocol == ProtocolFence {
		local.Cluster = ""
	}
	return local
}

// Identity is how a server identifies itself in a handshake.
type Identity struct {
	Cluster string // cluster ID; empty until the server has joined a cluster
	Server  string // Raft server ID
	Name    string // the node's name, from --node-id
	Boot    uint64 // boot number, the incarnation number of the node's process
}

func (i Identity) String() string { return fmt.Sprintf("%s (boot %d)", i.Server, i.Boot) }

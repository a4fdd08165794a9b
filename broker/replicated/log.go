package replicated

import (
	"context"
	"io"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
)

// Log is one node's view of the replicated log. Its methods are safe for concurrent use. A log
// entry is a list of items, such as batches of client commands.
type Log interface {
	// Self returns this node's server ID.
	Self() string
	// Leadership returns the current leader as far as this node is aware, and a channel that is
	// closed at the next change.
	Leadership() (Leadership, <-chan struct{})
	// TransferLeadership transfers leadership to another voter. It returns nil if this node is not
	// the leader.
	TransferLeadership(ctx context.Context) error

	// OpenStream opens a stream to the current leader. At most one stream may be open at a time.
	OpenStream(ctx context.Context) (Stream, error)
	// SendAhead copies a large command to the other nodes before it is submitted, so that other
	// commands in the log do not wait for its transfer. It returns when a majority has the command
	// or cannot get it, or when over is closed. It affects only latency, never correctness.
	SendAhead(ctx context.Context, over <-chan struct{}, command []byte)
	// Propose admits one of the leader's own items to the log, and fails if this node is not the
	// leader. A call before Machine.Lead has returned waits for that. The outcome is visible only
	// through Machine.Apply. The caller must not modify the item afterwards.
	Propose(ctx context.Context, item []byte) error

	// ReadIndex returns an index that covers everything that was committed before the call.
	// Concurrent calls are coalesced.
	//
	// The index is 0 or that of an entry that is passed to Machine.Apply. The log's internal
	// entries are skipped, or a reader would wait for them forever. The entry may not be committed
	// yet. If it never is, a reader still does not wait forever, because every new leader proposes
	// a Mark item (a request for state digests), which has a higher index.
	ReadIndex(ctx context.Context) (uint64, error)
	// CommitIndex returns the highest known committed index among the entries that are passed to
	// Machine.Apply.
	CommitIndex() uint64
	// FreshSnapshot opens a snapshot on this node's disk that covers all entries up to index, and
	// takes one first if necessary. Machine.Apply must already have received that entry.
	FreshSnapshot(ctx context.Context, index uint64) (Snapshot, error)
	// AskSnapshot requests a snapshot soon, however short the log is. It does not block.
	AskSnapshot()
	// NextBoot increments the node's boot number, fsyncs it and returns it. The boot number is the
	// incarnation number of the node as a source of commands.
	NextBoot() (uint64, error)
	// Trouble returns the problems that keep this node from serving until an operator acts.
	Trouble() Trouble

	Peers
	Membership
}

// Stream carries this node's items to the leader of one term.
type Stream interface {
	// Send sends an item. Items arrive in order, and Send blocks while the leader is not reading.
	// An error ends the stream.
	//
	// The stream may refer to the item until it is in the log, but no longer. The caller reuses the
	// memory of an item that it has sent once and has seen applied.
	Send(item []byte) error
	// Share returns how much each of the node's clients should have sent at most and not yet seen
	// applied, in bytes. The leader gives the same value to all nodes, and adapts it so that items
	// wait only briefly. It does not enforce it. Share does not block.
	Share() int
	// Done returns a channel that is closed when the stream has ended.
	Done() <-chan struct{}
	// Close ends the stream and unblocks Send. Any goroutine may call it.
	Close()
}

// Leadership is a node's view of who the leader is.
type Leadership struct {
	Node string // server ID of the leader; empty if none is known
	Term uint64
	Self bool // this node is the leader and may propose
}

// Trouble describes problems that need an operator. The zero value means that there are none.
type Trouble struct {
	// ClaimedBy is the ID of another cluster that has a member with this node's name and address.
	// It is set if this node started a new cluster with an empty data directory.
	ClaimedBy string
	// NoRoom describes the free and needed disk space if this node has refused the leader's
	// snapshot for lack of space.
	NoRoom string
	// CertificateExpired is set if this node's peer certificate or its CA has expired. The node
	// keeps its open connections to other nodes, but cannot make new ones.
	CertificateExpired bool
	// Stalled names the work on which this node is making no progress (stall.Task.Name).
	Stalled string
	// Fence is set while the cluster is fenced. Leadership then reports no leader.
	Fence *Fence
	// SalvageDirs lists the directories with committed entries that the cluster has lost.
	SalvageDirs []string
	// Clones lists the members, possibly including this node, that run as several processes.
	Clones []Clone
}

// Clone describes a member whose data directory was copied, and is in use by several processes.
type Clone struct {
	Name  string   `json:"name"`
	Peers []string `json:"peers"` // the peer address of each process, sorted
}

// Snapshot is a verified snapshot on this node's disk that is open for reading. It stays readable
// until Close, even if a newer snapshot replaces it.
type Snapshot struct {
	io.ReadCloser        // output of Frozen.Save, packed with its data files
	Cluster       string // cluster ID
	Index, Term   uint64 // of the last entry included
	SizeBytes     int64
	// LastLogIndex is the last entry for Machine.Apply in this node's log, committed or not. It is
	// 0 if the snapshot includes all such entries.
	LastLogIndex uint64

	// Folder has the snapshot's files, and exists until Close.
	Folder datafile.Folder
	// OpenState opens a second reader of the output of Frozen.Save. It may be nil if Folder has no
	// data files.
	OpenState func() (io.ReadCloser, error)
}

// Peers gives access to the other servers of the cluster. Its methods are safe for concurrent use.
type Peers interface {
	// Members lists the servers of the Raft configuration, including this one.
	Members() []Member
	// LastHeard returns when this node, as the leader, last had contact with another node. It
	// returns the zero time if there has been no contact in this term.
	LastHeard(node string) time.Time
	// Lags returns the lag of every other member by server ID. It is empty unless this node leads.
	// It waits for no other node, but may read an entry from the disk.
	Lags() map[string]Lag
	// LeaderContact returns when this node last had contact with a leader, which is now if it
	// leads. It returns the zero time if it has had none since it started.
	LeaderContact() time.Time
	// Gone reports whether a majority of the voters confirms, after the call has begun, that a
	// node's process has exited. The proof is that its host refuses connections. A timeout proves
	// nothing. Gone takes a few milliseconds, or until ctx ends if hosts do not respond.
	Gone(ctx context.Context, node string) bool
	// QuorumGone reports whether so many voters' processes have exited that the rest cannot form a
	// quorum. It relies on this node's observations alone, which a firewall can mislead. It takes a
	// few milliseconds, or several hundred if hosts do not respond.
	QuorumGone(ctx context.Context) bool
	// Call sends a request to another node and returns the result of that node's Machine.Answer.
	Call(ctx context.Context, node string, request []byte) ([]byte, error)
	// Post sends a datagram to another node's Machine.Posted. The datagram may be lost even if Post
	// returns nil. Post blocks for up to a few seconds while the queue to that node is full. The
	// caller must not modify the datagram afterwards.
	Post(ctx context.Context, node string, datagram []byte) error
}

// Member is one server of the cluster.
type Member struct {
	Node  string // server ID
	Name  string // from --node-id
	Voter bool
	Site  string // as recorded in the Layout
	Zone  string // as recorded in the Layout; empty if the node names none
	Peer  string // this and the other addresses are as advertised
	AMQP  string
	AMQPS string // empty if none is known
	HTTP  string // empty if other hosts cannot reach it
	HTTPS string // empty if none is known
	Boot  uint64 // latest boot number according to gossip; 0 if unknown

	// SiteFlag is the site that the node names according to gossip. It is empty if it names none,
	// and differs from Site if the flag was changed after the node joined.
	SiteFlag string

	Version      string // according to gossip; empty if unknown
	FeatureLevel uint32 // highest supported level according to gossip; 0 if unknown
	NotInGossip  bool   // this node's gossip does not list the member as alive
}

package replicated

import (
	"context"
	"io"
	"time"
)

// Log is the replicated log as one of its nodes sees it. Any goroutine.
type Log interface {
	// Self is this node's id in the log.
	Self() string
	// Leadership returns what is known of the leader and a channel that is closed at the next change.
	Leadership() (Leadership, <-chan struct{})
	// TransferLeadership hands leadership to another voter; nil where this node does not lead.
	TransferLeadership(ctx context.Context) error

	// OpenStream opens a stream to the present leader; at most one at a time.
	OpenStream(ctx context.Context) (Stream, error)
	// SendAhead gives a large command to the other nodes before it goes into the log, so that nothing that others have there waits for the network to carry it. It returns
	// when most of them have it, or cannot get it, or over is closed. Nothing depends on it but the time that others wait.
	SendAhead(ctx context.Context, over <-chan struct{}, command []byte)
	// Propose admits an item where this node leads, for the leader's duties; one that comes before Machine.Lead has returned waits for that. The outcome shows in
	// Machine.Apply only. The item must not be changed afterwards.
	Propose(ctx context.Context, item []byte) error

	// ReadIndex returns an index that covers everything committed before the call. It is that of an entry that Machine.Apply takes, or 0: the log's own entries, which
	// it never sees, are left out, or a reader would wait for them for ever. The entry may not be committed yet; should it never be, the next leader's first Mark has a higher index.
	// Concurrent calls coalesce.
	ReadIndex(ctx context.Context) (uint64, error)
	// CommitIndex is the highest index known to be committed of an entry that Machine.Apply takes.
	CommitIndex() uint64
	// FreshSnapshot opens a snapshot on this node's disk that holds every entry up to index, which Machine.Apply has had; it takes one where there is none.
	FreshSnapshot(ctx context.Context, index uint64) (Snapshot, error)
	// AskSnapshot has a snapshot taken soon, however short the log is. It does not block.
	AskSnapshot()
	// NextBoot draws a boot number, fsynced.
	NextBoot() (uint64, error)
	// Trouble is what keeps this node from serving until an operator acts.
	Trouble() Trouble

	Peers
	Membership
}

// Stream carries this node's items to the leader of one term.
type Stream interface {
	// Send hands an item over, in order; it blocks while the leader does not read. An error ends the stream. The item may be referred to until it is in the
	// log, and no longer: the sender reuses the memory of an item that it sent once and has seen applied.
	Send(item []byte) error
	// Done is closed when the stream is over.
	Done() <-chan struct{}
	// Close ends it, and a Send that blocks. Any goroutine.
	Close()
}

// Leadership is what a node knows of the leader.
type Leadership struct {
	Node string // "" = none known
	Term uint64
	Self bool // this node leads and may propose
}

// Trouble is zero where there is none.
type Trouble struct {
	ClaimedBy string // the cluster that has a member of this node's name and address, where the node has founded one of its own on an empty folder
	NoRoom    string // free and needed space, where it has refused the leader's snapshot for that
}

// Snapshot is a snapshot on this node's disk, verified and open for reading. It may be replaced meanwhile: its files stay readable until Close.
type Snapshot struct {
	io.ReadCloser        // what Frozen.Save wrote, with its files (datafile.Opened.Pack)
	Cluster       string // id
	Index, Term   uint64 // of the last entry in it
	SizeBytes     int64
}

// Peers are the other servers of the cluster. Any goroutine.
type Peers interface {
	// Members lists the servers of the configuration, this one included.
	Members() []Member
	// LastHeard is when this node, leading, last had a sign of life of another; zero if never in this term.
	LastHeard(node string) time.Time
	// Gone reports whether, from the call on, a majority of the voters finds that the process of a node has ended: its host says that nothing listens there.
	// Silence is no proof. It takes a few milliseconds, and as long as ctx where hosts are silent.
	Gone(ctx context.Context, node string) bool
	// QuorumGone reports whether the processes of so many voters have ended that the rest is no majority. That is this node's finding alone, which a firewall can mislead.
	// It takes a few milliseconds, and some hundreds where hosts are silent.
	QuorumGone(ctx context.Context) bool
	// Call asks another node; its Machine.Answer answers.
	Call(ctx context.Context, node string, request []byte) ([]byte, error)
	// Post sends a datagram to another node's Machine.Posted. It may be lost; nil says that it is on its way. It blocks for a few seconds at most, while that node does not
	// take what waits for it. The datagram must not be changed afterwards.
	Post(ctx context.Context, node string, datagram []byte) error
}

// Member is one server of the cluster.
type Member struct {
	Node  string // id in the log
	Name  string // --node-id, for people
	Voter bool
	Peer  string // addresses as others dial them
	AMQP  string
	AMQPS string // "" = none is known
	HTTP  string
	Boot  uint64 // latest boot that gossip tells of, 0 unknown

	Version      string // of its program, as gossip tells; "" unknown
	FeatureLevel uint32 // the newest that its program can apply, as gossip tells; 0 unknown
}

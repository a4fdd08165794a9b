package replicated

import (
	"context"
	"io"
	"time"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/stall"
)

// Machine is the replicated state machine that the log drives on every node.
type Machine interface {
	State
	Duties
	Neighbour
}

// State is the part of a Machine that applies entries and takes snapshots. Apply, Freeze and
// Restore are never called concurrently with one another. Any goroutine may call the other methods.
type State interface {
	// Apply applies a committed entry. An error means that this version cannot apply the entry, and
	// leaves the state unchanged. No later entry is applied, and the node exits. The error wraps a
	// LevelError if a newer version could apply the entry.
	Apply(index, term uint64, entry []byte) error
	// Freeze captures the state for a snapshot.
	Freeze() (Frozen, error)
	// Restore replaces the state with a snapshot. At startup (live is false), an error leaves the
	// old state in place, and the log tries an older snapshot. A live restore may discard the old
	// state first, so an error makes the process exit. It then finds the snapshot on disk at its
	// next start.
	Restore(r io.Reader, files datafile.Folder, live bool) error
	// LiveBytes estimates the total size of a snapshot. It leaves out the segments of streams if a
	// snapshot can link them, because they then take no further space.
	LiveBytes() int64
	// SnapshotBytes estimates how much the next snapshot has to write. That is less than LiveBytes
	// if it shares data files with the last one.
	SnapshotBytes() int64
	// FeatureLevel returns the feature level that the log and the snapshots have reached. It never
	// decreases. A server that does not support it cannot be a member.
	FeatureLevel() uint32
	// Known reports whether the state has a record of a server, which means that the server is or
	// was a member.
	Known(server string) bool
	// Layout returns the layout that has been applied. It is cheap and never nil.
	Layout() *Layout
	// Applying returns the task that the log runs around each Apply and Freeze. The Machine extends
	// it if an entry handles more data than it contains.
	Applying() *stall.Task
	// Tasks returns the Machine's other work that can hang on a disk, which the log watches
	// together with its own. The result never changes.
	Tasks() []*stall.Task
	// Serving reports whether the node may have clients. It must not block, even if Apply does.
	Serving() bool
}

// Frozen is a state that has been captured for a snapshot.
type Frozen interface {
	// Save writes the state, concurrently with Apply. If files is not nil, it may write parts of
	// the state to data files, and link the segments of streams.
	Save(state io.Writer, files *datafile.Writer) error
	// Release is called exactly once, as the last call. saved is the snapshot's directory if the
	// snapshot is durable, and nil otherwise. The directory exists until two newer snapshots are
	// durable.
	Release(saved *datafile.Folder)
}

// LevelError is wrapped by an error from a State if only a newer version can continue.
type LevelError interface {
	error
	NeedsLevel() uint32
}

// Duties is the part of a Machine that runs on the leader.
type Duties interface {
	// Lead is called when this node has become the leader of term and has applied all earlier
	// entries. No items are admitted until it returns. Lead may block, but must return soon after
	// ctx ends, which happens when the leadership does.
	Lead(ctx context.Context, term uint64)
	// Follow is called when the leadership that Lead announced has ended.
	Follow()
	// CheckItem returns an error if an item from a stream must not enter the log. Any goroutine may
	// call it.
	CheckItem(item []byte) error
	// CanWait reports whether no client is waiting for an item, given everything that has been
	// applied. The log may then hold the item briefly, so that it shares an entry with the next
	// one. It is called on the goroutine that calls Seal.
	CanWait(item []byte) bool
	// CountWork returns the number of publishes in an item, and the number of acks from consumers
	// that have a backlog. It is called on the goroutine that calls Seal.
	CountWork(item []byte) (publishes, awaitedAcks int)
	// LargestCommand returns the size of the largest part of an item that its client could not have
	// sent in smaller pieces. It is called on the goroutine that calls Seal.
	LargestCommand(item []byte) int
	// Seal encodes a log entry that contains the items and the leader's time, and appends it to
	// dst. It is called only between Lead and Follow, and from one goroutine.
	Seal(dst []byte, items [][]byte) []byte
	// Committed reports that an entry from Seal has been committed, and that this node has applied
	// it. It is called on the goroutine that calls Seal, and serves only for statistics.
	Committed(EntryReport)
	// Lost reports that another node's stream has broken, which may mean that its process has
	// exited (see Peers.Gone). It must not block.
	Lost(node string)
	// Depart closes the sessions of a server that is about to be removed, and waits until this node
	// has applied that. It is called only between Lead and Follow.
	Depart(ctx context.Context, server string) error
	// SetLayout replaces the layout whose Version it has, and waits until this node has applied
	// that. It is called only between Lead and Follow.
	SetLayout(ctx context.Context, layout Layout) error
	// Drained reports whether consumers have no unacknowledged messages.
	Drained() bool
}

// EntryReport describes how the leader formed and committed an entry.
type EntryReport struct {
	Entry       []byte    // must not be modified
	Began       time.Time // when the leader began to form the entry
	Ended       time.Time // when it had applied the entry
	LimitBytes  int       // the size of a full entry at that time; positive
	LeftWaiting bool      // the leader had further items, for which the entry had no room
}

// Neighbour is the part of a Machine that communicates with other nodes outside the log. Its
// methods are safe for concurrent use.
type Neighbour interface {
	// Beacon returns a payload of at most 4 KiB for the heartbeats between a node and the leader,
	// in both directions.
	Beacon() []byte
	// Heard receives the Beacon of the node at the other end.
	Heard(node string, beacon []byte)
	// Answer handles a Peers.Call from another node.
	Answer(ctx context.Context, from string, request []byte) ([]byte, error)
	// Posted receives a datagram from another node's Peers.Post. It must be fast, because that
	// node's later datagrams wait for it. datagram is valid only during the call.
	Posted(from string, datagram []byte)
	// PostsLost reports that datagrams to a node were lost.
	PostsLost(to string)
}

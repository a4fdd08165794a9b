package replicated

import (
	"context"
	"io"

	"github.com/triagemq/triagemq/broker/datafile"
)

// Machine is the replicated state machine that a log drives, on every node.
type Machine interface {
	State
	Duties
	Neighbour
}

// State is what the entries of the log make. Apply, Freeze and Restore are never called concurrently with one another; the rest by any goroutine.
type State interface {
	// Apply applies a committed entry. An error says that this program cannot apply it, and leaves the state as it was: nothing is applied after it, and the node ends. It
	// is a LevelError where a newer program could. Nothing of entry may be kept: its memory is used again.
	Apply(index, term uint64, entry []byte) error
	// Freeze captures the state for a snapshot.
	Freeze() (Frozen, error)
	// Restore replaces the state by a snapshot. At a start (live is false) the old state stands on error, and an older snapshot is tried; a live one may give
	// the old state up first, and its error ends the process, which finds the snapshot on disk at its next start.
	Restore(r io.Reader, files datafile.Folder, live bool) error
	// LiveBytes estimates the size of a snapshot, SnapshotBytes what the next one has to write: less, where it shares files with the last.
	LiveBytes() int64
	SnapshotBytes() int64
	// FeatureLevel is the level of what is in the log and in snapshots by now; it never goes down. A server whose program knows less cannot be a member.
	FeatureLevel() uint32
	// Known tells whether the state has seen a server: it was a member, if it is none now.
	Known(server string) bool
}

// Frozen is a captured state.
type Frozen interface {
	// Save writes it, beside Apply. It may put parts of it into files, unless that is nil.
	Save(state io.Writer, files *datafile.Writer) error
	// Release is called once, at the end. saved is nil unless the snapshot is durable; the folder stays until two newer ones are.
	Release(saved *datafile.Folder)
}

// LevelError is what an error of a State wraps where only a newer program can go on.
type LevelError interface {
	error
	NeedsLevel() uint32
}

// Duties are what the log wants of the leader's machine.
type Duties interface {
	// Lead is called once this node leads term and has applied everything before it, and returns before any item is admitted; Follow when that is over. Lead may take
	// its time, and returns soon after ctx, which ends with the leadership.
	Lead(ctx context.Context, term uint64)
	Follow()
	// CheckItem reports why an item that came over a stream must not get into the log. Any goroutine.
	CheckItem(item []byte) error
	// Seal appends to dst the log entry that carries the items, stamped with the leader's time. Only between Lead and Follow, from one goroutine.
	Seal(dst []byte, items [][]byte) []byte
	// Lost tells that the stream of another node broke, which may mean that its process has ended: see Peers.Gone. It must not block.
	Lost(node string)
	// Depart closes what a server that is about to be removed has open, in the log, and returns when that is applied here. Only between Lead and Follow.
	Depart(ctx context.Context, server string) error
}

// Neighbour is what the machines of two nodes have to say to one another beside the log. Any goroutine.
type Neighbour interface {
	// Beacon is a small payload (at most 4 KiB) that keep-alives carry between a node and the leader, both ways; Heard takes the other side's.
	Beacon() []byte
	Heard(node string, beacon []byte)
	// Answer serves a Peers.Call from another node.
	Answer(ctx context.Context, from string, request []byte) ([]byte, error)
	// Posted takes a datagram that another node posted. It must be quick: the node's next ones wait behind it. datagram is valid during the call only.
	Posted(from string, datagram []byte)
	// PostsLost says that datagrams to a node did not reach it.
	PostsLost(to string)
}

package replicated

import (
	"context"
	"errors"
	"time"
)

// Sites changes the roles of nodes and sites, and can be used on any node. Errors wrap ErrRefused
// or ErrNotNow. After a context error, the change may still take effect.
type Sites interface {
	// Cluster returns the cluster's ID, or "" if this node has not joined a cluster yet.
	Cluster() string
	// SetVoters sets the cap on voters. The leader then promotes or demotes nodes to meet it.
	SetVoters(ctx context.Context, count int) error
	// RenameSite gives a site another name. If a site has that name already, the two become one.
	RenameSite(ctx context.Context, from, to string) error
	// BeginSwitch starts a planned switch, and returns once it is in the log. Layout.Switch and
	// Layout.LastSwitch show its progress. It does nothing if the site is already active, or if the
	// same switch is in progress.
	BeginSwitch(ctx context.Context, request SwitchRequest) error
	// AbortSwitch undoes the switch that is in progress, if there is one.
	AbortSwitch(ctx context.Context) error

	// PlanPromotion describes what Promote would do, and changes nothing. It returns the plan even
	// if the promotion would be refused.
	PlanPromotion(ctx context.Context, force bool) (Promotion, error)
	// Promote makes this node's site the active site of a new cluster. It returns when the chosen
	// node has stored the decision. That node then restarts itself, and the others rejoin it.
	// Without force, a majority of the site's nodes must agree, and they agree to only one node.
	Promote(ctx context.Context, force bool) (Promotion, error)
	// SetFence raises or lifts a fence on this node, and on all members that it can reach. It needs
	// no quorum. The other members get it when they can be reached.
	SetFence(ctx context.Context, fenced bool) (Reach, error)
	// Rejoin makes this node, and the nodes of its site that it can reach, move their data aside
	// and join the cluster that has superseded theirs. They restart themselves to do so. It is
	// refused if one of them may have messages that have not been copied to that cluster.
	Rejoin(ctx context.Context) (Reach, error)
	// AbandonAndRejoin is like Rejoin, but gives up such messages.
	AbandonAndRejoin(ctx context.Context) (Reach, error)
}

// MessageFinder is a Machine that can tell which log entries matter to Sites.Rejoin. For any other
// Machine, all its entries do.
type MessageFinder interface {
	// MayAddMessages reports whether an entry may publish a message or put one in another place.
	// Any goroutine may call it.
	MayAddMessages(entry []byte) bool
}

// LogPrefix identifies the log of a cluster up to an entry.
type LogPrefix struct {
	Cluster string `json:"cluster"`
	Term    uint64 `json:"term"`
	Index   uint64 `json:"index"`
}

// ErrRefused is wrapped by the errors of Sites that waiting does not fix.
var ErrRefused = errors.New("the change was refused")

// SwitchRequest describes a planned switch. See Switch.
type SwitchRequest struct {
	To      string        `json:"to"`
	Drain   time.Duration `json:"drain"`
	Timeout time.Duration `json:"timeout"`
	// Force allows a switch to a site that tolerates no failure, from one that does.
	Force bool `json:"force"`
}

// Promotion is the plan of a promotion.
type Promotion struct {
	Cluster string     `json:"cluster"` // ID of the old cluster
	Site    string     `json:"site"`    // the site that becomes active
	Chosen  string     `json:"chosen"`  // server ID of its node with the best log
	Nodes   []Position `json:"nodes"`   // all members of the old cluster, sorted by name
}

// Position describes how much of the log a member has. The fields after Reachable are zero if it
// did not answer.
type Position struct {
	Name      string `json:"name"`
	Server    string `json:"server"`
	Site      string `json:"site"`
	Voter     bool   `json:"voter"`
	Reachable bool   `json:"reachable"`

	Index uint64 `json:"last_index"` // of its last entry
	Term  uint64 `json:"last_term"`
	// EntryAtMillis is the Unix time at which the leader wrote that entry, or 0 if it is unknown.
	EntryAtMillis int64 `json:"last_entry_at_ms"`
	// ContactAtMillis is the Unix time of its last contact with a leader, or 0 if it has had none
	// since it started.
	ContactAtMillis int64 `json:"last_contact_at_ms"`
	HearsLeader     bool  `json:"hears_leader"`
	// Pledged is the server ID of the node whose promotion it has already agreed to, if any.
	Pledged string `json:"pledged,omitempty"`
}

// Reach lists the names of the nodes that have stored a change, and of those that did not answer.
type Reach struct {
	Reached []string `json:"reached"`
	Missed  []string `json:"missed"`
}

// Fence records that a cluster must not serve clients or run schedules. Each node stores it outside
// the log, because the cluster may have no quorum.
type Fence struct {
	AtMillis int64 `json:"at_ms"` // Unix time at which it was raised
	// Successor is the cluster that has superseded this one. It is nil if an operator has raised
	// the fence and no node has heard of a promotion. Only such a fence can be lifted.
	Successor *Successor `json:"successor,omitempty"`
}

// Successor describes a promoted cluster to a cluster that it has superseded.
type Successor struct {
	Cluster string   `json:"cluster"` // its ID
	Site    string   `json:"site"`    // the site that was promoted
	Index   uint64   `json:"index"`   // see Fork.Index
	Join    []string `json:"join"`    // the gossip addresses of its nodes
	// Inherited is the part of its predecessor's log that it took over. Version 0.5 omits it.
	Inherited LogPrefix `json:"inherited,omitzero"`
}

package sites

import (
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
)

// Record is what a node stores about its cluster's fence. It is a value that is never modified in
// place. The JSON encoding is a file format, and is also sent to other nodes.
type Record struct {
	Cluster string `json:"cluster"` // the record is void in a node of any other cluster
	// Serial counts how often operators have raised or lifted the fence.
	Serial uint64            `json:"serial"`
	Fence  *replicated.Fence `json:"fence,omitempty"` // nil if it has been lifted
	// RejoinAs is this node's site if its next start must join the successor.
	RejoinAs string `json:"rejoin_as,omitempty"`
	// Pledge is the promotion that this node has agreed to. Like RejoinAs, it is not passed on.
	Pledge Pledge `json:"pledge,omitzero"`
}

// Shared returns the part of the record that nodes pass on.
func (r Record) Shared() Record {
	return Record{Cluster: r.Cluster, Serial: r.Serial, Fence: r.Fence}
}

// Successor returns the cluster that has superseded the record's cluster, or nil.
func (r Record) Successor() *replicated.Successor {
	if r.Fence == nil {
		return nil
	}
	return r.Fence.Successor
}

// WithFence returns the record after an operator has raised or lifted the fence.
func (r Record) WithFence(fenced bool, layout *replicated.Layout, nowMillis int64) (Record, error) {
	switch {
	case fenced == (r.Fence != nil):
		return r, nil
	case r.Successor() != nil:
		return r, Refusal("the fence cannot be lifted, because the site %s has been promoted", r.Successor().Site)
	case !fenced:
		r.Fence = nil
	case len(layout.Standbys()) == 0:
		return r, Refusal("this cluster has no standby site that could take over; run the command against " +
			"a node of the old site")
	default:
		r.Fence = &replicated.Fence{AtMillis: nowMillis}
	}
	r.Serial++
	return r, nil
}

// Merge returns the record after the node has received another node's record about the same
// cluster. The newer record wins. A record from the successor itself also refreshes that
// cluster's addresses.
func (r Record) Merge(theirs Record, fromSuccessor bool) Record {
	known, reported := r.Successor(), theirs.Successor()
	isSame := known != nil && reported != nil && known.Cluster == reported.Cluster
	hasMoved := fromSuccessor && isSame && !slices.Equal(known.Join, reported.Join)
	if !theirs.replaces(r) && !hasMoved {
		return r
	}
	theirs.RejoinAs, theirs.Pledge = r.RejoinAs, r.Pledge
	return theirs
}

// replaces reports whether r is newer than old. The fence of a promotion overrides any fence that
// an operator has raised or lifted. If two operators act concurrently, raising the fence wins.
func (r Record) replaces(old Record) bool {
	switch {
	case r.Successor() != nil && old.Successor() != nil:
		return r.Fence.AtMillis > old.Fence.AtMillis
	case r.Successor() != nil || old.Successor() != nil:
		return r.Successor() != nil
	case r.Serial == old.Serial:
		return r.Fence != nil && old.Fence == nil
	}
	return r.Serial > old.Serial
}

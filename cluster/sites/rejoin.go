package sites

import (
	"cmp"
	"iter"
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// ErrNotSuperseded refuses a rejoin on a node that knows of no successor.
var ErrNotSuperseded = Refusal("this node has not heard of a promotion, so there is no cluster to rejoin; " +
	"run the command against a node of the old site, once it can reach the promoted site")

// CheckRejoin refuses an operator's request to rejoin unless the node knows of a successor.
// hasRejoined reports whether the node came into its present cluster by a rejoin.
func (r Record) CheckRejoin(hasRejoined bool) error {
	switch {
	case r.Successor() != nil:
		return nil
	case hasRejoined:
		return Refusal("this node has already rejoined, and has not heard of a later promotion; if a node of the " +
			"old site has yet to rejoin, run the command against it, once it can reach the promoted site")
	}
	return ErrNotSuperseded
}

// WithRejoin returns the record after a node of the given site has decided to join the successor.
func (r Record) WithRejoin(site string) (Record, error) {
	if r.Successor() == nil {
		return r, ErrNotSuperseded
	}
	r.RejoinAs = site
	return r, nil
}

// IsPromotionOf reports whether s, which may be nil, was created by promoting the given site of the
// given cluster. The nodes of that site then rejoin automatically. The result is false if s comes
// from a second, forced promotion of the same site. Such a successor lacks the messages that this
// cluster has confirmed, and only an operator may abandon them.
func IsPromotionOf(s *replicated.Successor, cluster, site string) bool {
	return s != nil && s.Site == site && cmp.Or(s.Inherited.Cluster, cluster) == cluster
}

// SavedPrefixes returns the prefixes of a cluster's log whose messages its successor has.
func SavedPrefixes(cluster string, s *replicated.Successor, receipts []datadir.CopyReceipt) []replicated.LogPrefix {
	prefixes := []replicated.LogPrefix{s.Inherited}
	for _, r := range receipts {
		if r.To == s.Cluster {
			prefixes = append(prefixes, r.Log)
		}
	}
	return slices.DeleteFunc(prefixes, func(p replicated.LogPrefix) bool { return p.Cluster != cluster })
}

// Log describes the log of a node that is asked to rejoin.
type Log struct {
	LastTerm, LastIndex uint64 // possibly those of a snapshot; LastTerm is 0 if it is unknown
	// Backward yields the entries from LastIndex down. It ends at an entry that cannot be read.
	Backward iter.Seq[Entry]
}

// Entry is what IsCoveredBy needs to know about a log entry.
type Entry struct {
	Term, Index    uint64
	MayAddMessages bool
}

// IsCoveredBy reports whether the prefixes contain every message in the log that may have been
// confirmed. It returns false if it would have to read a compacted entry to find out.
func (l Log) IsCoveredBy(prefixes []replicated.LogPrefix) bool {
	// The leader of a later term had all entries that were committed before that term.
	isLater := func(p replicated.LogPrefix) bool { return l.LastTerm > 0 && p.Term > l.LastTerm }
	// A prefix that has an entry also has all earlier ones.
	isSaved := func(term, index uint64) bool {
		return slices.ContainsFunc(prefixes, func(p replicated.LogPrefix) bool {
			return p.Term == term && p.Index >= index
		})
	}
	if slices.ContainsFunc(prefixes, isLater) || isSaved(l.LastTerm, l.LastIndex) {
		return true
	}
	unread := l.LastIndex
	for e := range l.Backward {
		if isSaved(e.Term, e.Index) {
			return true
		}
		if e.MayAddMessages {
			return false
		}
		unread--
	}
	return unread == 0
}

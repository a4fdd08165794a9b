package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// A node rejoins only if the successor has the messages of its whole log. The successor has those
// of the prefix that it took over, and those of each prefix for which standby copy has left a
// receipt. The command runs on one machine, so the nodes pool their receipts. Each of them then
// checks its own log, which may be longer than the one that was copied.

// rejoinRequest is the argument of opCheckRejoin and opRejoin.
type rejoinRequest struct {
	Receipts []datadir.CopyReceipt `json:"receipts,omitempty"` // of the site's nodes
	Abandon  bool                  `json:"abandon,omitempty"`  // skip the check
}

// rejoinCheckTimeout limits how long a node may take to read its log.
const rejoinCheckTimeout = 10 * time.Second

// checkSiteCopied returns the site's receipts and the members that have passed the check. It
// returns a refusal if a node that answers has messages that the receipts do not cover.
func (g *Group) checkSiteCopied(
	ctx context.Context, others []replicated.Member,
) (req rejoinRequest, passed []replicated.Member, err error) {
	var mu sync.Mutex // guards the results of the calls
	var answered []replicated.Member
	req.Receipts = []datadir.CopyReceipt{g.copyReceipt()}
	forEachMember(others, func(m replicated.Member) error {
		resp, err := g.askMember(ctx, m, exchangeTimeout, adminRequest{Op: opCopyReceipt})
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			answered, req.Receipts = append(answered, m), append(req.Receipts, resp.Receipt)
		}
		return err
	})
	var uncopied []string
	forEachMember(answered, func(m replicated.Member) error {
		_, err := g.askMember(ctx, m, rejoinCheckTimeout, adminRequest{Op: opCheckRejoin, Rejoin: req})
		mu.Lock()
		defer mu.Unlock()
		if err == nil {
			passed = append(passed, m)
		} else if errors.Is(err, replicated.ErrRefused) {
			uncopied = append(uncopied, m.Name)
		}
		return err
	})
	switch err := g.checkCopied(ctx, req); {
	case errors.Is(err, replicated.ErrRefused):
		uncopied = append(uncopied, g.cfg.NodeID)
	case err != nil:
		return req, nil, err
	}
	if len(uncopied) > 0 {
		return req, nil, errUncopied(uncopied...)
	}
	return req, passed, nil
}

func errUncopied(names ...string) error {
	slices.Sort(names)
	return refusal("these nodes may have messages that the promoted site lacks: %s. Run triagemq standby copy with "+
		"the data directory of one of them until its exit code is 0, and then try again. To give up the messages "+
		"instead, use --abandon-messages, or abandon_messages in the API", strings.Join(names, ", "))
}

// copyReceipt returns this node's receipt, or the zero value.
func (g *Group) copyReceipt() datadir.CopyReceipt {
	receipt, err := datadir.ReadCopyReceipt(g.cfg.DataDir)
	if err != nil {
		g.log.Warn("cannot read the receipt of standby copy; run that command again", "error", err)
	}
	return receipt
}

// checkCopied returns a refusal if this node may have messages that the successor lacks.
func (g *Group) checkCopied(ctx context.Context, req rejoinRequest) error {
	successor := g.fenceRecord().successor()
	switch {
	case successor == nil:
		return adminError{replicated.ErrNotNow, errNotSuperseded.Error()}
	case req.Abandon:
		return nil
	}
	log := checkedLog{entries: g.stores.Logs, mayAddMessages: func([]byte) bool { return true }}
	log.lastTerm, log.lastIndex = g.lastEntry(g.instance().raft)
	if finder, ok := g.machine.(replicated.MessageFinder); ok {
		log.mayAddMessages = finder.MayAddMessages
	}
	saved := savedPrefixes(g.Cluster(), successor, append(slices.Clone(req.Receipts), g.copyReceipt()))
	covered, err := log.isCoveredBy(ctx, saved)
	if err == nil && !covered {
		return errUncopied(g.cfg.NodeID)
	}
	return err
}

// savedPrefixes returns the prefixes of a cluster's log whose messages its successor has.
func savedPrefixes(cluster string, s *replicated.Successor, receipts []datadir.CopyReceipt) []replicated.LogPrefix {
	prefixes := []replicated.LogPrefix{s.Inherited}
	for _, r := range receipts {
		if r.To == s.Cluster {
			prefixes = append(prefixes, r.Log)
		}
	}
	return slices.DeleteFunc(prefixes, func(p replicated.LogPrefix) bool { return p.Cluster != cluster })
}

// checkedLog is the log of a node that is asked to rejoin.
type checkedLog struct {
	entries             raft.LogStore
	lastTerm, lastIndex uint64 // possibly those of a snapshot; lastTerm is 0 if it is unknown
	mayAddMessages      func(entry []byte) bool
}

// isCoveredBy reports whether the prefixes have all messages of the log that can have been
// confirmed. It reads the log backward, so it is false if it reaches a compacted entry.
func (l *checkedLog) isCoveredBy(ctx context.Context, prefixes []replicated.LogPrefix) (bool, error) {
	// The leader of a later term had all entries that were committed before that term.
	isLater := func(p replicated.LogPrefix) bool { return l.lastTerm > 0 && p.Term > l.lastTerm }
	// A prefix that has an entry also has all earlier ones.
	isSaved := func(term, index uint64) bool {
		return slices.ContainsFunc(prefixes, func(p replicated.LogPrefix) bool {
			return p.Term == term && p.Index >= index
		})
	}
	if slices.ContainsFunc(prefixes, isLater) || isSaved(l.lastTerm, l.lastIndex) {
		return true, nil
	}
	for index := l.lastIndex; index > 0; index-- {
		if err := ctx.Err(); err != nil {
			return false, err
		}
		var e raft.Log
		switch err := l.entries.GetLog(index, &e); {
		case err != nil:
			return false, nil
		case isSaved(e.Term, index):
			return true, nil
		case e.Type == raft.LogCommand && l.mayAddMessages(e.Data):
			return false, nil
		}
	}
	return true, nil
}

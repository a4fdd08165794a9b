package cluster

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/sites"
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
	return sites.Refusal("these nodes may have messages that the promoted site lacks: %s. Run triagemq standby copy with "+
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
	successor := g.fenceRecord().Successor()
	switch {
	case successor == nil:
		return adminError{replicated.ErrNotNow, sites.ErrNotSuperseded.Error()}
	case req.Abandon:
		return nil
	}
	var log sites.Log
	log.LastTerm, log.LastIndex = g.lastEntry(g.instance().raft)
	log.Backward = g.entriesBackward(ctx, log.LastIndex)
	receipts := append(slices.Clone(req.Receipts), g.copyReceipt())
	if log.IsCoveredBy(sites.SavedPrefixes(g.Cluster(), successor, receipts)) {
		return nil
	}
	if err := ctx.Err(); err != nil {
		return err // The rest of the log has not been read.
	}
	return errUncopied(g.cfg.NodeID)
}

// entriesBackward yields the log entries in reverse order, starting at the index last. It stops
// when an entry cannot be read or ctx is done.
func (g *Group) entriesBackward(ctx context.Context, last uint64) iter.Seq[sites.Entry] {
	mayAddMessages := func([]byte) bool { return true }
	if finder, ok := g.machine.(replicated.MessageFinder); ok {
		mayAddMessages = finder.MayAddMessages
	}
	return func(yield func(sites.Entry) bool) {
		for index := last; index > 0; index-- {
			var e raft.Log
			if ctx.Err() != nil || g.stores.Logs.GetLog(index, &e) != nil {
				return
			}
			mayAdd := e.Type == raft.LogCommand && mayAddMessages(e.Data)
			if !yield(sites.Entry{Term: e.Term, Index: index, MayAddMessages: mayAdd}) {
				return
			}
		}
	}
}

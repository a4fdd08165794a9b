package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/sites"
)

// A node of a superseded cluster joins the successor as a new server without data. It records that
// decision in its fence and asks to be restarted. The next Open moves the old data aside, so a kill
// at any point loses nothing. The other nodes of a promoted site rejoin by themselves. The old site
// waits for an operator, who must first copy its messages or give them up (rejoin_check.go).

// Restarts returns a channel that is closed when this node has stored a decision that takes effect
// at its next start, which is a promotion or a rejoin. The caller should then close the Group, call
// refound.FinishPromotion and open the Group again.
func (g *Group) Restarts() <-chan struct{} { return g.restarts }

func (g *Group) requestRestart() { g.restartOnce.Do(func() { close(g.restarts) }) }

// Rejoin implements replicated.Sites.
func (g *Group) Rejoin(ctx context.Context) (replicated.Reach, error) {
	others, err := g.othersToRejoin(ctx)
	if err != nil {
		return replicated.Reach{}, err
	}
	req, passed, err := g.checkSiteCopied(ctx, others)
	if err != nil {
		return replicated.Reach{}, err
	}
	return g.rejoinSite(ctx, others, passed, req)
}

// AbandonAndRejoin implements replicated.Sites.
func (g *Group) AbandonAndRejoin(ctx context.Context) (replicated.Reach, error) {
	others, err := g.othersToRejoin(ctx)
	if err != nil {
		return replicated.Reach{}, err
	}
	return g.rejoinSite(ctx, others, others, rejoinRequest{Abandon: true})
}

// othersToRejoin returns the other members of this node's site.
func (g *Group) othersToRejoin(ctx context.Context) ([]replicated.Member, error) {
	g.exchangeWithMembers(ctx) // This passes the fence on, and refreshes the successor's addresses.
	id, _ := g.dir.Identity()
	if err := g.fenceRecord().CheckRejoin(id.Site != ""); err != nil {
		return nil, err
	}
	return slices.DeleteFunc(g.Members(), func(m replicated.Member) bool {
		return m.Site != g.ownSite() || m.Node == g.self
	}), nil
}

// rejoinSite makes this node and the allowed ones of the others rejoin. The rest count as missed.
// They are not asked, because a node of version 0.5 would rejoin without checking its log.
func (g *Group) rejoinSite(
	ctx context.Context, others, allowed []replicated.Member, req rejoinRequest,
) (replicated.Reach, error) {
	reach := forEachMember(others, func(m replicated.Member) error {
		if !slices.Contains(allowed, m) {
			return replicated.ErrNotNow
		}
		_, err := g.askMember(ctx, m, rejoinCheckTimeout, adminRequest{Op: opRejoin, Rejoin: req})
		return err
	})
	reach.Reached = append(reach.Reached, g.cfg.NodeID)
	slices.Sort(reach.Reached)
	return reach, g.rejoinIfCopied(ctx, req)
}

func (g *Group) askMember(
	ctx context.Context, m replicated.Member, timeout time.Duration, req adminRequest,
) (adminResponse, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return g.sendAdmin(ctx, m.Node, req)
}

func (g *Group) rejoinIfCopied(ctx context.Context, req rejoinRequest) error {
	if err := g.checkCopied(ctx, req); err != nil {
		return err
	}
	return g.beginRejoin()
}

// followOwnSite rejoins if the promoted site is this node's.
func (g *Group) followOwnSite() error {
	if !sites.IsPromotionOf(g.fenceRecord().Successor(), g.Cluster(), g.ownSite()) {
		return nil
	}
	return g.beginRejoin()
}

func (g *Group) beginRejoin() error {
	err := g.changeFence(func(record sites.Record) (sites.Record, error) {
		return record.WithRejoin(g.ownSite())
	})
	if err == nil {
		g.requestRestart()
	}
	return err
}

// finishRejoin moves the data aside if the node has decided to join its cluster's successor.
func finishRejoin(cfg *Config) error {
	id, err := datadir.ReadIdentity(cfg.DataDir)
	if err != nil || datadir.IsBeingSetAside(cfg.DataDir) || id.Name != cfg.NodeID {
		return nil // Opening the directory deals with these cases.
	}
	record, err := readFence(cfg.DataDir, id.Cluster)
	successor := record.Successor()
	if err != nil || successor == nil || record.RejoinAs == "" {
		return err
	}
	next := datadir.NewIdentity(cfg.NodeID)
	next.Rejoins, next.Cluster = true, successor.Cluster
	next.Site, next.Join = record.RejoinAs, strings.Join(successor.Join, ",")
	plan, err := datadir.SetAsideSuperseded(cfg.DataDir, next)
	if errors.Is(err, datadir.ErrFolderInUse) {
		return err
	}
	if err != nil {
		return fmt.Errorf("cannot move the data of the superseded cluster aside: %w", err)
	}
	cfg.Logger.Warn("moved the data of the superseded cluster aside, and joining its successor; delete that data "+
		"when you no longer need it",
		"set_aside", filepath.Join(cfg.DataDir, plan.Folder), "new_cluster", successor.Cluster)
	return nil
}

// joinAddresses returns the gossip addresses that a rejoin has added, and then the configured ones.
// Those are probably in the site that was lost, where each attempt takes seconds.
func (g *Group) joinAddresses() []string {
	id, _ := g.dir.Identity()
	return slices.Concat(strings.FieldsFunc(id.Join, func(r rune) bool { return r == ',' }), g.cfg.Join)
}

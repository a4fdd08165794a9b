package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
)

// A node of a superseded cluster joins the successor as a new server without data. It records that
// decision in its fence and asks to be restarted. The next Open moves the old data aside, so a kill
// at any point loses nothing. The other nodes of a promoted site rejoin by themselves. The old site
// waits for an operator, who may first want to read its messages.

// Restarts returns a channel that is closed when this node has stored a decision that takes effect
// at its next start, which is a promotion or a rejoin. The caller should then close the Group, call
// refound.FinishPromotion and open the Group again.
func (g *Group) Restarts() <-chan struct{} { return g.restarts }

func (g *Group) requestRestart() { g.restartOnce.Do(func() { close(g.restarts) }) }

// Rejoin implements replicated.Sites.
func (g *Group) Rejoin(ctx context.Context) (replicated.Reach, error) {
	g.exchangeWithMembers(ctx) // This passes the fence on, and refreshes the successor's addresses.
	if g.fenceRecord().successor() == nil {
		return replicated.Reach{}, errNotSuperseded
	}
	others := slices.DeleteFunc(g.Members(), func(m replicated.Member) bool {
		return m.Site != g.ownSite() || m.Node == g.self
	})
	reach := forEachMember(others, func(m replicated.Member) error {
		ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
		defer cancel()
		_, err := g.sendAdmin(ctx, m.Node, adminRequest{Op: opRejoin})
		return err
	})
	reach.Reached = append(reach.Reached, g.cfg.NodeID)
	slices.Sort(reach.Reached)
	return reach, g.beginRejoin()
}

var errNotSuperseded = refusal("this node has not heard of a promotion, so there is no cluster to rejoin; " +
	"run the command against a node of the old site, once it can reach the promoted site")

// followOwnSite rejoins if the promoted site is this node's.
func (g *Group) followOwnSite() error {
	successor := g.fenceRecord().successor()
	if successor == nil || successor.Site != g.ownSite() {
		return nil
	}
	return g.beginRejoin()
}

func (g *Group) beginRejoin() error {
	err := g.changeFence(func(record fenceRecord) (fenceRecord, error) {
		if record.successor() == nil {
			return record, errNotSuperseded
		}
		record.RejoinAs = g.ownSite()
		return record, nil
	})
	if err == nil {
		g.requestRestart()
	}
	return err
}

// ownSite returns this node's site. The flag counts only if the node's state has no record of it.
func (g *Group) ownSite() string {
	p, recorded := g.machine.Layout().Placement(g.self)
	if recorded {
		return p.Site
	}
	return cmp.Or(g.site(), p.Site)
}

// finishRejoin moves the data aside if the node has decided to join its cluster's successor.
func finishRejoin(cfg *Config) error {
	id, err := datadir.ReadIdentity(cfg.DataDir)
	if err != nil || datadir.IsBeingSetAside(cfg.DataDir) || id.Name != cfg.NodeID {
		return nil // Opening the directory deals with these cases.
	}
	record, err := readFence(cfg.DataDir, id.Cluster)
	successor := record.successor()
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

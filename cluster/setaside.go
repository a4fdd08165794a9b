package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/gossip"
)

// A node whose folder is damaged never votes with it again. Where its cluster has a leader without it, it becomes a new server instead, by itself: the folder is set
// aside, and the new server, which founds no cluster in any case, is a newcomer of the same name to the others.

// DamagePolicy is what a node does with a damaged data folder.
type DamagePolicy string

// The policies.
const (
	DamageRejoin DamagePolicy = "rejoin" // set it aside and join anew, where Join leads to a leader of the cluster; else as DamageRefuse
	DamageRefuse DamagePolicy = "refuse" // do not start, and say what to do
)

// recoverFromDamage sets the folder aside if that is what to do about cause, and returns nil when Open may be tried again; else cause, with what keeps it.
func recoverFromDamage(cfg *Config, cause error) error {
	if !errors.Is(cause, datadir.ErrDamaged) || cfg.OnDamage != DamageRejoin {
		return cause
	}
	if len(cfg.Join) == 0 {
		return fmt.Errorf("%w (it stays as it is: without a join list there is nobody to get the state from)", cause)
	}
	if err := awaitTakers(cfg); err != nil {
		return fmt.Errorf("%w (it stays as it is: %w)", cause, err)
	}
	plan, err := datadir.SetAside(cfg.DataDir, cfg.NodeID)
	if err != nil {
		return fmt.Errorf("%w; setting it aside: %w", cause, err)
	}
	cfg.Logger.Error("the data folder is damaged; it was set aside, and this node joins the cluster anew under a new id: find out what is wrong with the disk",
		"damage", cause, "set_aside", filepath.Join(cfg.DataDir, plan.Folder), "new_id", plan.Next.Server)
	return nil
}

const (
	takersBound = 30 * time.Second // after a power failure the others are about to start as well
	takersPause = 250 * time.Millisecond
)

// awaitTakers waits until a leader of this node's cluster answers, which alone can take the node back. That somebody listens at an address of the join list says
// little: where this node is the only voter, those who are there wait for it, and what it would set aside is all there is.
//
// The question is asked under an id that nobody keeps; it names itself as leaving, so that it is not taken in.
func awaitTakers(cfg *Config) error {
	lock, err := datadir.Lock(cfg.DataDir)
	if err != nil {
		return err
	}
	g := newGroup(*cfg, nil)
	id := datadir.Successor(cfg.DataDir, cfg.NodeID)
	g.dir, g.self = datadir.StandIn(cfg.DataDir, id), id.Server
	err = g.findLeader()
	return errors.Join(err, g.Close(context.Background()), lock.Close())
}

func (g *Group) findLeader() error {
	if err := g.openPort(); err != nil {
		return err
	}
	meta := g.introduction()
	meta.Leaving = true
	var err error
	if g.gossip, err = gossip.Open(g.gossipConfig(), meta); err != nil {
		return err
	}
	g.wg.Go(func() { g.gossip.Run(g.ctx) })
	pause := time.NewTicker(takersPause)
	defer pause.Stop()
	for deadline, first := time.Now().Add(takersBound), true; g.askStanding(false) == ""; first = false {
		if time.Now().After(deadline) {
			return errors.New("no leader of its cluster answers, and without one nobody could take this node back: start the other nodes; if this one alone had a vote, run triagemq recover or restore a backup")
		}
		if first {
			g.log.Warn("the data folder is damaged; waiting for a leader before it is set aside", "join", g.cfg.Join, "seconds", takersBound.Seconds())
		}
		<-pause.C
	}
	return nil
}

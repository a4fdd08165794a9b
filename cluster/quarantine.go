package cluster

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/gossip"
	"github.com/triagemq/triagemq/cluster/guard"
)

// A node never votes with a corrupt data directory. If the rest of its cluster has a leader, the
// node quarantines the corrupt data by moving it into a subdirectory. It then joins with the same
// name but a new server ID, and never bootstraps a cluster under that ID.

// DamagePolicy selects what a node does when its data directory is corrupt.
type DamagePolicy string

// The values of DamagePolicy.
const (
	// DamageRejoin quarantines the directory and rejoins as a new server if a leader is reachable
	// through Join. Otherwise, it behaves like DamageRefuse.
	DamageRejoin DamagePolicy = "rejoin"
	// DamageRefuse refuses to start, with an error that explains what to do.
	DamageRefuse DamagePolicy = "refuse"
)

// quarantineIfUnusable quarantines the data directory if cause is a corruption or a rollback (see
// rollback.go), and the policy allows it. It returns nil if Open can try again. Otherwise, it
// returns cause, along with the reason why the directory was left in place.
func quarantineIfUnusable(cfg *Config, cause error) error {
	isCorrupt := errors.Is(cause, datadir.ErrDamaged)
	if !isCorrupt && !errors.Is(cause, guard.ErrRolledBack) || cfg.OnDamage != DamageRejoin {
		return cause
	}
	if len(cfg.Join) == 0 && datadir.Successor(cfg.DataDir, cfg.NodeID).Join == "" {
		return fmt.Errorf("%w (the directory was left unchanged, because without --join there is no node to get the state from)", cause)
	}
	if err := awaitRemoteLeader(cfg); err != nil {
		return fmt.Errorf("%w (the directory was left unchanged: %w)", cause, err)
	}
	setAside := datadir.SetAsideForSalvage
	if isCorrupt {
		setAside = datadir.SetAside
	}
	plan, err := setAside(cfg.DataDir, cfg.NodeID)
	if err != nil {
		return fmt.Errorf("%w; cannot move it aside: %w", cause, err)
	}
	log := cfg.Logger.With("set_aside", filepath.Join(cfg.DataDir, plan.Folder), "new_id", plan.Next.Server)
	if isCorrupt {
		log.Error("moved the corrupt data directory aside; this node is rejoining the cluster as a new member; check the disk",
			"damage", cause)
	} else {
		log.Error("set aside data that the cluster has lost; this node is rejoining the cluster as a new member",
			"cause", cause)
	}
	return nil
}

const (
	// quarantineLeaderTimeout allows for other nodes that are also starting, as after a power
	// failure.
	quarantineLeaderTimeout = 30 * time.Second
	quarantinePollInterval  = 250 * time.Millisecond
)

// awaitRemoteLeader waits until a leader of this node's cluster responds, because only a leader can
// add the node again. Reaching any node in the join list is not enough. If this node was the only
// voter, the others are waiting for it, and its directory may be the only copy of the data.
//
// It asks under a temporary server ID, and gossips that it is leaving, so that the leader does not
// add that ID to the cluster. It claims to have voted, so that the leader answers only after it has
// committed a barrier. Otherwise, a majority of the nodes could give up their data at once, while
// their leader has not yet noticed that it has lost its quorum.
func awaitRemoteLeader(cfg *Config) error {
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
	meta := g.initialGossipMeta()
	meta.Leaving = true
	var err error
	if g.gossip, err = gossip.Open(g.gossipConfig(), meta); err != nil {
		return err
	}
	g.wg.Go(func() { g.gossip.Run(g.ctx) })
	pause := time.NewTicker(quarantinePollInterval)
	defer pause.Stop()
	for deadline, first := time.Now().Add(quarantineLeaderTimeout), true; g.fetchMemberStatus(true) == ""; first = false {
		if time.Now().After(deadline) {
			return errors.New("no leader is reachable, so this node cannot rejoin its cluster; start the other nodes and check that --join names one of them. If this node was the only voter, run triagemq recover or restore a backup")
		}
		if first {
			g.log.Warn("the data directory cannot be used; waiting for a leader before moving it aside", "join", g.cfg.Join, "seconds", quarantineLeaderTimeout.Seconds())
		}
		<-pause.C
	}
	return nil
}

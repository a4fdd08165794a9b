package harness

import (
	"context"
	"fmt"
	"slices"

	"github.com/triagemq/triagemq/broker/replicated"
)

// These are the sites of a cluster with Config.Standbys. East is active at first.
const (
	East = "east"
	West = "west"
)

// OtherSite returns West for East, and East for West.
func OtherSite(site string) string {
	if site == East {
		return West
	}
	return East
}

// siteOf returns the site of the node on host k, or "" if the cluster has only one site.
func (cfg *Config) siteOf(k int) string {
	switch {
	case cfg.Standbys == 0:
		return ""
	case k < cfg.Nodes:
		return East
	}
	return West
}

// Site returns the nodes of a site.
func (c *Cluster) Site(site string) []*Node {
	return slices.DeleteFunc(slices.Clone(c.Nodes), func(n *Node) bool { return n.Site != site })
}

// AwaitSites waits until the given site is ready and has all the votes, and the nodes of the other
// site are standbys that have caught up.
func (c *Cluster) AwaitSites(ctx context.Context, active string) error {
	if err := c.AwaitReady(ctx, c.Site(active)...); err != nil {
		return err
	}
	if err := c.awaitVotesIn(ctx, active); err != nil {
		return err
	}
	return c.AwaitCaughtUp(ctx, active)
}

// awaitVotesIn waits until all nodes are members, and only those of one site vote. That site may
// have spares.
func (c *Cluster) awaitVotesIn(ctx context.Context, site string) error {
	nodes := c.Site(site)
	// A switch gives a site an odd number of votes.
	votersMin := min(len(nodes)-1+len(nodes)%2, replicated.DefaultVotersMax)
	return Poll(ctx, func() error {
		st, err := nodes[0].Status(ctx)
		if err != nil {
			return err
		}
		if len(st.Nodes) != len(c.Nodes) {
			return fmt.Errorf("%d members, not %d: %+v", len(st.Nodes), len(c.Nodes), st.Nodes)
		}
		voters := st.Voters()
		for _, n := range c.Site(OtherSite(site)) {
			if slices.Contains(voters, n.Name) {
				return fmt.Errorf("%s of the site %s has a vote", n.Name, n.Site)
			}
		}
		if len(voters) < votersMin {
			return fmt.Errorf("the voters are %v, but the site %s should have %d", voters, site, votersMin)
		}
		return nil
	})
}

// AwaitCaughtUp waits until every standby has applied all that the active site had applied at the
// time of the call.
func (c *Cluster) AwaitCaughtUp(ctx context.Context, active string) error {
	var goal uint64
	for _, n := range c.Site(active) {
		if applied, err := n.Applied(ctx); err == nil { // The node may be down.
			goal = max(goal, applied)
		}
	}
	if goal == 0 {
		return fmt.Errorf("no node of the site %s reports its progress", active)
	}
	for _, n := range c.Site(OtherSite(active)) {
		err := Poll(ctx, func() error {
			if !n.Running() {
				return permanentError{fmt.Errorf("it is not running; its log ends:\n%s", n.LogTail(20))}
			}
			applied, err := n.Applied(ctx)
			if err == nil && applied < goal {
				return fmt.Errorf("it has applied %d of %d entries", applied, goal)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("the standby %s did not catch up: %w", n.Name, err)
		}
	}
	return nil
}

// Applied returns the index of the last log entry that the node has applied.
func (n *Node) Applied(ctx context.Context) (uint64, error) {
	st, err := n.Status(ctx)
	if err != nil {
		return 0, err
	}
	for _, s := range st.Nodes {
		if s.ID == n.Name {
			return s.Applied, nil
		}
	}
	return 0, fmt.Errorf("%s is not a member", n.Name)
}

// Voters returns the names of the members that have a vote.
func (st Status) Voters() (names []string) {
	for _, s := range st.Nodes {
		if s.Voter {
			names = append(names, s.ID)
		}
	}
	return names
}

package broker

import (
	"context"
	"crypto/rand"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// The state machine has no randomness of its own. The leader gives it a seed once, so that no other
// cluster issues the same identifiers (see fsm/identifier.go).

func (n *Node) needsSeed() (needs bool) {
	n.replica.view(func(s *fsm.State) { needs = s.NeedsSeed() })
	return needs
}

func newSeedItem() []byte {
	var seed command.Seed
	_, _ = rand.Read(seed[:]) // rand.Read never fails.
	return command.AppendSeed(nil, seed)
}

// seedNewCluster gives a new cluster its seed, if its feature level allows one, and waits until
// this node has applied it.
func (n *Node) seedNewCluster(ctx context.Context, leadershipChanged <-chan struct{}) error {
	if !n.needsSeed() {
		return nil
	}
	if err := n.log.Propose(ctx, newSeedItem()); err != nil {
		return err
	}
	return n.awaitProposal(ctx, func() bool { return !n.needsSeed() }, leadershipChanged)
}

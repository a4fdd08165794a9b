package broker

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// founderTimeout is how long a new cluster waits for a founding member to report its feature level.
// All founders were running when they formed the cluster, so a silent one is probably just slow.
const founderTimeout = 10 * time.Second

var errLeadershipChanged = errors.New("the leadership changed while the feature level was being raised")

// raiseFirstLevel raises the feature level of a new cluster as far as all founding members support,
// adds the seed, and waits until this node has applied both. The leader calls it before it creates
// the first user. No client is accepted until then, so clients never see the cluster at a
// needlessly low level. A member that does not answer leaves the level unchanged, and levelLoop
// raises it later.
//
// Proposing the level before the user would not be enough:
//  1. The leader queues the level, and then submits the user through its pipeline.
//  2. The term ends, which drops the leader's queue.
//  3. The pipeline sends the user again in the next term, but nothing repeats the level.
func (n *Node) raiseFirstLevel(ctx context.Context) error {
	_, changed := n.log.Leadership()
	members := n.log.Members()
	if len(members) == 0 {
		return errNoLeader
	}
	target := min(n.foundersLevel(ctx, members), feature.LevelMax)
	n.replica.view(func(s *fsm.State) { target = min(target, s.LevelAllowed()) })
	select {
	case <-changed: // This node may have had no answers because it is cut off.
		return errLeadershipChanged
	default:
	}
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	for next := n.level.Load() + 1; next <= target; next++ {
		if err := n.log.Propose(ctx, command.AppendFeatureLevel(nil, next)); err != nil {
			return err
		}
	}
	if err := n.awaitProposal(ctx, func() bool { return n.level.Load() >= target }, changed); err != nil {
		return err
	}
	return n.seedNewCluster(ctx, changed)
}

// foundersLevel returns the highest feature level that all members report to support, or 0 if one
// of them does not answer.
func (n *Node) foundersLevel(ctx context.Context, members []replicated.Member) uint32 {
	ctx, cancel := context.WithTimeout(ctx, founderTimeout)
	defer cancel()
	levels := make([]uint32, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() { levels[i] = n.founderLevel(ctx, m) })
	}
	calls.Wait()
	return slices.Min(levels)
}

// founderLevel returns the highest feature level that a member supports, or 0 if it does not
// answer. A node that is still starting refuses the request. It is therefore asked again until ctx
// ends, provided that it has announced a level through gossip and its process has not exited.
func (n *Node) founderLevel(ctx context.Context, m replicated.Member) uint32 {
	for {
		level, err := n.supportedLevel(ctx, m.Node)
		if err == nil {
			return level
		}
		if m.FeatureLevel == 0 || n.log.Gone(ctx, m.Node) {
			return 0
		}
		select {
		case <-time.After(firstUserRetry):
		case <-ctx.Done():
			return 0
		}
	}
}

// awaitProposal waits until isApplied reports true. It fails if leadershipChanged is closed first,
// because the proposal may then be lost.
func (n *Node) awaitProposal(ctx context.Context, isApplied func() bool, leadershipChanged <-chan struct{}) error {
	for {
		applied := n.applied.get() // Apply changes the state before it advances this index.
		if isApplied() {
			return nil
		}
		err := n.applied.wait(ctx, applied+1, leadershipChanged)
		if errors.Is(err, ErrSessionOver) {
			return errLeadershipChanged
		}
		if err != nil {
			return err
		}
	}
}

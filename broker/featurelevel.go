package broker

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// The feature level is the cluster-wide version that determines which commands the log may contain.
// The leader raises it. Once per second the leader compares the state's level with the levels that
// all members, including non-voters, support according to gossip. Gossip is cheap but may be stale,
// so the leader also asks each member directly before it proposes the next level. A member that
// does not answer, or does not understand the request, keeps the level unchanged.
//
// A member can still be downgraded between its answer and the apply. It then exits at that entry
// (see Apply), and continues once it runs the newer version again.

// levelReply is the JSON answer to requestLevel. Fields may be added.
type levelReply struct {
	Supported uint32 `json:"supported"` // the highest level that the node's version can apply
	Level     uint32 `json:"level"`     // the level of the node's state
}

// FeatureLevel returns the feature level of the state that this node has applied.
func (n *Node) FeatureLevel() uint32 { return n.level.Load() }

// updateFromState caches the state's feature level and layout, wakes the long polls that have
// messages, and wakes the leader's tasks that may have work. It is called with applyMu held.
func (n *Node) updateFromState() {
	var layout command.Layout
	n.replica.view(func(s *fsm.State) {
		n.level.Store(s.FeatureLevel())
		layout = s.Layout()
		n.receiver.polls.serveChanged(s)
		if !n.publishRates.IsEmpty() {
			n.publishRates.SetNodes(s.OpenOrigins())
		}
		if leader := n.leader.Load(); leader != nil {
			leader.wakeTasks(s)
		}
	})
	n.updateLayout(layout)
}

// checkLevel returns a *Refusal if a command needs a higher feature level than the cluster has.
// Such a command must not be forwarded. A leader that runs an older version would reject it, and
// would close the stream each time it was sent.
func (n *Node) checkLevel(encoded []byte) error {
	reason := command.Early(encoded, n.level.Load())
	if reason == "" {
		return nil
	}
	return &Refusal{Code: fsm.NotYet, Text: reason}
}

// checkLevelOfAll calls checkLevel for each of a sequence of encoded commands.
func (n *Node) checkLevelOfAll(commands []byte) error {
	if n.level.Load() == feature.LevelMax {
		return nil
	}
	for {
		encoded, rest, ok := command.Next(commands)
		if !ok {
			return nil
		}
		if err := n.checkLevel(encoded); err != nil {
			return err
		}
		commands = rest
	}
}

func (n *Node) answerLevel() ([]byte, error) {
	return json.Marshal(levelReply{Supported: feature.LevelMax, Level: n.level.Load()})
}

// levelInterval is how often the leader checks whether it can raise the feature level.
const levelInterval = time.Second

// levelLoop raises the feature level whenever possible, and then gives the cluster a seed if it has
// none. It has its own goroutine, so that waiting for an unresponsive member does not delay Ticks.
func (l *leaderState) levelLoop(<-chan struct{}) {
	tick := time.NewTicker(levelInterval)
	defer tick.Stop()
	for l.node.level.Load() < feature.LevelMax || l.node.needsSeed() {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		if l.node.needsSeed() {
			l.propose(newSeedItem(), "seed")
		}
		if l.node.level.Load() < feature.LevelMax {
			l.raiseLevel()
		}
	}
}

// raiseLevel proposes the next feature level if all members support it and no operator has put it
// on hold. Each level gets its own log entry, except that level 6 is skipped if possible. At that
// level, the broker acts on the job headers even in a virtual host that has turned them off.
func (l *leaderState) raiseLevel() {
	n := l.node
	level := n.level.Load()
	next := level + 1
	members := n.log.Members()
	if next == feature.Level6 && n.mayRaiseTo(members, feature.PlainHeaders) {
		next = feature.PlainHeaders
	}
	if !n.mayRaiseTo(members, next) || !n.allSupportLevel(l.ctx, members, next) {
		return
	}
	n.logger.Info("raising the feature level because all nodes support the next one", "from", level, "to", next)
	l.propose(command.AppendFeatureLevel(nil, next), "feature level")
}

// mayRaiseTo reports whether all members advertise a level, and no hold prevents it.
func (n *Node) mayRaiseTo(members []replicated.Member, level uint32) bool {
	var allowed uint32
	n.replica.view(func(s *fsm.State) { allowed = s.LevelAllowed() })
	for _, m := range members {
		if m.FeatureLevel < level && m.Node != n.self {
			return false
		}
	}
	return allowed >= level && len(members) > 0
}

// allSupportLevel asks every member directly whether it supports a feature level.
func (n *Node) allSupportLevel(ctx context.Context, members []replicated.Member, level uint32) bool {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	known := make([]bool, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		calls.Go(func() {
			supported, err := n.supportedLevel(ctx, m.Node)
			known[i] = err == nil && supported >= level
		})
	}
	calls.Wait()
	for i, m := range members {
		if !known[i] {
			n.logger.Debug("a node has not reported support for the next feature level", "node", m.Name, "level", level)
			return false
		}
	}
	return true
}

// supportedLevel asks a member for the highest feature level that its version can apply.
func (n *Node) supportedLevel(ctx context.Context, node string) (uint32, error) {
	if node == n.self {
		return feature.LevelMax, nil
	}
	answer, err := n.log.Call(ctx, node, []byte(requestLevel))
	if err != nil {
		return 0, err
	}
	var reply levelReply
	err = json.Unmarshal(answer, &reply)
	return reply.Supported, err
}

package findings

import (
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker"
)

// memberGrace is how long a member may be missing from the gossip, or the feature level may lag
// behind the nodes' version, before that is reported. Both are normal just after a restart.
const memberGrace = 30 * time.Second

const gossipAdvice = "open the gossip port between the nodes in both directions, for TCP and UDP. If any node " +
	"runs a version before 0.7.0, also check that every node's --join names a running node"

// memberExaminer reports problems of the membership that have lasted for memberGrace.
type memberExaminer struct {
	outOfGossip memories[string, time.Time] // by server ID: since when
	levelDue    time.Time                   // since when all nodes support a higher feature level
	wasHeld     bool                        // in the previous round
}

func (e *memberExaminer) examine(r *round, status *broker.ClusterStatus) {
	e.checkGossip(r, status)
	e.checkLevel(r, status)
}

func isOnlyInRaft(n broker.NodeStatus) bool { return n.NotInGossip && n.State != "unreachable" }

// checkGossip reports the members that answer on their peer port, but are not in the gossip.
func (e *memberExaminer) checkGossip(r *round, status *broker.ClusterStatus) {
	defer e.outOfGossip.endRound()
	for _, n := range status.Nodes {
		if !isOnlyInRaft(n) {
			continue
		}
		since := e.outOfGossip.of(n.Server)
		if !hasLasted(since, r.now) {
			continue
		}
		f := &Finding{Code: NotInGossip, Severity: Warning, Object: nodeObject(n.ID), Since: *since}
		f.Label = "not in gossip"
		asked := status.Asked
		r.add(f, func(d *Description) {
			d.summarize("%s reaches the peer port of %s, but does not see it in the gossip", asked, n.ID)
			d.Impact = "messages are safe, but new nodes may be unable to join, and the feature level may not rise"
			d.advise(gossipAdvice)
		})
	}
}

// hasLasted reports whether a condition has held for memberGrace. If since is zero, it begins now.
func hasLasted(since *time.Time, now time.Time) bool {
	if since.IsZero() {
		*since = now
	}
	return now.Sub(*since) >= memberGrace
}

// checkLevel reports a feature level that stays below what all nodes support. checkVersions covers
// a node that is too old.
func (e *memberExaminer) checkLevel(r *round, status *broker.ClusterStatus) {
	level, supported := status.FeatureLevel, lowestSupportedLevel(status.Nodes)
	if level == 0 || supported <= level || status.Leader == "" || status.Own().PeerCertificateExpired {
		e.levelDue = time.Time{}
		return
	}
	// The leader needs a moment to raise the level after a hold has been removed.
	if e.wasHeld && !isLevelHeld(status) {
		e.levelDue = time.Time{}
	}
	e.wasHeld = isLevelHeld(status)
	if !hasLasted(&e.levelDue, r.now) {
		return
	}
	f := &Finding{Code: FeatureLevelLow, Severity: Warning, Object: nodeObject(""), Since: e.levelDue}
	f.Label = "feature level"
	if isLevelHeld(status) {
		f.Severity = Info
	}
	reason, action := levelObstacle(status)
	r.add(f, func(d *Description) {
		d.summarize("the feature level stays at %d instead of %d, because %s", level, supported, reason)
		d.Impact = "messages are safe, but the features and corrections of the higher level are off"
		d.advise(action)
		d.fact("feature_level", level)
		d.fact("feature_level_supported", supported)
	})
}

// lowestSupportedLevel ignores the nodes whose level is unknown. It returns 0 if that leaves none.
func lowestSupportedLevel(nodes []broker.NodeStatus) (lowest uint32) {
	for _, n := range nodes {
		if n.Supported != 0 && (lowest == 0 || n.Supported < lowest) {
			lowest = n.Supported
		}
	}
	return lowest
}

func isLevelHeld(status *broker.ClusterStatus) bool {
	return status.FeatureLevelMax != 0 && status.FeatureLevelMax <= status.FeatureLevel
}

// levelObstacle says why the leader does not raise the feature level, and what to do about it.
func levelObstacle(status *broker.ClusterStatus) (reason, action string) {
	var unreachable, onlyInRaft []string
	for _, n := range status.Nodes {
		if n.State == "unreachable" {
			unreachable = append(unreachable, n.ID)
		} else if n.NotInGossip {
			onlyInRaft = append(onlyInRaft, n.ID)
		}
	}
	switch {
	case isLevelHeld(status):
		return fmt.Sprintf("feature_level_max holds it at %d", status.FeatureLevelMax),
			"when you no longer need to be able to downgrade, run triagemq parameter delete feature_level_max"
	case len(unreachable) > 0:
		return "there is no answer from " + strings.Join(unreachable, ", "),
			"start the missing nodes, or remove them with triagemq cluster remove"
	case len(onlyInRaft) > 0:
		return "the gossip does not include " + strings.Join(onlyInRaft, ", "), gossipAdvice
	}
	return "some nodes have not told the leader which level they support",
		"run triagemq doctor against the leader, " + status.Leader
}

// checkSalvage reports a node that keeps committed entries which its cluster has lost.
func checkSalvage(r *round, n *broker.NodeDetails) {
	if len(n.SalvageDirs) == 0 {
		return
	}
	node, dirs := n.Name, strings.Join(n.SalvageDirs, ", ")
	f := &Finding{Code: RolledBack, Severity: Critical, Object: nodeObject(node), Label: "rolled back"}
	r.add(f, func(d *Description) {
		d.summarize("the cluster has lost confirmed changes, and node %s keeps them in %s", node, dirs)
		d.Impact = "that directory may hold the only copy of confirmed messages"
		d.advise("salvage the messages as docs/operations/nodes.md#salvage-messages-after-a-rollback describes")
		d.fact("directories", dirs)
	})
}

package membership

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/broker/replicated"
)

// switchStage records since when this leader has seen a stage of a switch. A new leader starts the
// time again, so a stage may last longer than its limit, but never less.
type switchStage struct {
	of    replicated.Switch
	ended *replicated.SwitchResult // tells a switch from an equal one that ended before it
	since time.Time
}

// updateLayout records the sites of the servers, and takes a switch to its next stage. It reports
// whether s is still current. If it is not, no step may be based on s.
func (a *Autopilot) updateLayout(ctx context.Context, s ClusterState) (current bool) {
	if s.layout == nil || len(s.Servers) == 0 {
		return true
	}
	next := s.place()
	if reflect.DeepEqual(&next, s.layout) {
		next = s.advanceSwitch(a.switchProgress(s.layout))
	}
	if reflect.DeepEqual(&next, s.layout) {
		return true
	}
	err := a.cfg.Leader.SetLayout(ctx, next)
	if err != nil && !errors.Is(err, context.Canceled) && a.cfg.Leader.Leads() {
		a.warn("layout", "cannot record the roles of the nodes; will retry", "error", err)
	}
	return false
}

func (a *Autopilot) switchProgress(layout *replicated.Layout) switchProgress {
	if layout.Switch == nil {
		return switchProgress{}
	}
	now := time.Now()
	if a.stage.of != *layout.Switch || !reflect.DeepEqual(a.stage.ended, layout.LastSwitch) {
		a.stage = switchStage{of: *layout.Switch, ended: layout.LastSwitch, since: now}
	}
	return switchProgress{now: now, elapsed: now.Sub(a.stage.since), drained: a.cfg.Leader.Drained()}
}

// isMovingVotes reports whether votes are to be moved between sites.
func isMovingVotes(layout *replicated.Layout, servers []raft.Server) bool {
	isMisplaced := func(s raft.Server) bool { return s.Suffrage == raft.Voter && layout.IsStandby(string(s.ID)) }
	return layout != nil && (layout.Switch != nil || slices.ContainsFunc(servers, isMisplaced))
}

// readyFor is how long a server that was found caught up counts as ready for a switch.
const readyFor = 2 * time.Second

// isReadyForSwitch takes the place of isStable while votes move between sites. These servers have
// long been members, so there is no need to watch them first. A switch needs all of them at once,
// so one slow answer over the link must not count against a server either.
func (a *Autopilot) isReadyForSwitch(ctx context.Context, id string) bool {
	if !a.cfg.Leader.Alive(id) {
		return false
	}
	if time.Since(a.readyAt[id]) >= readyFor/2 && a.isCaughtUp(ctx, id) {
		a.readyAt[id] = time.Now()
	}
	return time.Since(a.readyAt[id]) < readyFor
}

// isObsolete reports whether the layout has changed since a step was chosen.
func (a *Autopilot) isObsolete(step Step) bool {
	layout := a.cfg.Leader.Layout()
	return layout != nil && layout.Version != step.layoutVersion
}

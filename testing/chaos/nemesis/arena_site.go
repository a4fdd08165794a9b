package nemesis

import (
	"context"
	"errors"
	"slices"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// In an arena with standbys, the site harness.East is active between faults. A fault that switches
// to the other site switches back when it is healed. Only a disaster changes the roles permanently.

// Standbys returns the nodes of the standby site, which may be none.
func (a *Arena) Standbys() []*harness.Node {
	return slices.DeleteFunc(slices.Clone(a.Cluster.Nodes), func(n *harness.Node) bool { return !isStandby(n) })
}

// activeNodes returns the nodes that serve clients between faults. They come first in the cluster.
func (a *Arena) activeNodes() []*harness.Node {
	return slices.DeleteFunc(slices.Clone(a.Cluster.Nodes), isStandby)
}

func isStandby(n *harness.Node) bool { return n.Site == harness.West }

func (a *Arena) hasStandbys() bool { return slices.ContainsFunc(a.Cluster.Nodes, isStandby) }

// link returns the link between the sites. It needs a Network.
func (a *Arena) link() harness.Link { return a.Network.Link(a.Cluster) }

// awaitSettled waits until a site serves clients and has all votes, and the other site has caught
// up. It records that in the history.
func (a *Arena) awaitSettled(ctx context.Context, active string) error {
	ctx, cancel := context.WithTimeout(ctx, votersTimeout)
	defer cancel()
	if err := a.Cluster.AwaitSites(ctx, active); err != nil {
		return err
	}
	a.recordSite(history.OK, "settled", active, nil)
	return nil
}

// recordSite records an event about a site. Its cause may be nil.
func (a *Arena) recordSite(t history.Type, f, site string, cause error) {
	e := history.Event{Type: t, F: f, Value: history.Value{Key: site}}
	if cause != nil {
		e.Error = cause.Error()
	}
	a.recorder.Record(e)
}

// errUndone is wrapped by the error of a switch that has ended without changing the active site.
var errUndone = errors.New("the switch was undone")

// operateOnSite records the invocation of an operation on a site, calls do, and records the
// completion.
func (a *Arena) operateOnSite(f, site string, do func() error) error {
	a.recordSite(history.Invoke, f, site, nil)
	err := do()
	switch {
	case err == nil:
		a.recordSite(history.OK, f, site, nil)
	case errors.Is(err, errUndone):
		a.recordSite(history.Fail, f, site, err)
	default:
		a.recordSite(history.Info, f, site, err)
	}
	return err
}

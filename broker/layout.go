package broker

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// Layout returns the roles of the members, as far as this node has applied the log. The caller
// must not modify it.
func (n *Node) Layout() *replicated.Layout { return n.layout.Load() }

// DecodeLayout returns the layout that a state holds.
func DecodeLayout(stored command.Layout) (*replicated.Layout, error) {
	layout := &replicated.Layout{Version: stored.Version}
	if stored.Version == 0 {
		return layout, nil
	}
	if err := json.Unmarshal(stored.Record, layout); err != nil {
		return layout, fmt.Errorf("cannot decode the layout of the cluster's sites: %w", err)
	}
	return layout, nil
}

// updateLayout caches the state's layout if it has changed. It is called with applyMu held.
func (n *Node) updateLayout(stored command.Layout) {
	if cached := n.layout.Load(); cached != nil && cached.Version == stored.Version {
		return
	}
	layout, err := DecodeLayout(stored)
	if err != nil {
		n.cfg.Fatal(err)
	}
	n.layout.Store(layout)
	n.updateAccepting()
}

// standbysMax is the highest number of standbys that command.AppendLayout can encode.
const standbysMax = 255

// SetLayout replaces the layout whose Version it has, and waits until this node has applied the
// change. It may be called only between Lead and Follow.
func (n *Node) SetLayout(ctx context.Context, layout replicated.Layout) error {
	if !n.isAttached() {
		return ErrStarting
	}
	record, err := json.Marshal(layout)
	if err != nil {
		return err
	}
	next := command.Layout{
		Version: layout.Version + 1, Standbys: layout.Standbys(), Record: record,
		Draining: layout.Switch != nil && layout.Switch.Draining,
	}
	if len(next.Standbys) > standbysMax {
		return fmt.Errorf("%w: a layout can have at most %d standbys, not %d",
			replicated.ErrRefused, standbysMax, len(next.Standbys))
	}
	if err := n.log.Propose(ctx, command.AppendLayout(nil, next)); err != nil {
		return err
	}
	for {
		seen := n.applied.get()
		var stored command.Layout
		n.replica.view(func(s *fsm.State) { stored = s.Layout() })
		if stored.Version == next.Version && bytes.Equal(stored.Record, record) {
			return nil
		}
		if stored.Version >= next.Version {
			return fmt.Errorf("%w: another change of the sites came first", replicated.ErrNotNow)
		}
		if err := n.applied.wait(ctx, seen+1, nil); err != nil {
			return err
		}
	}
}

// Drained reports whether no consumer has an unacknowledged message.
func (n *Node) Drained() (drained bool) {
	n.replica.view(func(s *fsm.State) { drained = s.Stats().Held == 0 })
	return drained
}

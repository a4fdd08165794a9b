package broker

import (
	"context"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/broker/replicated"
)

// The methods in this file are described at replicated.Sites.

var errTooEarly = fmt.Errorf("%w: %w", replicated.ErrNotNow, ErrStarting)

// SetVoters sets the cap on voters.
func (n *Node) SetVoters(ctx context.Context, count int) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	return n.log.SetVoters(ctx, count)
}

// RenameSite gives a site another name.
func (n *Node) RenameSite(ctx context.Context, from, to string) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	return n.log.RenameSite(ctx, from, to)
}

// BeginSwitch starts a planned switch. It refuses a site in which an alarm would block publishers.
func (n *Node) BeginSwitch(ctx context.Context, request replicated.SwitchRequest) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	layout := n.Layout()
	for _, node := range n.ClusterStatus(ctx).Nodes {
		isTarget := layout.IsStandby(node.Server) && layout.SiteOf(node.Server) == request.To
		if isTarget && len(node.Alarms) > 0 && !request.Force {
			return fmt.Errorf("%w: %s has a %s alarm, which would block all publishers after the switch",
				replicated.ErrRefused, node.ID, strings.Join(node.Alarms, " and "))
		}
	}
	return n.log.BeginSwitch(ctx, request)
}

// AbortSwitch undoes the switch that is in progress.
func (n *Node) AbortSwitch(ctx context.Context) error {
	if err := n.checkCanChangeMembership(ctx); err != nil {
		return err
	}
	return n.log.AbortSwitch(ctx)
}

// PlanPromotion describes what Promote would do.
func (n *Node) PlanPromotion(ctx context.Context, force bool) (replicated.Promotion, error) {
	if !n.isAttached() {
		return replicated.Promotion{}, errTooEarly
	}
	return n.log.PlanPromotion(ctx, force)
}

// Promote makes this node's site the active site of a new cluster.
func (n *Node) Promote(ctx context.Context, force bool) (replicated.Promotion, error) {
	if !n.isAttached() {
		return replicated.Promotion{}, errTooEarly
	}
	return n.log.Promote(ctx, force)
}

// SetFence raises or lifts a fence on this node's cluster.
func (n *Node) SetFence(ctx context.Context, fenced bool) (replicated.Reach, error) {
	if !n.isAttached() {
		return replicated.Reach{}, errTooEarly
	}
	return n.log.SetFence(ctx, fenced)
}

// Rejoin makes this node's site a standby of the cluster that has superseded it.
func (n *Node) Rejoin(ctx context.Context) (replicated.Reach, error) {
	if !n.isAttached() {
		return replicated.Reach{}, errTooEarly
	}
	return n.log.Rejoin(ctx)
}

// AbandonAndRejoin is like Rejoin, but gives up the messages that have not been copied.
func (n *Node) AbandonAndRejoin(ctx context.Context) (replicated.Reach, error) {
	if !n.isAttached() {
		return replicated.Reach{}, errTooEarly
	}
	return n.log.AbandonAndRejoin(ctx)
}

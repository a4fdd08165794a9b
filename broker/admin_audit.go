package broker

import (
	"context"
	"errors"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// auditCallsMax limits concurrent calls of Audit. A client that makes many changes at once has to
// wait, which leaves room for other operator calls.
const auditCallsMax = operatorCallsMax / 4

// NoteAct adds an entry to the audit log. The entry records a change that is about to be made or,
// if act.Refused is set, a request that was refused.
//
// Deprecated: Use Audit, which keeps refused requests from displacing changes.
func (n *Node) NoteAct(ctx context.Context, act command.NoteAct) error {
	if act.Refused != 0 {
		return n.Audit(ctx, command.Audit{NoteAct: act, Stage: command.AuditRefused})
	}
	return n.Audit(ctx, command.Audit{NoteAct: act, Stage: command.AuditPending})
}

// Audit records a request to this node, or its outcome, in the audit log. It returns when the entry
// has been applied, and waits while the node is not Connected. After an error the entry may
// or may not exist, so the caller must not make the change.
//
// Feature level 3 records only pending requests. Lower levels have no audit log.
func (n *Node) Audit(ctx context.Context, entry command.Audit) error {
	select {
	case n.auditSlots <- struct{}{}:
		defer func() { <-n.auditSlots }()
	case <-ctx.Done():
		return ctx.Err()
	}
	entry.Node = n.cfg.Name
	for {
		_, connected := n.Connected()
		select {
		case <-connected:
		case <-ctx.Done():
			return ErrNotAccepting
		}
		hasStages := n.FeatureLevel() >= feature.Level4
		if !hasStages && entry.Stage != command.AuditPending && entry.Refused == 0 {
			return nil
		}
		_, err := n.Operate(ctx, func(ref command.Ref) command.Command {
			if entry.Ref = ref; hasStages {
				return &entry
			}
			return &entry.NoteAct
		})
		var refusal *Refusal
		switch {
		case errors.As(err, &refusal) && refusal.Code == fsm.NotYet:
			return nil
		case errors.Is(err, ErrNotAccepting) && ctx.Err() == nil:
			continue
		case err != nil:
			return ErrNotAccepting // the requested change has not been made
		}
		return nil
	}
}

package http

import (
	"context"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// receiverBackend is the part of the broker that knows the SQS receivers of a queue.
type receiverBackend interface {
	Receivers(ctx context.Context, nodes []string, queue uint64) (_ []broker.ReceiverActivity, answered []string)
}

// sqsObject returns the field "sqs" of a queue (see schema.SQS). It returns nil if the queue has
// neither SQS attributes nor recent receivers, or if the request's columns do not need the field.
func (h *queueHandlers) sqsObject(r *request, q *fsm.QueueDetail) object {
	paths := r.columnPaths()
	if q.Stream != nil || paths != nil && !slices.ContainsFunc(paths, needsSQS) {
		return nil
	}
	// SQS clients can also use a queue that was declared over AMQP, which has no attributes.
	nodes := h.nodes.nodeDetails(r.ctx())
	if len(q.Attributes) == 0 && !slices.ContainsFunc(nodes, servesSQS) {
		return nil
	}
	all, answered := h.broker.Receivers(r.ctx(), h.nodes.runningNodes(r.ctx()), q.Serial)
	if len(q.Attributes) == 0 && len(all) == 0 {
		return nil
	}
	members := h.nodes.members(r)
	visible := []schema.SQSReceiver{}
	for i := range all {
		// The rule is the same as for connections.
		if r.isMonitor() || r.isStoredUser(all[i].User) {
			visible = append(visible, r.receiverOf(&all[i], &members))
		}
	}
	unreported := []string{}
	for _, n := range nodes {
		if !slices.Contains(answered, n.Node) {
			unreported = append(unreported, n.Name)
		}
	}
	return objectOf(schema.SQS{
		Settings: r.sqsSettings(q), Receivers: visible, HiddenReceivers: len(all) - len(visible), UnreportedNodes: unreported,
	})
}

// needsSQS reports whether a column depends on the result of sqsObject.
func needsSQS(column string) bool {
	name, _, _ := strings.Cut(column, ".")
	return name == "sqs" || name == "retry_settings"
}

func servesSQS(n broker.NodeDetails) bool { return n.SQS != broker.SQSAddrs{} }

func (r *request) receiverOf(a *broker.ReceiverActivity, members *memberList) schema.SQSReceiver {
	out := schema.SQSReceiver{
		User: a.User, Host: a.Host, Agent: a.Agent, VisibilitySeconds: int(a.VisibilityMillis / 1000),
		SinceMillis: a.SinceMillis, LastReceiveMillis: a.LastReceiveMillis, LastMessageMillis: a.LastMessageMillis,
		Waiting: a.Waiting, Receives: a.Receives, Messages: a.Messages, Deleted: a.Deleted,
	}
	if r.isAdministrator() || r.isStoredUser(a.User) { // the users who may list the key
		out.AccessKey = a.AccessKey
	}
	for _, node := range a.Nodes {
		out.Nodes = append(out.Nodes, members.name(node))
	}
	return out
}

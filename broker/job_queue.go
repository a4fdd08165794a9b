package broker

import (
	"context"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
)

// DescribeJobQueue returns the result of fsm.State.DescribeJobQueue after a read barrier, so that
// it reflects a declaration or a change that was confirmed on any node.
func (n *Node) DescribeJobQueue(ctx context.Context, who Principal, name string, wanted content.Table) (fsm.JobQueue, error) {
	if err := n.ReadBarrier(ctx); err != nil {
		return fsm.JobQueue{}, err
	}
	var q fsm.JobQueue
	var refusal Refusal
	n.View(func(s *fsm.State) { q, refusal.Code, refusal.Text = s.DescribeJobQueue(who, name, wanted) })
	if refusal.Code != fsm.OK {
		return q, &refusal
	}
	return q, nil
}

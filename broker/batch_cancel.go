package broker

import (
	"context"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// BatchCancellation is the result of CancelBatch.
type BatchCancellation struct {
	Count      int      // the batch's own members
	InnerCount int      // its inner batches, and theirs
	Inner      []string // the names of the first CanceledJobsMax of those
}

// CancelBatch cancels the batch with the given serial, its pending members and its inner batches.
// It skips the members that CancelJobs would not let the user cancel. It returns what it has
// canceled, even if it also returns an error. Repeating the call continues with the members that
// are left.
func (n *Node) CancelBatch(ctx context.Context, who Principal, serial uint64) (result BatchCancellation, err error) {
	if err := n.markCanceled(ctx, who, serial); err != nil {
		return result, err
	}
	c := canceler{node: n, search: fsm.JobSearch{Who: who, Batch: serial}}
	err = c.run(ctx)
	result.Count = c.Count
	// One search covers all inner batches of the same depth, because there may be thousands.
	for len(c.awaited) > 0 {
		search := fsm.JobSearch{Who: who, Batch: c.awaited[0].Serial, MoreBatches: map[uint64]bool{}}
		for _, inner := range c.awaited {
			search.MoreBatches[inner.Serial] = true
			result.addInner(inner.Name)
		}
		c = canceler{node: n, search: search}
		if err == nil {
			err = c.run(ctx)
		}
	}
	return result, err
}

// markCanceled makes a batch cancel its later members, if the feature level allows that. When it
// returns, this node's replica has every member that was stored before the batch was marked.
func (n *Node) markCanceled(ctx context.Context, who Principal, serial uint64) error {
	if n.FeatureLevel() < command.KindCancelBatch.Level() {
		return n.ReadBarrier(ctx)
	}
	_, err := n.Request(ctx, who, func(ref command.Ref, request uint64) command.Command {
		return &command.CancelBatch{Ref: ref, Request: request, Serial: serial}
	})
	return err
}

func (c *BatchCancellation) addInner(name string) {
	c.InnerCount++
	if len(c.Inner) < CanceledJobsMax {
		c.Inner = append(c.Inner, name)
	}
}

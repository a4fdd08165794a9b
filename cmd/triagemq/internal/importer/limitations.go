package importer

import (
	"context"

	"github.com/triagemq/triagemq/cmd/internal/output"
)

// moveHint points to the way of moving that keeps what an import cannot copy.
const moveHint = "To move a virtual host with its delayed jobs, partitions and offsets, lock it and restore its backup " +
	"to a new cluster instead. See docs/operations/several-clusters.md."

// warnOfLimitations lists the delayed messages and the partitioned topics of the source, which an
// import cannot copy. It runs before the import changes anything.
func (imp *importer) warnOfLimitations(ctx context.Context, queues []sourceQueue) error {
	left, err := imp.delayedExchanges(ctx)
	if err != nil {
		return err
	}
	for i := range queues {
		switch q := &queues[i]; {
		case q.isPartitioned() && q.records() > 0:
			left = append(left, leftover{"queue", q.queueKey, q.records(), q.skipReason()})
		case q.Delayed > 0:
			left = append(left, leftover{"queue", q.queueKey, q.Delayed, delayedReason})
		}
	}
	if len(left) == 0 {
		return nil
	}
	output.Println(imp.stderr, "This import cannot copy the following messages, and will leave them on the source:")
	leftoverTable(left).Print(imp.stderr)
	if imp.src.isTriageMQ {
		output.Println(imp.stderr, moveHint)
	}
	output.Println(imp.stderr)
	return nil
}

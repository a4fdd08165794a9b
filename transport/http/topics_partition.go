package http

import (
	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/findings"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// partitionsOf describes the partitions of a topic, with their open transactions and their
// compaction. The view must be from the same state, so that these agree with the offsets.
func partitionsOf(s *fsm.State, who broker.Principal, topic *fsm.TopicView) (partitions []schema.Partition) {
	compactions := s.TopicCompaction(who.VHost, topic.Name, 0)
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		partition := schema.Partition{
			Partition: i, First: p.First(), Next: p.Next, Bytes: p.Bytes, Vacant: p.Next - p.First() - p.Messages(),
			ReadableEnd: p.ReadableEnd(), Transaction: openTransactionIn(s, who, p.Serial),
		}
		if compactions != nil {
			partition.Compaction = compactionOf(&compactions[i])
		}
		partitions = append(partitions, partition)
	}
	return partitions
}

func compactionOf(v *fsm.CompactionView) *schema.Compaction {
	return &schema.Compaction{
		State: compactionState(v), Cause: string(v.Hold), Reason: findings.CompactionReason(v),
		Cleaned: v.Cleaned, CleanedAt: timeOrNil(v.CleanedMillis), UncleanedBytes: v.UncleanedBytes, FreedBytes: v.FreedBytes,
		PassStarted: timeOrNil(v.Pass.BeganMillis), PassPercent: v.PassPercent(),
	}
}

func compactionState(v *fsm.CompactionView) string {
	switch {
	case v.Hold != "":
		return schema.CompactionHeld
	case v.Pass.InProgress():
		return schema.CompactionRunning
	case v.PassDue || v.SealDue:
		return schema.CompactionDue
	}
	return schema.CompactionIdle
}

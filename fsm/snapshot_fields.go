package fsm

import "github.com/triagemq/triagemq/fsm/internal/record"

// These are the fields of the head.
const (
	fieldHeadLevel5Index record.Tag = iota + 1
	fieldHeadResources
	fieldHeadStreamBytes
	fieldHeadDefaultQuotas
	fieldHeadOrphanVHosts
	fieldHeadForgottenProducer
	fieldHeadLayout
	fieldHeadSeed
	fieldHeadDeletedTopics
	fieldHeadClockSteps
)

// These are the fields of the other objects.
const (
	fieldVHostQuotas      record.Tag = 1
	fieldVHostJobRecords  record.Tag = 2
	fieldVHostLocked      record.Tag = 3
	fieldVHostUnlocked    record.Tag = 4
	fieldExchangeDeadline record.Tag = 1

	fieldQueueDeletedBefore     record.Tag = 1
	fieldQueueTimestamps        record.Tag = 2
	fieldQueueIDPrefix          record.Tag = 3
	fieldQueueForgottenProducer record.Tag = 4
	fieldQueueOlderEnds         record.Tag = 5
	fieldQueueSegmentCounts     record.Tag = 6
	fieldQueueTransactions      record.Tag = 7

	fieldQueueJobPeriods record.Tag = 8 // of a stream of job records

	fieldQueueReportAllowance record.Tag = 9

	// A compacted stream has neither of the two fields above, and writes this one right after field
	// 7.
	fieldQueueCompaction record.Tag = 12

	fieldQueueOverrides record.Tag = 18

	fieldChannelKeptSlots record.Tag = 1
	fieldWindowOwners     record.Tag = 1

	fieldConsumerPartition record.Tag = 1
	fieldConsumerReported  record.Tag = 2

	fieldSessionScopes record.Tag = 1
	fieldSessionUntil  record.Tag = 2
	fieldMoveScopes    record.Tag = 1
)

// encodeHeadFields appends the optional fields of the head. orphans are the generations of deleted
// queues and exchanges.
func (s *State) encodeHeadFields(dst []byte, orphans []*generation) []byte {
	dst = record.PutUintField(dst, fieldHeadLevel5Index, s.level5Index)
	dst = record.PutField(dst, fieldHeadResources, encodeResources(s.resources))
	dst = record.PutUintField(dst, fieldHeadStreamBytes, s.streams.writtenBytes)
	dst = record.PutField(dst, fieldHeadDefaultQuotas, s.defaultQuotas.encode())
	dst = record.PutField(dst, fieldHeadOrphanVHosts, encodeOrphanVHosts(orphans))
	dst = record.PutUintField(dst, fieldHeadForgottenProducer, s.forgottenProducer)
	dst = record.PutField(dst, fieldHeadLayout, encodeLayout(s.layout))
	dst = record.PutField(dst, fieldHeadSeed, s.seed.encode())
	dst = record.PutField(dst, fieldHeadDeletedTopics, encodeDeletedTopics(s.deletedTopics))
	return record.PutField(dst, fieldHeadClockSteps, s.encodeClockSteps())
}

func (r *restorer) headFields() {
	s := r.s
	s.level5Index = r.UintField(fieldHeadLevel5Index)
	r.Field(fieldHeadResources, r.resources)
	s.streams.writtenBytes = r.UintField(fieldHeadStreamBytes)
	r.Field(fieldHeadDefaultQuotas, func() { s.defaultQuotas = r.quotas() })
	r.Field(fieldHeadOrphanVHosts, r.readOrphanVHosts)
	s.forgottenProducer = r.UintField(fieldHeadForgottenProducer)
	r.Field(fieldHeadLayout, r.layout)
	r.Field(fieldHeadSeed, r.seed)
	r.Field(fieldHeadDeletedTopics, r.deletedTopics)
	r.Field(fieldHeadClockSteps, r.clockSteps)
}

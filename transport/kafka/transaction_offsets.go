package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

// offsetsVersionMember is the first version of TxnOffsetCommit that names a member of the group.
const offsetsVersionMember = 3

// txnOffsetCommit adds offsets of a group to a transaction.
func txnOffsetCommit(c *call, request *kmsg.TxnOffsetCommitRequest) (*kmsg.TxnOffsetCommitResponse, error) {
	response := kmsg.NewPtrTxnOffsetCommitResponse()
	var offsets []command.GroupOffset
	var codes []*int16 // in the response, for each of the offsets
	for _, t := range request.Topics {
		results := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			offset := command.GroupOffset{
				GroupPartition: command.GroupPartition{Topic: t.Topic, Partition: uint32(p.Partition)},
				Offset:         p.Offset, LeaderEpoch: int64(p.LeaderEpoch), Metadata: emptyIfNull(p.Metadata),
			}
			results[i].Partition = p.Partition
			switch {
			case !allFitCommand(t.Topic):
				results[i].ErrorCode = int16(group.UnknownTopicOrPartition)
			case len(offset.Metadata) > command.GroupOffsetMetadataBytesMax:
				results[i].ErrorCode = int16(group.OffsetMetadataTooLarge)
			default:
				offsets, codes = append(offsets, offset), append(codes, &results[i].ErrorCode)
			}
		}
		response.Topics = append(response.Topics, kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, Partitions: results})
	}
	for chunk := range slices.Chunk(offsets, command.GroupOffsetsMax) {
		reply, err := c.stageOffsets(request, chunk)
		if err != nil {
			return nil, err
		}
		codes = fillCodes(codes, len(chunk), reply)
	}
	return response, nil
}

func (c *call) stageOffsets(request *kmsg.TxnOffsetCommitRequest, offsets []command.GroupOffset) (fsm.GroupReply, error) {
	stage := command.StageOffsets{
		TransactionRequest: c.transactionRequest(request.TransactionalID, request.ProducerID, request.ProducerEpoch),
		Joins:              c.version >= offsetsVersionJoins, Group: request.Group, Generation: -1, Offsets: offsets,
	}
	// A producer waits for the response to its EndTxn, so these offsets were sent after that
	// response. With the connection's original index, they could be refused after every abort.
	if end := c.conn.lastEnd; end.transactionalID == stage.TransactionalID {
		stage.ConnectedAt = end.index
	}
	if c.version >= offsetsVersionMember {
		stage.GroupMember, stage.Generation = groupMemberOf(request.MemberID, request.InstanceID), int64(request.Generation)
	}
	var failed fsm.GroupReply
	failed.Code = checkGroupMember(stage.Group, stage.GroupMember)
	if failed.Code != group.OK {
		return failed, nil
	}
	reply, code, err := c.doForTransaction(stage.TransactionalID, func(ref command.Ref, number uint64) command.Command {
		stage.Ref, stage.Request = ref, number
		return &stage
	})
	if reply.Group == nil {
		failed.Code = group.Code(code)
		return failed, err
	}
	return *reply.Group, nil
}

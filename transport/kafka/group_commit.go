package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

const (
	// offsetsWithTopicIDs is the version from which OffsetCommit and OffsetFetch name topics by ID.
	offsetsWithTopicIDs = 10
	// commitWithGroupNotFound is the first version that reports a missing group as such.
	commitWithGroupNotFound = 9
)

// offsetCommit stores the offsets of a group. The retention time of old versions is ignored.
func offsetCommit(c *call, request *kmsg.OffsetCommitRequest) (*kmsg.OffsetCommitResponse, error) {
	response := kmsg.NewPtrOffsetCommitResponse()
	var offsets []command.GroupOffset
	var codes []*int16 // in the response, for each of the offsets
	names := topicNamer{call: c}
	for _, t := range request.Topics {
		name, topicCode := names.resolve(t.Topic, t.TopicID)
		results := make([]kmsg.OffsetCommitResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			offset := command.GroupOffset{
				GroupPartition: command.GroupPartition{Topic: name, Partition: uint32(p.Partition)},
				Offset:         p.Offset, LeaderEpoch: int64(p.LeaderEpoch), Metadata: emptyIfNull(p.Metadata),
			}
			results[i].Partition, results[i].ErrorCode = p.Partition, int16(topicCode)
			switch {
			case topicCode != group.OK:
			case len(offset.Metadata) > command.GroupOffsetMetadataBytesMax:
				results[i].ErrorCode = int16(group.OffsetMetadataTooLarge)
			default:
				offsets, codes = append(offsets, offset), append(codes, &results[i].ErrorCode)
			}
		}
		response.Topics = append(response.Topics, kmsg.OffsetCommitResponseTopic{
			Topic: t.Topic, TopicID: t.TopicID, Partitions: results,
		})
	}
	for chunk := range slices.Chunk(offsets, command.GroupOffsetsMax) {
		codes = fillCodes(codes, len(chunk), c.commitOffsets(request, chunk))
	}
	return response, nil
}

func (c *call) commitOffsets(request *kmsg.OffsetCommitRequest, offsets []command.GroupOffset) fsm.GroupReply {
	member := groupMemberOf(request.MemberID, request.InstanceID)
	check := checkGroupMember(request.Group, member)
	reply := c.doForGroup(check, func(ref command.Ref, number uint64) command.Command {
		return &command.CommitGroupOffsets{
			Ref: ref, Request: number, Group: request.Group, GroupMember: member,
			Generation: int64(request.Generation), Offsets: offsets,
		}
	})
	switch {
	case reply.Code == group.OK:
		c.node.HeardGroupMember(c.who.VHost, request.Group, member.MemberID)
	case reply.Code == group.NotFound && c.version < commitWithGroupNotFound:
		reply.Code = group.IllegalGeneration
	}
	return reply
}

// fillCodes sets the first n codes of a response from a reply, and returns the others.
func fillCodes(codes []*int16, n int, reply fsm.GroupReply) []*int16 {
	for i, code := range codes[:n] {
		*code = int16(reply.Code)
		if reply.Code == group.OK {
			*code = int16(reply.Codes[i])
		}
	}
	return codes[n:]
}

// topicNamer finds the names of the topics in an OffsetCommit or OffsetFetch request.
type topicNamer struct {
	*call
	caughtUp bool // the request has passed a barrier
}

// resolve returns a name that fits into a command, or the code for the topic's partitions.
func (n *topicNamer) resolve(name string, id [16]byte) (string, group.Code) {
	if n.version < offsetsWithTopicIDs {
		if !allFitCommand(name) {
			return "", group.UnknownTopicOrPartition
		}
		return name, group.OK
	}
	n.view(func(s *fsm.State) { name = s.TopicName(n.who.VHost, id) })
	switch {
	case name != "":
		return name, group.OK
	case n.caughtUp:
		return "", group.Code(kerr.UnknownTopicID.Code)
	}
	if code := n.groupBarrier(); code != group.OK {
		return "", code
	}
	n.caughtUp = true
	return n.resolve(name, id)
}

// offsetDelete deletes offsets of a group on topics that its members do not consume.
func offsetDelete(c *call, request *kmsg.OffsetDeleteRequest) (*kmsg.OffsetDeleteResponse, error) {
	response := kmsg.NewPtrOffsetDeleteResponse()
	var partitions []command.GroupPartition
	var codes []*int16 // in the response, for each of the partitions
	for _, t := range request.Topics {
		name := t.Topic
		if !allFitCommand(name) {
			name = "" // which is no topic either
		}
		results := make([]kmsg.OffsetDeleteResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			results[i].Partition = p.Partition
			partitions = append(partitions, command.GroupPartition{Topic: name, Partition: uint32(p.Partition)})
			codes = append(codes, &results[i].ErrorCode)
		}
		response.Topics = append(response.Topics, kmsg.OffsetDeleteResponseTopic{Topic: t.Topic, Partitions: results})
	}
	// A request without partitions still learns whether the group exists.
	for first := true; first || len(partitions) > 0; first = false {
		chunk := partitions[:min(len(partitions), command.GroupOffsetsMax)]
		reply := c.doForGroup(checkGroupName(request.Group), func(ref command.Ref, number uint64) command.Command {
			return &command.DeleteGroupOffsets{Ref: ref, Request: number, Group: request.Group, Partitions: chunk}
		})
		if reply.Code != group.OK {
			response.ErrorCode, response.Topics = int16(reply.Code), nil
			break
		}
		partitions, codes = partitions[len(chunk):], fillCodes(codes, len(chunk), reply)
	}
	return response, nil
}

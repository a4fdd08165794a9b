package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/group"
)

// These are the versions of OffsetFetch that changed its layout.
const (
	fetchWithGroupError = 2
	fetchWithGroups     = 8
)

// fetchedOffsetBytes estimates the memory for one partition of a response, without its metadata.
const fetchedOffsetBytes = 128

// offsetFetch returns the offsets of groups. It always catches up first, because a consumer that
// misses a commit would process records again, or start at the end of the partition.
func offsetFetch(c *call, request *kmsg.OffsetFetchRequest) (*kmsg.OffsetFetchResponse, error) {
	response := kmsg.NewPtrOffsetFetchResponse()
	barrier := c.groupBarrier()
	if c.version < fetchWithGroups {
		asked := groupOfOldFetch(request)
		fillOldFetch(response, c.fetchGroupOffsets(asked, request.RequireStable, barrier), asked, c.version)
		return response, nil
	}
	for _, asked := range request.Groups {
		response.Groups = append(response.Groups, c.fetchGroupOffsets(asked, request.RequireStable, barrier))
	}
	return response, nil
}

// fetchGroupOffsets answers for one group. code is the result of the barrier.
func (c *call) fetchGroupOffsets(
	asked kmsg.OffsetFetchRequestGroup, requireStable bool, code group.Code,
) kmsg.OffsetFetchResponseGroup {
	answer := kmsg.OffsetFetchResponseGroup{Group: asked.Group, ErrorCode: int16(code)}
	if code != group.OK {
		return answer
	}
	var partitions []command.GroupPartition // nil asks for all
	if asked.Topics != nil {
		partitions = []command.GroupPartition{}
	}
	names := topicNamer{call: c, caughtUp: true}
	for _, t := range asked.Topics {
		name, code := names.resolve(t.Topic, t.TopicID)
		if code != group.OK {
			answer.Topics = append(answer.Topics, failedFetch(t, code))
			continue
		}
		for _, p := range t.Partitions {
			partitions = append(partitions, command.GroupPartition{Topic: name, Partition: uint32(p)})
		}
	}
	offsets, code := c.node.FetchGroupOffsets(c.who, asked.Group, distinct(partitions))
	sizeBytes := 0
	for i := range offsets {
		o := &offsets[i]
		if requireStable && o.Staged { // The consumer asks again until the transaction has ended.
			o.Code, o.Offset, o.LeaderEpoch, o.Metadata = group.UnstableOffset, -1, -1, ""
		}
		sizeBytes += fetchedOffsetBytes + len(o.Metadata)
	}
	if !c.reserveResponse(sizeBytes) {
		code = groupUnavailable
	}
	if code != group.OK {
		return kmsg.OffsetFetchResponseGroup{Group: asked.Group, ErrorCode: int16(code)}
	}
	answer.Topics = append(answer.Topics, fetchedTopics(offsets)...)
	return answer
}

func fetchedTopics(offsets []fsm.FetchedOffset) (topics []kmsg.OffsetFetchResponseGroupTopic) {
	for i := range offsets {
		o := &offsets[i]
		if i == 0 || o.Topic != offsets[i-1].Topic {
			topics = append(topics, kmsg.OffsetFetchResponseGroupTopic{Topic: o.Topic, TopicID: o.TopicID})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition: int32(o.Partition), Offset: o.Offset, LeaderEpoch: int32(o.LeaderEpoch),
			Metadata: &o.Metadata, ErrorCode: int16(o.Code),
		})
	}
	return topics
}

func failedFetch(asked kmsg.OffsetFetchRequestGroupTopic, code group.Code) kmsg.OffsetFetchResponseGroupTopic {
	t := kmsg.OffsetFetchResponseGroupTopic{Topic: asked.Topic, TopicID: asked.TopicID}
	for _, p := range asked.Partitions {
		t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition{
			Partition: p, Offset: -1, LeaderEpoch: -1, Metadata: new(string), ErrorCode: int16(code),
		})
	}
	return t
}

// groupOfOldFetch converts a request that has only one group.
func groupOfOldFetch(request *kmsg.OffsetFetchRequest) kmsg.OffsetFetchRequestGroup {
	asked := kmsg.OffsetFetchRequestGroup{Group: request.Group}
	if request.Topics != nil || request.Version < fetchWithGroupError {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range request.Topics {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: t.Topic, Partitions: t.Partitions})
	}
	return asked
}

// fillOldFetch converts the answer to such a request. The oldest version has no error code for the
// group, so it repeats the error for each partition.
func fillOldFetch(
	response *kmsg.OffsetFetchResponse, answer kmsg.OffsetFetchResponseGroup,
	asked kmsg.OffsetFetchRequestGroup, version int16,
) {
	response.ErrorCode = answer.ErrorCode
	if answer.ErrorCode != 0 && version < fetchWithGroupError {
		for _, t := range asked.Topics {
			answer.Topics = append(answer.Topics, failedFetch(t, group.Code(answer.ErrorCode)))
		}
	}
	for _, t := range answer.Topics {
		topic := kmsg.OffsetFetchResponseTopic{Topic: t.Topic}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		response.Topics = append(response.Topics, topic)
	}
}

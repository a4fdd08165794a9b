package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm/command"
)

// deleteRecords moves the start of partitions forward.
func deleteRecords(c *call, request *kmsg.DeleteRecordsRequest) (*kmsg.DeleteRecordsResponse, error) {
	response := kmsg.NewPtrDeleteRecordsResponse()
	var wanted []command.RecordsBefore
	var results []*kmsg.DeleteRecordsResponseTopicPartition // one for each of wanted
	for _, t := range request.Topics {
		partitions := make([]kmsg.DeleteRecordsResponseTopicPartition, len(t.Partitions))
		for i, p := range t.Partitions {
			partitions[i].Partition, partitions[i].LowWatermark = p.Partition, -1
			switch {
			case !fitsCommand(t.Topic):
				partitions[i].ErrorCode = kerr.UnknownTopicOrPartition.Code
			case len(wanted) == command.TopicPartitionsMax:
				partitions[i].ErrorCode = kerr.PolicyViolation.Code
			default:
				before := command.RecordsBefore{Topic: t.Topic, Partition: uint32(p.Partition), Offset: p.Offset}
				wanted = append(wanted, before)
				results = append(results, &partitions[i])
			}
		}
		topic := kmsg.DeleteRecordsResponseTopic{Topic: t.Topic, Partitions: partitions}
		response.Topics = append(response.Topics, topic)
	}
	if len(wanted) == 0 {
		return response, nil
	}
	reply, err := c.do(func(ref command.Ref, number uint64) command.Command {
		return &command.DeleteRecords{Ref: ref, Request: number, Partitions: wanted}
	})
	for i, result := range results {
		if err != nil {
			result.ErrorCode, _ = topicError(err)
			continue
		}
		result.ErrorCode, result.LowWatermark = int16(reply.Topic.Results[i].Error), reply.Topic.Results[i].StartOffset
	}
	return response, nil
}

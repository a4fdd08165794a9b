package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// offsetForLeaderEpoch tells a consumer where a leader epoch ends. The only epoch is 0, and
// committed records are never truncated, so that is the end of the partition.
func offsetForLeaderEpoch(
	c *call, request *kmsg.OffsetForLeaderEpochRequest,
) (*kmsg.OffsetForLeaderEpochResponse, error) {
	// An end that lags would make the consumer believe that records have been truncated.
	if err := c.barrier(); err != nil {
		return nil, err
	}
	response := kmsg.NewPtrOffsetForLeaderEpochResponse()
	for _, topic := range request.Topics {
		partitions, code := c.describePartitions(topic.Topic)
		out := kmsg.OffsetForLeaderEpochResponseTopic{Topic: topic.Topic}
		for _, in := range topic.Partitions {
			result := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			view, code := selectPartition(partitions, code, in.Partition, in.CurrentLeaderEpoch)
			result.Partition, result.ErrorCode = in.Partition, code
			if code == 0 && in.LeaderEpoch == 0 {
				result.LeaderEpoch, result.EndOffset = 0, int64(view.Next)
			}
			out.Partitions = append(out.Partitions, result)
		}
		response.Topics = append(response.Topics, out)
	}
	return response, nil
}

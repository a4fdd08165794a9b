package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/fsm"
)

// These timestamps of a request stand for special offsets.
const (
	latestOffset        = -1
	earliestOffset      = -2
	greatestTimestamp   = -3 // from version 7 on
	earliestLocalOffset = -4 // from version 8 on
	latestTieredOffset  = -5 // from version 9 on
)

// searchTimeout limits the searches by time of one request.
const searchTimeout = 25 * time.Second

// listOffsets finds the first offset, the end, or the offset for a time in partitions.
func listOffsets(c *call, request *kmsg.ListOffsetsRequest) (*kmsg.ListOffsetsResponse, error) {
	if err := c.barrier(); err != nil {
		return nil, err
	}
	type topicPartition struct {
		topic     string
		partition int32
	}
	mentions := map[topicPartition]int{}
	for _, topic := range request.Topics {
		for _, in := range topic.Partitions {
			mentions[topicPartition{topic.Topic, in.Partition}]++
		}
	}
	ctx, cancel := context.WithTimeout(c.conn.input, searchTimeout)
	defer cancel()
	response := kmsg.NewPtrListOffsetsResponse()
	for _, topic := range request.Topics {
		partitions, code := c.describePartitions(topic.Topic)
		out := kmsg.ListOffsetsResponseTopic{Topic: topic.Topic}
		for _, in := range topic.Partitions {
			result := kmsg.NewListOffsetsResponseTopicPartition()
			view, code := selectPartition(partitions, code, in.Partition)
			if code == 0 && mentions[topicPartition{topic.Topic, in.Partition}] > 1 {
				code = kerr.InvalidRequest.Code
			}
			found := noOffset
			if code == 0 {
				found, code = c.findOffset(ctx, view, in.Timestamp, request.IsolationLevel != 0)
			}
			result.Partition, result.ErrorCode = in.Partition, code
			if code == 0 && found != noOffset {
				result.Offset, result.Timestamp, result.LeaderEpoch = found.offset, found.timestamp, recordEpoch
			}
			out.Partitions = append(out.Partitions, result)
		}
		response.Topics = append(response.Topics, out)
	}
	return response, nil
}

// timedOffset is an offset with the timestamp of its record. Either can be -1.
type timedOffset struct{ offset, timestamp int64 }

var noOffset = timedOffset{-1, -1}

// findOffset answers for one partition. As in Kafka, a search by time can find an aborted record,
// which the consumer then skips.
func (c *call) findOffset(
	ctx context.Context, view *fsm.PartitionView, timestamp int64, isCommitted bool,
) (timedOffset, int16) {
	search := timeSearch{ctx: ctx, call: c, view: view, end: endFor(view, isCommitted)}
	var found timedOffset
	var err error
	switch {
	case timestamp >= 0:
		found, err = search.firstAt(timestamp)
	case timestamp == latestOffset:
		return timedOffset{int64(search.end), -1}, 0
	case timestamp == earliestOffset, timestamp == earliestLocalOffset && c.version >= 8:
		return timedOffset{int64(view.First()), -1}, 0
	case timestamp == greatestTimestamp && c.version >= 7:
		found, err = search.greatest()
	case timestamp == latestTieredOffset && c.version >= 9:
		return noOffset, 0
	default:
		return noOffset, kerr.UnsupportedVersion.Code
	}
	switch {
	case err == nil:
		return found, 0
	case ctx.Err() != nil:
		return noOffset, kerr.RequestTimedOut.Code
	}
	return noOffset, c.readFailure(view.Serial, err)
}

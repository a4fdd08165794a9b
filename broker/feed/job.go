package feed

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/stream"
)

// These headers say where a job comes from. A job lacks only the key, if its record has none.
const (
	HeaderFeed      = "x-feed"
	HeaderKey       = kafkabatch.HeaderKey
	HeaderTopic     = "x-kafka-topic"
	HeaderPartition = "x-kafka-partition"
	HeaderOffset    = "x-kafka-offset"
)

// These headers let feeds end a loop (see loop.go). The first job of a record has no origin.
const (
	HeaderPasses = "x-feed-passes"
	HeaderOrigin = "x-feed-origin"
)

const deliveryModePersistent = 2

// makeJob returns the job for a record, which shares no memory with it. The text of its error has
// nothing of the record's content.
func makeJob(
	f *fsm.FeedView, partition *fsm.FeedPartitionView, record *stream.Record, loops *loopGuard, plainHeaders bool,
) (command.FeedJob, error) {
	job := command.FeedJob{Offset: record.Offset, RoutingKey: []byte(f.RoutingKey)}
	p, err := content.DecodeProperties(record.Properties)
	if err != nil {
		return job, errors.New("the record's headers exceed the limits for a message")
	}
	earlier, err := loops.admit(f, partition.Stream, record, historyOf(p.Headers))
	if err != nil {
		return job, err
	}
	p.Headers = fsm.FilterHeaders(content.PathFeed, p.Headers, plainHeaders)
	key := bytes.Clone(stream.PartitionKey(record.RoutingKey, record.Properties))
	_, hasHeader := p.Headers.Get(HeaderKey)
	if !hasHeader && len(key) > 0 {
		p.Headers = append(p.Headers, content.Field{Name: HeaderKey, Value: string(key)})
	}
	if f.RouteByKey {
		job.RoutingKey = key
	}
	if len(job.RoutingKey) > command.ShortStringBytesMax {
		return job, fmt.Errorf("the record's key is too long for a routing key, which has at most %d bytes",
			command.ShortStringBytesMax)
	}
	p.Headers = append(p.Headers,
		content.Field{Name: HeaderFeed, Value: f.Name},
		content.Field{Name: HeaderTopic, Value: f.Topic},
		content.Field{Name: HeaderPartition, Value: int32(partition.Partition)},
		content.Field{Name: HeaderOffset, Value: int64(record.Offset)})
	p.Headers = earlier.appendNext(p.Headers)
	if p.MessageID == "" {
		p.MessageID = MessageID(f.Topic, partition.Partition, record.Offset)
	}
	p.DeliveryMode, p.UserID = deliveryModePersistent, ""
	p.Has |= content.HasHeaders | content.HasMessageID | content.HasDeliveryMode
	p.Has &^= content.HasUserID
	if p.Validate() != nil {
		return job, errors.New("the record has too many headers to take those of a job")
	}
	job.Properties, job.Body = p.Append(nil), piecewise.Clone(record.Body)
	return job, nil
}

// MessageID returns the ID of the job for a record that has no message ID, as in "orders-0@42". It
// shortens the name of the topic if the ID would be too long.
func MessageID(topic string, partition int, offset uint64) string {
	place := fmt.Sprintf("-%d@%d", partition, offset)
	if room := command.ShortStringBytesMax - len(place); len(topic) > room {
		topic = strings.ToValidUTF8(topic[:room], "")
	}
	return topic + place
}

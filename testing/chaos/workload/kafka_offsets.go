package workload

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// topicOffsets holds one offset for each partition of a topic.
type topicOffsets = [kafkaPartitions]int64

// offsetQuery is a question for ListOffsets.
type offsetQuery int

const (
	firstOffset offsetQuery = iota
	lastStableOffset
	highWatermark
)

// readCommitted is the isolation level of that name in Kafka's protocol.
const readCommitted = 1

func listOffsets(ctx context.Context, client *kgo.Client, name string, query offsetQuery) (topicOffsets, error) {
	const latest, earliest = -1, -2
	request, timestamp := kmsg.NewPtrListOffsetsRequest(), int64(latest)
	switch query {
	case firstOffset:
		timestamp = earliest
	case lastStableOffset:
		request.IsolationLevel = readCommitted
	}
	topic := kmsg.ListOffsetsRequestTopic{Topic: name}
	for partition := range int32(kafkaPartitions) {
		asked := kmsg.NewListOffsetsRequestTopicPartition()
		asked.Partition, asked.Timestamp = partition, timestamp
		topic.Partitions = append(topic.Partitions, asked)
	}
	request.Topics = append(request.Topics, topic)
	var offsets topicOffsets
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return offsets, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition] = p.Offset
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return offsets, err
}

// committedOffsets returns the offsets of a group that reads one topic, or 0 for those it lacks.
func committedOffsets(ctx context.Context, client *kgo.Client, group string) (topicOffsets, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	var offsets topicOffsets
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return offsets, err
	}
	err = kerr.ErrorForCode(response.ErrorCode)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition] = max(p.Offset, 0)
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return offsets, err
}

// feedOffsets returns the offsets that the workload's feed reads next.
func (w *topicWorkload) feedOffsets(ctx context.Context, _ *kgo.Client) (offsets topicOffsets, err error) {
	api, err := newManagementClient(Active(w.Nodes)[0])
	if err != nil {
		return offsets, err
	}
	var feed struct {
		Partitions []struct{ Partition, Offset int64 }
	}
	err = api.send(ctx, http.MethodGet, w.feedPath(api), "", &feed)
	for _, p := range feed.Partitions {
		offsets[p.Partition] = p.Offset
	}
	return offsets, err
}

// awaitEnd waits until the offsets that position returns have reached the end of a topic, but at
// most for groupTimeout. It then records how far they are behind, as the lag of consumer.
func (w *topicWorkload) awaitEnd(
	ctx context.Context, topic, consumer string, position func(context.Context, *kgo.Client) (topicOffsets, error),
) error {
	client, err := w.newClient()
	if err != nil {
		return err
	}
	defer client.Close()
	waiting, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	var lags topicOffsets
	errBehind := errors.New("it has not reached the end")
	err = harness.Poll(waiting, func() error {
		ends, endsErr := listOffsets(ctx, client, topic, highWatermark)
		offsets, err := position(ctx, client)
		if err := errors.Join(endsErr, err); err != nil {
			return err
		}
		for partition := range lags {
			lags[partition] = max(ends[partition]-offsets[partition], 0)
		}
		if lags != (topicOffsets{}) {
			return errBehind
		}
		return nil
	})
	isStuck := errors.Is(err, errBehind) && ctx.Err() == nil
	if err != nil && !isStuck {
		return fmt.Errorf("waiting for the %s of %s: %w", consumer, topic, err)
	}
	observer := w.Recorder.Process(w.Name, "")
	for partition, lag := range lags {
		observer.Saw("lag", history.Value{Queue: topicPartition(topic, int32(partition)), Consumer: consumer, Count: lag})
	}
	return nil
}

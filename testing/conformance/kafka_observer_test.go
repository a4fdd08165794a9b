//go:build conformance

package conformance

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// kafkaObserver reads what the cluster has stored, independently of the client under test.
type kafkaObserver struct {
	client *kgo.Client
	nodes  []string
}

// ends returns the next offset of each partition.
func (o kafkaObserver) ends(ctx context.Context, topic string) (ends [kafkaPartitions]int64, err error) {
	wanted := kmsg.ListOffsetsRequestTopic{Topic: topic}
	for p := range int32(kafkaPartitions) {
		partition := kmsg.NewListOffsetsRequestTopicPartition()
		partition.Partition, partition.Timestamp = p, -1
		wanted.Partitions = append(wanted.Partitions, partition)
	}
	request := kmsg.NewPtrListOffsetsRequest()
	request.Topics = append(request.Topics, wanted)
	response, err := request.RequestWith(ctx, o.client)
	if err != nil {
		return ends, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			ends[p.Partition] = p.Offset
			err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return ends, err
}

// records returns all records of a topic, in the order of each partition.
func (o kafkaObserver) records(ctx context.Context, topic string) ([]*kgo.Record, error) {
	ends, err := o.ends(ctx, topic)
	if err != nil {
		return nil, err
	}
	total := 0
	for _, end := range ends {
		total += int(end)
	}
	reader, err := kgo.NewClient(kgo.SeedBrokers(o.nodes...), kgo.ConsumeTopics(topic))
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	var all []*kgo.Record
	for len(all) < total {
		fetches := reader.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		all = append(all, fetches.Records()...)
	}
	return all, nil
}

// committed returns a group's offsets on its only topic. A partition without one has 0.
func (o kafkaObserver) committed(ctx context.Context, group string) (offsets [kafkaPartitions]int64, err error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	response, err := request.RequestWith(ctx, o.client)
	if err != nil {
		return offsets, err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			offsets[p.Partition] = max(p.Offset, 0)
		}
	}
	return offsets, kerr.ErrorForCode(response.ErrorCode)
}

func (o kafkaObserver) describe(ctx context.Context, group string) (kmsg.DescribeGroupsResponseGroup, error) {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{group}
	response, err := request.RequestWith(ctx, o.client)
	if err != nil {
		return kmsg.DescribeGroupsResponseGroup{}, err
	}
	return response.Groups[0], kerr.ErrorForCode(response.Groups[0].ErrorCode)
}

// generation returns the generation of a stable group with the given number of members. No response
// reports it to an outsider, so it looks for the one in which a member's heartbeat is accepted.
func (o kafkaObserver) generation(ctx context.Context, group string, members int) (int32, error) {
	described, err := o.describe(ctx, group)
	if err != nil {
		return 0, err
	}
	if described.State != "Stable" || len(described.Members) != members {
		return 0, fmt.Errorf("the group is %s with %d members, want Stable with %d",
			described.State, len(described.Members), members)
	}
	request := kmsg.NewPtrHeartbeatRequest()
	request.Group, request.MemberID = group, described.Members[0].MemberID
	for generation := range int32(100) {
		request.Generation = generation
		response, err := request.RequestWith(ctx, o.client)
		if err != nil {
			return 0, err
		}
		if response.ErrorCode != kerr.IllegalGeneration.Code {
			return generation, kerr.ErrorForCode(response.ErrorCode)
		}
	}
	return 0, errors.New("the group has had more than 100 generations")
}

package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// topicScanner reads the committed records of whole partitions from one node. It sends the fetches
// itself, because a consumer does not tell how far it has read if the last offsets hold no records.
type topicScanner struct {
	*kgo.Client
	topic        string
	fetchBytes   int32
	process      *history.Process
	decompressor kgo.Decompressor
}

func (w *topicWorkload) newScanner(n Node, fetchBytes int32) (*topicScanner, error) {
	const lastFetchByName = 12 // Later versions need the topic's ID.
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), lastFetchByName)
	client, err := w.newClient(onlyNode(n), kgo.MaxVersions(versions))
	return &topicScanner{
		Client: client, topic: w.Name, fetchBytes: fetchBytes,
		process: w.Recorder.Process(w.Name, n.Name), decompressor: kgo.DefaultDecompressor(),
	}, err
}

// scan reads a partition up to the highest last stable offset that the node reports meanwhile. An
// earlier end would not do, because compaction may replace a record with one beyond that end.
func (s *topicScanner) scan(ctx context.Context, partition int32) error {
	name := topicPartition(s.topic, partition)
	s.process.Saw("assign", history.Value{Queue: name})
	// The node catches up with the log before it answers ListOffsets.
	starts, err := listOffsets(ctx, s.Client, s.topic, firstOffset)
	if err != nil {
		return err
	}
	next, end := starts[partition], int64(0)
	for {
		fetched, err := s.fetch(ctx, partition, next)
		if err != nil {
			return err
		}
		end = max(end, fetched.LastStableOffset)
		next, err = s.record(fetched, next)
		if err != nil {
			return err
		}
		if next >= end {
			s.process.Saw("end", history.Value{Queue: name, Offset: uint64(next)})
			return nil
		}
	}
}

func (s *topicScanner) fetch(ctx context.Context, partition int32, offset int64) (*kmsg.FetchResponseTopicPartition, error) {
	asked := kmsg.NewFetchRequestTopicPartition()
	asked.Partition, asked.FetchOffset, asked.PartitionMaxBytes = partition, offset, s.fetchBytes
	request := kmsg.NewPtrFetchRequest()
	request.IsolationLevel = readCommitted
	request.Topics = []kmsg.FetchRequestTopic{{Topic: s.topic, Partitions: []kmsg.FetchRequestTopicPartition{asked}}}
	response, err := request.RequestWith(ctx, s.SeedBrokers()[0])
	if err != nil {
		return nil, err
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return nil, errors.Join(errors.New("the response lacks the partition"), kerr.ErrorForCode(response.ErrorCode))
	}
	return &response.Topics[0].Partitions[0], nil
}

// record records the committed records of a fetch at offset, and returns the next offset to fetch.
func (s *topicScanner) record(fetched *kmsg.FetchResponseTopicPartition, offset int64) (next int64, err error) {
	options := kgo.ProcessFetchPartitionOpts{
		Topic: s.topic, Partition: fetched.Partition, Offset: offset, IsolationLevel: kgo.ReadCommitted(),
	}
	parsed, next := kgo.ProcessFetchPartition(options, fetched, s.decompressor, nil)
	for _, r := range parsed.Records {
		s.process.Saw("read", describeRecord(r))
	}
	return next, parsed.Err
}

// drainTopic ends a workload whose producers have stopped. It waits until no transaction is open,
// reads the topic on every node, and waits for the jobs of the feed.
func (w *topicWorkload) drainTopic(ctx context.Context) error {
	stable := func(ctx context.Context, client *kgo.Client) (topicOffsets, error) {
		return listOffsets(ctx, client, w.Name, lastStableOffset)
	}
	if err := w.awaitEnd(ctx, w.Name, history.LagOfStableOffset, stable); err != nil {
		return err
	}
	for _, n := range Active(w.Nodes) {
		if err := w.scanFinally(ctx, n); err != nil {
			return fmt.Errorf("reading the topic on %s: %w", n.Name, err)
		}
	}
	if err := w.awaitEnd(ctx, w.Name, history.LagOfFeed, w.feedOffsets); err != nil {
		return err
	}
	return w.messageWorkload.Drain(ctx)
}

// scanFinally reads all partitions from a node. It retries until ctx ends.
func (w *topicWorkload) scanFinally(ctx context.Context, n Node) error {
	const fetchBytes = 1 << 20
	scanner, err := w.newScanner(n, fetchBytes)
	if err != nil {
		return err
	}
	defer scanner.Close()
	for partition := range int32(kafkaPartitions) {
		err := harness.Poll(ctx, func() error { return scanner.scan(ctx, partition) })
		if err != nil {
			return err
		}
	}
	return nil
}

package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	tableTopic    = "table"
	tableKeyBytes = 10
)

// table is a topic of one partition whose records update a set of keys. A value begins with the
// number of its update, which is also the record's offset.
type table struct {
	*kgo.Client
	valueBytes int
	latest     []int64 // the number of the last update of each key
	updates    int64
}

// openTable creates the topic. It keeps all records until compact is called.
func openTable(ctx context.Context, c *harness.Cluster, o options) (*table, error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.KafkaAddrs()...), kgo.DefaultProduceTopic(tableTopic),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: tableTopic, NumPartitions: 1, ReplicationFactor: -1}}
	response, err := request.RequestWith(ctx, client)
	if err == nil {
		err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	}
	if err != nil {
		client.Close()
		return nil, fmt.Errorf("creating the topic: %w", err)
	}
	return &table{Client: client, valueBytes: o.bodyBytes, latest: make([]int64, o.keys)}, nil
}

// fill writes each key once, and then updates random keys.
func (t *table) fill(ctx context.Context, updates int) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	done := func(_ *kgo.Record, err error) {
		if err != nil {
			fail(err)
		}
	}
	for update := 0; update < updates && ctx.Err() == nil; update++ {
		key := update
		if key >= len(t.latest) {
			key = rand.IntN(len(t.latest))
		}
		value := make([]byte, t.valueBytes)
		binary.BigEndian.PutUint64(value, uint64(update))
		t.latest[key] = int64(update)
		t.Produce(ctx, &kgo.Record{Key: fmt.Appendf(nil, "%0*d", tableKeyBytes, key), Value: value}, done)
	}
	t.updates = int64(updates)
	_ = t.Flush(ctx) // It fails only if ctx has ended.
	return context.Cause(ctx)
}

// liveBytes returns the size of the keys and their latest values.
func (t *table) liveBytes() int64 { return int64(len(t.latest)) * int64(tableKeyBytes+t.valueBytes) }

// sizeBytes returns the size of the topic on one node.
func (t *table) sizeBytes(ctx context.Context) (int64, error) {
	response, err := kmsg.NewPtrDescribeLogDirsRequest().RequestWith(ctx, t.SeedBrokers()[0])
	if err != nil {
		return 0, err
	}
	for _, dir := range response.Dirs {
		for _, topic := range dir.Topics {
			if topic.Topic == tableTopic {
				return topic.Partitions[0].Size, nil
			}
		}
	}
	return 0, fmt.Errorf("the node does not report the size of the topic %s", tableTopic)
}

// compact turns compaction on, and waits until the topic has shrunk to about its live records.
func (t *table) compact(ctx context.Context) error {
	if err := t.enableCompaction(ctx); err != nil {
		return fmt.Errorf("turning compaction on: %w", err)
	}
	var last int64
	for changed := time.Now(); time.Since(changed) < compactionStallMax; {
		size, err := t.sizeBytes(ctx)
		if err != nil || size <= compactedFactor*t.liveBytes() {
			return err
		}
		if size != last {
			last, changed = size, time.Now()
		}
		if err := bench.Pass(ctx, 200*time.Millisecond); err != nil {
			return err
		}
	}
	return fmt.Errorf("the topic has stayed at %d bytes for %v", last, compactionStallMax)
}

// enableCompaction also sets a short lag, without which the newest segment would stay as it is.
func (t *table) enableCompaction(ctx context.Context) error {
	request := kmsg.NewPtrAlterConfigsRequest()
	request.Resources = []kmsg.AlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: tableTopic,
		Configs: []kmsg.AlterConfigsRequestResourceConfig{
			{Name: "cleanup.policy", Value: new("compact")}, {Name: "max.compaction.lag.ms", Value: new("1000")},
		},
	}}
	response, err := request.RequestWith(ctx, t.Client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// verify reads the topic, and checks that each key has its latest value at its original offset.
func (t *table) verify(ctx context.Context) (records int, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	t.AddConsumeTopics(tableTopic)
	current := 0 // the keys whose latest value was read
	for next := int64(0); next < t.updates; {
		fetches := t.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return 0, fmt.Errorf("reading the topic at offset %d: %w", next, err)
		}
		for _, r := range fetches.Records() {
			key, err := strconv.Atoi(string(r.Key))
			isWhole := err == nil && key >= 0 && key < len(t.latest) && len(r.Value) == t.valueBytes
			if !isWhole || int64(binary.BigEndian.Uint64(r.Value)) != r.Offset {
				return 0, fmt.Errorf("the record at offset %d is not the one that was produced", r.Offset)
			}
			if t.latest[key] == r.Offset {
				current++
			}
			records++
			next = r.Offset + 1
		}
	}
	if current != len(t.latest) {
		return 0, fmt.Errorf("only %d of %d keys have their latest value", current, len(t.latest))
	}
	return records, nil
}

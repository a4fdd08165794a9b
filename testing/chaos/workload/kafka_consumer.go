package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	// memberLifetime is the average time after which a member leaves the group.
	memberLifetime = time.Second
	// memberLifetimeMax applies at low rates, and gives a short run many rebalances all the same.
	memberLifetimeMax = 3 * time.Second
	pollRecordsMax    = 500
	// memberTimeout is the shortest session timeout that the broker accepts.
	memberTimeout = 6 * time.Second
	// memberHeartbeat is short, because a member learns of a rebalance from a heartbeat.
	memberHeartbeat = 200 * time.Millisecond
	// groupTimeout is how long the group may take to reach the end of the topic after the drain.
	groupTimeout = time.Minute
)

// runMember joins the group, reads and commits some records, and leaves. The balancer is eager, so
// each rebalance makes all members resume from the committed offsets.
func (w *kafkaWorkload) runMember(ctx context.Context) error {
	p := w.Recorder.Process(w.Name, "")
	assigned := func(_ context.Context, _ *kgo.Client, partitions map[string][]int32) {
		for _, partition := range partitions[w.Name] {
			p.Saw("assign", history.Value{Queue: w.partitionName(partition), Consumer: w.Name})
		}
	}
	client, err := w.newClient(
		kgo.ConsumerGroup(w.Name), kgo.ConsumeTopics(w.Name), kgo.Balancers(kgo.RoundRobinBalancer()),
		kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(), kgo.OnPartitionsAssigned(assigned),
		kgo.SessionTimeout(memberTimeout), kgo.RebalanceTimeout(memberTimeout), kgo.HeartbeatInterval(memberHeartbeat),
	)
	if err != nil {
		return err
	}
	defer client.CloseAllowingRebalance()
	// The time counts from the first records, so that a slow group still makes progress.
	var leaveAt time.Time
	for ctx.Err() == nil && (leaveAt.IsZero() || time.Now().Before(leaveAt)) {
		records := client.PollRecords(ctx, pollRecordsMax).Records() // franz-go retries after errors.
		w.process(ctx, client, p, records)
		client.AllowRebalance()
		if leaveAt.IsZero() && len(records) > 0 {
			lifetime := min(w.stretch(memberLifetime), memberLifetimeMax)
			leaveAt = time.Now().Add(lifetime/4 + rand.N(lifetime*3/2))
		}
	}
	return nil
}

// process records what a member has polled, and then commits it.
func (w *kafkaWorkload) process(ctx context.Context, client *kgo.Client, p *history.Process, records []*kgo.Record) {
	if len(records) == 0 {
		return
	}
	next := map[int32]int64{}
	for _, r := range records {
		w.recordRead(p, r)
		next[r.Partition] = r.Offset + 1
	}
	w.mu.Lock()
	for partition, offset := range next {
		w.groupNext[partition] = max(w.groupNext[partition], offset)
	}
	w.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	err := client.CommitRecords(ctx, records...)
	if err != nil {
		return // The checker allows for a commit of anything that has been read.
	}
	for partition, offset := range next {
		p.Saw("commit", history.Value{Queue: w.partitionName(partition), Offset: uint64(offset)})
	}
}

func (w *kafkaWorkload) recordRead(p *history.Process, r *kgo.Record) {
	partition := w.partitionName(r.Partition)
	p.Saw("read", history.Value{ID: identifyRecord(r.Value), Queue: partition, Offset: uint64(r.Offset)})
}

// readAll reads the whole topic from one node, and returns the end of each partition.
func (w *kafkaWorkload) readAll(ctx context.Context, n Node) (ends [kafkaPartitions]int64, err error) {
	client, err := w.newClient(onlyNode(n), kgo.ConsumeTopics(w.Name))
	if err != nil {
		return ends, err
	}
	defer client.Close()
	ends, err = listOffsets(ctx, client, w.Name, highWatermark)
	if err != nil {
		return ends, err
	}
	p := w.Recorder.Process(w.Name, n.Name)
	for partition := range int32(kafkaPartitions) {
		p.Saw("assign", history.Value{Queue: w.partitionName(partition)})
	}
	var next [kafkaPartitions]int64
	for partition := range int32(kafkaPartitions) {
		for next[partition] < ends[partition] {
			if ctx.Err() != nil {
				return ends, ctx.Err()
			}
			for _, r := range client.PollFetches(ctx).Records() {
				w.recordRead(p, r)
				next[r.Partition] = r.Offset + 1
			}
		}
		p.Saw("end", history.Value{Queue: w.partitionName(partition)})
	}
	return ends, nil
}

// awaitGroup waits until the group has read up to ends, and records how far it is behind.
func (w *kafkaWorkload) awaitGroup(ctx context.Context, ends [kafkaPartitions]int64) error {
	lag := func(partition int32) int64 {
		w.mu.Lock()
		defer w.mu.Unlock()
		return max(ends[partition]-w.groupNext[partition], 0)
	}
	waiting, cancel := context.WithTimeout(ctx, groupTimeout)
	defer cancel()
	observer := w.Recorder.Process(w.Name, "")
	for partition := range int32(kafkaPartitions) {
		err := harness.Poll(waiting, func() error {
			if lag(partition) > 0 {
				return errors.New("the consumer group has not reached the end of the topic")
			}
			return nil
		})
		if err != nil && ctx.Err() != nil {
			return err
		}
		observer.Saw("lag", history.Value{Queue: w.partitionName(partition), Count: lag(partition)})
	}
	return nil
}

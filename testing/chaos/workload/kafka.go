package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// kafkaWorkload produces records to a topic, which a consumer group and a feed read. The topic, the
// group and the feed have the workload's name.
type kafkaWorkload struct {
	*topicWorkload

	mu        sync.Mutex             // guards groupNext
	groupNext [kafkaPartitions]int64 // the offset after the highest one that the group has read
}

func newKafka(env Env) Workload {
	return &kafkaWorkload{topicWorkload: newTopicWorkload(env, history.KindKafka)}
}

// Publish implements Workload.
func (w *kafkaWorkload) Publish(ctx context.Context) {
	w.runProducers(ctx, func(v *history.Value, random *rand.Rand) *kgo.Record {
		w.undelivered.add(v.ID)
		record := newRecord(v, w.Name, random.Int32N(kafkaPartitions))
		record.Key = fmt.Append(nil, v.Producer)
		return record
	})
}

// Consume implements Workload.
func (w *kafkaWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for range min(len(w.Nodes), kafkaPartitions) {
		all.Go(func() {
			for ctx.Err() == nil && w.runMember(ctx) == nil {
			}
		})
	}
	w.messageWorkload.Consume(ctx)
	all.Wait()
}

// Drain implements Workload. Once the feed's queue is empty, it reads the topic in full on every
// node, and waits for the group.
func (w *kafkaWorkload) Drain(ctx context.Context) error {
	if err := w.messageWorkload.Drain(ctx); err != nil {
		return err
	}
	var ends [kafkaPartitions]int64
	for _, n := range Active(w.Nodes) {
		err := harness.Poll(ctx, func() (err error) {
			ends, err = w.readAll(ctx, n)
			return err
		})
		if err != nil {
			return fmt.Errorf("reading the topic on %s: %w", n.Name, err)
		}
	}
	return w.awaitGroup(ctx, ends)
}

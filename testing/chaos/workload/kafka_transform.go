package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

const (
	transformers = 3
	// transformPause is the pause between two transactions of a transformer, at FullRate.
	transformPause = 50 * time.Millisecond
	// transformInputsMax keeps a transaction well within its timeout.
	transformInputsMax = 200
)

// transformWorkload is a consume-transform-produce application. The members of a group read an
// input topic, and write two records for each input to different partitions of the workload's
// topic. They commit their offsets in the same transaction.
type transformWorkload struct {
	*topicWorkload
	input string // name of the input topic

	calm    chan struct{} // closed when Publish has returned
	stop    chan struct{} // closed when the transformers must stop
	stopped chan struct{} // closed when they have
}

func newTransform(env Env) Workload {
	w := &transformWorkload{
		topicWorkload: newTopicWorkload(env, history.KindTransform), input: env.Name + ".input",
		calm: make(chan struct{}), stop: make(chan struct{}), stopped: make(chan struct{}),
	}
	// Many transactions span a segment's end, so that their aborted ranges are in a later segment.
	w.settings = map[string]string{"segment.bytes": "32768"}
	return w
}

// Prepare implements Workload.
func (w *transformWorkload) Prepare(ctx context.Context) error {
	if err := w.topicWorkload.Prepare(ctx); err != nil {
		return err
	}
	err := harness.Poll(ctx, func() error { return w.createTopic(ctx, w.input) })
	if err != nil {
		return fmt.Errorf("creating the input topic: %w", err)
	}
	return nil
}

// Publish implements Workload.
func (w *transformWorkload) Publish(ctx context.Context) {
	defer close(w.calm)
	w.runProducers(ctx, func(v *history.Value, random *rand.Rand) *kgo.Record {
		return newRecord(v, w.input, random.Int32N(kafkaPartitions))
	})
}

// Consume implements Workload.
func (w *transformWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	all.Go(func() { w.runTransformers(ctx) })
	for _, n := range Active(w.Nodes) {
		all.Go(func() { w.follow(ctx, n) })
	}
	w.messageWorkload.Consume(ctx)
	all.Wait()
}

// runTransformers runs the group until ctx ends or Drain stops it.
func (w *transformWorkload) runTransformers(ctx context.Context) {
	defer close(w.stopped)
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	for i := range transformers {
		all.Go(func() {
			t := w.newTransactor(i, w.calm)
			for rest(ctx, retryEvery) {
				w.runTransformer(ctx, t)
			}
		})
	}
	select {
	case <-ctx.Done():
	case <-w.stop:
	}
	cancel()
	all.Wait()
}

// runTransformer is a member of the group until its first error. Its successor resumes from the
// committed offsets, which is the only way to recover from a commit with an unknown outcome.
func (w *transformWorkload) runTransformer(ctx context.Context, t *transactor) {
	options, err := w.clientOptions(append(t.nextOptions(),
		kgo.ConsumerGroup(w.Name), kgo.ConsumeTopics(w.input), kgo.Balancers(kgo.RoundRobinBalancer()),
		kgo.SessionTimeout(memberTimeout), kgo.RebalanceTimeout(memberTimeout), kgo.HeartbeatInterval(memberHeartbeat),
	)...)
	if err != nil {
		return // The checker reports a history without commits.
	}
	session, err := kgo.NewGroupTransactSession(options...)
	if err != nil {
		return
	}
	defer session.Close()
	t.client, t.end = session.Client(), session.End
	for err == nil && rest(ctx, w.stretch(transformPause)) {
		inputs := session.PollRecords(ctx, transformInputsMax).Records() // franz-go retries after errors.
		if len(inputs) > 0 {
			err = t.transact(ctx, w.outputsOf(inputs, t.random))
		}
	}
}

// outputsOf returns two records for each input. All the first ones precede the second ones. Each
// attempt uses new IDs, so a reader can tell an aborted record from its committed replacement.
func (w *transformWorkload) outputsOf(inputs []*kgo.Record, random *rand.Rand) (writes []transactionalWrite) {
	shift := random.Int32N(kafkaPartitions)
	for half := range int32(2) {
		for _, input := range inputs {
			v := history.Value{ID: w.ids.Add(1), Source: identifyRecord(input.Value)}
			record := newRecord(&v, w.Name, (input.Partition+shift+half)%kafkaPartitions)
			writes = append(writes, transactionalWrite{record, v})
		}
	}
	return writes
}

// follow reads the committed output from one node as it appears, until ctx ends.
func (w *transformWorkload) follow(ctx context.Context, n Node) {
	client, err := w.newClient(onlyNode(n), kgo.ConsumeTopics(w.Name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return
	}
	defer client.Close()
	p := w.Recorder.Process(w.Name, n.Name)
	for partition := range int32(kafkaPartitions) {
		p.Saw("assign", history.Value{Queue: w.partitionName(partition)})
	}
	for ctx.Err() == nil {
		for _, r := range client.PollFetches(ctx).Records() {
			p.Saw("read", describeRecord(r))
		}
	}
}

// Drain implements Workload. It stops the group before the final reads, because an input with an
// unknown outcome may still arrive and cause another transaction.
func (w *transformWorkload) Drain(ctx context.Context) error {
	committed := func(ctx context.Context, client *kgo.Client) (topicOffsets, error) {
		return committedOffsets(ctx, client, w.Name)
	}
	if err := w.awaitEnd(ctx, w.input, history.LagOfGroup, committed); err != nil {
		return err
	}
	close(w.stop)
	select {
	case <-w.stopped:
	case <-ctx.Done():
		return fmt.Errorf("the group did not stop: %w", context.Cause(ctx))
	}
	return w.drainTopic(ctx)
}

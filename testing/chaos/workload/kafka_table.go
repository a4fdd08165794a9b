package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const (
	// A write chooses among tableKeysActive of the tableKeys keys. That window moves by one key
	// every tableWritesPerKey writes. Most keys are therefore at rest for many passes, and no new
	// write hides the loss of their value.
	tableKeys         = 256
	tableKeysActive   = 16
	tableWritesPerKey = 10
	tombstoneEvery    = 4

	// tombstoneRetention is the topic's delete.retention.ms.
	tombstoneRetention = 3 * time.Second

	tableTransactors = 2
	// These are the pauses between two transactions and between two scans of a partition, at
	// FullRate.
	tableTransactionPause = 150 * time.Millisecond
	tableScanPause        = 250 * time.Millisecond
	// tableFetchBytes is small, so that compaction often replaces segments in the middle of a scan.
	tableFetchBytes = 8 << 10
)

// tableWorkload updates and deletes the keys of a compacted topic, with and without transactions.
// On each node, a reader loads the whole table again and again.
type tableWorkload struct{ *topicWorkload }

func newTable(env Env) Workload {
	w := &tableWorkload{newTopicWorkload(env, history.KindTable)}
	w.settings = map[string]string{
		"cleanup.policy": "compact", "segment.bytes": "32768", "segment.ms": "1000",
		"min.cleanable.dirty.ratio": "0.01", "max.compaction.lag.ms": "1000",
		"delete.retention.ms": fmt.Sprint(tombstoneRetention.Milliseconds()),
	}
	return w
}

// Describe implements Workload.
func (w *tableWorkload) Describe() history.Workload {
	d := w.topicWorkload.Describe()
	d.TombstoneMillis = tombstoneRetention.Milliseconds()
	return d
}

// Publish implements Workload.
func (w *tableWorkload) Publish(ctx context.Context) {
	var all sync.WaitGroup
	for i := range tableTransactors {
		all.Go(func() {
			t := w.newTransactor(i, ctx.Done())
			for rest(ctx, retryEvery) {
				w.runTransactions(ctx, t)
			}
		})
	}
	w.runProducers(ctx, w.composeUpdate)
	all.Wait()
}

// composeUpdate is a recordComposer.
func (w *tableWorkload) composeUpdate(v *history.Value, random *rand.Rand) *kgo.Record {
	key := (v.ID/tableWritesPerKey + random.Uint64N(tableKeysActive)) % tableKeys
	v.Key, v.Tombstone = fmt.Sprint("k", key), random.IntN(tombstoneEvery) == 0
	return newRecord(v, w.Name, int32(key%kafkaPartitions))
}

// runTransactions runs transactions of two to five writes on a new client, until its first error.
func (w *tableWorkload) runTransactions(ctx context.Context, t *transactor) {
	client, err := w.newClient(t.nextOptions()...)
	if err != nil {
		return // The checker reports a history without commits.
	}
	defer client.Close()
	t.client = client
	t.end = func(ctx context.Context, try kgo.TransactionEndTry) (bool, error) {
		return bool(try), client.EndTransaction(ctx, try)
	}
	for err == nil && rest(ctx, w.stretch(tableTransactionPause)) {
		writes := make([]transactionalWrite, 2+t.random.IntN(4))
		for i := range writes {
			writes[i].value.ID = w.ids.Add(1)
			writes[i].record = w.composeUpdate(&writes[i].value, t.random)
		}
		err = t.transact(ctx, writes)
	}
}

// Consume implements Workload.
func (w *tableWorkload) Consume(ctx context.Context) {
	var all sync.WaitGroup
	for _, n := range Active(w.Nodes) {
		all.Go(func() { w.scanRepeatedly(ctx, n) })
	}
	w.messageWorkload.Consume(ctx)
	all.Wait()
}

func (w *tableWorkload) scanRepeatedly(ctx context.Context, n Node) {
	scanner, err := w.newScanner(n, tableFetchBytes)
	if err != nil {
		return
	}
	defer scanner.Close()
	for i := int32(0); rest(ctx, w.stretch(tableScanPause)); i++ {
		scanning, cancel := context.WithTimeout(ctx, requestTimeout)
		_ = scanner.scan(scanning, i%kafkaPartitions) // A scan that fails has no end in the history.
		cancel()
	}
}

// Drain implements Workload.
func (w *tableWorkload) Drain(ctx context.Context) error { return w.drainTopic(ctx) }

//go:build ha

package system

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/triagemq/triagemq/testing/harness"
)

// openTransaction is a Kafka transaction with one record. Its ID is the name of its topic.
type openTransaction struct {
	kafkaTopic
	producerID int64
	epoch      int16
}

// storeTransactions writes a committed, an aborted and an open transaction to a new topic, and then
// a plain record. The markers of the first two transactions take the offsets 1 and 3.
func storeTransactions(t *testing.T, n *harness.Node, name string) *openTransaction {
	topic, ctx := createKafkaTopic(t, n, name), within(t, time.Minute)
	producer := topic.client(n, kgo.TransactionalID(name), kgo.TransactionTimeout(15*time.Minute))
	defer producer.Close()
	begin := func(record string) {
		check(t, producer.BeginTransaction())
		topic.produceWith(producer, record)
	}
	begin("k=committed")
	check(t, producer.EndTransaction(ctx, kgo.TryCommit))
	begin("k=aborted")
	check(t, producer.EndTransaction(ctx, kgo.TryAbort))
	begin("k=open")
	topic.produce(n, "k=plain")
	id, epoch, err := producer.ProducerID(ctx)
	check(t, err)
	return &openTransaction{kafkaTopic: topic, producerID: id, epoch: epoch}
}

// commit checks that the transaction still holds back readers, and that its producer can commit it.
func (tx *openTransaction) commit(n *harness.Node) {
	tx.t.Helper()
	if got := tx.lastStableOffset(n); got != 4 {
		tx.t.Errorf("the last stable offset of %s = %d, want 4", tx.name, got)
	}
	check(tx.t, tx.requestCommit(n))
	check(tx.t, tx.compare(n, "0 k=committed", "4 k=open", "5 k=plain"))
}

// wantAborted checks that a restore has aborted the transaction and fenced its producer.
func (tx *openTransaction) wantAborted(n *harness.Node) {
	tx.t.Helper()
	if err := tx.requestCommit(n); !errors.Is(err, kerr.ProducerFenced) {
		tx.t.Errorf("committing %s after a restore returned %v, want PRODUCER_FENCED", tx.name, err)
	}
	check(tx.t, tx.compare(n, "0 k=committed", "5 k=plain"))
}

func (tx *openTransaction) requestCommit(n *harness.Node) error {
	request := kmsg.EndTxnRequest{
		TransactionalID: tx.name, ProducerID: tx.producerID, ProducerEpoch: tx.epoch, Commit: true,
	}
	response := must(request.RequestWith(within(tx.t, time.Minute), tx.client(n)))(tx.t)
	return kerr.ErrorForCode(response.ErrorCode)
}

// storeCompactedTopic waits until compaction has removed a replaced and a deleted record from a new
// topic. The returned function checks the rest, and has it compacted again.
func storeCompactedTopic(t *testing.T, n *harness.Node, name string) (finish func(*harness.Node)) {
	topic := createKafkaTopic(t, n, name,
		kmsg.CreateTopicsRequestTopicConfig{Name: "cleanup.policy", Value: new("compact")},
		kmsg.CreateTopicsRequestTopicConfig{Name: "max.compaction.lag.ms", Value: new("1")},
	)
	topic.produce(n, "a=old", "b=old", "c=old", "a=new", "c")
	compacted := []string{"1 b=old", "3 a=new", "4 c"}
	topic.await(n, compacted...)
	return func(n *harness.Node) {
		check(t, topic.compare(n, compacted...))
		topic.produce(n, "b=new")
		topic.await(n, "3 a=new", "4 c", "5 b=new")
	}
}

// kafkaTopic is a topic with one partition. Its methods write a record as "key=value", and a
// tombstone as "key". A record that has been read starts with its offset.
type kafkaTopic struct {
	t    *testing.T
	name string
}

func createKafkaTopic(t *testing.T, n *harness.Node, name string, configs ...kmsg.CreateTopicsRequestTopicConfig) kafkaTopic {
	t.Helper()
	topic := kafkaTopic{t: t, name: name}
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{
		{Topic: name, NumPartitions: 1, ReplicationFactor: -1, Configs: configs},
	}
	response := must(request.RequestWith(within(t, time.Minute), topic.client(n)))(t)
	check(t, kerr.ErrorForCode(response.Topics[0].ErrorCode))
	return topic
}

func (k kafkaTopic) client(n *harness.Node, options ...kgo.Opt) *kgo.Client {
	return kafkaClientOf(k.t, []*harness.Node{n}, options...)
}

func (k kafkaTopic) produce(n *harness.Node, records ...string) {
	k.t.Helper()
	client := k.client(n)
	defer client.Close()
	k.produceWith(client, records...)
}

func (k kafkaTopic) produceWith(client *kgo.Client, records ...string) {
	k.t.Helper()
	var batch []*kgo.Record
	for _, text := range records {
		key, value, hasValue := strings.Cut(text, "=")
		record := &kgo.Record{Topic: k.name, Key: []byte(key)}
		if hasValue {
			record.Value = []byte(value)
		}
		batch = append(batch, record)
	}
	check(k.t, client.ProduceSync(within(k.t, time.Minute), batch...).FirstErr())
}

// await waits until compare succeeds.
func (k kafkaTopic) await(n *harness.Node, want ...string) {
	k.t.Helper()
	check(k.t, harness.Poll(within(k.t, time.Minute), func() error { return k.compare(n, want...) }))
}

// compare reads the committed records up to the last wanted one, and reports any difference.
func (k kafkaTopic) compare(n *harness.Node, want ...string) error {
	client := k.client(n, kgo.ConsumeTopics(k.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer client.Close()
	ctx := within(k.t, time.Minute)
	var got []string
	for !slices.Contains(got, want[len(want)-1]) {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%s has delivered %q, want %q: %w", k.name, got, want, err)
		}
		for _, r := range fetches.Records() {
			text := fmt.Sprintf("%d %s", r.Offset, r.Key)
			if r.Value != nil {
				text += "=" + string(r.Value)
			}
			got = append(got, text)
		}
	}
	if !slices.Equal(got, want) {
		return fmt.Errorf("%s has the records %q, want %q", k.name, got, want)
	}
	return nil
}

// lastStableOffset returns the offset at which readers of committed records stop.
func (k kafkaTopic) lastStableOffset(n *harness.Node) int64 {
	k.t.Helper()
	const latest, readCommitted = -1, 1
	partition := kmsg.NewListOffsetsRequestTopicPartition()
	partition.Timestamp = latest
	request := kmsg.NewPtrListOffsetsRequest()
	request.IsolationLevel = readCommitted
	request.Topics = []kmsg.ListOffsetsRequestTopic{
		{Topic: k.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{partition}},
	}
	response := must(request.RequestWith(within(k.t, time.Minute), k.client(n)))(k.t)
	found := response.Topics[0].Partitions[0]
	check(k.t, kerr.ErrorForCode(found.ErrorCode))
	return found.Offset
}

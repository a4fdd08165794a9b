package system

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/triagemq/triagemq/testing/harness"
)

// kafkaClientOf returns a client that writes to the topic "t", and creates it if necessary.
func kafkaClientOf(t *testing.T, nodes []*harness.Node, options ...kgo.Opt) *kgo.Client {
	var seeds []string
	for _, n := range nodes {
		seeds = append(seeds, n.Kafka)
	}
	client := must(kgo.NewClient(append(options,
		kgo.SeedBrokers(seeds...), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.RequestTimeoutOverhead(time.Minute))...))(t)
	t.Cleanup(client.Close)
	return client
}

func transactionalClientOf(t *testing.T, nodes ...*harness.Node) *kgo.Client {
	return kafkaClientOf(t, nodes, kgo.TransactionalID("id"), kgo.TransactionTimeout(15*time.Minute))
}

func produceValue(t *testing.T, client *kgo.Client, value string) {
	t.Helper()
	check(t, client.ProduceSync(within(t, time.Minute), kgo.StringRecord(value)).FirstErr())
}

// wantCommitted checks the committed records of the topic "t", up to the last one that it wants.
func wantCommitted(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	client := kafkaClientOf(t, []*harness.Node{n}, kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var got []string
	for ctx := within(t, time.Minute); !slices.Contains(got, want[len(want)-1]); {
		fetches := client.PollFetches(ctx)
		check(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("the committed records are %q, want %q", got, want)
	}
}

// A paused leader holds an EndTxn of the old protocol. The producer repeats it on another node
// after the election, and begins its next transaction. Only then does the first node submit its
// copy.
func TestDelayedEndTxnDoesNotEndTheNextTransaction(t *testing.T) {
	t.Parallel()
	c, ctx := harness.StartConfig(t, harness.Config{Nodes: 3, Kafka: true}), within(t, 2*time.Minute)
	produceValue(t, kafkaClientOf(t, c.Nodes), "first")
	leader := must(c.AwaitLeader(ctx))(t)
	connect := func(n *harness.Node) *kgo.Broker {
		return kafkaClientOf(t, []*harness.Node{n}, kgo.MaxVersions(kversion.V2_8_0()), kgo.ConnIdleTimeout(5*time.Minute)).SeedBrokers()[0]
	}
	stuck, live := connect(leader), connect(c.Others(leader)[0])

	init := kmsg.NewPtrInitProducerIDRequest()
	init.TransactionalID, init.TransactionTimeoutMillis = new("id"), 900_000
	var id *kmsg.InitProducerIDResponse
	check(t, harness.Poll(ctx, func() (err error) { // The feature level may still be rising.
		id, err = init.RequestWith(ctx, stuck)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(id.ErrorCode)
	}))
	begin := func(via *kgo.Broker) error {
		request := kmsg.AddOffsetsToTxnRequest{TransactionalID: "id", ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Group: "g"}
		response, err := request.RequestWith(ctx, via)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.ErrorCode)
	}
	end := func(via *kgo.Broker, commit bool) error {
		request := kmsg.EndTxnRequest{TransactionalID: "id", ProducerID: id.ProducerID, ProducerEpoch: id.ProducerEpoch, Commit: commit}
		response, err := request.RequestWith(ctx, via)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.ErrorCode)
	}
	check(t, harness.Poll(ctx, func() error { return begin(stuck) }))

	leader.Pause()
	must(c.AwaitLeader(ctx, leader))(t) // This also shows that the pause has begun.
	late := make(chan error)
	go func() { late <- end(stuck, true) }()
	check(t, harness.Poll(ctx, func() error { return end(live, true) }))
	check(t, harness.Poll(ctx, func() error { return begin(live) }))
	leader.Resume()
	if err := <-late; err == nil {
		t.Error("the delayed EndTxn has succeeded")
	}
	// This fails with INVALID_TXN_STATE if the second transaction has been committed.
	check(t, harness.Poll(ctx, func() error { return end(live, false) }))
}

func TestSwitchContinuesATransactionAndRestoreAbortsIt(t *testing.T) {
	t.Parallel()
	c, ctx := harness.StartConfig(t, harness.Config{Nodes: 1, Standbys: 1, Kafka: true}), within(t, 2*time.Minute)
	west, producer := c.Nodes[1], transactionalClientOf(t, c.Nodes[0])
	check(t, producer.BeginTransaction())
	produceValue(t, producer, "before the switch")
	id, epoch, err := producer.ProducerID(ctx)
	check(t, err)
	check(t, c.Switch(ctx, harness.West, time.Second))
	awaitKafkaBrokers(t, west)
	commit := kmsg.EndTxnRequest{TransactionalID: "id", ProducerID: id, ProducerEpoch: epoch, Commit: true}
	committed := must(commit.RequestWith(ctx, kafkaClientOf(t, c.Nodes[1:])))(t)
	check(t, kerr.ErrorForCode(committed.ErrorCode))
	producer = transactionalClientOf(t, west)
	check(t, producer.BeginTransaction())
	produceValue(t, producer, "open")

	dir := t.TempDir()
	file, dataDir := filepath.Join(dir, "backup"), filepath.Join(dir, "cluster", "n1")
	triagemq(t, 0, "", "backup", "--to", file, "--url", "http://"+west.HTTP)
	triagemq(t, 0, "", "restore", "--from", file, "--data-dir", dataDir, "--node-id", "n1")
	restored := must(harness.Open(harness.Config{Binary: harness.Binary(t), Dir: filepath.Dir(dataDir), Nodes: 1, Kafka: true}))(t)
	t.Cleanup(restored.Close)
	check(t, restored.AwaitReady(ctx))
	produceValue(t, kafkaClientOf(t, restored.Nodes), "plain")
	wantCommitted(t, restored.Nodes[0], "before the switch", "plain")
}

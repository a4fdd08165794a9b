package cli

import (
	"context"
	"encoding/json"
	"io"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
)

// transactionFixture is a node and a transactional Kafka producer. The topic t starts with an
// aborted record.
type transactionFixture struct {
	*streamFixture
	producer *kgo.Client
}

func newTransactionFixture(t *testing.T) *transactionFixture {
	t.Parallel()
	const free = "127.0.0.1:0"
	cfg := node.Default()
	cfg.DataDir, cfg.LogLevel = filepath.Join(t.TempDir(), "data"), "error"
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr, cfg.Kafka.Addr = free, free, free, free, free
	cfg.DiskFreeLow, cfg.CheapDefaultPass, cfg.Kafka.Partitions = 0, true, 1
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close(context.Background()) })
	producer, err := kgo.NewClient(kgo.SeedBrokers(n.KafkaAddr()), kgo.DefaultProduceTopic("t"), kgo.AllowAutoTopicCreation(),
		kgo.TransactionalID("id"), kgo.TransactionTimeout(15*time.Minute), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(producer.Close)
	broker := &clienttest.Broker{URL: "amqp://guest:guest@" + n.AMQPAddr(), HTTP: "http://" + n.HTTPAddr()}
	s := &transactionFixture{&streamFixture{T: t, broker: broker}, producer}
	s.begin("aborted") // This creates the topic. The marker has the offset 1.
	s.end(kgo.TryAbort)
	return s
}

func (s *transactionFixture) begin(values ...string) {
	s.Helper()
	if err := s.producer.BeginTransaction(); err != nil {
		s.Fatal(err)
	}
	for _, value := range values {
		if err := s.producer.ProduceSync(s.Context(), kgo.StringRecord(value)).FirstErr(); err != nil {
			s.Fatal(err)
		}
	}
}

func (s *transactionFixture) end(outcome kgo.TransactionEndTry) {
	s.Helper()
	if err := s.producer.EndTransaction(s.Context(), outcome); err != nil {
		s.Fatal(err)
	}
}

// await repeats a command until its JSON output contains all texts.
func (s *transactionFixture) await(line string, texts ...string) {
	s.Helper()
	poll, deadline := time.NewTicker(20*time.Millisecond), time.Now().Add(time.Minute)
	defer poll.Stop()
	for range poll.C {
		compact, err := json.Marshal(json.RawMessage(s.run(line+" --json", exit.OK).stdout))
		found := 0
		for _, text := range texts {
			found += min(strings.Count(string(compact), text), 1)
		}
		if found == len(texts) {
			return
		}
		if err != nil || time.Now().After(deadline) {
			s.Fatalf("%s prints %s (error %v), want %q", line, compact, err, texts)
		}
	}
}

func (s *transactionFixture) expectPage(flags, want string) {
	s.Helper()
	var messages []struct{ Payload string }
	err := json.Unmarshal([]byte(s.run("stream browse t --json "+flags, exit.OK).stdout), &messages)
	var got []string
	for _, m := range messages {
		got = append(got, m.Payload)
	}
	if strings.Join(got, " ") != want || err != nil {
		s.Errorf("stream browse %s lists %q (error %v), want %s", flags, got, err, want)
	}
}

func TestReadersSeeOnlyCommittedRecords(t *testing.T) {
	s := newTransactionFixture(t)
	for _, queue := range []string{"jobs", "late", "copies"} {
		s.run("queue add "+queue, exit.OK)
	}
	s.run("feed add f --topic t --queue jobs", exit.OK)
	s.begin("a", "b") // 2 and 3
	s.end(kgo.TryCommit)
	s.begin("aborted") // 5
	s.end(kgo.TryAbort)
	s.begin("c") // 7
	s.run("stream copy t --to copies --from 2 --until 8", exit.Refused, "open Kafka transaction")
	s.run("stream offset reset t beyond --to 8 --create", exit.OK, "offset 8")
	s.run("stream offset delete t beyond", exit.OK)

	s.expectWords("consume t --from first --count 2", "a b")
	s.expectWords("consume t --from last --count 1", "b")
	s.expectPage("", "a b")
	s.expectPage("--from -2", "a b")
	for offset, reason := range map[string]string{"0": "aborted", "1": "end of a transaction", "7": "open transaction"} {
		s.run("message show t "+offset, exit.Refused, reason)
	}
	s.await("feed show f", `"jobs":2`, `"lag":1`, `"missed":0`)
	s.run("feed add g --topic t --queue late --from next", exit.OK)
	s.run("stream offset reset t n --to next --create", exit.OK)

	s.end(kgo.TryCommit)
	s.begin("aborted") // 9
	s.end(kgo.TryAbort)
	s.expectWords("consume t --from first --count 3", "a b c")
	s.expectWords("consume t --name n --count 1", "c")
	ctx, stop := context.WithCancel(t.Context())
	var reader sync.WaitGroup
	reader.Go(func() { runAtUntil(ctx, s.broker, nil, io.Discard, "consume", "t", "--name", "n") })
	t.Cleanup(reader.Wait)
	s.await("stream show t", `"offset":11`, `"lag":0`, `"missed":0`)
	stop()
	s.await("feed show f", `"jobs":3`, `"lag":0`, `"missed":0`)
	s.expectWords("consume jobs --count 3", "a b c")
	s.expectWords("consume late --count 1", "c")
	s.await("stream copy t --to copies --from first --dry-run", `"copied":3`, `"missed":0`)
	s.await("stream copy t --to copies --from first", `"copied":3`, `"missed":0`, `"offset":0`)
	s.expectWords("consume copies --count 3", "a b c")
	s.run("stream show t", exit.OK, "Messages 6", "0 to 10")
}

func TestImportCopiesOnlyCommittedRecords(t *testing.T) {
	source := newTransactionFixture(t)
	broker, _ := brokerWith(t, "q")
	target := &streamFixture{T: t, broker: broker}
	line := "import-from " + source.broker.URL + " --management " + source.broker.HTTP
	target.run(line, exit.OK, "Moved 0 messages")
	for _, value := range []string{"a", "aborted", "b", "aborted"} {
		source.begin(value)
		source.end(value != "aborted")
	}
	source.begin("c")
	target.run(line, exit.Unhealthy, "Moved 2 messages", "transaction is open")
	source.end(kgo.TryCommit)
	target.run(line, exit.OK, "Moved 1 message")
	target.expectWords("consume t --from first --count 3", "a b c")
}

func TestCommandsExplainAnOpenTransaction(t *testing.T) {
	s := newTransactionFixture(t)
	s.begin("a", "b") // 2 and 3
	s.end(kgo.TryCommit)
	s.begin("c") // 5
	s.run("stream browse t", exit.OK, "An open transaction hides the messages from offset 5 on.")
	for _, flags := range []string{"--limit 1", "--until 3", "--json"} {
		if r := s.run("stream browse t "+flags, exit.OK); strings.Contains(r.stderr, "transaction") {
			t.Errorf("stream browse %s printed %q", flags, r.stderr)
		}
	}
	s.run("vhost lock /", exit.OK)
	for _, verb := range []string{"abort", "delete"} {
		s.run("transaction "+verb+" id", exit.Refused, "triagemq vhost unlock /")
	}
	s.run("vhost unlock /", exit.OK)
	s.run("transaction abort id", exit.OK)
}

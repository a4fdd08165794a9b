package system

import (
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/triagemq/triagemq/testing/harness"
)

// tableKeys have about 3 MiB of values, so a pass takes some seconds at the lowest rate.
const tableKeys = 3000

// writeTable writes keys of the topic "table" with each of Kafka's codecs. Every tenth key gets
// tombstones. It returns the records that compaction must keep.
func writeTable(t *testing.T, n *harness.Node) (want []string) {
	random := rand.New(rand.NewPCG(1, 2))
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	var all []*kgo.Record
	for i, codec := range codecs {
		client := must(kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.ProducerBatchCompression(codec)))(t)
		var records []*kgo.Record
		for key := i * tableKeys / len(codecs); key < tableKeys; key++ { // Each codec has some of the newest.
			r := &kgo.Record{Topic: "table", Key: fmt.Append(nil, key), Headers: []kgo.RecordHeader{{Key: "h"}}}
			for len(r.Value) < 1500 && key%10 > 0 {
				r.Value = fmt.Appendf(r.Value, "%x, and so on", random.Uint64())
			}
			records = append(records, r)
		}
		check(t, client.ProduceSync(within(t, time.Minute), records...).FirstErr())
		client.Close()
		all = append(all, records...)
	}
	isReplaced := map[string]bool{}
	for _, r := range slices.Backward(all) {
		if !isReplaced[string(r.Key)] {
			want = append(want, describeRecord(r))
		}
		isReplaced[string(r.Key)] = true
	}
	slices.Reverse(want)
	return want
}

func describeRecord(r *kgo.Record) string {
	return fmt.Sprintf("%d %s %d %v %t %s", r.Offset, r.Key, r.Timestamp.UnixMilli(), r.Headers, r.Value == nil, r.Value)
}

// readTable reads the topic up to a record.
func readTable(ctx context.Context, n *harness.Node, last string) (got []string, err error) {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.ConsumeTopics("table"))
	if err != nil {
		return nil, err
	}
	defer client.Close()
	for len(got) == 0 || got[len(got)-1] != last {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, describeRecord(r)) })
	}
	return got, nil
}

// awaitTable waits until only the wanted records remain. None of them may be missing meanwhile.
func awaitTable(t *testing.T, n *harness.Node, want []string) {
	t.Helper()
	ctx := within(t, 2*time.Minute)
	check(t, harness.Poll(ctx, func() error {
		got, err := readTable(ctx, n, want[len(want)-1])
		if err != nil {
			return err
		}
		missing := want
		for _, record := range got {
			if len(missing) > 0 && record == missing[0] {
				missing = missing[1:]
			}
		}
		if len(missing) > 0 {
			t.Fatalf("the record %.60q is missing", missing[0])
		}
		if len(got) > len(want) {
			return fmt.Errorf("the topic has %d records, want %d", len(got), len(want))
		}
		return nil
	}))
}

// awaitRewrite waits until a node has a file that compaction has begun to write.
func awaitRewrite(t *testing.T, n *harness.Node) {
	check(t, harness.Poll(within(t, time.Minute), func() error {
		isRewritten := func(path string) bool { return strings.Count(filepath.Base(path), "-") == 3 }
		if !slices.ContainsFunc(segmentFilesIn(t, n, "streams"), isRewritten) {
			return fmt.Errorf("%s has no rewritten segment", n.Name)
		}
		return nil
	}))
}

// TestCompactionSurvivesKillsAndRestores takes a backup and kills the leader during a pass. The
// cluster, the backup and the killed node's own data must all end up with the same table.
func TestCompactionSurvivesKillsAndRestores(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Kafka: true, Args: []string{"--compaction-rate", "1MiB"}})
	leader := must(c.AwaitLeader(within(t, time.Minute)))(t)
	url := "http://" + leader.HTTP
	check(t, harness.Poll(within(t, time.Minute), func() error { // waits for the feature level
		return leader.Send(within(t, time.Minute), "PUT", "/api/streams/%2F/table", map[string]any{"partitions": 1})
	}))
	want := writeTable(t, leader)
	triagemq(t, 0, "", "stream", "set", "table", "--yes", "--url", url,
		"--config", "cleanup.policy=compact", "--config", "max.compaction.lag.ms=1")
	awaitRewrite(t, leader)
	backup := filepath.Join(t.TempDir(), "backup")
	triagemq(t, 0, "", "backup", "--to", backup, "--url", url)
	leader.Kill()
	awaitTable(t, c.Others(leader)[0], want)

	check(t, leader.Start())
	check(t, c.AwaitReady(within(t, time.Minute)))
	check(t, c.AwaitEqualDigests(within(t, time.Minute)))
	for _, n := range c.Nodes {
		awaitSegmentFiles(t, n, "streams", func(count int) bool { return count == 1 })
		n.Kill()
	}
	triagemq(t, 0, "", "recover", "--data-dir", leader.Dir, "--yes-i-may-lose-data")
	check(t, leader.Start())
	awaitTable(t, leader, want)

	dir := t.TempDir()
	triagemq(t, 0, "", "restore", "--from", backup, "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1")
	restored := must(harness.Open(harness.Config{Binary: harness.Binary(t), Dir: dir, Nodes: 1, Kafka: true}))(t)
	t.Cleanup(restored.Close)
	check(t, restored.AwaitReady(within(t, time.Minute)))
	awaitTable(t, restored.Nodes[0], want)
}

package system

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// segmentedMessages of segmentedBody are more than the 64 MiB that cause a snapshot.
const segmentedMessages = 300

func segmentedBody(i int) []byte {
	return append(fmt.Appendf(nil, "event %06d ", i), bytes.Repeat([]byte{byte(i)}, 256<<10)...)
}

// fillSegments declares the stream "events", and fills it until every node has a snapshot of it.
func fillSegments(t *testing.T, c *harness.Cluster) {
	check(t, harness.Poll(within(t, time.Minute), func() error { // waits for the feature level
		return harness.Declare(c.Nodes[0], "events", amqp.Table{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 8 << 20})
	}))
	appendSegmented(t, c.Nodes[0], 0, segmentedMessages)
	for _, n := range c.Nodes {
		awaitSegmentFiles(t, n, "snapshots/*[0-9]", func(count int) bool { return count > 0 })
	}
}

func appendSegmented(t *testing.T, n *harness.Node, first, next int) {
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	for i := first; i < next; i++ {
		publishAndConfirm(t, ch, "events", amqp.Publishing{Body: segmentedBody(i)})
	}
}

// replaySegmented reads the stream from its start, checks the offsets from first up to next, and
// returns the channel's error if the broker closes it after that.
func replaySegmented(t *testing.T, n *harness.Node, first, next int) <-chan *amqp.Error {
	t.Helper()
	ch := channel(t, n)
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	check(t, ch.Qos(segmentedMessages*2, 0, false))
	deliveries := must(ch.Consume("events", "", false, false, false, false, amqp.Table{"x-stream-offset": "first"}))(t)
	for i := first; i < next; i++ {
		if d := nextDelivery(t, deliveries); !bytes.Equal(d.Body, segmentedBody(i)) {
			t.Fatalf("%s delivered %.13q, want message %d", n.Name, d.Body, i)
		}
	}
	return closed
}

func segmentFilesIn(t *testing.T, n *harness.Node, dir string) []string {
	return must(filepath.Glob(filepath.Join(n.Dir, dir, "stream-*")))(t)
}

func awaitSegmentFiles(t *testing.T, n *harness.Node, dir string, enough func(count int) bool) {
	t.Helper()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if files := segmentFilesIn(t, n, dir); !enough(len(files)) {
			return fmt.Errorf("%s has %d segments in %s", n.Name, len(files), dir)
		}
		return nil
	}))
}

// flipSegmentBit corrupts the body of one of the messages of the first segment.
func flipSegmentBit(t *testing.T, n *harness.Node, message int) {
	f := must(os.OpenFile(segmentFilesIn(t, n, "streams")[0], os.O_WRONLY, 0))(t)
	must(f.WriteAt([]byte{^byte(message)}, int64(message<<18+100<<10)))(t)
	check(t, f.Close())
}

// TestSegmentsSurviveKillsAndDamage kills all nodes, and then damages their files in several ways.
// Consumers must notice nothing.
func TestSegmentsSurviveKillsAndDamage(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	fillSegments(t, c)
	for _, n := range c.Nodes {
		n.Kill()
	}
	stale := filepath.Join(c.Nodes[0].Dir, "streams", "stream-999-00000000000000000000")
	check(t, os.WriteFile(stale, []byte("left behind"), 0o600))
	check(t, os.RemoveAll(filepath.Join(c.Nodes[1].Dir, "streams")))
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	check(t, c.AwaitReady(within(t, time.Minute)))
	if _, err := os.Stat(stale); err == nil {
		t.Error("a restart has kept a stale segment")
	}
	for i, n := range c.Nodes {
		replaySegmented(t, n, 0, segmentedMessages)
		flipSegmentBit(t, n, 3+i)
	}

	check(t, os.Truncate(segmentFilesIn(t, c.Nodes[0], "streams")[1], 1<<20))
	for _, path := range segmentFilesIn(t, c.Nodes[1], "streams")[5:] {
		check(t, os.Remove(path))
	}
	appendSegmented(t, c.Nodes[2], segmentedMessages, segmentedMessages+5)
	for _, n := range c.Nodes {
		replaySegmented(t, n, 0, segmentedMessages+5)
		awaitLogged(t, n, "repaired a corrupt stream segment")
	}
	check(t, c.AwaitEqualDigests(within(t, time.Minute)))
}

// TestSegmentDamageWithoutACopy checks that a single node keeps running, and says what to do.
func TestSegmentDamageWithoutACopy(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	fillSegments(t, c)
	flipSegmentBit(t, n, 3)
	select {
	case err := <-replaySegmented(t, n, 0, 3):
		if err == nil || !strings.Contains(err.Reason, "corrupt") {
			t.Errorf("the channel was closed with %v, want an error about corruption", err)
		}
	case <-within(t, time.Minute).Done():
		t.Fatal("the consumer got no error")
	}
	awaitLogged(t, n, "unreadable_offsets=3-3")
	if out, _ := command(t, "doctor", "--url", "http://"+n.HTTP); !strings.Contains(out, "corrupt stream segments") || !strings.Contains(out, "triagemq recover") {
		t.Errorf("doctor does not say what to do:\n%s", out)
	}
	appendSegmented(t, n, segmentedMessages, segmentedMessages+1)
}

// TestDroppedSegmentsLeaveTheDisk checks that an idle node takes the snapshots that give back the
// space of segments, after retention and after a deletion.
func TestDroppedSegmentsLeaveTheDisk(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	fillSegments(t, c)
	if status, text := request(t, n, "PUT", "/api/policies/%2F/short", `{"pattern": "events", "apply-to": "streams", "definition": {"max-length-bytes": 24000000}}`); status >= 300 {
		t.Fatalf("setting the policy: %d %s", status, text)
	}
	const kept = 3 // two full segments of 32 messages, and the growing one
	awaitSegmentFiles(t, n, "streams", func(count int) bool { return count == kept })
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if first, _ := filepath.Glob(filepath.Join(n.Dir, "snapshots/*/stream-*-00000000000000000000")); len(first) > 0 {
			return fmt.Errorf("the first segment is still in %v", first)
		}
		return nil
	}))
	replaySegmented(t, n, 7*32, segmentedMessages)

	must(channel(t, n).QueueDelete("events", false, false, false))(t)
	for _, dir := range []string{"streams", "snapshots/*"} {
		awaitSegmentFiles(t, n, dir, func(count int) bool { return count == 0 })
	}
}

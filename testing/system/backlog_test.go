package system

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestBacklogInFiles takes an offloaded backlog through corruption, truncation, a backup and its
// deletion. After each fault, the nodes must deliver the whole backlog.
func TestBacklogInFiles(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, "--offload-after", "200ms")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	publishBacklog(t, c)
	for _, n := range c.Nodes {
		awaitOffloaded(t, n)
	}
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		var q struct {
			InMemory int `json:"messages_ram"`
			PagedOut int `json:"messages_paged_out"`
		}
		_, body := request(t, n2, "GET", "/api/queues/%2F/backlog", "")
		if check(t, json.Unmarshal([]byte(body), &q)); q.PagedOut == 0 || q.PagedOut+q.InMemory != backlogMessages {
			return fmt.Errorf("the management API reports %+v, want %d messages in total and some paged out", q, backlogMessages)
		}
		return nil
	}))

	// Kill all nodes and corrupt a different message on each one, so that no node has them all.
	for k, n := range c.Nodes {
		n.Kill()
		corruptBacklogMessage(t, n, k)
	}
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	for _, n := range c.Nodes {
		awaitLogged(t, n, "messages_from_others=1")
	}
	for _, n := range c.Nodes {
		wantBacklog(t, n)
	}

	// A message that is corrupted just before its delivery is fetched from another node.
	awaitOffloaded(t, n2)
	corruptBacklogMessage(t, n2, 100)
	wantBacklog(t, n2)
	awaitOffloaded(t, n2)

	// A node whose data files are unreadable exits, and then receives the state from the others.
	awaitOffloaded(t, n3)
	ch := channel(t, n3)
	for _, path := range dataFiles(t, n3) {
		check(t, os.Truncate(path, 0))
	}
	// The node may exit before it replies.
	_, _ = ch.Consume("backlog", "", false, false, false, false, nil)
	if code := must(n3.AwaitExit(within(t, 30*time.Second)))(t); code != 3 {
		t.Errorf("exit code of the node with truncated data files = %d, want 3", code)
	}
	check(t, n3.Start())
	awaitLogged(t, n3, "moved the corrupt data directory aside")
	check(t, c.AwaitReady(within(t, time.Minute)))
	wantBacklog(t, n3)
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))

	// A backup includes the data files.
	dir := t.TempDir()
	file := filepath.Join(dir, "backup")
	triagemq(t, 0, "", "backup", "--to", file, "--url", "http://"+n2.HTTP)
	triagemq(t, 0, "backlog", "inspect", "backup", file)
	triagemq(t, 0, "backlog", "inspect", "snapshot", n2.Dir)
	triagemq(t, 0, fmt.Sprint(backlogMessages, " messages"), "restore", "--from", file, "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1")
	restored := must(harness.Open(harness.Config{Binary: harness.Binary(t), Dir: dir, Nodes: 1}))(t)
	t.Cleanup(restored.Close)
	check(t, restored.AwaitReady(within(t, 30*time.Second)))
	wantBacklog(t, restored.Nodes[0])

	// Deleting the queue removes the files, even on an otherwise idle cluster.
	must(channel(t, n1).QueueDelete("backlog", false, false, false))(t)
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		if left := dataFiles(t, n1); len(left) > 0 {
			return fmt.Errorf("data files %v still exist after the queue was deleted", left)
		}
		return nil
	}))
}

const backlogMessages = 400

// backlogBody returns the body of message i. Message 1 is too large to be fetched from another node
// in one call.
func backlogBody(i int) []byte {
	times := 2 << 10
	if i == 1 {
		times = 80 << 10
	}
	return bytes.Repeat(fmt.Appendf(nil, "message %7d;", i), times)
}

// publishBacklog declares the queue "backlog" and publishes backlogMessages messages to it.
func publishBacklog(t *testing.T, c *harness.Cluster) {
	check(t, harness.Declare(c.Nodes[0], "backlog", nil))
	ch := channel(t, c.Nodes[0])
	check(t, ch.Confirm(false))
	for i := range backlogMessages {
		publishAndConfirm(t, ch, "backlog", amqp.Publishing{Body: backlogBody(i)})
	}
}

// dataFiles returns the data files of a node's complete snapshots.
func dataFiles(t *testing.T, n *harness.Node) []string {
	return must(filepath.Glob(filepath.Join(n.Dir, "snapshots", "*[0-9]", "data-*")))(t)
}

// awaitOffloaded waits until a node has data files and none of them is corrupt.
func awaitOffloaded(t *testing.T, n *harness.Node) {
	t.Helper()
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		if len(dataFiles(t, n)) == 0 {
			return fmt.Errorf("%s has no data files", n.Name)
		}
		if out, code := command(t, "inspect", "folder", "--verify", n.Dir); code != 0 {
			return errors.New(out)
		}
		return nil
	}))
}

// corruptBacklogMessage changes one byte of message i in every data file that contains it.
func corruptBacklogMessage(t *testing.T, n *harness.Node, i int) {
	t.Helper()
	found := false
	for _, path := range dataFiles(t, n) {
		if at := bytes.Index(must(os.ReadFile(path))(t), backlogBody(i)); at >= 0 {
			f := must(os.OpenFile(path, os.O_WRONLY, 0))(t)
			must(f.WriteAt([]byte("M"), int64(at)))(t)
			check(t, f.Close())
			found = true
		}
	}
	if !found {
		t.Fatalf("message %d was not found in any data file of %s", i, n.Name)
	}
}

// awaitLogged waits until the end of a node's log contains text.
func awaitLogged(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if !strings.Contains(n.LogTail(1000), text) {
			return fmt.Errorf("%s has not logged %q", n.Name, text)
		}
		return nil
	}))
}

// wantBacklog consumes and checks the whole backlog on a node, and then requeues it.
func wantBacklog(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitLength(t, n, "backlog", backlogMessages)
	ch := channel(t, n)
	deliveries := must(ch.Consume("backlog", "", false, false, false, false, nil))(t)
	for i := range backlogMessages {
		if d := nextDelivery(t, deliveries); !bytes.Equal(d.Body, backlogBody(i)) {
			t.Fatalf("%s: delivered body = %.40q…, want the body of message %d", n.Name, d.Body, i)
		}
	}
	check(t, ch.Close())
}

// TestCorruptMessagesOnASingleNode checks that only the corrupt messages are lost, with both
// remedies that docs/operations/repair.md describes.
func TestCorruptMessagesOnASingleNode(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, "--offload-after", "200ms")
	n := c.Nodes[0]
	url := "--url=http://" + n.HTTP
	publishBacklog(t, c)
	awaitOffloaded(t, n)
	n.Kill()
	for i := range 3 {
		corruptBacklogMessage(t, n, i)
	}
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		if out, _ := command(t, "cluster", "status", url); !strings.Contains(out, "has corrupt messages on disk (3)") {
			return errors.New(out)
		}
		return nil
	}))
	id := regexp.MustCompile(`queue=backlog first=(\S+)`).FindStringSubmatch(n.LogTail(1000))[1]
	triagemq(t, 0, "backlog", "queue", "list", url)
	triagemq(t, 0, "the message is corrupt on this node", "message", "list", "backlog", "--newest", "--id", id, url)
	if status, text := request(t, n, "GET", "/api/queues/%2F/backlog/messages/"+id+"/body", ""); status != 503 {
		t.Errorf("GET of the corrupt message's body = %d %.40q, want status 503", status, text)
	}
	triagemq(t, 0, "1 message", "message", "delete", "backlog", "--id", id, "--forever", url)

	// This log entry needs the second corrupt message, so the node exits when it applies the entry,
	// and does so again at every start. The request therefore gets no response.
	_ = n.Post(t.Context(), "/api/queues/%2F/backlog/messages/delete?limit=1", struct{}{})
	must(n.AwaitExit(within(t, 30*time.Second)))(t)
	triagemq(t, 2, "will be LOST", "recover", "--data-dir", n.Dir)
	triagemq(t, 0, fmt.Sprintf("It holds %d messages", backlogMessages-3), "recover", "--data-dir", n.Dir, "--yes-i-may-lose-data")
	triagemq(t, 0, "", "inspect", "folder", "--verify", n.Dir)
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	deliveries := must(channel(t, n).Consume("backlog", "", true, false, false, false, nil))(t)
	for i := 3; i < backlogMessages; i++ {
		if d := nextDelivery(t, deliveries); !bytes.Equal(d.Body, backlogBody(i)) {
			t.Fatalf("delivered body = %.40q…, want the body of message %d", d.Body, i)
		}
	}
}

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

// TestBacklogInFiles follows one backlog through what may happen to its files. Each node delivers all of it in the end.
func TestBacklogInFiles(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3, "--offload-after", "200ms")
	n1, n2, n3 := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	publishBacklog(t, c)
	for _, n := range c.Nodes {
		awaitInFiles(t, n)
	}
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		var q struct {
			InMemory int `json:"messages_ram"`
			PagedOut int `json:"messages_paged_out"`
		}
		_, body := request(t, n2, "GET", "/api/queues/%2F/backlog", "")
		if check(t, json.Unmarshal([]byte(body), &q)); q.PagedOut == 0 || q.PagedOut+q.InMemory != backlogMessages {
			return fmt.Errorf("the management API reports %+v", q)
		}
		return nil
	}))

	// All are killed, and each disk damages another message meanwhile: no node has them all.
	for k, n := range c.Nodes {
		n.Kill()
		flipWaiting(t, n, k)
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

	// A message is damaged right before it is delivered, and comes from another node.
	awaitInFiles(t, n2)
	flipWaiting(t, n2, 100)
	wantBacklog(t, n2)
	awaitInFiles(t, n2)

	// Files cannot be read at all. The node ends, and is sent the others'.
	awaitInFiles(t, n3)
	ch := channel(t, n3)
	for _, path := range dataFiles(t, n3) {
		check(t, os.Truncate(path, 0))
	}
	_, _ = ch.Consume("backlog", "", false, false, false, false, nil) // its answer may come or not
	if code := must(n3.AwaitExit(within(t, 30*time.Second)))(t); code != 3 {
		t.Errorf("the node ended with %d", code)
	}
	check(t, n3.Start())
	awaitLogged(t, n3, "it was set aside")
	check(t, c.AwaitReady(within(t, time.Minute)))
	wantBacklog(t, n3)
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))

	// A backup has the files.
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

	// They go with the messages, though nothing else happens.
	must(channel(t, n1).QueueDelete("backlog", false, false, false))(t)
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		if left := dataFiles(t, n1); len(left) > 0 {
			return fmt.Errorf("%v are left", left)
		}
		return nil
	}))
}

const backlogMessages = 400

// waiting is the body of a message of the backlog. The second is more than one node can ask another for at once.
func waiting(i int) []byte {
	times := 2 << 10
	if i == 1 {
		times = 80 << 10
	}
	return bytes.Repeat(fmt.Appendf(nil, "message %7d;", i), times)
}

func publishBacklog(t *testing.T, c *harness.Cluster) {
	check(t, harness.Declare(c.Nodes[0], "backlog", nil))
	ch := channel(t, c.Nodes[0])
	check(t, ch.Confirm(false))
	for i := range backlogMessages {
		confirmed(t, ch, "backlog", amqp.Publishing{Body: waiting(i)})
	}
}

// dataFiles are those of complete snapshots.
func dataFiles(t *testing.T, n *harness.Node) []string {
	return must(filepath.Glob(filepath.Join(n.Dir, "snapshots", "*[0-9]", "data-*")))(t)
}

// awaitInFiles waits until a node has data files, and none that is damaged.
func awaitInFiles(t *testing.T, n *harness.Node) {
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

// flipWaiting changes a byte of a message wherever data files have it.
func flipWaiting(t *testing.T, n *harness.Node, i int) {
	t.Helper()
	found := false
	for _, path := range dataFiles(t, n) {
		if at := bytes.Index(must(os.ReadFile(path))(t), waiting(i)); at >= 0 {
			f := must(os.OpenFile(path, os.O_WRONLY, 0))(t)
			must(f.WriteAt([]byte("M"), int64(at)))(t)
			check(t, f.Close())
			found = true
		}
	}
	if !found {
		t.Fatalf("message %d is in no file of %s", i, n.Name)
	}
}

func awaitLogged(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		if !strings.Contains(n.LogTail(1000), text) {
			return fmt.Errorf("%s has not logged %q", n.Name, text)
		}
		return nil
	}))
}

// wantBacklog has a node deliver all of it, and gives it back.
func wantBacklog(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitLength(t, n, "backlog", backlogMessages)
	ch := channel(t, n)
	deliveries := must(ch.Consume("backlog", "", false, false, false, false, nil))(t)
	for i := range backlogMessages {
		if d := next(t, deliveries); !bytes.Equal(d.Body, waiting(i)) {
			t.Fatalf("%s delivers %.40q… as message %d", n.Name, d.Body, i)
		}
	}
	check(t, ch.Close())
}

// TestDamagedMessagesOfANodeAlone cost these messages, by either way of docs/operations/storage.md.
func TestDamagedMessagesOfANodeAlone(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 1, "--offload-after", "200ms")
	n := c.Nodes[0]
	url := "--url=http://" + n.HTTP
	publishBacklog(t, c)
	awaitInFiles(t, n)
	n.Kill()
	for i := range 3 {
		flipWaiting(t, n, i)
	}
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		if out, _ := command(t, "cluster", "status", url); !strings.Contains(out, "has damaged 3 of the waiting messages") {
			return errors.New(out)
		}
		return nil
	}))
	id := regexp.MustCompile(`queue=backlog first=(\S+)`).FindStringSubmatch(n.LogTail(1000))[1]
	triagemq(t, 0, "backlog", "queue", "list", url)
	triagemq(t, 0, "disk has damaged", "message", "list", "backlog", "--newest", "--id", id, url)
	if status, text := request(t, n, "GET", "/api/queues/%2F/backlog/messages/"+id+"/body", ""); status != 503 {
		t.Errorf("its body: %d %.40q", status, text)
	}
	triagemq(t, 0, "1 message", "message", "delete", "backlog", "--id", id, "--forever", url)

	// An entry of the log needs the second one, at each start again.
	_ = n.Post(t.Context(), "/api/queues/%2F/backlog/messages/delete?limit=1", struct{}{}) // it is never answered
	must(n.AwaitExit(within(t, 30*time.Second)))(t)
	triagemq(t, 2, "will be LOST", "recover", "--data-dir", n.Dir)
	triagemq(t, 0, fmt.Sprintf("It holds %d messages", backlogMessages-3), "recover", "--data-dir", n.Dir, "--yes-i-may-lose-data")
	triagemq(t, 0, "", "inspect", "folder", "--verify", n.Dir)
	check(t, n.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	deliveries := must(channel(t, n).Consume("backlog", "", true, false, false, false, nil))(t)
	for i := 3; i < backlogMessages; i++ {
		if d := next(t, deliveries); !bytes.Equal(d.Body, waiting(i)) {
			t.Fatalf("%.40q… is delivered as message %d", d.Body, i)
		}
	}
}

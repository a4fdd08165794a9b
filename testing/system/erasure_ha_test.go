//go:build ha

package system

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/transport/http/schema"
)

const (
	renewals     = 1600
	renewalBytes = 50_000 // so that they fill two data files, in chunks that they share
)

func renewal(i int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%10d", i), renewalBytes/10)
}

// fillForErasure publishes delayed jobs, and between them messages with erasureMarker to a queue,
// and to a queue and a stream of the virtual host "tenant". It returns once every node has the
// marker in its log, a data file and a segment.
func fillForErasure(t *testing.T, c *harness.Cluster) {
	n := c.Nodes[0]
	triagemq(t, 0, "", "vhost", "add", "tenant", "--url", "http://"+n.HTTP)
	conn := must(amqp.Dial(strings.TrimRight(n.URL(), "/") + "/tenant"))(t)
	defer conn.Close()
	ch, tenant := channel(t, n), must(conn.Channel())(t)
	check(t, errors.Join(ch.Confirm(false), tenant.Confirm(false)))
	must(ch.QueueDeclare("renewals", true, false, false, false, nil))(t)
	must(ch.QueueDeclare("mail", true, false, false, false, nil))(t)
	must(tenant.QueueDeclare("mail", true, false, false, false, nil))(t)
	must(tenant.QueueDeclare("events", true, false, false, false, amqp.Table{"x-queue-type": "stream"}))(t)
	marked := amqp.Publishing{Body: []byte(erasureMarker), Headers: amqp.Table{"customer": erasureMarker}}
	nextMonth := amqp.Table{"x-run-in": (30 * 24 * time.Hour).Milliseconds()}
	for i := range renewals {
		publishAndConfirm(t, ch, "renewals", amqp.Publishing{Body: renewal(i), Headers: nextMonth})
		if i%100 == 0 {
			publishAndConfirm(t, ch, "mail", marked)
			publishAndConfirm(t, tenant, "mail", marked)
			publishAndConfirm(t, tenant, "events", marked)
		}
	}
	for _, n := range c.Nodes {
		check(t, harness.Poll(within(t, 2*time.Minute), func() error {
			found := strings.Join(filesWithMarker(t, n.DataDir), " ")
			for _, kind := range []string{"/log/", "/data-", "/stream-"} {
				if !strings.Contains(found, kind) {
					return fmt.Errorf("%s has the marker only in %s", n.Name, found)
				}
			}
			return nil
		}))
	}
}

// removeMarked removes the messages with erasureMarker by acks, a purge and a deletion.
func removeMarked(t *testing.T, n *harness.Node) {
	ch := channel(t, n)
	for range 5 {
		d, _, err := ch.Get("mail", false)
		check(t, errors.Join(err, d.Ack(false)))
	}
	must(ch.QueueDeclarePassive("mail", true, false, false, false, nil))(t) // follows the acks
	triagemq(t, 0, "", "queue", "purge", "mail", "--forever", "--yes", "--url", "http://"+n.HTTP)
	triagemq(t, 0, "", "vhost", "delete", "tenant", "--yes", "--url", "http://"+n.HTTP)
}

// checkRenewals reads the jobs from one node's own files.
func checkRenewals(t *testing.T, n *harness.Node) {
	t.Helper()
	ch := channel(t, n)
	defer ch.Close() // requeues them
	deliveries := must(ch.Consume("renewals", "", false, false, false, false, nil))(t)
	var bodies [][]byte
	for range renewals {
		bodies = append(bodies, nextDelivery(t, deliveries).Body)
	}
	slices.SortFunc(bodies, bytes.Compare)
	for i, body := range bodies {
		if !bytes.Equal(body, renewal(i)) {
			t.Fatalf("%s delivers job %d as %.30q", n.Name, i, body)
		}
	}
}

// awaitErasure polls the status until isReached returns true for a node.
func awaitErasure(t *testing.T, asked *harness.Node, name string, isReached func(schema.NodeErasure) bool) {
	t.Helper()
	check(t, harness.Poll(within(t, 3*time.Minute), func() error {
		_, text := request(t, asked, "GET", "/api/cluster/erasure", "")
		var status schema.ErasureStatus
		_ = json.Unmarshal([]byte(text), &status) // The error below shows the text.
		for _, node := range status.Nodes {
			if status.RequestedIndex > 0 && node.Name == name && isReached(node) {
				return nil
			}
		}
		return fmt.Errorf("%s has not reached the expected state: %s", name, text)
	}))
}

func awaitErasureComplete(t *testing.T, n *harness.Node) {
	t.Helper()
	check(t, harness.Poll(within(t, 3*time.Minute), func() error {
		if out, code := command(t, "cluster", "erase-deleted", "--status", "--url", "http://"+n.HTTP); code != 0 {
			return errors.New(out)
		}
		return nil
	}))
}

// TestHAErasure erases with a standby down, and kills the leader while it rewrites its data files.
func TestHAErasure(t *testing.T) {
	for _, store := range []string{"wal", "boltdb"} {
		t.Run(store, func(t *testing.T) { testErasure(t, store) })
	}
}

func testErasure(t *testing.T, store string) {
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Standbys: 2, Args: []string{"--log-store", store, "--offload-after", "1s"}})
	fillForErasure(t, c)
	leader := must(c.AwaitLeader(within(t, time.Minute)))(t)
	voters := slices.DeleteFunc(c.Site(harness.East), func(n *harness.Node) bool { return n == leader })
	asked, standby, absent := voters[0], c.Site(harness.West)[0], c.Site(harness.West)[1]
	url := "http://" + asked.HTTP
	absent.Kill()
	removeMarked(t, asked)

	backup := filepath.Join(t.TempDir(), "backup")
	triagemq(t, 0, "", "backup", "--to", backup, "--url", url)
	if bytes.Contains(must(os.ReadFile(backup))(t), []byte(erasureMarker)) {
		t.Error("a new backup has a removed message")
	}

	// The backup that is being read keeps the leader from finishing before it is killed.
	holdSnapshot(t, leader)
	triagemq(t, 5, "not complete on", "cluster", "erase-deleted", "--timeout", "1ms", "--url", url)
	awaitErasure(t, asked, leader.Name, func(n schema.NodeErasure) bool {
		return strings.HasPrefix(n.Activity, "rewriting") || strings.HasPrefix(n.Activity, "deleting")
	})
	leader.Kill()
	check(t, leader.Start())
	running := append(voters, leader, standby)
	for _, n := range running {
		awaitErasure(t, asked, n.Name, func(n schema.NodeErasure) bool { return n.State == "done" })
	}
	checkErased(t, running...)
	triagemq(t, 5, "not complete on "+absent.Name+",", "cluster", "erase-deleted", "--status", "--url", url)

	check(t, absent.Start())
	awaitErasureComplete(t, asked)
	checkErased(t, c.Nodes...)

	// The nodes start from the new files alone.
	killNodes(c.Nodes)
	startNodes(t, c.Nodes)
	check(t, c.AwaitCaughtUp(within(t, 2*time.Minute), harness.East))
	check(t, c.AwaitEqualDigests(within(t, time.Minute)))
	if q := must(channel(t, asked).QueueDeclarePassive("renewals", true, false, false, false, nil))(t); q.Messages > 0 {
		t.Errorf("%d delayed jobs have become ready", q.Messages)
	}
	triagemq(t, 0, "", "message", "hurry", "renewals", "--yes", "--url", url)
	for _, n := range c.Site(harness.East) {
		checkRenewals(t, n)
	}
	check(t, asked.BeginSwitch(within(t, time.Minute), harness.West, time.Second, time.Minute))
	check(t, c.AwaitSites(within(t, 2*time.Minute), harness.West))
	for _, n := range c.Site(harness.West) {
		checkRenewals(t, n)
	}
}

// holdSnapshot starts a backup and does not read it.
func holdSnapshot(t *testing.T, n *harness.Node) (release func()) {
	r := must(http.NewRequestWithContext(t.Context(), "GET", "http://"+n.HTTP+"/api/backup", nil))(t)
	r.SetBasicAuth("guest", "guest")
	response := must(http.DefaultClient.Do(r))(t)
	release = func() { response.Body.Close() }
	t.Cleanup(release)
	return release
}

// TestHAErasureByMaxAge sets a maximum age, which begins the first erasure at once. That erasure
// has to wait for a backup, and must not disturb the clients of any node.
func TestHAErasureByMaxAge(t *testing.T) {
	for _, store := range []string{"wal", "boltdb"} {
		t.Run(store, func(t *testing.T) { testErasureByMaxAge(t, store) })
	}
}

func testErasureByMaxAge(t *testing.T, store string) {
	c := harness.Start(t, 3, "--log-store", store, "--offload-after", "1s")
	fillForErasure(t, c)
	n := c.Nodes[0]
	release := holdSnapshot(t, n)
	removeMarked(t, n)
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{
		Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond,
	}))(t)
	awaitProgress(t, load, 200)
	triagemq(t, 0, "every 12", "cluster", "set", "--erasure-max-age", "1d", "--url", "http://"+n.HTTP)
	awaitErasure(t, n, n.Name, func(n schema.NodeErasure) bool { return strings.Contains(n.Activity, "waiting for a backup") })
	release()
	awaitErasureComplete(t, n)
	checkErased(t, c.Nodes...)
	load.StopPublishing()
	check(t, load.Drain(within(t, time.Minute)))
	if lost := load.Ledger.Disconnects(); len(lost) > 0 {
		t.Errorf("clients were disconnected: %v", lost)
	}
	checkLedger(t, load)
}

package system

import (
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestSwitchAndBack switches to the standby site and back while clients try all nodes. No message
// may be lost, and each switch must close the connections of the old site with code 320.
func TestSwitchAndBack(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Standbys: 3})
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{
		Queue: "work", Pause: 10 * time.Millisecond, Publishers: c.Nodes, Consumers: c.Nodes,
	}))(t)
	for _, to := range []string{harness.West, harness.East} {
		awaitProgress(t, load, 50)
		old := c.Site(harness.OtherSite(to))
		closed := dial(t, old[0]).NotifyClose(make(chan *amqp.Error, 1))

		check(t, c.Switch(within(t, 2*time.Minute), to, time.Second))

		select {
		case e := <-closed:
			if e == nil || e.Code != amqp.ConnectionForced {
				t.Errorf("the switch to %s closed a connection with %v, want code 320", to, e)
			}
		case <-within(t, time.Minute).Done():
			t.Fatalf("the switch to %s did not close a connection to %s", to, old[0].Name)
		}
		for _, n := range old {
			checkRefusesClients(t, n)
		}
	}
	awaitProgress(t, load, 50)
	load.StopPublishing()
	check(t, load.Drain(within(t, 2*time.Minute)))
	checkLedger(t, load)
	check(t, c.AwaitEqualDigests(within(t, time.Minute)))
}

// TestPromotionAfterBothSitesFail kills all nodes, and starts only the standbys. An operator must
// be able to log in and promote them. The old site then returns, rejoins and takes over again.
func TestPromotionAfterBothSitesFail(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 3, Standbys: 3})
	east, west := c.Site(harness.East), c.Site(harness.West)
	check(t, harness.Declare(east[0], "work", nil))
	useNewOperator(t, c, harness.East, "first-operator")
	publishText(t, east[0], "before the disaster")
	check(t, c.AwaitCaughtUp(within(t, time.Minute), harness.East))
	killNodes(c.Nodes)

	startNodes(t, west)
	check(t, c.Promote(within(t, 2*time.Minute), west[2]))
	promoted := &harness.Cluster{Nodes: west}
	check(t, promoted.AwaitVoters(within(t, time.Minute)))
	publishText(t, west[0], "after the promotion")

	// The old site has a quorum, so only the fence keeps it from serving.
	startNodes(t, east)
	for _, n := range east {
		awaitFence(t, n)
	}

	check(t, harness.Poll(within(t, time.Minute), func() error { return east[1].Rejoin(t.Context()) }))
	check(t, c.AwaitSites(within(t, 2*time.Minute), harness.West))
	for _, n := range east {
		kept := must(filepath.Glob(filepath.Join(n.DataDir, "superseded-*")))(t)
		if len(kept) != 1 {
			t.Errorf("%s has set aside %v, want one directory", n.Name, kept)
		}
	}

	check(t, c.Switch(within(t, 2*time.Minute), harness.East, 0))
	checkTexts(t, east[0], "before the disaster", "after the promotion")
}

// TestPromotionOfSeededStandby promotes a site twice, and kills the first promoted node right after
// the request. The second promotion is that of a standby that began with a snapshot, because a
// promoted cluster has no log from before the promotion.
func TestPromotionOfSeededStandby(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 1, Standbys: 1})
	east, west := c.Nodes[0], c.Nodes[1]
	check(t, harness.Declare(east, "work", nil))
	publishText(t, east, "in the first cluster")
	check(t, c.AwaitCaughtUp(within(t, time.Minute), harness.East))
	east.Kill()

	check(t, harness.Poll(within(t, time.Minute), func() error { return west.Promote(t.Context(), false) }))
	west.Kill()
	check(t, west.Start())
	check(t, c.AwaitReady(within(t, time.Minute), west))

	startNodes(t, c.Site(harness.East))
	awaitFence(t, east)
	// The node may have no snapshot yet, and then knows no users until it has replayed its log.
	check(t, harness.Poll(within(t, time.Minute), func() error { return east.Rejoin(t.Context()) }))
	check(t, c.AwaitSites(within(t, time.Minute), harness.West))
	if !snapshotInstalled.MatchString(east.LogTail(1000)) {
		t.Fatal("the standby has not installed a snapshot")
	}
	useNewOperator(t, c, harness.West, "second-operator")
	publishText(t, west, "in the second cluster")
	check(t, c.AwaitCaughtUp(within(t, time.Minute), harness.West))
	killNodes(c.Nodes)

	startNodes(t, c.Site(harness.East))
	check(t, c.Promote(within(t, time.Minute), east))
	checkTexts(t, east, "in the first cluster", "in the second cluster")
	startNodes(t, c.Site(harness.West))
	awaitFence(t, west)
	// A node that took its own site for the promoted one would move its data aside by itself.
	if site := must(west.StandbyStatus(t.Context()))(t).Fence.Successor.Site; site != harness.East {
		t.Errorf("the old site has heard of a promotion of %s, want %s", site, harness.East)
	}
}

// snapshotInstalled matches what a node logs when it has installed a snapshot from the leader.
var snapshotInstalled = regexp.MustCompile(`state restored from a snapshot: index=\d+ live=true`)

// useNewOperator creates an administrator, and makes it the login of all nodes. It waits until the
// standbys have applied that change.
func useNewOperator(t *testing.T, c *harness.Cluster, active, name string) {
	t.Helper()
	ctx, n := within(t, time.Minute), c.Site(active)[0]
	user := map[string]string{"password": "secret", "tags": "administrator"}
	check(t, n.Send(ctx, http.MethodPut, "/api/users/"+name, user))
	permissions := map[string]string{"configure": ".*", "write": ".*", "read": ".*"}
	check(t, n.Send(ctx, http.MethodPut, "/api/permissions/%2F/"+name, permissions))
	check(t, c.AwaitCaughtUp(ctx, active))
	for _, n := range c.Nodes {
		n.Login = name + ":secret"
	}
}

// awaitFence waits until a node reports that its cluster was superseded. It must refuse clients
// during the whole wait.
func awaitFence(t *testing.T, n *harness.Node) {
	t.Helper()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		checkRefusesClients(t, n)
		st, err := n.StandbyStatus(t.Context())
		if err == nil && (st.Fence == nil || st.Fence.Successor == nil) {
			return fmt.Errorf("%s has not heard of the promotion", n.Name)
		}
		return err
	}))
	checkRefusesClients(t, n)
}

func checkRefusesClients(t *testing.T, n *harness.Node) {
	t.Helper()
	conn, err := amqp.Dial(n.URL())
	if err == nil {
		conn.Close()
		t.Fatalf("%s of the site %s has accepted a client", n.Name, n.Site)
	}
}

func killNodes(nodes []*harness.Node) {
	for _, n := range nodes {
		n.Kill()
	}
}

// startNodes starts nodes, and waits until they answer. They need not serve clients.
func startNodes(t *testing.T, nodes []*harness.Node) {
	t.Helper()
	for _, n := range nodes {
		check(t, n.Start())
	}
	for _, n := range nodes {
		check(t, n.AwaitAlive(within(t, time.Minute)))
	}
}

// publishText publishes a message to the queue "work", and waits for its confirm.
func publishText(t *testing.T, n *harness.Node, text string) {
	t.Helper()
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	publishAndConfirm(t, ch, "work", amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte(text)})
}

// checkTexts empties the queue "work", and checks the bodies of its messages.
func checkTexts(t *testing.T, n *harness.Node, want ...string) {
	t.Helper()
	ch := channel(t, n)
	var got []string
	for {
		d, found, err := ch.Get("work", true)
		check(t, err)
		if !found {
			break
		}
		got = append(got, string(d.Body))
	}
	if !slices.Equal(got, want) {
		t.Errorf("the queue on %s has %q, want %q", n.Name, got, want)
	}
}

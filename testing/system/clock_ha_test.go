//go:build ha && linux && amd64

package system

import (
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/skew"
)

// skewedCluster has an order with a TTL of a day, an event in a stream that keeps a day, a job for
// the day after tomorrow, and a daily schedule.
type skewedCluster struct {
	*harness.Cluster
	t      *testing.T
	clocks map[string]*skew.Clock
}

func startWithDeadlines(t *testing.T) *skewedCluster {
	cluster, clocks := startSkewed(t)
	c := &skewedCluster{Cluster: cluster, t: t, clocks: clocks}
	ch := c.channel()
	for name, args := range map[string]amqp.Table{
		"orders": {"x-message-ttl": int32(86_400_000)}, "jobs": nil, "nightly": nil,
		"events": {"x-queue-type": "stream", "x-max-age": "1D"},
	} {
		must(ch.QueueDeclare(name, true, false, false, false, args))(t)
	}
	publishAndConfirm(t, ch, "orders", amqp.Publishing{})
	publishAndConfirm(t, ch, "events", amqp.Publishing{})
	c.runAt(ch, "jobs", 48*time.Hour)
	c.run(0, "", "schedule", "add", "nightly", "--cron", "@every 1d", "--queue", "nightly")
	return c
}

func (c *skewedCluster) channel() *amqp.Channel {
	check(c.t, c.AwaitReady(within(c.t, 30*time.Second)))
	ch := channel(c.t, c.Nodes[0])
	check(c.t, ch.Confirm(false))
	return ch
}

// runAt publishes a job whose due time is at a distance from the true time.
func (c *skewedCluster) runAt(ch *amqp.Channel, queue string, in time.Duration) {
	publishAndConfirm(c.t, ch, queue, amqp.Publishing{Headers: amqp.Table{"x-run-at": time.Now().Add(in).UnixMilli()}})
}

func (c *skewedCluster) run(code int, want string, args ...string) {
	c.t.Helper()
	triagemq(c.t, code, want, append(args, "--url", "http://"+c.Nodes[0].HTTP)...)
}

// awaitOutput repeats a command until it prints a text.
func (c *skewedCluster) awaitOutput(want string, args ...string) {
	c.t.Helper()
	for ctx := within(c.t, 2*time.Minute); ; {
		out, _ := command(c.t, append(args, "--url", "http://"+c.Nodes[0].HTTP)...)
		if strings.Contains(out, want) {
			return
		}
		select {
		case <-ctx.Done():
			c.t.Fatalf("%v does not print %q:\n%s", args, want, out)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func (c *skewedCluster) setClocks(ahead time.Duration) {
	for _, clock := range c.clocks {
		clock.SetAhead(ahead)
	}
}

func (c *skewedCluster) restart(ahead time.Duration) {
	for _, n := range c.Nodes {
		n.Kill()
	}
	c.setClocks(ahead)
	for _, n := range c.Nodes {
		check(c.t, n.Start())
	}
	check(c.t, c.AwaitReady(within(c.t, 30*time.Second)))
}

// ready returns the numbers of ready messages in orders, events, jobs and nightly.
func (c *skewedCluster) ready() (counts [4]int) {
	ch := c.channel()
	for i, name := range []string{"orders", "events", "jobs", "nightly"} {
		counts[i] = must(ch.QueueDeclarePassive(name, true, false, false, false, nil))(c.t).Messages
	}
	check(c.t, ch.Close())
	return counts
}

func (c *skewedCluster) expectUntouched(when string) {
	c.t.Helper()
	if got := c.ready(); got != [4]int{1, 1, 0, 0} {
		c.t.Fatalf("%s, orders, events, jobs and nightly have %v ready messages, want [1 1 0 0]", when, got)
	}
}

func (c *skewedCluster) awaitCaughtUp() {
	c.t.Helper()
	ctx := within(c.t, 2*time.Minute)
	for got := c.ready(); got != [4]int{0, 0, 1, 1}; got = c.ready() {
		select {
		case <-ctx.Done():
			c.t.Fatalf("orders, events, jobs and nightly have %v ready messages, want [0 0 1 1]", got)
		case <-time.After(time.Second):
		}
	}
	check(c.t, c.AwaitEqualDigests(within(c.t, 20*time.Second)))
}

func TestHAClockAfterAStart(t *testing.T) {
	t.Parallel()
	c := startWithDeadlines(t)
	c.restart(730 * 24 * time.Hour)
	c.awaitOutput("are paused", "doctor")
	c.expectUntouched("after a start with wrong clocks")
	c.setClocks(0)
	c.awaitOutput("No problems found", "doctor")
	c.expectUntouched("after the clocks were corrected")

	c.restart(60 * time.Hour) // a weekend
	c.expectUntouched("right after a weekend")
	c.awaitCaughtUp()
}

func TestHAClockIsRepaired(t *testing.T) {
	t.Parallel()
	c := startWithDeadlines(t)
	c.setClocks(60 * time.Hour)
	c.awaitOutput("behind the nodes' clocks", "cluster", "status")
	c.expectUntouched("right after the jump")
	c.awaitCaughtUp()

	c.setClocks(0)
	c.awaitOutput("ahead of the nodes' clocks", "cluster", "status")
	c.run(4, "cluster's clock", "cluster", "status")
	c.run(0, "Set the cluster's clock", "cluster", "set-clock", "--yes")
	c.run(0, "already agrees", "cluster", "set-clock")
	c.restart(0)
	c.runAt(c.channel(), "jobs", time.Hour)
	if got := c.ready(); got != [4]int{0, 0, 1, 1} {
		t.Errorf("the queues have %v ready messages, want a job for the next hour to wait", got)
	}
	c.run(0, "23h5", "schedule", "list")
	c.run(0, "cluster's clock", "audit")
	check(t, c.AwaitEqualDigests(within(t, 20*time.Second)))
}

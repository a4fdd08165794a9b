package system

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestSchedulingSurvivesRestarts kills all nodes, stops all nodes, and restores a backup as a new
// cluster. Each time, ordered keys must continue with their unacked messages, a used-up rate must
// stay used up, and a schedule must keep running without repeating a run.
func TestSchedulingSurvivesRestarts(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	ch := channel(t, c.Nodes[0])
	must(ch.QueueDeclare("ordered", true, false, false, false, orderedByAccount()))(t)
	must(ch.QueueDeclare("hourly", true, false, false, false, amqp.Table{"x-key-from": "header:account", "x-key-rate": "1/1h"}))(t)
	publishKeyed(t, c.Nodes[0], "ordered", "a0", "a1", "a2", "a3", "a4", "b0", "b1", "b2", "b3", "b4")
	publishKeyed(t, c.Nodes[0], "hourly", "a0", "a1")
	ackAll(t, takeExactly(t, ch, "hourly", "a0"))
	takeExactly(t, ch, "ordered", "a0", "b0")
	startTicks(t, c.Nodes[0])

	startAll := func() {
		for _, n := range c.Nodes {
			check(t, n.Start())
		}
	}
	for i, disrupt := range []func(){
		func() {
			for _, n := range c.Nodes {
				n.Kill()
			}
			startAll()
		},
		func() {
			check(t, c.Terminate(within(t, 60*time.Second)))
			startAll()
		},
		func() {
			file, dir := filepath.Join(t.TempDir(), "backup"), t.TempDir()
			triagemq(t, 0, "", "backup", "--to", file, "--url", "http://"+c.Nodes[len(c.Nodes)-1].HTTP)
			triagemq(t, 0, " messages", "restore", "--from", file, "--data-dir", filepath.Join(dir, "n1"), "--node-id", "n1")
			c = harness.StartConfig(t, harness.Config{Dir: dir, Nodes: 1})
		},
	} {
		disrupt()
		check(t, c.AwaitReady(within(t, 60*time.Second)))
		n := c.Nodes[len(c.Nodes)-1]
		ch = channel(t, n)
		ackAll(t, takeExactly(t, ch, "ordered", fmt.Sprint("a", i), fmt.Sprint("b", i)))
		takeExactly(t, ch, "ordered", fmt.Sprint("a", i+1), fmt.Sprint("b", i+1))
		newKey := fmt.Sprintf("%c0", 'b'+i)
		publishKeyed(t, n, "hourly", newKey)
		ackAll(t, takeExactly(t, ch, "hourly", newKey))
		awaitTick(t, n)
		if len(c.Nodes) > 1 {
			check(t, c.AwaitEqualDigests(within(t, 60*time.Second)))
		}
	}
	checkEachTickOnce(t, c.Nodes[0])
}

func orderedByAccount() amqp.Table {
	return amqp.Table{"x-key-from": "header:account", "x-key-ordered": true}
}

// publishKeyed publishes one message for each ID. Its key is the first letter of the ID.
func publishKeyed(t *testing.T, n *harness.Node, queue string, ids ...string) {
	t.Helper()
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	for _, id := range ids {
		publishAndConfirm(t, ch, queue, amqp.Publishing{MessageId: id, Headers: amqp.Table{"account": id[:1]}, DeliveryMode: amqp.Persistent})
	}
}

// takeExactly gets messages without acknowledging them. The queue must deliver those with the given
// sorted IDs, in any order, and then hold back the rest.
func takeExactly(t *testing.T, ch *amqp.Channel, queue string, want ...string) (taken []amqp.Delivery) {
	t.Helper()
	var got []string
	check(t, harness.Poll(within(t, 60*time.Second), func() error {
		for {
			d, found := must2(ch.Get(queue, false))(t)
			switch {
			case found:
				taken, got = append(taken, d), append(got, d.MessageId)
			case len(got) < len(want):
				return fmt.Errorf("%s delivered only %q, want %q", queue, got, want)
			default:
				return nil
			}
		}
	}))
	if slices.Sort(got); !slices.Equal(got, want) {
		t.Fatalf("%s delivered %q, want %q", queue, got, want)
	}
	return taken
}

func ackAll(t *testing.T, deliveries []amqp.Delivery) {
	t.Helper()
	for _, d := range deliveries {
		check(t, d.Ack(false))
	}
}

// These describe a schedule that publishes to the queue "ticks" every second.
const (
	ticksPath       = "/api/schedules/%2F/ticks"
	ticksDefinition = `{"cron": "@every 1s", "exchange": "", "routing_key": "ticks", "payload": "tick"}`
)

func startTicks(t *testing.T, n *harness.Node) {
	t.Helper()
	must(channel(t, n).QueueDeclare("ticks", true, false, false, false, nil))(t)
	if status, text := request(t, n, http.MethodPut, ticksPath, ticksDefinition); status != http.StatusCreated {
		t.Fatalf("PUT of a schedule = %d %s, want status 201", status, text)
	}
	awaitTick(t, n)
}

// awaitTick waits until the schedule has run once more.
func awaitTick(t *testing.T, n *harness.Node) {
	t.Helper()
	awaitLength(t, n, "ticks", must(harness.QueueLength(n, "ticks"))(t)+1)
}

// checkEachTickOnce pauses the schedule. Its queue must have one message for each counted run, with
// increasing due times.
func checkEachTickOnce(t *testing.T, n *harness.Node) {
	t.Helper()
	if status, text := request(t, n, http.MethodPost, ticksPath+"/actions", `{"action": "pause"}`); status/100 != 2 {
		t.Fatalf("pausing the schedule = %d %s, want success", status, text)
	}
	var schedule struct{ Runs int }
	getJSON(t, n, ticksPath, &schedule)
	ch, last := channel(t, n), int64(0)
	for count := 0; ; count++ {
		d, found := must2(ch.Get("ticks", true))(t)
		if !found {
			if count != schedule.Runs {
				t.Errorf("the queue had %d messages, want one for each of the %d runs", count, schedule.Runs)
			}
			return
		}
		due, _ := d.Headers["x-schedule-due"].(int64)
		if due <= last {
			t.Errorf("a run that was due at %d follows one that was due at %d", due, last)
		}
		last = due
	}
}

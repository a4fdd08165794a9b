package system

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

const leaderKills = 20

// TestLeaderKills repeatedly kills the leader under load. No confirmed message may be lost.
// Connections to the other nodes must stay open, with their consumers, and their pending publishes
// must be confirmed.
func TestLeaderKills(t *testing.T) {
	t.Parallel() // mostly waits
	c := harness.Start(t, 3)
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond}))(t)
	kills := map[string]int{}
	var gaps []time.Duration
	for range leaderKills {
		leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
		awaitProgress(t, load, 300)
		load.Ledger.TakeLongestGap()
		leader.Kill()
		kills[leader.Name]++
		must(c.AwaitLeader(within(t, 30*time.Second), leader))(t)
		awaitProgress(t, load, 300)
		gaps = append(gaps, load.Ledger.TakeLongestGap().Round(time.Millisecond))
		check(t, leader.Start())
		check(t, c.AwaitReady(within(t, 30*time.Second), leader))
	}
	load.StopPublishing()
	check(t, load.Drain(within(t, 60*time.Second)))
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	slices.Sort(gaps)
	t.Logf("kills %v; longest gap between confirms per kill: median %v, worst %v", kills, gaps[len(gaps)/2], gaps[len(gaps)-1])
	disconnects := map[string]int{}
	for _, d := range load.Ledger.Disconnects() {
		node, role, _ := strings.Cut(d, ": ")
		role, _, _ = strings.Cut(role, ":")
		disconnects[node+" "+role]++
		if disconnects[node+" "+role] > kills[node] {
			t.Errorf("a connection was lost although its node was not killed: %s", d)
		}
	}
	checkLedger(t, load)
}

// TestAllKilled kills all nodes at once under load. Every confirmed message must survive, with its
// priority and its delivery count.
func TestAllKilled(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	prepareCounts(t, c.Nodes[0])
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes[:1]}))(t)
	awaitProgress(t, load, 2000)
	for _, n := range c.Nodes {
		go n.Kill()
	}
	for _, n := range c.Nodes {
		n.Kill()
	}
	for _, n := range c.Nodes {
		check(t, n.Start())
	}
	check(t, c.AwaitReady(within(t, 60*time.Second)))
	awaitProgress(t, load, 500)
	load.StopPublishing()
	check(t, load.Drain(within(t, 60*time.Second)))
	checkLedger(t, load)
	verifyCounts(t, c.Nodes[2])
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
}

const countedMessages = 30

// prepareCounts fills a queue with messages of three priorities. It requeues some of them once, and
// leaves others unacked.
func prepareCounts(t *testing.T, n *harness.Node) {
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	must(ch.QueueDeclare("counted", true, false, false, false, amqp.Table{"x-queue-type": "quorum"}))(t)
	for k := range countedMessages {
		publishAndConfirm(t, ch, "counted", amqp.Publishing{MessageId: fmt.Sprint(k), Priority: uint8(k % 3), Body: []byte("b")})
	}
	// Receive the ten messages of priority 2 and five of priority 1. Requeue the first five, and
	// leave the others unacked.
	check(t, ch.Qos(15, 0, false))
	deliveries := must(ch.Consume("counted", "holder", false, false, false, false, nil))(t)
	var held []amqp.Delivery
	for range 15 {
		held = append(held, nextDelivery(t, deliveries))
	}
	check(t, ch.Cancel("holder", false))
	for _, d := range held[:5] {
		check(t, d.Nack(false, true))
	}
	// This round trip ensures that the nacks have been applied.
	must(ch.QueueDeclarePassive("counted", true, false, false, false, nil))(t)
}

// verifyCounts drains the queue from prepareCounts. It checks the priority order, the FIFO order
// within each priority, and the delivery counts.
func verifyCounts(t *testing.T, n *harness.Node) {
	ch := channel(t, n)
	deliveries := must(ch.Consume("counted", "", false, false, false, false, nil))(t)
	var want []string
	for p := 2; p >= 0; p-- {
		for k := p; k < countedMessages; k += 3 {
			want = append(want, fmt.Sprint(k))
		}
	}
	for i, id := range want {
		d := nextDelivery(t, deliveries)
		if d.MessageId != id || int(d.Priority) != 2-i/10 {
			t.Errorf("delivery %d is message %s with priority %d, want %s with %d", i, d.MessageId, d.Priority, id, 2-i/10)
		}
		count, _ := d.Headers["x-delivery-count"].(int64)
		if i < 5 && count < 1 {
			t.Errorf("message %s was requeued once, but its x-delivery-count is %v", id, d.Headers["x-delivery-count"])
		}
		if d.Redelivered != (i < 15) {
			t.Errorf("message %s: Redelivered = %v, want %v", id, d.Redelivered, i < 15)
		}
		check(t, d.Ack(false))
	}
}

// TestPausedNodes pauses a follower and then the leader for 20 s under load. The other nodes must
// continue, and no message may be lost. The paused node disconnects its clients when it resumes,
// because the cluster has closed their sessions in the meantime.
func TestPausedNodes(t *testing.T) {
	t.Parallel() // mostly waits
	c := harness.Start(t, 3)
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond}))(t)
	awaitProgress(t, load, 500)
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	follower := c.Others(leader)[0]
	pauses := map[string]bool{}
	for _, n := range []*harness.Node{follower, leader} {
		n.Pause()
		until := time.Now().Add(20 * time.Second)
		must(c.AwaitLeader(within(t, 20*time.Second), n))(t)
		awaitProgress(t, load, 300)
		keepFaultFor(t, time.Until(until))
		n.Resume()
		pauses[n.Name] = true
		check(t, c.AwaitReady(within(t, 30*time.Second)))
		awaitProgress(t, load, 300)
	}
	load.StopPublishing()
	check(t, load.Drain(within(t, 60*time.Second)))
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	checkDisconnectsOnlyOn(t, load, pauses)
	checkLedger(t, load)
}

// TestTermination stops the leader with SIGTERM under load. Clients of the other nodes must stay
// connected.
func TestTermination(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Publishers: c.Nodes, Consumers: c.Nodes, Pause: time.Millisecond}))(t)
	awaitProgress(t, load, 500)
	leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
	load.Ledger.TakeLongestGap()
	check(t, leader.Terminate(within(t, 25*time.Second)))
	awaitProgress(t, load, 500)
	t.Logf("longest gap between confirms: %v", load.Ledger.TakeLongestGap())
	check(t, leader.Start())
	check(t, c.AwaitReady(within(t, 30*time.Second)))
	load.StopPublishing()
	check(t, load.Drain(within(t, 60*time.Second)))
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	checkDisconnectsOnlyOn(t, load, map[string]bool{leader.Name: true})
	checkLedger(t, load)
}

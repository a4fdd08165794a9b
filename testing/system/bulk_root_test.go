//go:build root

package system

import (
	"fmt"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestRootBulkWork sends a backlog that is larger than a node's memory through overflow, a move, a
// deletion, an undo and expiry. One node is down meanwhile, and then replays all of it from the
// log.
func TestRootBulkWork(t *testing.T) {
	for name, c := range map[string]struct{ count, bodyBytes, headerBytes int }{
		"large bodies":  {count: 40, bodyBytes: 16 << 20},
		"medium bodies": {count: 10_000, bodyBytes: 64 << 10},
		// Moving these messages copies their data.
		"large headers": {count: 10_000, headerBytes: 64 << 10},
		// Moving these also copies their data.
		"small bodies": {count: 1_000_000, bodyBytes: 400},
	} {
		t.Run(name, func(t *testing.T) {
			m := startInCgroups(t, 512)
			n1, n3 := m.c.Nodes[0], m.c.Nodes[2]
			ch := channel(t, n1)
			for _, queue := range []string{"overflowed", "moved", "expired"} {
				must(ch.QueueDeclare(queue, true, false, false, false, nil))(t)
			}
			must(ch.QueueDeclare("expiring", true, false, false, false, amqp.Table{
				"x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "expired",
			}))(t)
			m.fill(ch, c.count, amqp.Publishing{Body: make([]byte, c.bodyBytes), Headers: amqp.Table{"h": make([]byte, c.headerBytes)}})
			check(t, m.c.AwaitEqualDigests(within(t, 2*time.Minute)))
			n3.Kill()
			must(m.c.AwaitLeader(within(t, time.Minute), n3))(t)

			triagemq(t, 0, "", "policy", "set", "shed", "--pattern", "^"+m.queue+"$", "--url=http://"+n1.HTTP,
				"--definition", `{"max-length": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "overflowed"}`)
			m.awaitAllIn(n1, "overflowed", c.count)
			for _, step := range []struct{ path, queue string }{
				{"queues/%2F/overflowed/messages/move?to=moved&", "moved"},
				{"queues/%2F/moved/messages/delete?name=deletion&", "triagemq.deleted"},
				{"moves/%2F/deletion/undo?", "moved"},
				{"queues/%2F/moved/messages/move?to=expiring&", "expired"},
			} {
				check(t, n1.Post(t.Context(), "/api/"+step.path+"background=true", struct{}{}))
				m.awaitAllIn(n1, step.queue, c.count)
				awaitMove(t, "--url=http://"+n1.HTTP)
			}

			check(t, n3.Start())
			m.awaitReplay(n3, must(n1.Applied(t.Context()))(t))
			check(t, m.c.AwaitReady(within(t, 2*time.Minute), n3))
			check(t, m.c.AwaitEqualDigests(within(t, 5*time.Minute)))
			m.checkAlive()
			t.Log(m.peaks())
		})
	}
}

// awaitReplay waits until a restarted node has applied the log up to the index goal.
func (m *memoryRun) awaitReplay(n *harness.Node, goal uint64) {
	m.Helper()
	var applied uint64
	m.awaitWhileRising("applied entries", func() int64 { return int64(applied) }, func() (err error) {
		m.checkAlive()
		if applied, err = n.Applied(m.Context()); err == nil && applied < goal {
			return fmt.Errorf("%s has not reached the index %d", n.Name, goal)
		}
		return err
	})
}

// fill publishes count copies of a message to the run's queue.
func (m *memoryRun) fill(ch *amqp.Channel, count int, p amqp.Publishing) {
	m.Helper()
	for range count {
		check(m.T, ch.Publish("", m.queue, false, false, p))
	}
	m.awaitAllIn(m.c.Nodes[0], m.queue, count)
}

// awaitAllIn waits until a queue has exactly count messages, and fails if the OOM killer kills a
// node.
func (m *memoryRun) awaitAllIn(n *harness.Node, queue string, count int) {
	m.Helper()
	began := time.Now()
	var length int
	m.awaitWhileRising("messages in "+queue, func() int64 { return int64(length) }, func() (err error) {
		for k, g := range m.groups {
			if kills := must(g.Kills())(m.T); kills > 0 {
				m.Fatalf("%s ran out of memory and was killed while messages were moving to %s", m.c.Nodes[k].Name, queue)
			}
		}
		length, err = harness.QueueLength(n, queue)
		if err == nil && length != count {
			err = fmt.Errorf("%s has %d messages, want %d", queue, length, count)
		}
		return err
	})
	m.Logf("all messages are in %s after %.1f s; %s", queue, time.Since(began).Seconds(), m.peaks())
}

//go:build root

package system

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// inMemory disables offloading, so that messages fill the memory quickly.
var inMemory = []string{"--offload-after", "0"}

// TestRootMemoryOffload builds a backlog of more than twice each node's memory without a memory
// alarm. A killed node must recover the backlog and deliver all of it.
func TestRootMemoryOffload(t *testing.T) {
	m := startInCgroups(t, 256)
	for k := range 3 {
		m.publish(m.c.Nodes[k], 4<<10)
	}
	backlog := 9 * m.limit / 4 / (4 << 10)
	check(t, harness.Poll(within(t, 4*time.Minute), func() error {
		m.checkAlive()
		if slices.Contains(m.alarms(), true) {
			t.Fatalf("a memory alarm was raised although the backlog can be offloaded; %s", m.peaks())
		}
		if n := m.confirmed.Load(); n < backlog {
			return fmt.Errorf("%d of %d publishes are confirmed", n, backlog)
		}
		return nil
	}))
	for _, p := range m.publishers {
		p.CloseDeadline(time.Now().Add(10 * time.Second))
	}
	n := m.c.Nodes[2]
	n.Kill()
	check(t, n.Start())
	check(t, m.c.AwaitReady(within(t, 2*time.Minute), n))
	m.consumeBytes(n, m.confirmed.Load()*(4<<10), func() bool { return true })
	m.checkAlive()
	check(t, m.c.AwaitEqualDigests(within(t, time.Minute)))
	t.Log(m.peaks())
}

// TestRootMemory publishes at full speed without consumers to three nodes, each in its own cgroup.
// No node may be killed. Publishers must be blocked, and must resume once consumers drain the
// queue. TRIAGEMQ_MEMORY_SECONDS sets how long each run publishes, and defaults to 10.
func TestRootMemory(t *testing.T) {
	for _, limitMiB := range []int{256, 512} {
		for _, size := range []int{100, 1 << 10, 100 << 10, 4 << 20, 8 << 20, 16 << 20} {
			t.Run(fmt.Sprintf("%dMiB/%dB", limitMiB, size), func(t *testing.T) {
				m := startInCgroups(t, limitMiB, inMemory...)
				if size > limitMiB<<20/32 {
					m.checkTooLarge(size)
					return
				}
				m.publishUntilBlocked(size, 12)
				m.drain()
				m.finish()
			})
		}
	}
}

// TestRootMemoryRestart kills a node during a memory alarm. It must restart with its full state
// under the same limit.
func TestRootMemoryRestart(t *testing.T) {
	m := startInCgroups(t, 256, inMemory...)
	m.publishUntilBlocked(1<<10, 6)
	n := m.c.Nodes[2]
	n.Kill()
	check(t, n.Start())
	began := time.Now()
	check(t, m.c.AwaitReady(within(t, 2*time.Minute), n))
	m.checkAlive()
	t.Logf("ready %.1f s after its start; %s", time.Since(began).Seconds(), m.peaks())
	for _, p := range m.publishers {
		p.CloseDeadline(time.Now().Add(time.Second))
	}
	m.publishers = nil
	m.publish(m.c.Nodes[0], 1<<10)
	m.drain()
	m.finish()
}

// TestRootMemorySnapshot checks that a snapshot of a full state can be installed within the memory
// limit, both on a lagging node with an equally large old state and on an empty node.
func TestRootMemorySnapshot(t *testing.T) {
	m := startInCgroups(t, 256, inMemory...)
	m.publishUntilBlocked(1<<10, 6)
	n := m.c.Nodes[2]
	leader := must(m.c.AwaitLeader(within(t, time.Minute)))(t)
	if leader == n {
		n = m.c.Nodes[1]
	}
	n.Pause()
	defer n.Resume()
	behind := time.Now()
	// The leader keeps one minute of log, so a longer pause forces a snapshot.
	m.consumeBytes(leader, 3*m.limit/4, func() bool { return time.Since(behind) > 70*time.Second })
	n.Resume()
	m.awaitRestored(n)
	t.Logf("the lagging node installed a snapshot; %s", m.peaks())

	check(t, n.ForgetDisk())
	check(t, n.Start())
	m.awaitRestored(n)
	t.Logf("the empty node installed a snapshot; %s", m.peaks())
	m.drain()
	m.finish()
}

// TestRootMemoryDeclares declares queues until the nodes refuse more, which must happen before one
// is killed. Existing queues can still be declared and consumed from.
func TestRootMemoryDeclares(t *testing.T) {
	m := startInCgroups(t, 256, inMemory...)
	refusals := make(chan *amqp.Error, 6)
	var conns []*amqp.Connection
	for k := range 6 {
		conns = append(conns, dial(t, m.c.Nodes[k%3]))
	}
	for k := range 6 {
		ch := must(conns[k].Channel())(t)
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		m.wg.Go(func() {
			for i := 0; ; i++ {
				if _, err := ch.QueueDeclare(fmt.Sprintf("queue-%d-%d", k, i), true, false, false, true, nil); err != nil {
					refusals <- <-closed
					return
				}
			}
		})
	}
	for range 6 {
		timeout := time.NewTimer(3 * time.Minute)
		for waiting := true; waiting; {
			select {
			case err := <-refusals:
				if err == nil || err.Code != amqp.PreconditionFailed || !strings.Contains(err.Reason, "short of memory") {
					t.Errorf("the channel closed with %v, want code 406 with the reason \"short of memory\"", err)
				}
				waiting = false
			case <-time.After(100 * time.Millisecond):
				m.checkAlive()
			case <-timeout.C:
				t.Fatalf("timed out waiting for a queue declaration to be refused; %s", m.peaks())
			}
		}
		timeout.Stop()
	}
	for _, n := range m.c.Nodes {
		ch := channel(t, n)
		must(ch.QueueDeclare(m.queue, true, false, false, false, nil))(t)
		must(ch.Consume(m.queue, "", false, false, false, false, nil))(t)
	}
	m.checkAlive()
	t.Log(m.peaks())
}

// consumeBytes consumes messages through a node until it has received wantBytes and done returns
// true. Running publishers refill the queue meanwhile.
func (m *memoryRun) consumeBytes(n *harness.Node, wantBytes int64, done func() bool) {
	m.Helper()
	conn := must(amqp.Dial(n.URL()))(m.T)
	defer conn.Close()
	ch := must(conn.Channel())(m.T)
	check(m.T, ch.Qos(1000, 0, false))
	deliveries := must(ch.Consume(m.queue, "", false, false, false, false, nil))(m.T)
	timeout := time.NewTimer(4 * time.Minute)
	defer timeout.Stop()
	for taken := int64(0); taken < wantBytes || !done(); {
		select {
		case d, ok := <-deliveries:
			if !ok {
				m.Fatal("the consumer was closed")
			}
			check(m.T, d.Ack(false))
			taken += int64(len(d.Body))
		case <-timeout.C:
			m.Fatalf("timed out after consuming %d of %d bytes", taken, wantBytes)
		}
		m.consumed++
	}
}

// awaitRestored waits until the node has installed a snapshot and is ready. Readiness alone is not
// enough, because a resumed node is ready until it learns how far it lags.
func (m *memoryRun) awaitRestored(n *harness.Node) {
	m.Helper()
	check(m.T, harness.Poll(within(m.T, time.Minute), func() error {
		m.checkAlive()
		if !strings.Contains(n.LogTail(100_000), "state restored from a snapshot") {
			return fmt.Errorf("%s has not installed a snapshot", n.Name)
		}
		return nil
	}))
	check(m.T, m.c.AwaitReady(within(m.T, 2*time.Minute), n))
}

// checkTooLarge checks that every node rejects a message of the given size, and that none is
// killed.
func (m *memoryRun) checkTooLarge(size int) {
	m.Helper()
	for _, n := range m.c.Nodes {
		ch := channel(m.T, n)
		closed := ch.NotifyClose(make(chan *amqp.Error, 1))
		// The node may close the channel while the message is still being written.
		_ = ch.Publish("", m.queue, false, false, amqp.Publishing{Body: make([]byte, size)})
		select {
		case err := <-closed:
			if err == nil || err.Code != amqp.PreconditionFailed || !strings.Contains(err.Reason, "larger than configured max size") {
				m.Errorf("%s closed the channel with %v, want code 406 because the message is too large", n.Name, err)
			}
		case <-time.After(30 * time.Second):
			m.Fatalf("timed out waiting for %s to reject a message of %d bytes", n.Name, size)
		}
	}
	m.checkAlive()
	m.Log(m.peaks())
}

// publishUntilBlocked publishes at full speed on several connections. It returns once all have been
// blocked for 2 s, but not before TRIAGEMQ_MEMORY_SECONDS.
func (m *memoryRun) publishUntilBlocked(size, connections int) {
	m.Helper()
	seconds, _ := strconv.Atoi(os.Getenv("TRIAGEMQ_MEMORY_SECONDS"))
	for k := range connections {
		m.publish(m.c.Nodes[k%3], size)
	}
	began, last, lastProgress := time.Now(), int64(-1), time.Now()
	check(m.T, harness.Poll(within(m.T, 3*time.Minute), func() error {
		m.checkAlive()
		now := m.confirmed.Load()
		if now != last {
			last, lastProgress = now, time.Now()
		}
		if time.Since(began) < time.Duration(max(seconds, 10))*time.Second || time.Since(lastProgress) < 2*time.Second {
			return fmt.Errorf("publishers are not blocked yet: %d confirmed", now)
		}
		return nil
	}))
	m.Logf("%d messages of %d bytes confirmed in %.1f s; %s; memory alarms by node: %v", last, size, lastProgress.Sub(began).Seconds(), m.peaks(), m.alarms())
}

// publish starts a connection that publishes at full speed until the test ends.
func (m *memoryRun) publish(n *harness.Node, size int) {
	// The heartbeat interval is long, because amqp091-go neither sends nor reads heartbeats while a
	// publish is blocked, and disconnects after 1.5 intervals.
	conn := must(amqp.DialConfig(n.URL(), amqp.Config{Heartbeat: time.Minute}))(m.T)
	m.publishers = append(m.publishers, conn)
	ch := must(conn.Channel())(m.T)
	check(m.T, ch.Confirm(false))
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, 1<<16))
	m.wg.Go(func() {
		for c := range confirms {
			if c.Ack {
				m.confirmed.Add(1)
			} else {
				m.refused.Add(1)
			}
		}
	})
	body := make([]byte, size)
	m.wg.Go(func() {
		for ch.Publish("", m.queue, false, false, amqp.Publishing{Body: body}) == nil {
		}
	})
}

// drain consumes until the messages that were confirmed so far are gone and the publishers have
// resumed.
func (m *memoryRun) drain() {
	m.Helper()
	before := m.confirmed.Load() - m.consumed
	began := time.Now()
	for _, n := range m.c.Nodes {
		ch := channel(m.T, n)
		check(m.T, ch.Qos(200, 0, false))
		deliveries := must(ch.Consume(m.queue, "", false, false, false, false, nil))(m.T)
		m.wg.Go(func() {
			for d := range deliveries {
				m.drained.Add(1)
				d.Ack(false)
			}
		})
	}
	m.awaitWhileDraining(func() error {
		if got, now := m.drained.Load(), m.confirmed.Load(); got < before || now <= before+m.consumed+20 {
			return fmt.Errorf("consumed %d of %d messages, and %d publishes are confirmed; want all consumed and the publishers resumed", got, before, now)
		}
		return nil
	})
	m.Logf("consumed %d messages in %.1f s, and the publishers resumed and reached %d confirms; %s", m.drained.Load(), time.Since(began).Seconds(), m.confirmed.Load(), m.peaks())
}

// awaitWhileDraining waits until condition returns nil, for as long as messages are consumed.
func (m *memoryRun) awaitWhileDraining(condition func() error) {
	m.Helper()
	m.awaitWhileRising("consumed messages", m.drained.Load, func() error {
		m.checkAlive()
		return condition()
	})
}

// awaitWhileRising waits until condition returns nil. A backlog can have over a million messages,
// so the test fails only if count stalls, and not if the machine is slow.
func (m *memoryRun) awaitWhileRising(what string, count func() int64, condition func() error) {
	m.Helper()
	const stallMax = 3 * time.Minute
	highest, progressed := count(), time.Now()
	check(m.T, harness.Poll(m.Context(), func() error {
		if now := count(); now > highest {
			highest, progressed = now, time.Now()
		}
		err := condition()
		if err != nil && time.Since(progressed) > stallMax {
			m.Fatalf("the number of %s has stayed at %d for %v: %v", what, highest, stallMax, err)
		}
		return err
	}))
}

// finish closes the publishers, and waits until the queue is empty and all alarms have cleared.
func (m *memoryRun) finish() {
	m.Helper()
	for _, p := range m.publishers {
		p.CloseDeadline(time.Now().Add(time.Second))
	}
	m.awaitWhileDraining(func() error {
		var q struct {
			Messages int `json:"messages"`
		}
		getJSON(m.T, m.c.Nodes[0], "/api/queues/%2F/"+m.queue, &q)
		if q.Messages > 0 {
			return fmt.Errorf("the queue still has %d messages", q.Messages)
		}
		for _, alarm := range m.alarms() {
			if alarm {
				return errors.New("an alarm is active although the queue is empty")
			}
		}
		return nil
	})
	if m.refused.Load() > 0 {
		m.Errorf("%d publishes were nacked, want 0", m.refused.Load())
	}
	m.Log(m.peaks())
}

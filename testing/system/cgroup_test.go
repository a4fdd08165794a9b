//go:build ha || root

package system

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// memoryRun is a test cluster whose nodes have memory limits.
type memoryRun struct {
	*testing.T
	c      *harness.Cluster
	groups []*harness.Cgroup
	limit  int64
	peak   []atomic.Int64
	queue  string

	confirmed, refused atomic.Int64
	consumed           int64        // by consumeBytes
	drained            atomic.Int64 // by the consumers that drain starts
	publishers         []*amqp.Connection
	wg                 sync.WaitGroup
}

// startInCgroups starts three nodes, each in its own cgroup with the given memory limit.
func startInCgroups(t *testing.T, limitMiB int, flags ...string) *memoryRun {
	return startInCgroupsWith(t, limitMiB, func(cfg *harness.Config) { cfg.Args = append(cfg.Args, flags...) })
}

// startInCgroupsWith is like startInCgroups, but lets configure change the configuration.
func startInCgroupsWith(t *testing.T, limitMiB int, configure func(*harness.Config)) *memoryRun {
	m := &memoryRun{T: t, limit: int64(limitMiB) << 20, peak: make([]atomic.Int64, 3), queue: "memory"}
	var hosts []harness.Host
	for k := range 3 {
		g := harness.NewCgroup(t, fmt.Sprintf("n%d", k+1), m.limit)
		m.groups = append(m.groups, g)
		hosts = append(hosts, g.Host())
	}
	cfg := harness.Config{Binary: harness.Binary(t), Dir: t.TempDir(), Nodes: 3, Hosts: hosts,
		// Long timeouts prevent elections on a busy machine.
		Args: []string{"--heartbeat-timeout", "3s", "--election-timeout", "3s", "--lease-timeout", "2s"}}
	configure(&cfg)
	m.c = must(harness.Open(cfg))(t)
	ctx, stop := context.WithCancel(context.Background())
	m.wg.Go(func() { m.pollPeaks(ctx) })
	t.Cleanup(func() {
		for _, p := range m.publishers {
			p.CloseDeadline(time.Now().Add(time.Second))
		}
		stop()
		m.c.Close()
		m.wg.Wait()
		for _, n := range m.c.Nodes {
			if t.Failed() {
				t.Logf("the end of %s's log:\n%s", n.Name, n.LogTail(30))
			}
		}
	})
	check(t, m.c.AwaitReady(within(t, 60*time.Second)))
	must(channel(t, m.c.Nodes[0]).QueueDeclare(m.queue, true, false, false, false, nil))(t)
	return m
}

// pollPeaks records each node's peak memory use until ctx is done.
func (m *memoryRun) pollPeaks(ctx context.Context) {
	for tick := time.NewTicker(20 * time.Millisecond); ; {
		for k, g := range m.groups {
			if used, err := g.UsedBytes(); err == nil && used > m.peak[k].Load() {
				m.peak[k].Store(used)
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			tick.Stop()
			return
		}
	}
}

// checkAlive fails the test if a node has exited or was killed by the OOM killer.
func (m *memoryRun) checkAlive() {
	m.Helper()
	check(m.T, m.alive())
}

// alive returns an error if a node has exited or was killed by the OOM killer.
func (m *memoryRun) alive() error {
	for k, n := range m.c.Nodes {
		if kills, err := m.groups[k].Kills(); err != nil || kills > 0 || !n.Running() {
			return fmt.Errorf("%s: OOM kills = %d (error: %v), running = %v; want 0, true; %s; %d publishes confirmed",
				n.Name, kills, err, n.Running(), m.peaks(), m.confirmed.Load())
		}
	}
	return nil
}

// peaks formats each node's peak memory use as a percentage of the limit.
func (m *memoryRun) peaks() string {
	var s string
	for k := range m.peak {
		s += fmt.Sprintf("n%d %d %%, ", k+1, m.peak[k].Load()*100/m.limit)
	}
	return "peak memory use relative to the limit: " + s[:len(s)-2]
}

// alarms reports for each node whether its memory alarm is active.
func (m *memoryRun) alarms() (alarms []bool) {
	var nodes []struct {
		MemAlarm bool `json:"mem_alarm"`
	}
	getJSON(m.T, m.c.Nodes[0], "/api/nodes", &nodes)
	for _, n := range nodes {
		alarms = append(alarms, n.MemAlarm)
	}
	return alarms
}

package throttle

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// cluster models nodes that learn of each other's messages after a commit latency.
type cluster struct {
	ctx       context.Context
	buckets   []*Bucket
	published []atomic.Int64 // by node
	running   sync.WaitGroup
}

const commitLatency = 8 * time.Millisecond

// inCluster runs f in fake time with three nodes.
func inCluster(t *testing.T, rate int64, f func(t *testing.T, c *cluster)) {
	faketime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := &cluster{ctx: ctx, published: make([]atomic.Int64, 3)}
		for range c.published {
			c.buckets = append(c.buckets, newBucket(rate, len(c.published)))
		}
		defer c.running.Wait()
		defer cancel()
		f(t, c)
	})
}

// saturate starts a connection that publishes transactions of the given size as fast as it may.
func (c *cluster) saturate(node, size int) {
	b := c.buckets[node]
	c.running.Go(func() {
		for b.TryTake() || c.await(b) {
			b.Spend(size - 1)
			c.commit(node, size)
		}
	})
}

func (c *cluster) await(b *Bucket) (served bool) {
	w := b.Join(time.Now())
	select {
	case <-w.Served():
		return true
	case <-c.ctx.Done():
		return !b.Leave(w)
	}
}

func (c *cluster) commit(node, n int) {
	c.published[node].Add(int64(n))
	c.running.Go(func() {
		<-time.After(commitLatency)
		for i, b := range c.buckets {
			if i != node {
				b.Observe(n)
			}
		}
	})
}

// measure returns the messages per second of each node and their sum, over a period.
func (c *cluster) measure(period time.Duration) (each []float64, sum float64) {
	for i := range c.published {
		c.published[i].Store(0)
	}
	<-time.After(period)
	for i := range c.published {
		each = append(each, float64(c.published[i].Load())/period.Seconds())
		sum += each[i]
	}
	return each, sum
}

func TestClusterGetsItsRate(t *testing.T) {
	for _, tc := range []struct {
		name        string
		rate        int64
		connections []int // the node of each
		size        int
		period      time.Duration
	}{
		{"one connection", 1000, []int{0}, 1, 10 * time.Second},
		{"one node", 1000, []int{0, 0, 0, 0, 0, 0, 0, 0}, 1, 10 * time.Second},
		{"two nodes", 1000, []int{0, 1}, 1, 10 * time.Second},
		{"three nodes", 1000, []int{0, 1, 2}, 1, 10 * time.Second},
		{"a rate of 1 on one node", 1, []int{0}, 1, 10 * time.Minute},
		{"a rate of 1 on three nodes", 1, []int{0, 1, 2}, 1, 10 * time.Minute},
		{"transactions above the burst on one node", 10, []int{0, 0}, 100, time.Hour},
		{"transactions above the burst on three nodes", 10, []int{0, 1, 2}, 100, time.Hour},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inCluster(t, tc.rate, func(t *testing.T, c *cluster) {
				for _, node := range tc.connections {
					c.saturate(node, tc.size)
				}
				c.measure(10 * time.Second) // repays the first bursts
				_, sum := c.measure(tc.period)
				if ratio := sum / float64(tc.rate); ratio < 0.98 || ratio > 1.02 {
					t.Errorf("the cluster published %.2f messages per second, want %d", sum, tc.rate)
				}
			})
		})
	}
}

func TestOtherNodesDoNotStarveANode(t *testing.T) {
	inCluster(t, 1000, func(t *testing.T, c *cluster) {
		c.saturate(0, 1)
		c.measure(time.Second)
		c.buckets[1].Observe(100_000) // as if the node had applied a backlog of entries
		c.saturate(1, 1)
		each, sum := c.measure(10 * time.Second)
		if each[1] < 245 {
			t.Errorf("the second node published %.0f messages per second, want its reserve of 250", each[1])
		}
		if sum > 1020 {
			t.Errorf("the cluster published %.0f messages per second, want 1000", sum)
		}
	})
}

func TestRequestsTakeTurnsWithWaiters(t *testing.T) {
	inCluster(t, 100, func(t *testing.T, c *cluster) {
		c.saturate(0, 1)
		c.measure(time.Second)
		before, admitted := c.published[0].Load(), int64(0)
		for range 10_000 {
			time.Sleep(time.Millisecond)
			if _, ok := c.buckets[0].Take(1); ok {
				admitted++
			}
		}
		if admitted < 490 || admitted > 510 {
			t.Errorf("%d requests were admitted in 10s, want 500", admitted)
		}
		if waited := c.published[0].Load() - before; waited < 490 || waited > 510 {
			t.Errorf("the connection published %d messages in 10s, want 500", waited)
		}
	})
}

func TestTake(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := newBucket(5, 1)
		time.Sleep(time.Hour)
		for i := range 5 {
			if _, ok := b.Take(1); !ok {
				t.Fatalf("message %d of the burst was refused", i+1)
			}
		}
		if delay, ok := b.Take(1); ok || delay != 200*time.Millisecond {
			t.Fatalf("Take() after the burst = %v, %v, want a delay of 200ms", delay, ok)
		}
		b.Refund(1)
		if _, ok := b.Take(50); !ok {
			t.Fatal("a batch above the burst was refused although the bucket had a token")
		}
		if delay, ok := b.Take(1); ok || delay != 10*time.Second {
			t.Fatalf("Take() after the batch = %v, %v, want a delay of 10s", delay, ok)
		}
		if delay, ok := newBucket(0, 1).Take(1); ok || delay != DelayMax {
			t.Fatalf("Take() at a rate of 0 = %v, %v, want a delay of %v", delay, ok, DelayMax)
		}
	})
}

func isServed(w *Waiter) bool {
	select {
	case <-w.Served():
		return true
	default:
		return false
	}
}

func TestInterruptedWaiterKeepsItsPlace(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b, since := newBucket(1, 1), time.Now()
		b.Spend(1)
		first := b.Join(since)
		time.Sleep(time.Millisecond)
		second := b.Join(time.Now())
		if !b.Leave(first) {
			t.Fatal("a waiter was served by an empty bucket")
		}
		select {
		case <-b.Join(since).Served():
		case <-second.Served():
			t.Fatal("the later waiter was served first")
		}
	})
}

func TestChangesReachWaiters(t *testing.T) {
	for name, change := range map[string]func(*Table){
		"raised":   func(table *Table) { table.Set("v", 100) },
		"lowered":  func(table *Table) { table.Set("v", 1) },
		"removed":  func(table *Table) { table.Set("v", -1) },
		"replaced": func(table *Table) { table.Replace(map[string]int64{"other": 1}) },
	} {
		for _, rate := range []int64{0, 10} {
			faketime.Test(t, func(t *testing.T) {
				var table Table
				table.Set("v", rate)
				b := table.Bucket("v")
				b.Spend(1_000_000)
				w := b.Join(time.Now())
				time.Sleep(time.Hour)
				if isServed(w) {
					t.Fatalf("a rate of %d served a waiter despite its debt", rate)
				}
				change(&table)
				time.Sleep(1100 * time.Millisecond)
				if !isServed(w) {
					t.Errorf("the waiter was not served after a rate of %d was %s", rate, name)
				}
			})
		}
	}
}

func TestRateOfZeroTakesEffectAtOnce(t *testing.T) {
	var table Table
	table.Set("v", 1000)
	table.Set("v", 0)
	if table.Bucket("v").TryTake() {
		t.Error("a token of the earlier rate was still available")
	}
}

func TestLookupFollowsTheTable(t *testing.T) {
	var table Table
	var lookup Lookup
	for _, rate := range []int64{-1, 5, 7, -1, 0} {
		table.Set("v", rate)
		if lookup.Bucket(&table, "v") != table.Bucket("v") {
			t.Errorf("the lookup is out of date after the rate was set to %d", rate)
		}
	}
}

// Waiters are served in rounds, so tokens accumulate while a connection is waiting.
func TestNewcomerDoesNotPassAWaiter(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := newBucket(1000, 1)
		b.Spend(1000)
		w := b.Join(time.Now())
		time.Sleep(delayMin / 2)
		if b.TryTake() {
			t.Error("a connection took a token while another one was waiting")
		}
		<-w.Served()
		if !b.TryTake() {
			t.Error("no token is left after the waiter has been served")
		}
	})
}

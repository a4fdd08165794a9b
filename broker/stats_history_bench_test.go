//go:build unix

package broker

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/history"
	"github.com/triagemq/triagemq/fsm/command"
)

// BenchmarkHistorySample measures one tick of a node with 50,000 queues, from reading the counters
// to storing the samples. It includes the counts of jobs and of dead letters, without their caches.
func BenchmarkHistorySample(b *testing.B) {
	for _, waiting := range []int{0, 1000, 50_000} {
		b.Run(fmt.Sprintf("%d queues with messages", waiting), func(b *testing.B) {
			c := newMemCluster(b, 1, func(i int) Config {
				cfg := memConfig(i)
				cfg.CheckState = false
				return cfg
			})
			defer c.close()
			defer c.runInBackground()()
			c.step.Lock()
			c.elect(0, 0)
			c.step.Unlock()
			n := c.nodes[0].node
			_, accepting := n.Accepting()
			<-accepting
			fillQueues(b, n, 50_000, waiting)
			// The benchmark takes the place of rateSampler.run.
			c.nodes[0].cancel()
			<-c.nodes[0].done
			began, now := processCPUTime(b), time.Now()
			for b.Loop() {
				now = now.Add(history.Interval)
				n.stats.jobs.staleAt, n.stats.dead.staleAt = time.Time{}, time.Time{}
				n.stats.rates.compute()
				queues, vhosts := n.stats.history.readSamples()
				n.History().Record(now, history.Interval, queues, vhosts)
				n.stats.history.active = nil
			}
			b.ReportMetric((processCPUTime(b)-began).Seconds()*1000/float64(b.N), "CPU-ms/op")
			if queues, _ := n.History().Serials(); len(queues) != waiting {
				b.Errorf("%d queues have a history, want %d", len(queues), waiting)
			}
		})
	}
}

// fillQueues declares queues, and publishes a message to each of the first withMessages.
func fillQueues(b *testing.B, n *Node, count, withMessages int) {
	s, err := n.OpenSession(b.Context(), SessionSpec{VHost: "/", User: "guest", Name: "test"}, &recorder{})
	if err != nil {
		b.Fatal(err)
	}
	submit := func(c command.Command) {
		if err := s.Submit(b.Context(), c.Append(nil)); err != nil {
			b.Fatal(err)
		}
	}
	submit(&command.OpenChannel{Ref: ref(s)})
	for i := range count {
		name := fmt.Sprint("q", i)
		submit(&command.DeclareQueue{Ref: ref(s), Name: name})
		if i < withMessages {
			submit(&command.Publish{Ref: ref(s), RoutingKey: []byte(name), Properties: []byte{0, 0}, Body: []byte("job")})
		}
	}
	for counts := n.Counts(); counts.Queues < count || counts.Ready < withMessages; counts = n.Counts() {
		n.CatchUp(b.Context())
	}
}

// processCPUTime includes the garbage collector, and leaves out other programs on a busy machine.
func processCPUTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

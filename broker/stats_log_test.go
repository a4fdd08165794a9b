package broker

import (
	"bytes"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/logload"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
)

// TestEveryNodeKnowsTheLoadOnTheLog reports empty entries, which are busy time only while commands
// wait on a follower.
func TestEveryNodeKnowsTheLoadOnTheLog(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		leader, follower := c.nodes[0].node, c.nodes[1].node
		expect := func(want float64) {
			t.Helper()
			const took = 100 * time.Millisecond
			for range (LogLoadSpan + 3*ratesInterval) / took {
				time.Sleep(took)
				leader.Committed(replicated.EntryReport{Began: time.Now().Add(-took), Ended: time.Now(), LimitBytes: 1})
			}
			for _, m := range c.nodes {
				got := m.node.OwnDetails().Log
				if math.Abs(got.BusyShare()-want) > 0.05 || math.Round(got.Seconds) != LogLoadSpan.Seconds() {
					t.Errorf("%s reports the load %+v, want the busy share %v of %v", m.id, got, want, LogLoadSpan)
				}
			}
		}
		expect(0)
		follower.stats.log.sendingAhead.Add(1)
		expect(1)
		follower.stats.log.sendingAhead.Add(-1)
		expect(0)
		if own, other := leader.LogCounts().BusySeconds, follower.LogCounts().BusySeconds; own == 0 || other != 0 {
			t.Errorf("the leader counts %v busy seconds and a follower %v, want only the leader to count", own, other)
		}
	})
}

func TestCommandsThatThePipelineHoldsBackAreWaiting(t *testing.T) {
	for publishes, want := range map[int]bool{1: false, 200: true} {
		inCluster(t, 3, func(t *testing.T, c *memCluster) {
			follower := c.nodes[1]
			s, _ := openSession(t, follower.node)
			publish := (&command.Publish{Ref: ref(s), Properties: []byte{0, 0}, Body: make([]byte, 1000)}).Append(nil)
			follower.setPartitioned(true)
			must(t, s.Submit(t.Context(), bytes.Repeat(publish, publishes)))
			synctest.Wait()
			if got := follower.node.stats.log.isWaiting(); got != want {
				t.Errorf("after %d publishes at once, whether commands wait is %v", publishes, got)
			}
		})
	}
}

func TestBusiestVHost(t *testing.T) {
	sampled := map[string]commandCount{
		"large": {commands: 1, bytes: 9000}, "many": {commands: 8, bytes: 900}, "fan": {commands: 1, bytes: 100},
	}
	for _, c := range []struct {
		commit, apply float64
		sampled       map[string]commandCount
		enqueued      map[string]float64
		want          VHostShare
	}{
		{commit: 1, sampled: sampled, want: VHostShare{"large", 0.9}},
		{apply: 1, sampled: sampled, want: VHostShare{"many", 0.8}},
		{apply: 1, sampled: sampled, enqueued: map[string]float64{"fan": 900}, want: VHostShare{"fan", 0.91}},
		{commit: 1, sampled: map[string]commandCount{"": {1, 900}, "/": {1, 100}}, want: VHostShare{"/", 0.1}},
		{commit: 1, enqueued: map[string]float64{"idle": 0}},
	} {
		period := logload.Totals{CommitSeconds: c.commit, ApplySeconds: c.apply, Bytes: 100_000}
		got := busiestVHost(period, c.sampled, c.enqueued)
		if got.VHost != c.want.VHost || math.Abs(got.Share-c.want.Share) > 0.001 {
			t.Errorf("busiestVHost(%+v) = %+v", c, got)
		}
	}
}

package cluster

import (
	"fmt"
	"strings"
	"testing"
)

// TestEntriesOutlastTheCache: the leader's cache and a follower's go round many times while that follower applies nothing.
func TestEntriesOutlastTheCache(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, func(cfg *Config) { cfg.LogCacheBytes = 512 << 10 }).start()
	leader, slow := c.leader(), c.follower()
	release := slow.machine.hold()
	defer release()
	s := leader.stream()
	var payloads []string
	for n := uint64(1); n <= 40; n++ {
		payloads = append(payloads, strings.Repeat(fmt.Sprintf("%4d", n), 20_000))
		leader.sendItem(s, n, payloads[n-1])
		leader.applied(payloads[n-1])
	}
	release()
	for _, x := range c.nodes {
		x.applied(payloads...)
	}
}

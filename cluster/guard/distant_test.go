package guard

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestDistantServersGetLargerRequests(t *testing.T) {
	f := &fillFixture{recorder: newRecorder(), log: entries("e", 3, 6, 5+2*maxDistantFillEntries), last: 1 << 20}
	tr := f.transport(t)
	tr.hooks.Distant = func(raft.ServerID) bool { return true }
	req := f.request(1)
	noError(t, tr.AppendEntries("y", "y", req, &raft.AppendEntriesResponse{}))
	if len(req.Entries) != maxDistantFillEntries {
		t.Errorf("the request has %d entries, want %d", len(req.Entries), maxDistantFillEntries)
	}
}

func TestFailedInstallsBackOff(t *testing.T) {
	var failures installFailures
	now := time.Unix(1e9, 0)
	var seconds []int
	for range 10 {
		seconds = append(seconds, int(failures.add("y", now).Seconds()))
	}
	if want := []int{0, 0, 5, 10, 20, 40, 80, 160, 300, 300}; !slices.Equal(seconds, want) {
		t.Errorf("delays = %v seconds, want %v", seconds, want)
	}
	failures.reset("y")
	if delay := failures.add("y", now); delay != 0 {
		t.Errorf("delay after a success = %v, want none", delay)
	}
}

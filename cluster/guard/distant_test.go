package guard

import (
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func TestDistantServersGetLargerRequests(t *testing.T) {
	log := entries("e", 3, 6, 5+2*maxDistantFillEntries)
	for id, want := range map[raft.ServerID]int{"distant": maxDistantFillEntries, "near": maxFillEntries} {
		f := &fillFixture{recorder: newRecorder(), log: log, last: 1 << 20}
		tr := f.transport(t)
		tr.hooks.Distant = func(id raft.ServerID) bool { return id == "distant" }
		req := f.request(1)
		noError(t, tr.AppendEntries(id, "y", req, &raft.AppendEntriesResponse{}))
		if len(req.Entries) != want {
			t.Errorf("the request to the %s server has %d entries, want %d", id, len(req.Entries), want)
		}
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

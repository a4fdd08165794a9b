package sim

import (
	"os"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos/mutants"
)

// mutantsVariable is the environment variable that enables TestCommitUnclamped. That test
// recompiles this package, and takes several minutes.
const mutantsVariable = "TRIAGEMQ_SIM_MUTANTS"

// TestCommitUnclamped shows that the simulation catches a bug of unmodified hashicorp/raft, in
// which a follower commits its own entries beyond those that the leader has verified.
func TestCommitUnclamped(t *testing.T) {
	if os.Getenv(mutantsVariable) == "" {
		t.Skipf("%s is not set", mutantsVariable)
	}
	unclamped, err := mutants.Find("commit-unclamped")
	if err != nil {
		t.Fatal(err)
	}
	// The bug needs a request whose commit index is newer than its entries. Raft builds one after a
	// long back-off, so the mutant also removes the guard against that, and retries more often.
	unclamped.Bug = slices.Concat(unclamped.Bug, []mutants.Edit{
		{File: "cluster/guard/transport_send.go", Old: "\t\tt.awaitHeartbeat(id, req.Term)\n"},
		{File: "testing/sim/process.go", Old: "c.CommitTimeout = 300 *", New: "c.CommitTimeout = 10 *"},
	})
	t.Setenv(seedVariable, "1")
	t.Setenv(hoursVariable, "2")
	t.Setenv(faultsVariable, "stale leader")
	unclamped.Trial = mutants.Trial{Test: mutants.Test{Package: "./testing/sim", Name: "TestClustersOverSeeds"}}
	caught, err := mutants.Hunt(t.Context(), unclamped, t.TempDir(), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Log(caught)
}

package offline

import (
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
)

func TestCopyChoosesTheLatestSupersededCluster(t *testing.T) {
	forks := []replicated.Fork{{Cluster: "drill"}, {Cluster: "disaster"}}
	for _, candidates := range [][]oldData{
		{{"wanted", "disaster"}, {"older", "drill"}},
		{{"rejoined", "current"}, {"older", "drill"}, {"wanted", "disaster"}},
	} {
		dir, fork, err := chooseOldData(candidates, forks)
		if err != nil || dir != "wanted" || fork.Cluster != "disaster" {
			t.Errorf("chooseOldData(%v) = %q, %q, %v", candidates, dir, fork.Cluster, err)
		}
	}
}

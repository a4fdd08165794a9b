package offline

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestCopyChoosesTheLatestSupersededCluster(t *testing.T) {
	forks := []replicated.Fork{{Cluster: "drill"}, {Cluster: "disaster"}, {Cluster: "elsewhere"}}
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

func writeIdentityOf(t *testing.T, cluster, dir string) {
	check(t, os.MkdirAll(dir, 0o700))
	identity := `{"server": "n1-0", "cluster": "` + cluster + `"}`
	check(t, os.WriteFile(filepath.Join(dir, "identity.json"), []byte(identity), 0o600))
}

func TestCopyFindsOnlyTheDataOfSupersededClusters(t *testing.T) {
	dir := t.TempDir()
	superseded := filepath.Join(dir, datadir.SupersededPrefix+"1")
	writeIdentityOf(t, "current", dir)
	writeIdentityOf(t, "old", superseded)
	writeIdentityOf(t, "old", filepath.Join(dir, "quarantine"))
	check(t, os.Mkdir(filepath.Join(dir, datadir.SupersededPrefix+"empty"), 0o700))
	want := []oldData{{dir, "current"}, {superseded, "old"}}
	if got := must(findOldData(dir))(t); !slices.Equal(got, want) {
		t.Errorf("found %v, want %v", got, want)
	}
	t.Chdir(dir)
	if _, err := findOldData(""); exit.CodeOf(err) != exit.Usage {
		t.Errorf("without --data-dir, the error is %v, want a usage error", err)
	}
}

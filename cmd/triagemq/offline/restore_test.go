package offline

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
)

func TestUnfinishedRestoreKeepsNodeFromStarting(t *testing.T) {
	failed, killed := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	broken := errors.New("the download failed")
	cfg := refound.Config{DataDir: failed, NodeID: "n1"}
	_, err := refound.Restore(cfg, newReplica(failed), func() (uint64, uint64, error) {
		// The copy is what a kill would leave at this moment.
		if err := os.CopyFS(killed, os.DirFS(failed)); err != nil {
			t.Fatal(err)
		}
		return 0, 0, broken
	})
	if !errors.Is(err, broken) {
		t.Fatalf("Restore() = %v, want %v", err, broken)
	}
	for name, dir := range map[string]string{"failed": failed, "killed": killed} {
		_, err := datadir.Open(dir, "n1")
		if !errors.Is(err, datadir.ErrRefounding) {
			t.Fatalf("Open() after a %s restore = %v, want ErrRefounding", name, err)
		}
		expect(t, 1, `"triagemq restore" has not finished`, "inspect", "folder", dir)
		code, _, errs := run(t, testBackup(t), "restore", "--from", "-", "--data-dir", dir, "--node-id", "n2")
		if code != 0 {
			t.Fatalf("restore after a %s restore: exit code %d: %s", name, code, errs)
		}
		expect(t, 0, fmt.Sprintf("last entry      %d of term 2", loadState(t, dir).Applied()), "inspect", "folder", dir)
		if err := datadir.CheckRefounding(dir); err != nil {
			t.Errorf("after the second restore: %v", err)
		}
	}
}

package inspect

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cluster/datadir"
)

func TestDirectoryWithoutAnIdentityIsExplained(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if _, err := ReadFolder(dir, false); err == nil || !strings.Contains(err.Error(), "not the data directory") {
		t.Errorf("ReadFolder() = %v for an empty directory", err)
	}
	if err := os.WriteFile(filepath.Join(dir, datadir.RefoundingPlan), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFolder(dir, false); !errors.Is(err, datadir.ErrRefounding) {
		t.Errorf("ReadFolder() = %v after an interrupted restore, want ErrRefounding", err)
	}
}

package datadir

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestOnlyARestoreMayBeGivenUp checks the advice to empty the directory. After an interrupted
// recovery, the directory may hold the only copy of the data.
func TestOnlyARestoreMayBeGivenUp(t *testing.T) {
	for plan, want := range map[string]bool{
		`{"kind":"restore"}`:          true,
		`{"kind":"recover"}`:          false,
		`{"kind":"restore","kind":1}`: false,
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, RefoundingPlan), []byte(plan), 0o600); err != nil {
			t.Fatal(err)
		}
		err := CheckRefounding(dir)
		if !errors.Is(err, ErrRefounding) {
			t.Fatalf("%s: CheckRefounding() = %v, want ErrRefounding", plan, err)
		}
		if strings.Contains(err.Error(), "empty that directory") != want {
			t.Errorf("%s: CheckRefounding() = %v", plan, err)
		}
	}
}

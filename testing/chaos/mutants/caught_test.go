//go:build chaos

package mutants_test

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/triagemq/triagemq/testing/chaos"
	"github.com/triagemq/triagemq/testing/chaos/mutants"
)

// TestMutantsAreCaught checks that each mutant, a build of the broker with a deliberate bug, is
// caught, and that its control, the same build without the bug, passes. It takes hours, so use -run
// 'Caught/NAME' to select mutants. With -short, it runs those of make test-long.
func TestMutantsAreCaught(t *testing.T) {
	var controls mutants.Controls
	for _, m := range mutants.All() {
		t.Run(m.Name, func(t *testing.T) {
			switch {
			case testing.Short() && !m.Trial.Short:
				t.Skip("takes more than a minute")
			case m.Trial.Needs != mutants.Loopback && os.Geteuid() != 0:
				t.Skipf("needs root: %s", m.Trial.Needs)
			}
			dir := t.TempDir()
			caught, err := mutants.Hunt(t.Context(), m, dir, runIn(dir))
			if err != nil {
				t.Fatal(err)
			}
			t.Log(caught)
			if err := controls.Clear(t.Context(), m, dir, runIn(dir)); err != nil {
				t.Error(err)
			}
		})
	}
}

// runIn returns a Run that uses a new directory below dir for each trial.
func runIn(dir string) mutants.Run {
	return func(ctx context.Context, binary string, t mutants.Trial) (mutants.Ran, error) {
		run, err := os.MkdirTemp(dir, "run")
		if err != nil {
			return mutants.Ran{}, err
		}
		return chaos.Try(ctx, binary, filepath.Join(run, "nodes"), 0, t)
	}
}

package mutants

import (
	"errors"
	"testing"
)

func TestIdenticalControlsRunOnce(t *testing.T) {
	var controls Controls
	for _, c := range []struct {
		mutant Mutant
		want   string // the mutant whose control gives the result
	}{
		{Mutant{Name: "first"}, "first"},
		{Mutant{Name: "checker", Bug: []Edit{{}}, Trial: Trial{Checkers: []string{"a"}, Anomaly: "lost", Short: true}}, "first"},
		{Mutant{Name: "stage", Stage: []Edit{{}}}, "stage"},
		{Mutant{Name: "fault", Trial: Trial{Faults: []string{"kill"}}}, "fault"},
	} {
		err := controls.once(c.mutant, func() error { return errors.New(c.mutant.Name) })
		if err == nil || err.Error() != c.want {
			t.Errorf("the control of %s returned %v, want %s", c.mutant.Name, err, c.want)
		}
	}
}

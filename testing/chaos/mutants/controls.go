package mutants

import (
	"context"
	"fmt"
	"sync"
)

// Controls remembers the results of control runs. Many mutants have the same stage and the same
// trial, so one run is the control for all of them. The zero value is ready for concurrent use.
type Controls struct {
	runs sync.Map // from a controlKey to a func() error that runs the control once
}

// Clear runs the control of a mutant, or returns the result of an identical earlier run.
func (c *Controls) Clear(ctx context.Context, m Mutant, dir string, run Run) error {
	return c.once(m, func() error {
		if err := Clear(ctx, m, dir, run); err != nil {
			return fmt.Errorf("the control in %s: %w", dir, err)
		}
		return nil
	})
}

func (c *Controls) once(m Mutant, control func() error) error {
	first, _ := c.runs.LoadOrStore(controlKey(m), sync.OnceValue(control))
	return first.(func() error)()
}

// controlKey describes everything that affects the control run of a mutant. It omits the expected
// checkers, because a control must pass all of them.
func controlKey(m Mutant) string {
	trial := m.Trial
	trial.Checkers, trial.Anomaly, trial.Short = nil, "", false
	return fmt.Sprintf("%#v %#v", m.Stage, trial)
}

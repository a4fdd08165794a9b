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

// Clear is like the function Clear, but returns the result of an identical run if there was one.
func (c *Controls) Clear(ctx context.Context, m Mutant, dir string, run Run) error {
	return c.once(m, func() error { return Clear(ctx, m, dir, run) })
}

func (c *Controls) once(m Mutant, control func() error) error {
	first, _ := c.runs.LoadOrStore(controlKey(m), sync.OnceValue(control))
	return first.(func() error)()
}

// controlKey describes everything that affects the control run of a mutant. A control must pass all
// checkers, whichever of them is to catch the mutant.
func controlKey(m Mutant) string {
	trial := m.Trial
	trial.Checkers, trial.Anomaly, trial.Short = nil, "", false
	return fmt.Sprintf("%#v %#v", m.Stage, trial)
}

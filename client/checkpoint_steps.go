package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// stepsCheckpoint is the checkpoint of a job that has steps. Its JSON form is the same in all
// languages; see docs/clients/contract.md. It keeps the names that this program does not use,
// because the next attempt may run in another deployment.
type stepsCheckpoint struct {
	Done    []string                   `json:"done,omitempty"`
	Cursors map[string]json.RawMessage `json:"cursors,omitempty"`
}

// stepState holds the steps of one attempt.
type stepState struct {
	saved   stepsCheckpoint
	reached map[string]bool // the steps that this attempt has run or skipped
}

// Step calls run, unless an earlier attempt of the job has completed the step with this name. If
// run returns nil, Step saves that in the job's checkpoint. The handler should return any error
// from Step, which comes from run or is one of those of [Delivery.SaveCheckpoint].
//
// A step runs again if its attempt ends before the checkpoint is saved. Once the consumer is
// shutting down, Step returns [ErrShuttingDown] instead of calling run.
//
// Each step of a job needs its own name, and all names must fit into one checkpoint, so use
// [StepWithCursor] for a loop. A deployment may add and remove steps while jobs are waiting. Step
// is not safe for concurrent use.
func (d *Delivery) Step(ctx context.Context, name string, run func() error) error {
	if err := d.reachStep(name); err != nil {
		return err
	}
	if slices.Contains(d.steps.saved.Done, name) {
		return nil
	}
	if err := d.checkCheckpointSupport(); err != nil {
		return err
	}
	if err := d.checkShutdown(); err != nil {
		return err
	}
	if err := run(); err != nil {
		return err
	}
	next := d.steps.saved.clone()
	next.Done = append(next.Done, name)
	delete(next.Cursors, name)
	return d.saveSteps(ctx, next)
}

// StepWithCursor is like [Delivery.Step] for a step that can resume in its middle, such as a loop
// over many rows. run receives the cursor that was saved last, or the zero value at first. It calls
// save to store a new cursor, and should return any error from that. The errors of save are those
// of [Delivery.SaveCheckpoint].
//
// A cursor is encoded as JSON, with the same limits on numbers as in [Job.Enqueue]. Each save
// waits for the disk, so save after a page of rows instead of after each row.
func StepWithCursor[C any](ctx context.Context, d *Delivery, name string, run func(cursor C, save func(C) error) error) error {
	save := func(cursor C) error {
		encoded, err := encodePortably(cursor)
		if err != nil {
			return fmt.Errorf("client: cannot encode the cursor of step %q: %w", name, err)
		}
		next := d.steps.saved.clone()
		next.Cursors[name] = encoded
		if err := d.saveSteps(ctx, next); err != nil {
			return err
		}
		return d.checkShutdown()
	}
	return d.Step(ctx, name, func() error {
		var cursor C
		if encoded, exists := d.steps.saved.Cursors[name]; exists {
			if err := json.Unmarshal(encoded, &cursor); err != nil {
				return fmt.Errorf("client: cannot decode the cursor of step %q: %w", name, err)
			}
		}
		return run(cursor, save)
	})
}

// reachStep records that the attempt has come to a step.
func (d *Delivery) reachStep(name string) error {
	if name == "" || checkNames(name) != nil {
		return errors.New("client: the name of a step must be 1 to 255 bytes of UTF-8")
	}
	if d.steps == nil {
		d.steps = &stepState{saved: d.readSteps(), reached: map[string]bool{}}
	}
	if d.steps.reached[name] {
		return fmt.Errorf("client: the job has two steps with the name %q", name)
	}
	d.steps.reached[name] = true
	return nil
}

// readSteps decodes the job's checkpoint. If an earlier deployment has saved one in another format,
// the job starts over, which a handler must tolerate in any case.
func (d *Delivery) readSteps() (saved stepsCheckpoint) {
	if len(d.checkpoint) == 0 {
		return saved
	}
	err := json.Unmarshal(d.checkpoint, &saved)
	if err == nil {
		return saved
	}
	if d.channel != nil {
		d.channel.pool.log.Warn("client: a job's checkpoint does not list steps, so all steps will run", "queue", d.Queue, "id", d.ID, "error", err)
	}
	return stepsCheckpoint{}
}

func (d *Delivery) saveSteps(ctx context.Context, next stepsCheckpoint) error {
	value, err := json.Marshal(next)
	if err != nil {
		return err // unreachable: the cursors are valid JSON
	}
	if err := d.storeCheckpoint(ctx, value); err != nil {
		return err
	}
	d.steps.saved = next
	return nil
}

func (s stepsCheckpoint) clone() stepsCheckpoint {
	cursors := map[string]json.RawMessage{}
	maps.Copy(cursors, s.Cursors)
	return stepsCheckpoint{Done: slices.Clone(s.Done), Cursors: cursors}
}

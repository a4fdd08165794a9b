package client_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client"
)

// resumed returns a delivery without a broker that has a checkpoint.
func resumed(t *testing.T, checkpoint string) *client.Delivery {
	d := &client.Delivery{}
	expectError(t, d.SaveCheckpoint(t.Context(), []byte(checkpoint)), nil)
	return d
}

func TestStepsResume(t *testing.T) {
	for _, test := range []struct {
		name, before string
		ran          []string
		after        string
	}{
		{"new job", "", []string{"a", "0", "1", "2"}, `{"done":["a","rows"]}`},
		{"finished", `{"done":["rows","a"]}`, nil, `{"done":["rows","a"]}`},
		{"cursor", `{"done":["a"],"cursors":{"rows":2}}`, []string{"2"}, `{"done":["a","rows"]}`},
		{"added step", `{"cursors":{"rows":2}}`, []string{"a", "2"}, `{"done":["a","rows"]}`},
		{"removed steps", `{"done":["x","rows"],"cursors":{"y":[1]}}`, []string{"a"}, `{"done":["x","rows","a"],"cursors":{"y":[1]}}`},
		{"other format", `{"done":["a"],"cursors":7}`, []string{"a", "0", "1", "2"}, `{"done":["a","rows"]}`},
	} {
		d := resumed(t, test.before)
		var ran []string
		expectError(t, d.Step(t.Context(), "a", func() error {
			ran = append(ran, "a")
			return nil
		}), nil)
		expectError(t, client.StepWithCursor(t.Context(), d, "rows", func(from int, save func(int) error) error {
			for row := from; row < 3; row++ {
				ran = append(ran, string(numbered(row)))
				expectError(t, save(row+1), nil)
			}
			return nil
		}), nil)
		if got := string(d.Checkpoint()); !slices.Equal(ran, test.ran) || got != test.after {
			t.Errorf("%s: ran %q and saved %s, want %q and %s", test.name, ran, got, test.ran, test.after)
		}
	}
}

func TestFailedStepsKeepTheCheckpoint(t *testing.T) {
	const before = `{"done":["a"],"cursors":{"old":"text"}}`
	d, ctx, failure := resumed(t, before), t.Context(), errors.New("failed")
	mustNotRun := func() error { return errors.New("the step has run") }
	saving := func(cursor any) func(any, func(any) error) error {
		return func(_ any, save func(any) error) error { return save(cursor) }
	}
	expectError(t, d.Step(ctx, "a", mustNotRun), nil)
	expectErrorText(t, d.Step(ctx, "a", mustNotRun), `two steps with the name "a"`)
	expectErrorText(t, d.Step(ctx, "", mustNotRun), "the name of a step")
	expectErrorText(t, d.Step(ctx, "\xff", mustNotRun), "the name of a step")
	expectError(t, d.Step(ctx, "b", func() error { return failure }), failure)
	expectError(t, client.StepWithCursor(ctx, d, "large", saving(strings.Repeat("x", 4096))), client.ErrCheckpointTooLarge)
	expectErrorText(t, client.StepWithCursor(ctx, d, "inexact", saving(1<<53)), "too large for JavaScript")
	expectErrorText(t, client.StepWithCursor(ctx, d, "old", func(int, func(int) error) error { return nil }), "cannot decode the cursor")
	expectErrorText(t, d.SaveCheckpoint(ctx, []byte("raw")), "a job that has steps")
	if got := string(d.Checkpoint()); got != before {
		t.Errorf("the checkpoint is %s, want %s", got, before)
	}
	expectError(t, d.Step(ctx, "c", func() error { return nil }), nil)
	if got, want := string(d.Checkpoint()), `{"done":["a","c"],"cursors":{"old":"text"}}`; got != want {
		t.Errorf("the checkpoint is %s, want %s", got, want)
	}
}

package harness

import (
	"context"
	"errors"
	"testing"
)

func TestPollReportsTheLastCompleteAttempt(t *testing.T) {
	for want, failures := range map[string][]error{
		"second (context canceled)":           {errors.New("first"), errors.New("second")},
		"context canceled (context canceled)": nil,
	} {
		ctx, cancel := context.WithCancel(t.Context())
		calls := 0
		err := Poll(ctx, func() error {
			calls++
			if calls <= len(failures) {
				return failures[calls-1]
			}
			cancel()
			return ctx.Err()
		})
		if err == nil || err.Error() != want {
			t.Errorf("Poll() = %v, want %s", err, want)
		}
	}
}

package bench

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// Rest is enough for the last messages of a backlog to go to files.
const Rest = 8 * time.Second

// Fill has the publishers of a crowd send so many messages, and returns once all are confirmed.
func Fill(ctx context.Context, m *Meter, c Crowd, messages int) error {
	turns := make(chan time.Time, c.Load.Window)
	c.Consumers, c.Load.Pace = 0, turns
	run, stop := Start(ctx, m, c)
	defer stop()
	for range messages {
		select {
		case turns <- time.Time{}:
		case <-run.Done():
			return context.Cause(run)
		}
	}
	return awaitCount(run, m.confirmed.Load, messages, "were confirmed")
}

// Drain has the consumers of a crowd acknowledge so many messages.
func Drain(ctx context.Context, m *Meter, c Crowd, messages int) error {
	c.Publishers = 0
	run, stop := Start(ctx, m, c)
	defer stop()
	return awaitCount(run, m.acked.Load, messages, "came back")
}

func awaitCount(run context.Context, count func() int64, want int, what string) error {
	err := harness.Poll(run, func() error {
		if n := count(); n < int64(want) {
			return fmt.Errorf("%d of %d messages %s", n, want, what)
		}
		return nil
	})
	if err != nil {
		return errors.Join(err, context.Cause(run))
	}
	return nil
}

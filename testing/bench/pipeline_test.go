package bench

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/triagemq/triagemq/testing/faketime"
)

// startPipeline runs a Pipeline with a window of 3. Each value that is sent to confirms is the
// outcome of the oldest unconfirmed message.
func startPipeline(ctx context.Context, m *Meter, confirms <-chan error) (sent <-chan struct{}, done <-chan error) {
	sends, result := make(chan struct{}, 100), make(chan error, 1)
	send := func(context.Context, []byte) (int, error) {
		sends <- struct{}{}
		return 0, nil
	}
	await := func(ctx context.Context, _ int) error {
		select {
		case err := <-confirms:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	go func() { result <- Pipeline(ctx, Load{Window: 3, BodyBytes: 8}, m, send, await) }()
	return sends, result
}

func TestPipelineKeepsItsWindow(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var m Meter
		confirms := make(chan error)
		sent, done := startPipeline(ctx, &m, confirms)
		confirms <- nil
		synctest.Wait()
		if len(sent) != 4 {
			t.Errorf("%d messages were sent after one confirm, want 4", len(sent))
		}
		if confirmed, _ := m.Counts(); confirmed != 1 {
			t.Errorf("the meter counts %d confirms, want 1", confirmed)
		}
		cancel()
		if err := <-done; err != nil {
			t.Errorf("Pipeline() = %v after its context ended, want nil", err)
		}
	})
}

func TestPipelineReportsARefusal(t *testing.T) {
	refused, confirms := errors.New("refused"), make(chan error)
	_, done := startPipeline(t.Context(), new(Meter), confirms)
	confirms <- refused
	if err := <-done; !errors.Is(err, refused) {
		t.Errorf("Pipeline() = %v, want %v", err, refused)
	}
}

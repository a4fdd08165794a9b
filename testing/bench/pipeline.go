package bench

import (
	"context"
	"sync"
	"time"
)

// Pipeline is the loop of a publisher whose library confirms asynchronously. It keeps at most
// l.Window messages unconfirmed, and records their latencies in m. Like [Client.Publish], it
// returns nil when ctx ends.
//
// The function send publishes one message, and must copy the body if it keeps it. On another
// goroutine, await is called with each result of send in order, and waits for that confirm.
func Pipeline[T any](ctx context.Context, l Load, m *Meter,
	send func(ctx context.Context, body []byte) (T, error), await func(context.Context, T) error,
) error {
	type message struct {
		receipt T
		sentAt  time.Duration
	}
	run, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	window, unconfirmed := make(chan struct{}, l.Window), make(chan message, l.Window)
	var confirming sync.WaitGroup
	confirming.Go(func() {
		for oldest := range unconfirmed {
			if err := await(run, oldest.receipt); err != nil {
				fail(err)
				return
			}
			m.Confirmed(Now() - oldest.sentAt)
			<-window
		}
	})
	body := make([]byte, l.BodyBytes)
	for due := range l.Messages(run) {
		select {
		case window <- struct{}{}:
		case <-run.Done():
		}
		if run.Err() != nil {
			break
		}
		sentAt := due.Stamp(body)
		receipt, err := send(run, body)
		if err != nil {
			fail(err)
			break
		}
		unconfirmed <- message{receipt, sentAt}
	}
	close(unconfirmed)
	confirming.Wait()
	return UnlessDone(ctx, context.Cause(run))
}

// UnlessDone returns err, or nil if ctx has ended. A [Client] uses it to drop the errors that the
// end of a measurement causes.
func UnlessDone(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}

package client

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// TestOnlyAStuckHandlerIsLogged checks that a handler that returns when its context ends is not
// reported, although it has run for the whole timeout.
func TestOnlyAStuckHandlerIsLogged(t *testing.T) {
	const timeout = 50 * time.Millisecond
	for overrun, want := range map[time.Duration]bool{0: false, timeout - 1: false, timeout + 1: true} {
		faketime.Test(t, func(t *testing.T) {
			var log strings.Builder
			cc := newTestChannel(ConsumerConfig{Timeout: timeout})
			defer cc.cancel(nil)
			cc.pool.log = slog.New(slog.NewTextHandler(&log, nil))
			cc.pool.handle = func(ctx context.Context, _ *Delivery) error {
				<-ctx.Done()
				time.Sleep(overrun)
				return nil
			}
			if err := cc.pool.callHandler(&Delivery{channel: cc}, nil); err != nil {
				t.Fatal(err)
			}
			if got := strings.Contains(log.String(), "still running"); got != want {
				t.Errorf("a handler that returned %v after its context ended was reported: %t, want %t", overrun, got, want)
			}
		})
	}
}

// TestHandlersShareOneWatch checks that the stuck handlers are found among others that start and
// return around them, before and after the shared timer expires.
func TestHandlersShareOneWatch(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var log strings.Builder
		cc := newTestChannel(ConsumerConfig{Timeout: time.Second})
		defer cc.cancel(nil)
		cc.pool.log = slog.New(slog.NewTextHandler(&log, nil))
		calls := map[string]struct{ start, duration time.Duration }{
			"first": {0, 10}, "stuck-early": {1, time.Hour}, "second": {2, 20}, "third": {3, 10},
			"slow": {4, 2 * watchDelay}, "stuck-late": {time.Minute, time.Hour},
		}
		cc.pool.handle = func(_ context.Context, d *Delivery) error {
			time.Sleep(calls[d.ID].duration)
			return nil
		}
		var handlers sync.WaitGroup
		for id, call := range calls {
			handlers.Go(func() {
				time.Sleep(call.start)
				_ = cc.pool.callHandler(&Delivery{Message: Message{ID: id}, channel: cc}, nil)
			})
		}
		handlers.Wait()
		for id, call := range calls {
			want := 0
			if call.duration == time.Hour {
				want = 1
			}
			if got := strings.Count(log.String(), "id="+id); got != want {
				t.Errorf("the handler %s was reported %d times, want %d", id, got, want)
			}
		}
	})
}

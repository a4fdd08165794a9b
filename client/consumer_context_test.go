package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client/internal/link"
	"github.com/triagemq/triagemq/testing/faketime"
)

type contextTestKey struct{}

// contextFixture is a running job with a timeout of one minute.
type contextFixture struct {
	cc  *consumeChannel
	ctx context.Context
	end func()
}

func newContextFixture(t *testing.T) contextFixture {
	run := context.WithValue(t.Context(), contextTestKey{}, "value")
	cc := newConsumeChannel(run, nil, &workerPool{conf: ConsumerConfig{Timeout: time.Minute}})
	t.Cleanup(func() { cc.cancel(nil) })
	d := &Delivery{channel: cc, job: &job{tag: 1}}
	ctx, end := cc.beginJob(d)
	cc.jobs.recordReports([]*job{d.job}, time.Now())
	return contextFixture{cc, ctx, end}
}

func (f contextFixture) revoke() {
	f.cc.jobs.refuse(link.Return{Content: link.Content{Key: "1"}, Text: textJobCanceled})
}

// TestHandlerContextEnds checks that a context and its children report the same end, whether the
// first use comes before or after it.
func TestHandlerContextEnds(t *testing.T) {
	for name, tt := range map[string]struct {
		act        func(contextFixture) // nil waits for the timeout
		err, cause error
	}{
		"timeout":             {nil, context.DeadlineExceeded, errHandlerTimeout},
		"revoked":             {contextFixture.revoke, context.Canceled, ErrJobCanceled},
		"lost channel":        {func(f contextFixture) { f.cc.cancel(ErrTakenAway) }, context.Canceled, ErrTakenAway},
		"returned":            {func(f contextFixture) { f.end() }, context.Canceled, context.Canceled},
		"revoked, returned":   {func(f contextFixture) { f.revoke(); f.end() }, context.Canceled, ErrJobCanceled},
		"returned, then lost": {func(f contextFixture) { f.end(); f.cc.cancel(ErrTakenAway) }, context.Canceled, context.Canceled},
	} {
		for _, isUsedBefore := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s/used before=%t", name, isUsedBefore), func(t *testing.T) {
				faketime.Test(t, func(t *testing.T) {
					f := newContextFixture(t)
					deadline := time.Now().Add(time.Minute)
					contexts := []context.Context{f.ctx}
					derive := func() {
						child, cancel := context.WithTimeout(f.ctx, time.Hour)
						t.Cleanup(cancel)
						contexts = append(contexts, child)
					}
					if isUsedBefore {
						derive()
						if isClosed(f.ctx.Done()) || f.ctx.Err() != nil {
							t.Fatal("the context of a running job has ended")
						}
					}
					if tt.act == nil {
						time.Sleep(time.Minute + 1)
					} else {
						tt.act(f)
					}
					derive()
					for _, ctx := range contexts {
						expectEnded(t, ctx, tt.err, tt.cause)
						if got, ok := ctx.Deadline(); !ok || !got.Equal(deadline) {
							t.Errorf("%v has the deadline %v, want %v", ctx, got, deadline)
						}
					}
				})
			})
		}
	}
}

// expectEnded does not wait, so it also fails if a goroutine has to pass the end on to a child.
func expectEnded(t *testing.T, ctx context.Context, err, cause error) {
	t.Helper()
	if got := context.Cause(ctx); !errors.Is(got, cause) {
		t.Errorf("%v has the cause %v, want %v", ctx, got, cause)
	}
	if got := ctx.Err(); !errors.Is(got, err) {
		t.Errorf("%v has the error %v, want %v", ctx, got, err)
	}
	if !isClosed(ctx.Done()) {
		t.Errorf("%v is not done", ctx)
	}
	if got := ctx.Value(contextTestKey{}); got != "value" {
		t.Errorf("%v has the value %v, want that of the consumer's context", ctx, got)
	}
}

// A goroutine that the handler has started may first use the context just as the handler returns.
func TestHandlerContextIsFirstUsedAsItEnds(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		for range 100 {
			f := newContextFixture(t)
			var user sync.WaitGroup
			user.Go(func() { <-f.ctx.Done() })
			f.end()
			user.Wait()
			expectEnded(t, f.ctx, context.Canceled, context.Canceled)
		}
	})
}

func isClosed(ch <-chan struct{}) bool {
	select {
	case <-ch:
		return true
	default:
		return false
	}
}

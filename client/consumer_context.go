package client

import (
	"context"
	"sync"
	"time"
)

// handlerContext is the context of one handler call. It behaves like the result of
// context.WithDeadlineCause, but creates that context and its timer only on first use.
//
// Done, Err and Value all come from the real context. Package context therefore finds the cause,
// and attaches derived contexts without starting a goroutine.
type handlerContext struct {
	parent   context.Context // has no deadline
	deadline time.Time

	once   sync.Once // sets the fields below
	inner  context.Context
	cancel context.CancelFunc // nil unless the context was used before end
}

// Deadline and the following methods implement context.Context.
func (c *handlerContext) Deadline() (time.Time, bool) { return c.deadline, true }

func (c *handlerContext) Done() <-chan struct{} { return c.resolve().Done() }

func (c *handlerContext) Err() error { return c.resolve().Err() }

func (c *handlerContext) Value(key any) any { return c.resolve().Value(key) }

// String keeps package fmt from reading the fields, which another goroutine may be setting.
func (c *handlerContext) String() string { return "client.Handler" }

func (c *handlerContext) resolve() context.Context {
	c.once.Do(func() { c.inner, c.cancel = context.WithDeadlineCause(c.parent, c.deadline, errHandlerTimeout) })
	return c.inner
}

// end cancels the context when the handler has returned. The context no longer follows its parent,
// which can serve another job. finished must be a canceled context with the parent's values.
func (c *handlerContext) end(finished context.Context) {
	c.once.Do(func() {
		c.inner = finished
		if c.parent.Err() != nil {
			c.inner = c.parent // This keeps the cause.
		}
	})
	if c.cancel != nil {
		c.cancel()
	}
}

package broker

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestSendThatWaitsInVainIsToldWhy(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, err := n.OpenRequestSession(t.Context(), SessionFor(guest, "producer"))
		must(t, err)
		awaitSend := func() error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return s.AwaitSend(ctx)
		}
		setRate(t, n, "/", 0)
		err = awaitSend()
		if _, isThrottled := errors.AsType[*ThrottledError](err); !isThrottled {
			t.Errorf("at a rate of 0, AwaitSend() = %v, want a *ThrottledError", err)
		}
		setRate(t, n, "/", -1)
		must(t, awaitSend())
		c.nodes[0].runShortOfMemory()
		if err := awaitSend(); !errors.Is(err, ErrBlocked) {
			t.Errorf("during an alarm, AwaitSend() = %v, want ErrBlocked", err)
		}
	})
}

func TestRequestAfterTheEndOfItsSession(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, err := n.OpenRequestSession(t.Context(), SessionFor(guest, "producer"))
		must(t, err)
		must(t, n.DeleteVHost(t.Context(), "/"))
		synctest.Wait()
		if _, err := s.Start(t.Context(), createQueue("q")); !errors.Is(err, ErrSessionOver) {
			t.Errorf("Start() = %v, want ErrSessionOver", err)
		}
	})
}

// interruptedContext calls interrupt when a caller begins to wait on it.
type interruptedContext struct {
	context.Context
	interrupt func()
}

func (c interruptedContext) Done() <-chan struct{} {
	c.interrupt()
	return c.Context.Done()
}

// Deleting a virtual host removes its rate and ends its sessions, whose contexts then end too.
func TestThrottledSendEndsWithItsVirtualHost(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		s, err := n.OpenRequestSession(t.Context(), SessionFor(guest, "producer"))
		must(t, err)
		setRate(t, n, "/", 0)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		deleteVHost := sync.OnceFunc(func() {
			must(t, n.DeleteVHost(t.Context(), "/"))
			synctest.Wait()
			cancel()
		})
		if err := s.AwaitSend(interruptedContext{ctx, deleteVHost}); !errors.Is(err, ErrSessionOver) {
			t.Errorf("AwaitSend() = %v, want ErrSessionOver", err)
		}
	})
}

package browser

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// Most waits end within a frame or two. Longer ones check and refresh less often, so that they do
// not take CPU time from the work that they wait for.
const (
	checkIntervalMin   = 10 * time.Millisecond
	checkIntervalMax   = 100 * time.Millisecond
	refreshIntervalMin = 300 * time.Millisecond
	refreshIntervalMax = time.Second
)

// refreshTimersJS runs before each page's own scripts. It tracks the timers of the web UI's
// polling.js by the names of their callbacks, and defines a function that fires them early. A timer
// of more than five minutes that no slow request explains is left alone, so that a page that
// refreshes too rarely fails a test.
const refreshTimersJS = `{
	const pending = new Map();
	const {setTimeout: set, clearTimeout: clear} = window;
	const fire = id => {
		const callback = pending.get(id);
		clearTimeout(id);
		callback?.();
	};
	window.setTimeout = (callback, delayMs, ...args) => {
		// No request can have taken longer than the page has existed.
		const backOffMaxMs = 20 * performance.now();
		const isRefresh = ['poll', 'repeat'].includes(callback.name) && delayMs <= Math.max(300_000, backOffMaxMs);
		if (!isRefresh) return set(callback, delayMs, ...args);
		const id = set(() => fire(id), delayMs);
		pending.set(id, callback);
		return id;
	};
	window.clearTimeout = id => {
		pending.delete(id);
		clear(id);
	};
	window.fireRefreshTimers = () => [...pending.keys()].forEach(fire);
}`

// Await polls until a JavaScript expression is true, or is a promise of a true value. It keeps
// polling across navigations.
//
// While it waits, it fires the web UI's refresh timers early. They run for at least 20 times as
// long as the last request took, which would multiply every stall of a busy machine. A page that
// has scheduled no refresh gets none, so a test still fails if the page does not refresh by itself.
func (t *Tab) Await(ctx context.Context, expression string) error {
	start := time.Now()
	refreshAfter := refreshIntervalMin
	for {
		err := t.check(ctx, expression)
		if err == nil || errors.Is(err, errBrowserExited) {
			return err
		}
		waited := time.Since(start)
		if waited >= refreshAfter {
			// The script fails if the page is being replaced.
			_ = t.Run(ctx, "fireRefreshTimers()", nil)
			refreshAfter = waited + min(waited, refreshIntervalMax)
		}
		interval := min(checkIntervalMin+waited/4, checkIntervalMax)
		select {
		case <-time.After(interval):
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w (%w)", expression, err, ctx.Err())
		}
	}
}

// check evaluates the expression of Await once.
func (t *Tab) check(ctx context.Context, expression string) error {
	const toBoolean = "(value => value instanceof Promise ? value.then(Boolean) : Boolean(value))((%s))"
	isTrue := false
	if err := t.Run(ctx, fmt.Sprintf(toBoolean, expression), &isTrue); err != nil {
		return err
	}
	if !isTrue {
		return errors.New("the expression is false")
	}
	return nil
}

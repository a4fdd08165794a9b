package browser

import "context"

// readTimeoutsJS runs before each page's own scripts. It stops the clock for readTimeoutMs in the
// web UI's api.js. Otherwise the UI would take a stall of the machine for an outage of its node,
// and abandon an action or move to another node in the middle of a test.
const readTimeoutsJS = `{
	const held = [];
	const realTimeout = AbortSignal.timeout;
	AbortSignal.timeout = delayMs => {
		if (delayMs !== 8_000) return realTimeout(delayMs);
		const controller = new AbortController();
		held.push(controller);
		return controller.signal;
	};
	window.expireReads = () => {
		if (held.length === 0) throw new Error('no request has the expected timeout');
		for (const controller of held) controller.abort(new DOMException('', 'TimeoutError'));
	};
}`

// ExpireReads lets the web UI's pending GET requests time out. They never do so by themselves.
func (t *Tab) ExpireReads(ctx context.Context) error {
	return t.Run(ctx, "expireReads()", nil)
}

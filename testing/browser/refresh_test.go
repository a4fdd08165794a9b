package browser_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// openQueueList shows a list with one queue. To the web UI, each request seems to take the given
// time, however busy the machine is.
func openQueueList(t *testing.T, n *harness.Node, requestTime time.Duration) *pageDriver {
	t.Helper()
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := openSignedIn(t, n)
	// The clock is 0 when a request starts, and has advanced only while a response is handled.
	p.must(p.Run(p.ctx, fmt.Sprintf(`{
		let now = 0;
		performance.now = () => {
			const result = now;
			now = 0;
			return result;
		};
		const readText = Response.prototype.text;
		Response.prototype.text = function () {
			return readText.call(this).finally(() => (now = %d));
		};
	}`, requestTime.Milliseconds()), nil))
	p.navigate("queues")
	p.awaitText("[aria-label=Queues] a.name", "emails")
	return p
}

// TestPageRefreshesByItself waits for a refresh in real time. It avoids Await, which would fire the
// page's timers early.
func TestPageRefreshesByItself(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openQueueList(t, n, 0)
	p.must(p.Run(p.ctx, `void (window.isListed = new Promise(resolve => {
		const check = () => document.querySelector('a.name[href$=images]') && resolve();
		new MutationObserver(check).observe(document.body, {subtree: true, childList: true});
	}))`, nil))
	api(t, n, "PUT", "queues/%2F/images", fields{})
	p.must(p.Run(p.ctx, "isListed", nil))
}

// TestAwaitSkipsTheBackOff fails if Await no longer recognizes the web UI's refresh timers. After a
// request of 14 seconds, the next one is due in 280 seconds.
func TestAwaitSkipsTheBackOff(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openQueueList(t, n, 14*time.Second)
	api(t, n, "PUT", "queues/%2F/images", fields{})
	ctx, cancel := context.WithTimeout(p.ctx, time.Minute)
	defer cancel()
	p.must(p.AwaitText(ctx, "a.name", "images"))
}

// TestReadTimeout checks that the web UI reports a node that hangs, and recovers by itself.
func TestReadTimeout(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openSignedIn(t, n)
	n.Pause()
	defer n.Resume()
	p.navigate("exchanges")
	p.awaitText("h1", "Settings")
	p.must(p.ExpireReads(p.ctx))
	p.awaitText(".outage", "is not responding")
	n.Resume()
	p.awaitText("td a", "amq.topic")
	p.await("!document.querySelector('.outage')")
}

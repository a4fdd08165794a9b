package browser_test

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// BenchmarkFirstScreen measures the time from navigation until the browser has painted the
// overview's headline. There are 5,000 queues, and every tenth has a waiting message. As a baseline
// for busy machines, it also measures a plain-text response from the same node.
func BenchmarkFirstScreen(b *testing.B) {
	n := harness.Start(b, 1).Nodes[0]
	queues := make([]fields, 5000)
	for i := range queues {
		queues[i] = fields{"name": fmt.Sprintf("queue.%04d", i), "vhost": "/", "durable": true}
	}
	api(b, n, "POST", "definitions", fields{"queues": queues})
	for i := 0; i < len(queues); i += 10 {
		publish(b, n, fmt.Sprintf("queue.%04d", i), []byte("job"), nil)
	}
	lateAtOnce(b, n)
	p := openSignedIn(b, n)
	p.awaitText("h1", "500 problems need attention.")
	page, text := 0.0, 0.0
	for b.Loop() {
		text += p.measurePaint("/healthz", "paint", "startTime")
		page += p.measurePaint("/#/", "element", "renderTime")
	}
	b.ReportMetric(page/float64(b.N), "ms/page")
	b.ReportMetric(text/float64(b.N), "ms/text")
}

// measurePaint loads a path from scratch, and returns the milliseconds until the browser reports a
// performance entry of the given kind. when names the field of the entry that holds that time.
func (p *pageDriver) measurePaint(address, kind, when string) (millis float64) {
	p.t.Helper()
	p.must(p.Go(p.ctx, "about:blank"))
	p.must(p.Go(p.ctx, p.address+address))
	p.await("location.host")
	p.must(p.Run(p.ctx, fmt.Sprintf("new Promise(tell => new PerformanceObserver(seen => tell(seen.getEntries().at(-1).%s)).observe({type: %q, buffered: true}))", when, kind), &millis))
	return millis
}

package browser_test

import (
	"fmt"
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
)

// TestChartsShowTheNodesHistory follows a backlog from the node's samples to the page. The tab
// fails the test if the chart library violates the content security policy.
func TestChartsShowTheNodesHistory(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	for range 3 {
		publish(t, n, "emails", []byte("job"), nil)
	}
	p := openSignedIn(t, n)
	p.awaitText(".history-legend button", "Ready 3")
	p.awaitText(".plot[role=img]", "peak 3, latest 3.")
	p.await(plotHasColorOf("ready"))

	p.click(".history-ranges button", "24 h")
	p.awaitText(".history-note", "Each point covers 8 min")
	p.awaitText(".history-legend button", "Ready 3")
}

// fixedHistory makes the page receive the same five points for every request for a history. The
// third is a gap.
const fixedHistory = `{
	const fetchFromNode = fetch;
	window.fetch = (url, options) => {
		if (!url.startsWith('api/history')) return fetchFromNode(url, options);
		const history = {every: 5, shortened: true, times: [0, 1, 2, 3, 4].map(i => 1800000000 + 60 * i)};
		for (const name of ['publish_rate', 'ack_rate', 'failure_rate', 'unacked', 'retrying', 'scheduled', 'dead'])
			history[name] = [0, 0, null, 0, 0];
		history.failure_rate = [2.5, 0, null, 0, 0];
		history.ready = [1200, 900, null, 700, 40];
		history.oldest_age = [90, 0, null, 0, 0];
		return Promise.resolve(new Response(JSON.stringify(history)));
	};
}`

func TestChartInteractions(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := openSignedIn(t, n)
	p.must(p.See(p.ctx, browser.Look{Width: 1280, Height: 900}))
	p.must(p.Run(p.ctx, fixedHistory, nil))
	p.click(".history-ranges button", "15 min")
	p.awaitText(".history-legend button", "Ready 40")
	p.awaitText(".history-note", "memory limit")
	p.await(plotHasColorOf("ready"))

	// Pointing at one chart shows the values of that time in all of them.
	p.awaitWhilePointing(0, "Failed 2.5/s", "Ready 1,200", "Age 1 min")
	p.awaitWhilePointing(0.5, "Failed –", "Ready –")
	p.must(p.Run(p.ctx, "document.querySelector('.u-over').dispatchEvent(new MouseEvent('mouseleave'))", nil))
	p.awaitText(".history-legend button", "Ready 40")

	p.click(".history-legend button", "Ready")
	p.await("!" + plotHasColorOf("ready"))
	p.click(".history-legend button", "Ready")

	p.click(".history-table summary", "table")
	p.awaitText(".history-table td", "1,200")
	p.check("to leave gaps out of the table", "document.querySelectorAll('.history-table tbody tr').length === 4")

	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800, Dark: true}))
	p.await("innerWidth === 360 && matchMedia('(prefers-color-scheme: dark)').matches")
	p.await("[...document.querySelectorAll('.plot')].every(e => e.querySelector('canvas').clientWidth === e.clientWidth)")
	p.await(plotHasColorOf("ready"))
	p.check("to fit a phone screen", "document.documentElement.scrollWidth <= 360")
	p.checkAccessibleNames("the charts")
}

// awaitWhilePointing points at a fraction of the first chart's width until the legends have all of
// the texts. It repeats the event, because a change of the layout can move the chart.
func (p *pageDriver) awaitWhilePointing(fraction float64, texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		p.await(fmt.Sprintf(`(over => {
			const box = over.getBoundingClientRect();
			over.dispatchEvent(new MouseEvent('mouseenter'));
			over.dispatchEvent(new MouseEvent('mousemove', {clientX: box.left + 3 + %v * box.width, clientY: box.top + 20}));
			return [...document.querySelectorAll('.history-legend button')].some(b => b.textContent.includes(%q));
		})(document.querySelector('.u-over'))`, fraction, text))
	}
}

// plotHasColorOf returns a JavaScript expression that is true if the canvas with the given line has
// a pixel in the line's current color.
func plotHasColorOf(line string) string {
	return fmt.Sprintf(`(swatch => {
		const canvas = swatch?.parentNode.querySelector('canvas');
		if (!canvas?.width) return false;
		const color = getComputedStyle(swatch).borderTopColor.match(/\d+/g);
		const {data} = canvas.getContext('2d').getImageData(0, 0, canvas.width, canvas.height);
		return data.some((_, i) => i %% 4 === 0 && data[i + 3] > 200 && [0, 1, 2].every(c => Math.abs(data[i + c] - color[c]) < 4));
	})(document.querySelector('.plot [data-line=%s]'))`, line)
}

package browser_test

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
)

// fitsScreen is a JavaScript expression that is true if nothing has to be scrolled sideways.
const fitsScreen = "[...document.querySelectorAll('html, .scroll, .routes')].every(e => e.scrollWidth <= e.clientWidth)"

// TestEveryControlHasAName checks that every control has a name for screen readers, and that the
// views fit on a phone. The chosen views and dialogs together contain every kind of control. Each
// case gives the view's path, a selector that matches once the view has loaded, and the button that
// opens its dialog.
func TestEveryControlHasAName(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/reports.monthly.europe", fields{})
	api(t, n, "POST", "bindings/%2F/e/amq.topic/q/reports.monthly.europe", fields{"routing_key": "order.paid.#"})
	publish(t, n, "reports.monthly.europe", []byte("\n"), nil)
	p := openSignedIn(t, n)
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	for _, v := range []struct{ place, ready, button string }{
		{"queues", "[aria-label=Queues] td a", "New queue…"},
		{"queues/%2F/reports.monthly.europe", "td.message", "Move…"},
		{"queues/%2F/reports.monthly.europe/bindings", "td button", "Bind to exchange…"},
		{"exchanges/%2F/amq.topic", ".routes li", "Publish…"},
		{"admin/users/guest", "td button", "Set permissions…"},
	} {
		p.navigate(v.place)
		p.awaitText(v.ready, "")
		p.checkAccessibleNames(v.place)
		p.check("to fit a phone screen at "+v.place, fitsScreen)
		p.click("button", v.button)
		p.awaitText("dialog", "")
		p.checkAccessibleNames(v.button)
		p.click("dialog button", "Cancel")
	}
}

func (p *pageDriver) checkAccessibleNames(where string) {
	p.t.Helper()
	all, err := p.Listen(p.ctx)
	p.must(err)
	for _, h := range all {
		if h.Focusable && strings.TrimSpace(h.Name) == "" {
			p.t.Errorf("%s: a focusable %s has no accessible name", where, h.Role)
		}
	}
}

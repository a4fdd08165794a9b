package browser_test

import (
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestEveryControlHasAName for screen readers, and room on a phone: in views and dialogs that between them have each kind of control.
func TestEveryControlHasAName(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/reports.monthly.europe", fields{})
	api(t, n, "POST", "bindings/%2F/e/amq.topic/q/reports.monthly.europe", fields{"routing_key": "order.paid.#"})
	publish(t, n, "reports.monthly.europe", []byte("\n"), nil)
	p := open(t, n)
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	for _, v := range []struct{ place, ready, button string }{
		{"queues", "[aria-label=Queues] td a", "New queue…"},
		{"queues/%2F/reports.monthly.europe", "td.message", "Move…"},
		{"exchanges/%2F/amq.topic", ".routes li", "Publish…"},
		{"admin/users/guest", "td button", "New permission…"},
	} {
		p.goes(v.place)
		p.sees(v.ready, "")
		p.hearsNames(v.place)
		p.wants("to fit a phone at "+v.place, "[...document.querySelectorAll('html, .scroll, .routes')].every(e => e.scrollWidth <= e.clientWidth)")
		p.clicks("button", v.button)
		p.sees("dialog", "")
		p.hearsNames(v.button)
		p.clicks("dialog button", "Cancel")
	}
}

func (p *person) hearsNames(where string) {
	p.t.Helper()
	all, err := p.Listen(p.ctx)
	p.must(err)
	for _, h := range all {
		if h.Focusable && strings.TrimSpace(h.Name) == "" {
			p.t.Errorf("%s: a %s has no name", where, h.Role)
		}
	}
}

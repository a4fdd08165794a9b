package browser_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestAnIncidentByKeyboard: no click, and no script moves the focus.
func TestAnIncidentByKeyboard(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/images", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	fail := func(body string) {
		publish(t, n, "emails", []byte(body), fields{"headers": fields{"locale": "xx"}})
		api(t, n, "POST", "queues/%2F/emails/get", fields{"count": 1, "ackmode": "reject_requeue_false", "encoding": "auto"})
	}
	fail("of the morning")
	noon := time.Now().Truncate(time.Second)

	p := arrive(t, n)
	p.isAt("[name=user]", "")
	p.types("guest", "Tab")
	p.types("guest", "Enter")
	p.isAt("main:not(.sign-in)", "")

	for p.hasSince("failed", noon) {
		noon = noon.Add(time.Second)
	}
	p.must(harness.Poll(p.ctx, func() error { // a queue grows until it is noon by the cluster's clock
		publish(t, n, "images", nil, nil)
		if !p.hasSince("images", noon) {
			return errors.New("it is not noon yet")
		}
		return nil
	}))
	for range 3 {
		fail("of the afternoon")
	}
	p.types("q")
	p.sees("[aria-label=Queues] tr:has([href$=images])", "nobody consumes it")

	p.types("d")
	p.sees("[aria-label='Dead letters'] td.count a", "4 messages")
	p.types("/"+noon.Format(time.TimeOnly), "Enter")
	p.chooses("td.count a", "3 messages")
	p.chooses("td.message a", "afternoon")
	p.chooses("button", "Edit…")
	p.tabsTo("[aria-label=locale] [aria-label=Value]", "")
	p.types("en", "Enter")
	p.isAt(".notice button", "Undo")
	p.finds("document.querySelectorAll('td.message').length === 2")

	p.types("/")
	p.chooses("button", "Replay…")
	p.isAt("dialog button", "Replay 2 messages")
	p.types("", "Enter")
	p.sees(".notice", "Replayed 2 messages.")
	p.isAt(".notice button", "Undo")
	p.must(p.HoldEnter(p.ctx)) // takes nothing back
	p.types("/", "Escape", "u", "Enter")
	p.sees(".notice", "Took back 2 messages.")

	var left string
	p.must(p.Run(p.ctx, "fetch('api/queues/%2F/emails/messages').then(a => a.json()).then(a => a.messages.map(m => m.properties.headers.locale).join())", &left))
	if left != "en" {
		t.Errorf("the locales in emails are %q, want that of the repaired message alone", left)
	}
}

// hasSince tells whether a message of the queue came after that time.
func (p *person) hasSince(queue string, since time.Time) (has bool) {
	p.t.Helper()
	if time.Since(since) < 10*time.Millisecond { // a time to come is refused
		return false
	}
	p.must(p.Run(p.ctx, fmt.Sprintf("fetch('api/queues/%%2F/%s/messages?since=%s').then(a => a.json()).then(a => a.messages.length > 0)", queue, since.UTC().Format(time.RFC3339)), &has))
	return has
}

// types presses a key for each letter, and then those that are named.
func (p *person) types(text string, keys ...string) {
	p.t.Helper()
	for _, key := range append(strings.Split(text, ""), keys...) {
		p.must(p.Press(p.ctx, key))
	}
}

func focused(selector, text string) string {
	return fmt.Sprintf("(e => e.matches(%q) && (e.ariaLabel ?? e.textContent).includes(%q))(document.activeElement)", selector, text)
}

func (p *person) isAt(selector, text string) { p.t.Helper(); p.finds(focused(selector, text)) }

const tabsMax = 25

// tabsTo waits for a control, and presses Tab until it has the focus.
func (p *person) tabsTo(selector, text string) {
	p.t.Helper()
	p.sees(selector, text)
	for range tabsMax {
		p.must(p.Press(p.ctx, "Tab"))
		there := false
		p.must(p.Run(p.ctx, focused(selector, text), &there))
		if there {
			return
		}
	}
	p.must(fmt.Errorf("%d times Tab do not lead to %s %q", tabsMax, selector, text))
}

// chooses goes to a control and presses Enter.
func (p *person) chooses(selector, text string) {
	p.t.Helper()
	p.tabsTo(selector, text)
	p.must(p.Press(p.ctx, "Enter"))
}

package browser_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestKeyboardOnlyWorkflow finds, edits, replays and restores dead letters without any click or
// scripted focus change.
func TestKeyboardOnlyWorkflow(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/images", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	fail := func(body string) {
		publish(t, n, "emails", []byte(body), fields{"headers": fields{"locale": "xx"}})
		api(t, n, "POST", "queues/%2F/emails/get", fields{"count": 1, "ackmode": "reject_requeue_false", "encoding": "auto"})
	}
	fail("of the morning")
	cutoff := time.Now().Truncate(time.Second)

	p := openUI(t, n)
	p.awaitFocus("[name=user]", "")
	p.typeKeys("guest", "Tab")
	p.typeKeys("guest", "Enter")
	p.awaitFocus("main:not(.sign-in)", "")

	for p.hasMessageSince("failed", cutoff) {
		cutoff = cutoff.Add(time.Second)
	}
	// Publish until the cluster's clock has passed the cutoff.
	p.must(harness.Poll(p.ctx, func() error {
		publish(t, n, "images", nil, nil)
		if !p.hasMessageSince("images", cutoff) {
			return errors.New("the cutoff has not passed yet")
		}
		return nil
	}))
	for range 3 {
		fail("of the afternoon")
	}
	lateAtOnce(t, n)
	p.typeKeys("q")
	p.awaitText("[aria-label=Queues] tr:has([href$=images]) .badge", "no consumers")

	p.typeKeys("d")
	p.awaitText("[aria-label='Dead letters'] td.count a", "4 messages")
	p.typeKeys("/"+cutoff.Format(time.TimeOnly), "Enter")
	p.activate("td.count a", "3 messages")
	p.activate("a.skip", "Skip to messages")
	p.activate("td.message a", "afternoon")
	p.activate("button", "Edit…")
	p.tabTo("[aria-label=locale] [aria-label=Value]", "")
	// The form ignores Enter until it knows whether to warn about the order of the job's key.
	p.awaitText("dialog button[aria-disabled=false]", "Replay copy")
	p.typeKeys("en", "Enter")
	p.awaitFocus(".notice button", "Undo")
	p.await("document.querySelectorAll('td.message').length === 2")

	p.typeKeys("/")
	p.activate("button", "Replay…")
	p.awaitFocus("dialog button", "Replay 2 messages")
	p.typeKeys("", "Enter")
	p.awaitText(".notice", "Replayed 2 messages.")
	p.awaitFocus(".notice button", "Undo")
	p.must(p.HoldEnter(p.ctx)) // Key repeat must not trigger the undo.
	p.typeKeys("/", "Escape", "u", "Enter")
	p.awaitText(".notice", "Restored 2 messages.")

	var locales string
	p.must(p.Run(p.ctx, "fetch('api/queues/%2F/emails/messages').then(a => a.json()).then(a => a.messages.map(m => m.properties.headers.locale).join())", &locales))
	if locales != "en" {
		t.Errorf("locale headers in queue emails = %q, want only \"en\" from the edited message", locales)
	}
}

// hasMessageSince reports whether the queue has a message that arrived after the given time.
func (p *pageDriver) hasMessageSince(queue string, since time.Time) (has bool) {
	p.t.Helper()
	if time.Since(since) < 10*time.Millisecond { // The API rejects times in the future.
		return false
	}
	p.must(p.Run(p.ctx, fmt.Sprintf("fetch('api/queues/%%2F/%s/messages?since=%s').then(a => a.json()).then(a => a.messages.length > 0)", queue, since.UTC().Format(time.RFC3339)), &has))
	return has
}

// typeKeys presses a key for each character of text, and then the named keys.
func (p *pageDriver) typeKeys(text string, keys ...string) {
	p.t.Helper()
	for _, key := range append(strings.Split(text, ""), keys...) {
		p.must(p.Press(p.ctx, key))
	}
}

// focused returns a JavaScript expression that is true if the focused element matches selector and
// its label contains text.
func focused(selector, text string) string {
	return fmt.Sprintf("(e => e.matches(%q) && (e.ariaLabel ?? e.textContent).includes(%q))(document.activeElement)", selector, text)
}

func (p *pageDriver) awaitFocus(selector, text string) {
	p.t.Helper()
	p.await(focused(selector, text))
}

const tabsMax = 25

// tabTo waits for a control, and presses Tab until it has the focus.
func (p *pageDriver) tabTo(selector, text string) {
	p.t.Helper()
	p.awaitText(selector, text)
	for range tabsMax {
		p.must(p.Press(p.ctx, "Tab"))
		hasFocus := false
		p.must(p.Run(p.ctx, focused(selector, text), &hasFocus))
		if hasFocus {
			return
		}
	}
	p.must(fmt.Errorf("%d presses of Tab did not reach %s %q", tabsMax, selector, text))
}

// activate tabs to a control and presses Enter.
func (p *pageDriver) activate(selector, text string) {
	p.t.Helper()
	p.tabTo(selector, text)
	p.must(p.Press(p.ctx, "Enter"))
}

package browser_test

import "testing"

// TestEditKeepsTheOrderOfAKey repairs the failing first job of an ordered key. The dialog must warn
// of each change that would let the later jobs overtake it.
func TestEditKeepsTheOrderOfAKey(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/acct", fields{"arguments": fields{
		"x-key-from": "header:account", "x-key-ordered": true,
		"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000,
	}})
	for _, body := range []string{"opne", "deposit", "close"} {
		publish(t, n, "acct", []byte(body), fields{"headers": fields{"account": 17}})
	}
	api(t, n, "POST", "queues/%2F/acct/get", fields{"count": 1, "ackmode": "reject_requeue_true", "encoding": "auto"})
	p := openSignedIn(t, n)
	p.awaitJSON("queues/%2F/acct", "r.messages_retrying === 1")
	p.navigate("queues/%2F/acct")
	p.click("td.message a", "opne")
	p.click("button", "Edit…")
	const keeps = "The job keeps its place in its ordered key."
	p.awaitText("dialog .callout", keeps)

	p.fill("dialog [name=to]", "other")
	p.awaitText("dialog .callout.warning", "The job leaves its ordered queue.")
	p.fill("dialog [name=to]", "acct")
	p.fill("dialog [aria-label=account] [aria-label=Value]", "18")
	p.awaitText("dialog .callout.warning", "another key, because you changed account.")
	p.fill("dialog [aria-label=account] [aria-label=Value]", "17")
	p.awaitText("dialog .callout", keeps)

	p.fill("dialog [name=payload]", "open")
	p.click("dialog button", "Send copy")
	p.awaitText(".notice", "It kept its place in its key.")
	p.navigate("queues/%2F/acct")
	p.awaitMessages("open,deposit,close")

	// A dead letter has left its key, so its copy cannot keep a place.
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "policies/%2F/dead", fields{
		"pattern": "^acct$", "definition": fields{"dead-letter-exchange": "", "dead-letter-routing-key": "failed"},
	})
	api(t, n, "POST", "queues/%2F/acct/get", fields{"count": 1, "ackmode": "reject_requeue_false", "encoding": "auto"})
	p.navigate("queues/%2F/failed")
	p.click("td.message a", "open")
	p.click("button", "Edit…")
	p.awaitText("dialog .callout.warning", "The copy joins the back of its key.")
	p.click("dialog button", "Cancel")

	// A worker takes the job while the dialog is open.
	p.navigate("queues/%2F/acct")
	p.click("td.message a", "deposit")
	p.click("button", "Edit…")
	holdMessages(t, n, "acct")
	p.awaitJSON("queues/%2F/acct", "r.messages_unacknowledged === 1")
	p.click("dialog button", "Send copy")
	p.awaitText("dialog .failure", "pause the queue while you edit it")
}

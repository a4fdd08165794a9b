package browser_test

import (
	"fmt"
	"testing"
)

// selectMessage toggles the checkbox in the row that has the given text.
func (p *pageDriver) selectMessage(text string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(box => box && (box.click(), true))([...document.querySelectorAll('tr:has(td.message)')].find(row => row.textContent.includes(%q))?.querySelector('.select input'))`, text))
}

// awaitMessages waits until the lists show exactly these payloads, which are separated by commas.
func (p *pageDriver) awaitMessages(payloads string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`[...document.querySelectorAll('td.message a')].map(link => link.textContent.trim()).join() === %q`, payloads))
}

func TestSelection(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	for _, body := range []string{"to ada", "to bob", "to eve", "to joe"} {
		publish(t, n, "emails", []byte(body), nil)
	}
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/emails")
	p.selectMessage("to ada")
	p.awaitText(".bulk", "1 selected:")
	p.selectMessage("to eve")
	p.awaitText(".bulk", "2 selected:")
	p.await(`document.querySelector('th.select input').indeterminate`)
	p.click(".bulk button", "Delete…")
	p.click("dialog button", "Delete 2 messages")
	p.awaitMessages("to bob,to joe")
	p.awaitText(".bulk", "All messages:")

	p.click("th.select input", "")
	p.awaitText(".bulk", "2 selected:")
	p.click("th.select input", "")
	p.awaitText(".bulk", "All messages:")

	// The buttons must not start to apply to all messages when the selected one is consumed.
	p.selectMessage("to bob")
	p.awaitText(".bulk", "1 selected:")
	api(t, n, "POST", "queues/%2F/emails/get", fields{"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"})
	p.awaitText(".bulk", "1 selected (1 no longer listed):")
	p.click(".bulk button", "Delete…")
	p.awaitText("dialog", "This action would not affect any messages.")
}

// TestJobsThatWaitElsewhere delivers and deletes jobs from the list of the queue that they are
// bound for, while they are in a delay queue or a delayed exchange.
func TestJobsThatWaitElsewhere(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "queues/%2F/other", fields{})
	api(t, n, "PUT", "queues/%2F/delay", fields{"arguments": fields{"x-message-ttl": 3_600_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "emails"}})
	publish(t, n, "delay", []byte("to ada"), nil)
	api(t, n, "PUT", "exchanges/%2F/later", fields{"type": "x-delayed-message", "arguments": fields{"x-delayed-type": "direct"}})
	for _, queue := range []string{"emails", "other"} {
		api(t, n, "POST", "bindings/%2F/e/later/q/"+queue, fields{"routing_key": queue})
		api(t, n, "POST", "exchanges/%2F/later/publish", fields{"routing_key": queue, "properties": fields{"headers": fields{"x-delay": 3_600_000}}, "payload": "for " + queue, "payload_encoding": "string"})
	}
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/emails")
	p.awaitMessages("for emails,to ada")
	p.await(`document.querySelectorAll('.waiting-jobs td .badge.scheduled').length === 2`)
	p.click("[aria-label='Waiting in exchange later'] button", "Delete…")
	p.click("dialog button", "Delete 1 message")
	p.awaitText(".notice", "Deleted 1 message.")
	p.click("[aria-label='Waiting in queue delay'] button", "Deliver now…")
	p.click("dialog button", "Deliver 1 message now")
	p.awaitText("td .badge", "ready")
	p.awaitMessages("to ada")
	p.navigate("queues/%2F/other")
	p.awaitMessages("for other")
}

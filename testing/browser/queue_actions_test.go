package browser_test

import (
	"fmt"
	"testing"
)

// TestPurge checks that the dialog has the current count even while the refresh is paused, that
// only a confirmation purges the queue, and that a purge can be undone unless it is permanent.
func TestPurge(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	publish(t, n, "emails", []byte("to ada"), nil)
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/emails")
	p.awaitText(".lead", "1 message is ready.")
	p.click("button", "Pause refresh")
	publish(t, n, "emails", []byte("to eve"), nil)
	p.click("button.danger", "Purge…")
	p.awaitText("dialog", "currently 2 messages")
	p.awaitFocus("dialog button", "Cancel")
	p.click("dialog button", "Cancel")
	p.click("button.danger", "Purge…")
	p.awaitText("dialog", "currently 2 messages")
	p.click("dialog button", "Purge queue")
	p.awaitText(".notice", "Deleted 2 messages.")
	p.awaitText(".lead", "No messages are waiting.")
	p.await(jobCounts("0,0,0,0,0"))
	p.click(".notice button", "Undo")
	p.awaitText(".notice", "Restored 2 messages.")
	p.awaitText(".lead", "2 messages are ready.")

	p.click("button.danger", "Purge…")
	p.click("dialog label", "Purge permanently")
	p.awaitText("dialog", "You cannot undo this.")
	p.click("dialog button", "Purge permanently")
	p.awaitText(".notice", "Permanently deleted 2 messages.")
	p.await("!document.querySelector('.notice [data-undo]')")
	p.awaitJSON("queues/%2F/triagemq.deleted", "r.messages === 0")

	publish(t, n, "emails", []byte("to bob"), nil)
	api(t, n, "POST", "queues/%2F/emails/messages/delete", fields{})
	p.navigate("queues/%2F/triagemq.deleted")
	p.awaitText(".lead", "keeps deleted messages")
	p.click("button.danger", "Purge…")
	p.click("dialog button", "Purge permanently")
	p.awaitText(".notice", "Permanently deleted 1 message.")
}

// TestBindAndUnbindQueue uses the Bindings tab of a queue, with a routing key that needs escaping
// and with arguments.
func TestBindAndUnbindQueue(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/emails/bindings")
	p.click("button", "Bind to exchange…")
	p.fill("dialog input[name=exchange]", "amq.topc")
	p.fill("dialog input[name=key]", "eu/order.#")
	p.click("dialog button", "Bind queue")
	p.awaitText("dialog .failure", "There is no exchange named amq.topc")
	p.fill("dialog input[name=exchange]", "amq.topic")
	p.click("dialog button", "Bind queue")
	p.awaitText("tr:has([href$='amq.topic'])", "eu/order.#")

	p.click("button", "Bind to exchange…")
	p.fill("dialog input[name=exchange]", "amq.headers")
	p.fill(".rows [aria-label=Name]", "locale")
	p.fill(".rows [aria-label=Value]", "en")
	p.click("dialog button", "Bind queue")
	p.awaitText("tr:has([href$='amq.headers'])", "localeen")

	for _, exchange := range []string{"amq.topic", "amq.headers"} {
		p.click("td button", "Unbind… "+exchange)
		p.click("dialog button", "Unbind")
		p.awaitText(".notice", "Deleted the binding from "+exchange)
	}
	p.await("document.querySelectorAll('#tab tbody tr').length === 1 && !document.querySelector('#tab td button')")
}

// TestOnlyBackdropClosesDialog checks that a click on the edge of a dialog keeps the user's input.
func TestOnlyBackdropClosesDialog(t *testing.T) {
	t.Parallel()
	p := openSignedIn(t, startNode(t))
	p.click("button", "New queue…")
	p.awaitText("dialog", "New queue")
	// The promise resolves after the UI has rendered the result.
	const isOpenAfterClick = `(async (d, offset) => {
		const {x, y} = d.getBoundingClientRect();
		d.dispatchEvent(new MouseEvent('mousedown', {clientX: x + offset, clientY: y + 30}));
		await new Promise(requestAnimationFrame);
		return d.isConnected;
	})(document.querySelector('dialog'), %d)`
	p.check("to keep the dialog open after a click on its padding", fmt.Sprintf(isOpenAfterClick, 5))
	p.must(p.Run(p.ctx, fmt.Sprintf(isOpenAfterClick, -5), nil))
	p.await("!document.querySelector('dialog')")
}

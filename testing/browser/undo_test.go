package browser_test

import "testing"

// TestUndoOwnDeletion checks that a user who may read only one queue can undo their own deletion,
// and is not offered an Undo button for the deletion of another user.
func TestUndoOwnDeletion(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{})
	api(t, n, "PUT", "users/ann", fields{"password": "secret", "tags": "management"})
	api(t, n, "PUT", "permissions/%2F/ann", fields{"configure": "^$", "write": "^$", "read": "^emails$"})
	publish(t, n, "emails", []byte("to eve"), nil)
	api(t, n, "POST", "queues/%2F/emails/messages/delete?background=true&body=eve", fields{})
	publish(t, n, "emails", []byte("to ada"), nil)

	p := openUI(t, n)
	p.must(p.SignIn(p.ctx, "ann", "secret"))
	p.navigate("queues/%2F/emails?body=ada")
	p.click(".bulk button", "Delete…")
	p.click("dialog button", "Delete 1 message")
	p.awaitText(".notice", "Deleted 1 message.")
	p.navigate("dead")
	p.awaitText("td", "guest")
	p.await(`[...document.querySelectorAll('tr:has(td button)')].map(row => row.cells[1].textContent).join() === 'ann'`)
	p.click("td button", "Undo")
	p.awaitText(".notice", "Restored 1 message.")
	p.navigate("queues/%2F/emails")
	p.awaitText("td.message", "to ada")
}

// TestRepairHeadersAndUndo replays dead letters with a changed header. The undo must tell apart the
// message that was processed, the one that failed again, and the one that was still waiting.
func TestRepairHeadersAndUndo(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	work := func(ackMode string) {
		api(t, n, "POST", "queues/%2F/emails/get", fields{"count": 1, "ackmode": ackMode, "encoding": "auto"})
	}
	for _, body := range []string{"to ada", "to bob", "to eve"} {
		publish(t, n, "emails", []byte(body), fields{"headers": fields{"locale": "xx"}})
		work("reject_requeue_false")
	}
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/failed")
	p.click(".bulk button", "Replay…")
	p.click("dialog summary", "Change headers")
	p.await(`document.querySelector('#header-names option')?.value === 'locale'`)
	p.await(`document.querySelector('dialog .rows select').value === 'Set'`)
	p.fill("dialog [aria-label='Header name']", "x-death")
	p.click("dialog button", "Replay 3 messages")
	p.awaitText("dialog .failure", "the broker maintains this header")
	p.fill("dialog [aria-label='Header name']", "locale")
	p.fill("dialog [aria-label=locale] [aria-label='New value']", "en")
	p.click("dialog button", "Replay 3 messages")
	p.awaitText(".notice", "Replayed 3 messages. Set locale=en.")
	p.navigate("queues/%2F/emails?header=locale%3Den")
	p.awaitMessages("to ada,to bob,to eve")

	work("ack_requeue_false")
	work("reject_requeue_false")
	p.click(".notice button", "Undo")
	p.awaitText(".notice", "Restored 1 message. 1 message failed again, and was moved back with the new failure history. 1 message was already processed.")
	p.navigate("queues/%2F/failed?header=locale%3Dxx")
	p.await(`document.querySelectorAll('td.message').length === 2`)
}

package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
)

// stalledBatchJS makes the list of findings show one that a node reports only after 15 minutes.
const stalledBatchJS = `{
	const items = [{code: 'batch_stalled', kind: 'vhost', name: '/', path: 'admin/vhosts', severity: 'warning',
		label: 'batch stalled', summary: '', since: new Date(), actions: [], evidence: {batch: 'import/17'}}];
	const fetchFromNode = fetch;
	fetch = async (url, options) => url.startsWith('api/findings') ? Response.json({items}) : fetchFromNode(url, options);
}`

// TestBatches replays the failed member of one batch and undoes that, and cancels another batch.
func TestBatches(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/done", fields{})
	api(t, n, "PUT", "queues/%2F/failed", fields{})
	api(t, n, "PUT", "queues/%2F/rows", fields{"arguments": fields{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"}})
	send := func(queue, id string, headers fields) {
		publish(t, n, queue, []byte("body of "+id), fields{"message_id": id, "headers": headers})
	}
	send("rows", "row-1", fields{"x-batch": "import/17"})
	send("done", "report", fields{"x-after-batch": "import/17", "x-batch-await-replay": true})
	api(t, n, "POST", "queues/%2F/rows/get", fields{"count": 1, "ackmode": "reject_requeue_false", "encoding": "auto"})
	send("rows", "row-2", fields{"x-batch": "export"})
	send("done", "archive", fields{"x-after-batch": "export"})
	send("done", "archive", fields{"x-after-batch": "export"})
	send("rows", "row-3", fields{"x-batch": "unsealed"})

	p := openSignedIn(t, n)
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.navigate("jobs")
	p.click(".tabs a", "Batches")
	p.awaitText("td", "unsealed")
	p.click(".choice button", "Sealed")
	p.await(`[...document.querySelectorAll('td a.name')].map(a => a.innerText).join() === 'export,import/17'`)
	p.check("to fit the list on a phone screen", fitsScreen)
	p.click("td a", "import/17")
	p.awaitText(".lead", "waiting for 1 dead letter to be replayed")
	p.awaitText("td", "rejected")
	p.check("to fit the batch on a phone screen", fitsScreen)
	p.checkAccessibleNames("a batch")
	p.click("td a", "row-1")
	p.awaitText("pre.body", "body of row-1")

	p.must(p.Run(p.ctx, stalledBatchJS, nil))
	p.navigate("findings")
	p.click("[data-code=batch_stalled] a", "import/17")
	p.click(".actions button", "Replay…")
	p.click("dialog button", "Replay")
	p.awaitText(".lead", "waiting for 1 member to finish.")
	p.click(".notice button", "Undo")
	p.awaitText(".notice", "Restored 1 message.")
	p.awaitText(".badge", "awaits replay")

	p.click("a", "← Batches")
	p.fill(".batch-filters input", "export")
	p.click("button", "Look up")
	p.awaitText(".callout", "1 further completion job was dropped.")
	p.click(".actions button", "Cancel batch…")
	p.click("dialog button", "Cancel batch")
	p.awaitText(".notice", "Canceled 1 member.")
	p.awaitText(".title .badge", "incomplete")
	p.awaitText(".lead", "It was canceled, and the completion job no longer waits for it.")

	send("done", "mail", fields{"x-after-batch": "unsealed"})
	api(t, n, "POST", "queues/%2F/done/messages/delete?message_id=mail", fields{})
	send("done", "mail", fields{"x-after-batch": "unsealed"})
	p.click("a", "← Batches")
	p.fill(".batch-filters input", "unsealed")
	p.click("button", "Look up")
	p.awaitText(".lead", "The completion job has been deleted.")
	p.awaitText(".callout", "Only the first one counts, even after it has been deleted.")
}

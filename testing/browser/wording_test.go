package browser_test

import "testing"

// TestWording checks the headline of an outage, the note of a paused queue, and an import error.
func TestWording(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	failJobs(t, n, "emails", 5, "smtp down")
	api(t, n, "PUT", "queues/%2F/invoices", fields{})
	api(t, n, "POST", "queues/%2F/invoices/actions", fields{"action": "pause"})
	p := openSignedIn(t, n)
	p.awaitText(".verdict.warning h1", "2 problems need attention. All jobs failing (emails) and paused (invoices).")

	p.navigate("queues")
	p.awaitText("[aria-label=Queues] tr:has([href$=invoices]) .badge", "paused")
	p.awaitText("[aria-label=Queues] tr:has([href$=emails]) .badge.warning", "all jobs failing")
	p.awaitText("[aria-label=Queues] tr:has([href$=emails]) .note", "last error: smtp down")
	p.await("!document.querySelector('[aria-label=Queues] tr:has([href$=invoices]) .note')")

	p.navigate("admin/definitions")
	p.checkFile("{\n\"queues\": [],\n}")
	p.awaitText("dialog .failure", "The file is not valid JSON: line 3, column 1")
}

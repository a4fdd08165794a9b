package browser_test

import "testing"

// TestQuotas sets quotas and a default, and checks the warning in the list and on the overview.
func TestQuotas(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/jobs", fields{})
	for range 4 {
		publish(t, n, "jobs", []byte("job"), fields{})
	}
	p := openSignedIn(t, n)
	p.navigate("admin/vhosts")
	p.click("td button", "Quotas…")
	p.fill("dialog input[name=max-bytes]", "lots")
	p.fill("dialog input[name=max-messages]", "5")
	p.click("dialog button", "Save quotas")
	p.awaitText("dialog .failure", "must be a size")
	p.fill("dialog input[name=max-bytes]", "1.5GiB")
	p.click("dialog button", "Save quotas")
	p.awaitText("td.wide .usage", "of 1.5 GiB (0%)")
	p.awaitText("td.wide .usage.warning", "4 of 5 (80%)")

	p.awaitText("td.wide .note", "queues: ")
	p.click("td button", "Quotas…")
	p.fill("dialog input[name=max-metadata-bytes]", "8 MiB")
	p.click("dialog button", "Save quotas")
	p.awaitText("td.wide .usage", "of 8 MiB (0%)")

	p.click("button", "Default quotas…")
	p.fill("dialog input[name=max-publish-rate]", "1000")
	p.click("dialog button", "Save quotas")
	p.awaitText(".lead", "limited to 1,000 published/s")

	p.navigate("")
	p.awaitText(".verdict.warning h1", "nearly used")
	p.click(finding("quota_warning", "vhosts")+" a", "/")
	p.awaitText("[aria-label=Settings] .findings", "virtual host / uses 80% of its quota max-messages")
	p.click("td button", "Quotas…")
	p.await("document.querySelector('dialog input[name=max-bytes]')?.value === '1536 MiB'")
	p.fill("dialog input[name=max-messages]", "4")
	p.click("dialog button", "Save quotas")
	p.awaitText(".findings .bad", "virtual host / has reached its quota max-messages")
	p.navigate("")
	p.awaitText(".verdict.bad h1", "Quota reached")
}

// TestPostponedMessages follows a dead letter whose two copies a quota has no room for.
func TestPostponedMessages(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/jobs", fields{"arguments": fields{"x-dead-letter-exchange": "amq.fanout"}})
	for _, queue := range []string{"audit", "failed"} {
		api(t, n, "PUT", "queues/%2F/"+queue, fields{})
		api(t, n, "POST", "bindings/%2F/e/amq.fanout/q/"+queue, fields{})
	}
	publish(t, n, "failed", []byte("earlier"), fields{})
	publish(t, n, "jobs", []byte("unlucky"), fields{})
	api(t, n, "PUT", "vhost-limits/%2F/max-messages", fields{"value": 1})
	api(t, n, "POST", "queues/%2F/jobs/get", fields{"count": 1, "ackmode": "reject_requeue_false", "encoding": "auto"})
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/jobs")
	p.awaitText(".findings", "queue jobs has 1 postponed message")
	p.click(".findings a", "View postponed messages")
	p.awaitText("td .badge", "postponed")
	p.click("td.message a", "unlucky")
	p.awaitText("main", "This message is postponed")
}

package browser_test

import "testing"

// TestRetryDefaults sets and removes a virtual host's defaults, and checks what the UI then says
// about a queue.
func TestRetryDefaults(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-delayed-retry-min": 1500}})
	p := openSignedIn(t, n)
	p.navigate("admin/vhosts")
	p.click("button", "Retries…")
	p.fill("dialog input[name=limit]", "7")
	p.click("dialog button", "Save defaults")
	p.awaitText("td", "10 s back-off, 7 retries, rejected messages kept")

	p.navigate("queues")
	p.click("button", "New queue…")
	p.awaitText("#dead-hint", "delay a failed message by 10 s")
	p.await("document.querySelector('dialog input[name=x-delivery-limit]').placeholder.startsWith('7 retries')")
	p.click("dialog button", "Cancel")

	p.navigate("queues/%2F/emails")
	p.click(".tabs a", "Settings")
	p.awaitText(".settings", "1500 ms times its number of failures (queue argument), at most 5 min (virtual host default)")
	p.awaitText(".settings", "7 retries (virtual host default)")
	p.awaitText(".settings", "or are rejected are kept in triagemq.dead")
	p.click("button", "Retry defaults…")
	p.fill("dialog input[name=multiplier]", "2")
	p.fill("dialog input[name=jitter]", "20")
	p.click("dialog button", "Save defaults")
	p.awaitText(".settings", "1500 ms, multiplied by 2 for each further failure")
	p.awaitText(".settings", "with 20% jitter (virtual host default)")
	p.click("button", "Retry defaults…")
	p.click("dialog label", "Use retry defaults")
	p.click("dialog button", "Remove defaults")
	p.awaitText(".settings", "unlimited (built in)")
}

// TestPolicyPreview checks that the UI names the policy that a new one displaces.
func TestPolicyPreview(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/jobs", fields{})
	api(t, n, "PUT", "policies/%2F/limits", fields{"pattern": "^jobs", "definition": fields{"max-length": 3}})
	p := openSignedIn(t, n)
	p.navigate("admin/policies")
	p.click("button", "New policy…")
	p.await("document.querySelector('dialog select')?.value === '/'")
	p.fill("dialog input[name=name]", "ttl")
	p.awaitText(".policy-preview", "It loses to policy limits (priority 0) on 1 queue.")
	p.fill("dialog input[name=priority]", "1")
	p.fill(".rows [aria-label=Name]", "message-ttl")
	p.fill(".rows [aria-label=Value]", "1000")
	const displaces = "It displaces policy limits on 1 queue. Settings lost there: max-length."
	p.awaitText(".policy-preview", displaces)
	p.click("dialog button", "Create policy")
	p.awaitText("body", "Saved policy ttl. "+displaces)
}

func TestPolicyPreviewEstimatesKeyMemory(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/jobs", fields{})
	api(t, n, "PUT", "policies/%2F/limits", fields{"pattern": "^jobs", "definition": fields{"max-length": 3}})
	publish(t, n, "jobs", []byte("job"), fields{})
	p := openSignedIn(t, n)
	p.navigate("admin/policies")
	p.click("button", "Edit… limits")
	p.click("dialog summary", "Keys and limits")
	p.fill("dialog [name=key-from]", "header:invoice")
	p.awaitText(".policy-preview", "Keys for 1 message in 1 queue need up to 170")
}

func TestFormsWarnOfALoss(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/jobs", fields{"arguments": fields{"x-message-ttl": 3_600_000}})
	api(t, n, "PUT", "policies/%2F/roomy", fields{"pattern": "^jobs", "priority": 1, "definition": fields{"max-length": 3}})
	api(t, n, "PUT", "policies/%2F/tight", fields{"pattern": "^jobs", "definition": fields{"max-length": 0}})
	publish(t, n, "jobs", []byte("job"), fields{})
	const drops = "This will drop 1 of the 1 ready message of queue jobs."
	p := openSignedIn(t, n)
	p.navigate("admin/policies")
	p.click("button", "Delete… roomy")
	p.awaitText("dialog", drops)
	p.click("dialog button", "Cancel")

	p.click("button", "Edit… roomy")
	p.fill(".rows [aria-label=Value]", "0")
	p.click("dialog button", "Save")
	p.awaitText("dialog", drops)
	p.click("dialog button", "Save anyway")
	p.awaitText("body", "Saved policy roomy.")
}

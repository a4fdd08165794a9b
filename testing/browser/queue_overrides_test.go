package browser_test

import "testing"

// TestChangeASetting sets and removes overrides on the Settings tab of a queue.
func TestChangeASetting(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/emails", fields{"arguments": fields{"x-max-length": 10, "x-message-ttl": 60000}})
	api(t, n, "PUT", "operator-policies/%2F/cap", fields{"pattern": "", "definition": fields{"max-length": 500}})
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/emails")
	p.click(".tabs a", "Settings")
	p.awaitText("#effective-settings", "10 (queue argument)")

	p.click("button", "Change a setting…")
	p.fill("dialog input[name=value]", "-1")
	p.click("dialog button", "Save setting")
	p.awaitText("dialog .failure", "not a valid maximum length")
	p.fill("dialog input[name=value]", "900")
	p.click("dialog button", "Save setting")
	p.awaitText("#effective-settings", "500 (operator policy cap) The override of 900 has no effect.")

	p.click("button", "Change a setting…")
	p.await("document.querySelector('dialog select[name=key]')")
	const choose = "(s => { s.value = 'message-ttl'; s.dispatchEvent(new Event('change')); })"
	p.must(p.Run(p.ctx, choose+"(document.querySelector('dialog select[name=key]'))", nil))
	p.await("document.querySelector('dialog select[name=unit]')?.value === 'minutes'")
	p.fill("dialog input[name=value]", "5")
	p.click("dialog button", "Save setting")
	p.awaitText("#effective-settings", "5 min (override)")

	p.click("button", "Change a setting…")
	p.click("dialog label", "Remove this override")
	p.click("dialog button", "Remove override")
	p.awaitText("#effective-settings", "10 (queue argument)")
	p.awaitText("#effective-settings", "5 min (override)")

	api(t, n, "POST", "exchanges/%2F/amq.default/publish",
		fields{"properties": fields{}, "routing_key": "emails", "payload": "a", "payload_encoding": "string"})
	p.click("button", "Change a setting…")
	p.fill("dialog input[name=value]", "0")
	p.click("dialog button", "Save setting")
	p.awaitText("dialog", "This will drop 1 of the 1 ready message of queue emails.")
	p.click("dialog button", "Save anyway")
	p.awaitText("#effective-settings", "0 (override)")
}

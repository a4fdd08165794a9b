package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
)

// leapDay is a cron expression that is all but certain not to be due during a test.
const leapDay = "30 2 29 2 *"

func TestScheduleLifecycle(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/reports", fields{})
	p := openSignedIn(t, n)
	p.typeKeys("s")
	p.awaitText(".empty", "There are no schedules.")
	p.click("button", "New schedule…")
	p.fill("dialog [name=name]", "leap")
	p.fill("dialog [name=cron]", "61 * * * *")
	p.awaitText(".run-preview .failure", "")
	p.fill("dialog [name=cron]", leapDay)
	p.fill("dialog [name=zone]", "Asia/Kolkata")
	p.awaitText(".run-preview time", "02:30 UTC+5:30")
	p.fill("dialog [name=routing_key]", "reports")
	p.fill("dialog [name=payload]", "<b>build</b>")
	p.checkAccessibleNames("the schedule dialog")
	p.click("dialog button", "Create schedule")
	p.awaitText("pre.body", "<b>build</b>")
	p.awaitText(".settings time", "29 Feb")

	p.click("button", "Run now…")
	p.click("dialog button", "Publish message")
	p.awaitText(".settings", "1 published, 0 failed")
	p.awaitText(".recent-runs tbody tr", "manual")
	p.awaitText(".recent-runs .badge", "ready")
	p.awaitText(".recent-runs a.run-id", "run-")
	p.awaitJSON("queues/%2F/reports", "r.messages_ready === 1")
	api(t, n, "POST", "queues/%2F/reports/get", fields{"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"})
	p.click("button", "Pause leap")
	p.awaitText(".settings", "None, because the schedule is paused.")
	p.awaitText(".recent-runs .keep-offer", "does not keep finished jobs")
	p.click("button", "Resume leap")
	p.awaitText(".settings time", "29 Feb")
	p.click("button", "Delete…")
	p.click("dialog button", "Delete schedule")
	p.awaitText(".empty", "There are no schedules.")
}

// TestFailingSchedule checks that a failed run is prominent, that an edit keeps what the user did
// not touch, and that a monitoring user sees neither the message nor the buttons.
func TestFailingSchedule(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/reports", fields{})
	api(t, n, "PUT", "users/billing", fields{"password": "only for tests", "tags": ""})
	api(t, n, "PUT", "permissions/%2F/billing", fields{"configure": "", "write": ".*", "read": ""})
	api(t, n, "PUT", "schedules/%2F/audit", fields{"cron": leapDay, "routing_key": "reports"})
	api(t, n, "PUT", "schedules/%2F/invoices", fields{
		"cron": leapDay, "exchange": "amq.direct", "routing_key": "nowhere", "user": "billing",
		"payload": "//4=", "payload_encoding": "base64", "properties": fields{"type": "invoice"},
	})
	p := openSignedIn(t, n)
	p.navigate("schedules")
	p.click("button", "Run now… invoices")
	p.click("dialog button", "Publish message")
	p.awaitText("dialog .failure", "Nothing was published.")
	p.click("dialog button", "Cancel")
	p.awaitText("tbody tr:first-child:has([href$=invoices]) .badge.warning", "failing")
	p.awaitText("tbody tr:first-child:has([href$=invoices])", "unroutable")
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.await(fitsScreen)
	p.navigate("")
	p.awaitText(".verdict.warning h1", "1 problem needs attention. Failing (invoices).")

	p.click(".findings a", "invoices")
	p.awaitText(".findings.own", "schedule invoices last ran")
	api(t, n, "POST", "schedules/%2F/invoices/actions", fields{"action": "run"})
	p.awaitText(".recent-runs tbody tr:nth-child(2)", "nowhere")
	p.check("to fit the recent runs on a phone screen", fitsScreen)
	p.click("button", "Edit…")
	p.fill("dialog [name=late_limit]", "10m")
	p.click("dialog button", "Save")
	p.awaitText(".settings", "more than 10m late")
	p.awaitJSON("schedules/%2F/invoices", "r.payload === '//4=' && r.properties.type === 'invoice' && r.user === 'billing'")

	p = openAsMonitor(t, n)
	p.navigate("schedules/%2F/invoices")
	p.awaitText(".empty", "Only the owner and users who may read the destination")
	p.check("to offer no actions", "!document.querySelector('main button:not(.findings *)')")
}

func TestAmbiguousSchedule(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "schedules/%2F/first", fields{"cron": "0 0 1-7 * */7", "routing_key": "reports", "paused": true})
	p := openSignedIn(t, n)
	p.navigate("schedules")
	p.awaitText("tbody tr", "ambiguous")
	p.click("tbody a", "first")
	p.click("button", "Next steps")
	p.awaitText(".next-steps li", "on the first Sunday of the month:triagemq schedule set first --cron '0 0 * * sun#1'")
	p.click("button", "Edit…")
	p.fill("dialog [name=cron]", "0 9 ? * 6L")
	p.awaitText(".run-preview .failure", "0 9 * * friL")
	p.fill("dialog [name=cron]", "0 9 ? * 2")
	p.awaitText("dialog .cron-warning", "Quartz")
	p.checkAccessibleNames("the schedule dialog with a warning")
	p.click("dialog button", "Use 0 9 * * mon")
	p.await("!document.querySelector('dialog .cron-warning')")
	p.click("dialog button", "Save")
	p.awaitText(".settings", "0 9 * * mon")
	p.await("!document.querySelector('.cron-warning, .findings')")
}

package browser_test

import (
	"strconv"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// These texts must stay plain text wherever the web UI shows them.
const (
	markup     = `<img src=x onerror="document.title = 'taken'">`
	oddJobID   = "signup-\u202e17&a=b#" + markup
	oddJobType = "mail\u202e" + markup
	oddError   = "smtp down\nline 2 \u202egnp.exe " + markup
)

const (
	traceID   = "4bf92f3577b34da6a3ce929d0e0e4736"
	traceSite = "https://traces.example.org/"
)

// checkTraces checks a page that shows the job with oddError and traceID.
func checkTraces(p *pageDriver) {
	p.awaitText(".worker-text summary", "Stack trace (21 lines)")
	p.check("to collapse a long stack trace", "!document.querySelector('.worker-text details').open")
	p.click(".worker-text summary", "Stack trace")
	p.awaitText(".worker-text details[open] pre", "line 2 U+202Egnp.exe "+markup)
	p.check("to keep the line breaks of a stack trace",
		`document.querySelector('.worker-text details pre').innerText.includes('>\n\tat frame\n')`)
	p.check("to show a stack trace as plain text", isPlain)
	p.check("to fit a stack trace on a phone screen", fitsScreen)
	p.await("document.querySelector('.trace-link')?.href === '" + traceSite + traceID + "'")
}

// isPlain is a JavaScript expression that is true if none of those texts has taken effect.
const isPlain = `!document.querySelector('main img') && !document.body.textContent.includes('\u202e')`

// checkShorteningOfRecords lowers the period of the records that checkJobSearch has left.
func checkShorteningOfRecords(p *pageDriver) {
	p.navigate("jobs/records")
	p.click("button", "Settings…")
	p.fill("dialog input[name=time]", "1")
	p.click("dialog button", "Save settings")
	p.awaitText(".usage", "Earlier job records are kept for up to")
	p.click("button", "Settings…")
	p.click("dialog input[name=shorten]", "")
	p.click("dialog button", "Save settings")
	p.awaitText("#dialog-text", "from up to 7 days to 1 day")
	p.click("dialog button", "Save and delete job records")
	p.await("!document.querySelector('dialog, .usage .note')")
}

// checkJobSearch turns records on, and follows one job that dies, is replayed, succeeds, is run
// again and is canceled.
func checkJobSearch(t *testing.T, n *harness.Node, p *pageDriver) {
	api(t, n, "PUT", "queues/%2F/mails", fields{})
	p.must(p.See(p.ctx, browser.Look{Width: 390, Height: 844}))
	p.typeKeys("j")
	p.awaitFocus("[name=job-id]", "")
	p.typeKeys("nobody", "Enter")
	p.awaitText(".no-job", "There are no job records")
	p.awaitText(".gaps", "Finished jobs are not kept for the queues hooks, mails.")
	p.click("button", "Keep finished jobs…")
	p.click("dialog input[name=bodies]", "")
	p.click("dialog button", "Save settings")
	p.awaitText(".notice", "keeps the jobs that finish from now on")
	p.await("!document.querySelector('.gaps')")

	work := startReportingWorker(t, n, "mails")
	trace := fields{"traceparent": "00-" + traceID + "-00f067aa0ba902b7-01"}
	publish(t, n, "mails", []byte("to ada"), fields{"message_id": oddJobID, "type": oddJobType, "headers": trace})
	work(oddError+strings.Repeat("\n\tat frame", 20), false)
	api(t, n, "PUT", "vhosts/other", fields{})
	api(t, n, "PUT", "permissions/other/guest", fields{"configure": ".*", "write": ".*", "read": ".*"})
	api(t, n, "PUT", "queues/other/unrecorded", fields{})
	p.fill("[name=job-id]", " "+oddJobID+" ")
	p.typeKeys("", "Enter")
	p.awaitText(".story h2 .badge", "dead")
	p.check("not to mention the job records of another virtual host above a hit", "!document.querySelector('.gaps')")
	api(t, n, "DELETE", "vhosts/other", nil)
	checkTraces(p)
	p.awaitText(".timeline", "workerU+202E"+markup)
	p.check("to show a job's texts as plain text", isPlain)
	p.checkAccessibleNames("the result of a search")

	p.click(".story a", "View message")
	p.awaitText("pre.body", "to ada")
	checkTraces(p)
	p.click("p.lead a", traceID)
	p.awaitText("h1", "Jobs of trace "+traceID)

	p.click(".story button", "Replay…")
	p.click("dialog button", "Replay 1 message")
	p.awaitText(".story h2 .badge", "ready")
	work(strings.Repeat("r", 20_000), true)
	p.awaitReloadBy(func() { p.must(p.Run(p.ctx, "location.reload()", nil)) })
	p.click(".worker-text summary", "Text (16")
	p.awaitText(".worker-text details[open] pre", strings.Repeat("r", 16_000))
	p.awaitText(".worker-text .note", "The rest of the text is missing")
	p.awaitText(".story h2 .badge", "succeeded")
	p.check("to join the job's queues into one story", "document.querySelectorAll('.story').length === 1")
	p.check("to fit a job on a phone screen", fitsScreen)
	p.must(p.Run(p.ctx, "document.dispatchEvent(new Event('visibilitychange'))", nil))
	p.click(".story a", "View message")
	p.awaitText("pre.body", "to ada")
	p.check("to search only once", requests("jobs")+".length === 1")
	p.click(".crumb a", "Timeline")

	p.click(".story button", "Run again…")
	p.click("dialog button", "Run again")
	p.click(".story button", "Cancel job…")
	p.click("dialog button", "Cancel job")
	p.awaitText(".story h2 .badge", "canceled")
	p.check("to show two runs as two stories", "document.querySelectorAll('.story').length === 2")

	p.navigate("queues/%2F/mails/jobs")
	p.awaitText("tr:has(.badge.bad)", "50%")
	p.click("td a", "mailU+202E"+markup)
	p.awaitText("td .badge", "succeeded")
	p.check("to list finished jobs as plain text", isPlain)
	p.check("to fit finished jobs on a phone screen", fitsScreen)
	p.click("button", "Failed only")
	p.await("[...document.querySelectorAll('td .badge')].map(b => b.textContent).join() === 'dead-lettered'")
	p.click("td a.name", "signup-U+202E17")
	p.awaitText(".worker-text", "smtp down")

	p.navigate("admin/vhosts")
	p.click("td a", "of job records")
	p.awaitText("td", "7 d, with bodies")
}

// startReportingWorker returns a function that takes the next job of a queue, reports a text about
// it, and then acknowledges or rejects it. The function returns once the broker has applied that.
func startReportingWorker(t *testing.T, n *harness.Node, queue string) func(text string, succeeds bool) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	config := amqp.Config{Properties: amqp.Table{"connection_name": "worker\u202e" + markup}}
	conn, err := amqp.DialConfig("amqp://guest:guest@"+n.AMQP, config)
	must(err)
	t.Cleanup(func() { conn.Close() })
	return func(text string, succeeds bool) {
		channel, err := conn.Channel()
		must(err)
		deliveries, err := channel.Consume(queue, "", false, false, false, false, nil)
		must(err)
		d := <-deliveries
		tag := strconv.FormatUint(d.DeliveryTag, 10)
		must(channel.Publish("triagemq.report", tag, false, false, amqp.Publishing{Body: []byte(text)}))
		if succeeds {
			must(d.Ack(false))
		} else {
			must(d.Reject(false))
		}
		must(channel.Close())
	}
}

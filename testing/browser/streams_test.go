package browser_test

import (
	"fmt"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// setValue sets a field that takes no typed text, such as a select or a date.
func (p *pageDriver) setValue(selector, value string) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(e => e && (e.value = %q, ['input', 'change'].map(type => e.dispatchEvent(new Event(type, {bubbles: true}))), true))(document.querySelector(%q))`, value, selector))
}

// awaitOffsets waits until the list of a stream's messages has the given first and last offsets.
func (p *pageDriver) awaitOffsets(first, last int) {
	p.t.Helper()
	p.await(fmt.Sprintf(`(cells => cells[0]?.textContent === '%d' && cells.at(-1).textContent === '%d')([...document.querySelectorAll('td.count')])`, first, last))
}

// appendEvents publishes numbered messages to "events". Every tenth has the filter value "tens".
func (p *pageDriver) appendEvents(n *harness.Node, count int) {
	p.t.Helper()
	conn, err := amqp.Dial("amqp://guest:guest@" + n.AMQP)
	p.must(err)
	defer conn.Close()
	channel, err := conn.Channel()
	p.must(err)
	p.must(channel.Tx())
	for i := range count {
		m := amqp.Publishing{Body: fmt.Appendf(nil, "<b>event %d</b>", i)}
		if i%10 == 0 {
			m.Headers = amqp.Table{"x-stream-filter-value": "tens"}
		}
		p.must(channel.PublishWithContext(p.ctx, "", "events", false, false, m))
	}
	p.must(channel.TxCommit())
}

func TestStreamLifecycle(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	p := openSignedIn(t, n)
	p.navigate("streams")
	p.click("button", "New stream…")
	p.fill("dialog [name=name]", "events")
	p.fill("dialog [name=age]", "7")
	p.fill("dialog [name=size]", "512")
	p.checkAccessibleNames("the dialog for a new stream")
	p.click("dialog button", "Create stream")
	p.awaitText(".lead", "This stream is empty. It keeps messages for 7 d and up to 512 MiB.")

	p.appendEvents(n, 120)
	p.navigate("queues")
	p.awaitText(".empty", "There are no queues yet.")
	p.click(".streams-pointer a", "Streams")
	p.awaitText("tr:has([href$=events]) td.number", "120")
	p.awaitText("tr:has([href$=events])", "7 d, 512 MiB")
	p.check("to show no waiting jobs and no warning for a stream", `!document.querySelector('.tally, td .badge.bad, td .badge.warning')`)
	p.navigate("queues/%2F/events") // A link that does not know the type leads to the stream.
	p.awaitOffsets(70, 119)
	p.checkAccessibleNames("the page of a stream")
	p.click("button", "Previous")
	p.awaitOffsets(20, 69)
	p.click("button", "Oldest")
	p.awaitOffsets(0, 49)
	p.click("button", "Next")
	p.awaitOffsets(50, 99)
	p.fill("[name=filter]", "tens")
	p.click("button", "Show")
	p.awaitOffsets(50, 110)
	p.setValue("[name=since]", "2001-01-01T00:00")
	p.click("button", "Show")
	p.awaitOffsets(0, 110)
	p.click("td.message a", "event 30")
	p.awaitText("pre.body", "<b>event 30</b>")
	p.click(".crumb a", "events")
	p.awaitOffsets(0, 110)
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.check("to fit a phone screen", fitsScreen)

	p.click("button", "Delete stream…")
	p.awaitText("dialog", "its stored offsets and 120 messages")
	p.click("dialog button", "Delete stream")
	p.awaitText(".empty", "There are no streams yet.")
}

// TestManyStreams has more streams than fit on a page, behind as many queues.
func TestManyStreams(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	var queues []fields
	for i := range 52 {
		queues = append(queues,
			fields{"name": fmt.Sprintf("q%02d", i), "vhost": "/", "durable": true},
			fields{"name": fmt.Sprintf("s%02d", i), "vhost": "/", "durable": true, "arguments": fields{"x-queue-type": "stream"}})
	}
	api(t, n, "POST", "definitions", fields{"queues": queues})
	p := openSignedIn(t, n)
	const names = "[...document.querySelectorAll('td .name')].map(a => a.textContent.trim()).join()"
	p.navigate("queues?page=2")
	p.await(names + " === 'q50,q51'")
	p.navigate("streams")
	p.awaitText("td .name", "s49")
	p.click(".pages button", "Next")
	p.await(names + " === 's50,s51'")
	p.awaitText(".pages", "51 to 52 of 52 streams")
	p.fill("[data-filter]", "07")
	p.await(names + " === 's07'")

	// An older node ignores the filter for streams. Its second page has two queues and 48 streams.
	p.must(p.Prepare(p.ctx, `fetch = (real => (url, options) => real(url.replace(/&stream=\w+/, ''), options))(fetch)`))
	p.must(p.Go(p.ctx, "about:blank"))
	p.navigate("queues?page=2")
	p.await(names + " === 'q50,q51'")
}

func TestStreamOffsets(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/events", fields{"type": "stream"})
	p := openSignedIn(t, n)
	p.appendEvents(n, 20)
	api(t, n, "PUT", "streams/%2F/events/offsets/search%2Findex", fields{"offset": 3, "create": true})
	p.must(p.See(p.ctx, browser.Look{Width: 1280, Height: 900}))
	api(t, n, "PUT", "streams/%2F/events/offsets/current", fields{"offset": 20, "create": true})
	lateAtOnce(t, n)
	p.navigate("streams")
	p.awaitText("td .badge.warning", "reader stalled")
	p.navigate("")
	p.click(finding("stream_stalled", "events")+" a", "events")
	p.awaitText(".findings.own", "consumer name search/index of stream events has been stalled at offset 3")
	p.awaitText("tr:has([href$='offset=3']) .badge.warning", "reader stalled")
	p.check("to label only the stalled reader", "document.querySelectorAll('td .badge.warning').length === 1")
	api(t, n, "DELETE", "streams/%2F/events/offsets/current", nil)
	p.awaitText("td.number", "17")
	p.awaitText(".history-chart figcaption", "search/index")
	p.awaitText(".history-legend button", "Lag 17")
	p.await(plotHasColorOf("lag-0"))
	p.click("button", "Reset… search/index")
	p.setValue("dialog [name=target]", "offset")
	p.fill("dialog [name=offset]", "21")
	p.click("dialog button", "Reset offset")
	p.awaitText("dialog .failure", "beyond the end")
	p.fill("dialog [name=offset]", "8")
	p.click("dialog button", "Reset offset")
	p.awaitText("td.number", "12")
	p.click("button", "Delete… search/index")
	p.click("dialog button", "Delete name")
	p.awaitText(".empty", "No offsets are stored.")

	// Only the names with the highest lag have a chart, and the filter finds the others.
	for i := range 7 {
		api(t, n, "PUT", fmt.Sprint("streams/%2F/events/offsets/reader", i), fields{"offset": i, "create": true})
	}
	p.awaitText(".lag-filter", "the 6 of 7 names with the highest lag")
	p.checkAccessibleNames("the lag charts")
	p.fill(".lag-filter input", "reader6")
	p.awaitText(".history-chart figcaption", "reader6")
}

func TestTopicsGroupsAndFeeds(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "streams/%2F/events", fields{"partitions": 3, "config": fields{"retention.ms": 86400000}})
	api(t, n, "PUT", "queues/%2F/mails", fields{"durable": true, "arguments": fields{"x-max-length": 5}})
	p := openSignedIn(t, n)
	for i := range 8 { // The key "a" belongs to partition 1.
		publish(t, n, "events", fmt.Append(nil, "event ", i), fields{"headers": fields{"x-kafka-key": "a"}})
	}
	api(t, n, "PUT", "groups/%2F/billing/offsets/events", fields{"offset": "first", "create": true})

	p.navigate("streams/%2F/events/partitions")
	p.awaitText("#tab", "86400000")
	p.click("td a", "Partition 1")
	p.awaitOffsets(0, 7)
	p.checkAccessibleNames("the messages of a partition")
	p.click("td.message a", "event 3")
	p.awaitText("pre.body", "event 3")

	p.navigate("streams/%2F/events/consumers")
	p.click("button", "Reset… billing")
	p.setValue("dialog [name=target]", "offset")
	p.setValue("dialog [name=partition]", "1")
	p.fill("dialog [name=offset]", "2")
	p.click("dialog button", "Reset offset")
	p.awaitText("td.number", "6")
	p.click("td a", "billing")
	p.awaitText(".lead", "6 records to read")
	p.click("button", "Delete group…")
	p.click("dialog button", "Delete group")
	p.awaitText(".empty", "There are no consumer groups")

	p.click(".tabs a", "Feeds")
	p.click("button", "New feed…")
	p.fill("dialog [name=name]", "mail")
	p.awaitText("dialog:has(#topic-names [value=events]):has(#queue-names [value=mails])", "")
	p.fill("dialog [name=topic]", "events")
	p.fill("dialog [name=queue]", "mials")
	p.checkAccessibleNames("the dialog for a new feed")
	p.click("dialog button", "Create feed")
	p.awaitText("dialog .failure", "mials")
	p.fill("dialog [name=queue]", "mails")
	p.click("dialog button", "Create feed")
	p.click(".crumb a", "Feeds")
	p.awaitText("td .note", "max-length is 5")
	p.click("button", "Pause mail")
	p.awaitText("td .badge", "paused")
	p.click("td a.name", "mail")
	p.awaitText(".settings", "5 became jobs")
	p.click("button", "Resume mail")
	p.awaitText(".title .badge", "blocked")

	p.click(".crumb a", "Feeds")
	p.click("button", "New feed…")
	p.fill("dialog [name=name]", "mail")
	p.fill("dialog [name=topic]", "events")
	p.setValue("dialog [name=kind]", "exchange")
	p.fill("dialog [name=exchange]", "amq.topic")
	p.click("dialog [name=route_by_key]", "")
	p.setValue("dialog [name=from]", "next")
	p.click("dialog button", "Create feed")
	p.awaitText("dialog .failure", "That name is already in use.")
	p.fill("dialog [name=name]", "routed")
	p.click("dialog button", "Create feed")
	p.awaitJSON("feeds/%2F/routed", "r.exchange === 'amq.topic' && r.route_by_key && !r.skip_unroutable && r.from === 'next'")
	p.click("button", "Delete feed…")
	p.click("dialog button", "Delete feed")
	p.await("[...document.querySelectorAll('td .name')].map(a => a.textContent).join() === 'mail'")
}

func TestStreamReaderCannotChangeOffsets(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/events", fields{"type": "stream"})
	api(t, n, "PUT", "streams/%2F/events/offsets/search", fields{"offset": 0, "create": true})
	api(t, n, "PUT", "permissions/%2F/guest", fields{"configure": "", "write": "", "read": ".*"})
	p := openSignedIn(t, n)
	p.navigate("streams/%2F/events/consumers")
	p.awaitText("td", "search")
	p.await(`!document.querySelector('.actions-cell button')`)
}

// TestStreamCopy copies more messages than the queue has room for, and continues after a stop.
func TestStreamCopy(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/events", fields{"type": "stream"})
	api(t, n, "PUT", "queues/%2F/mails", fields{"arguments": fields{"x-max-length": 20}})
	p := openSignedIn(t, n)
	p.appendEvents(n, 30)
	p.navigate("streams/%2F/events")
	p.click("button", "Copy to queue…")
	p.fill("dialog [list=targets]", "mails")
	p.setValue("dialog [name=until]", "2001-01-01T00:00")
	p.awaitText("dialog", "This range has no matching messages.")
	p.setValue("dialog [name=until]", "2999-01-01T00:00")
	p.awaitText("dialog", "30 messages will be copied to mails.")
	p.checkAccessibleNames("the copy dialog")
	p.appendEvents(n, 1) // This message was not counted, so it must not be copied.
	p.click("dialog button", "Copy 30 messages")
	p.awaitText("dialog .failure", "length limit")
	p.click("dialog button", "Stop")
	p.awaitText(".notice", "Copied 20 of 30 messages to mails.")
	api(t, n, "DELETE", "queues/%2F/mails/contents", nil)
	p.click(".notice button", "Continue")
	p.awaitText(".notice", "Copied 30 of 30 messages to mails.")
	p.awaitJSON("queues/%2F/mails", "r.messages_ready === 10")
}

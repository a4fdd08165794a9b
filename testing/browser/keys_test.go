package browser_test

import (
	"fmt"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// holdMessages starts a consumer with the tag "worker", which acknowledges nothing.
func holdMessages(t *testing.T, n *harness.Node, queue string) (*amqp.Channel, <-chan amqp.Delivery) {
	t.Helper()
	conn, err := amqp.Dial(n.URL())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	channel, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	deliveries, err := channel.Consume(queue, "worker", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	return channel, deliveries
}

// openAsMonitor signs in as a new monitoring user who may not read, write or configure anything.
func openAsMonitor(t *testing.T, n *harness.Node) *pageDriver {
	t.Helper()
	api(t, n, "PUT", "users/oncall", fields{"password": "only for tests", "tags": "monitoring"})
	api(t, n, "PUT", "permissions/%2F/oncall", fields{"configure": "", "write": "", "read": ""})
	p := openUI(t, n)
	p.must(p.SignIn(p.ctx, "oncall", "only for tests"))
	return p
}

// awaitJSON waits until a JavaScript condition on an API resource, which it calls r, is true.
func (p *pageDriver) awaitJSON(path, condition string) {
	p.t.Helper()
	p.must(harness.Poll(p.ctx, func() error {
		script := "fetch('api/%s').then(a => a.json()).then(r => { if (!(%s)) throw JSON.stringify(r); })"
		return p.Run(p.ctx, fmt.Sprintf(script, path, condition), nil)
	}))
}

// TestKeys has a key at its concurrency limit, a paused key, a long key with markup, and the empty
// key.
func TestKeys(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/imports", fields{"arguments": fields{
		"x-key-from": "header:customer", "x-key-concurrency": 1, "x-rate": "6000/1m", "x-burst": 50,
		"x-key-rules": fields{"globex": fields{"concurrency": 0}},
	}})
	odd := "<b>\u202e" + strings.Repeat("long", 50)
	for _, key := range []string{"acme", "acme", "acme", "globex", odd} {
		publish(t, n, "imports", []byte("row of "+key), fields{"headers": fields{"customer": key}})
	}
	for range 2 {
		publish(t, n, "imports", []byte("anonymous row"), nil)
	}
	holdMessages(t, n, "imports")
	p := openSignedIn(t, n)
	p.awaitJSON("queues/%2F/imports", "r.messages_unacknowledged === 3")

	p.navigate("queues")
	p.awaitText("tr:has([href$=imports]) .badge", "4 limited")
	p.click("td a", "imports")
	p.awaitText(".job-counts .ready", "all limited")
	p.click(".lead a", "order and limits")
	p.awaitText(".settings", "The key of a message is its header customer.")
	p.awaitText(".settings", "At most 6,000 deliveries per minute, in bursts of up to 50.")
	p.awaitText("tr:has([href$=acme])", "key concurrency")
	p.awaitText("tr:has([href$=globex])", "key paused")
	p.awaitText("td .key", "<b>U+202Elong")
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.checkAccessibleNames("the keys")
	p.await(fitsScreen)

	p.typeKeys("/acme", "Enter")
	p.await("document.querySelectorAll('td .name').length === 1")
	p.click("td a", "acme")
	p.await("document.querySelectorAll('td.message').length === 3")
	p.click(".tabs a", "Keys")
	p.click("td a", "no key")
	p.awaitText("td.message", "anonymous row")
	p.check("to list only the messages without a key", "document.querySelectorAll('td.message').length === 2")
	p.click("button", "Delete…")
	p.awaitText("dialog button", "Delete 1 message") // The other one is unacked.

	p = openAsMonitor(t, n)
	p.navigate("queues/%2F/imports/keys")
	p.awaitText(".empty", "This queue has 4 keys. Keys are message content")
}

// TestKeyAndLimitFields creates a queue and edits a policy. Saving must keep the settings that the
// user did not touch.
func TestKeyAndLimitFields(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/calls", fields{})
	api(t, n, "PUT", "policies/%2F/limits", fields{"pattern": "^calls$", "definition": fields{
		"max-length": 9, "key-rules": fields{"": fields{"concurrency": 0}, "two\nlines": fields{"weight": 2}},
	}})
	p := openSignedIn(t, n)
	p.navigate("queues/%2F/calls")
	p.awaitText(".findings .warning", "has settings without effect: key-rules")
	p.click("button", "Next steps")
	p.awaitText(".next-steps", "set key-from")

	p.navigate("admin/policies")
	p.click("button", "Edit… limits")
	p.fill("dialog [name=key-from]", "routing-key")
	p.click("dialog button", "Add rule")
	p.awaitFocus("[aria-label='Rule 3'] input", "")
	p.typeKeys("007", "Tab", "5", "Enter")
	p.awaitText(".notice", "Saved policy limits.")
	p.awaitJSON("policies/%2F/limits", `r.definition['max-length'] === 9 &&
		(k => k[''].concurrency === 0 && k['two\nlines'].weight === 2 && k['007'].weight === 5)(r.definition['key-rules'])`)

	p.navigate("queues")
	p.click("button", "New queue…")
	p.fill("dialog [name=name]", "hooks")
	p.click("dialog summary", "Keys and limits")
	p.fill("dialog [name=key-from]", "header:host")
	p.click("dialog label", "one at a time")
	p.fill("dialog [name=key-rate]", "fast")
	p.click("dialog button", "Create queue")
	p.awaitText("dialog .failure", "a rate such as '10/1s'")
	p.checkAccessibleNames("the fields for keys and limits")
	p.fill("dialog [name=key-rate]", "10/s")
	p.click("dialog button", "Create queue")
	p.awaitText("h1", "hooks")
	p.click(".tabs a", "Keys")
	p.awaitText(".settings", "one at a time, in order of arrival")
	p.awaitText(".settings", "At most 10 deliveries per second.")
	p.awaitText(".empty", "There are no keys at the moment.")
}

func TestConsumerProgress(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/videos", fields{})
	publish(t, n, "videos", nil, nil)
	channel, deliveries := holdMessages(t, n, "videos")
	<-deliveries
	p := openSignedIn(t, n)
	p.must(channel.Publish("triagemq.renew", "worker", false, false, amqp.Publishing{Body: []byte("<i>3\x00 of 10")}))
	p.navigate("queues/%2F/videos/consumers")
	p.awaitText("td .progress", "<i>3U+0000 of 10")
	p.awaitText("td .note", "renewed")
}

func TestHashExchangeBindingHasAWeight(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	api(t, n, "PUT", "queues/%2F/shard", fields{})
	p := openSignedIn(t, n)
	p.navigate("exchanges")
	p.click("button", "New exchange…")
	p.fill("dialog [name=name]", "shards")
	p.must(p.Run(p.ctx, "(s => { s.value = 'x-consistent-hash'; s.dispatchEvent(new Event('change')); })(document.querySelector('dialog [name=type]'))", nil))
	p.awaitText("#type-hint", "The key of a binding is its weight")
	p.click("dialog button", "Create exchange")
	p.click("button", "Bind queue…")
	p.awaitText("dialog label", "Weight")
	p.fill("dialog [name=queue]", "shard")
	p.fill("dialog [name=key]", "3")
	p.click("dialog button", "Bind queue")
	p.awaitText(".routes li", "weight 3 shard")
}

package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

func TestSNSTopicShowsItsSubscriptions(t *testing.T) {
	n := harness.Start(t, 1).Nodes[0]
	api(t, n, "POST", "definitions", fields{
		"queues":    []fields{{"name": "billing", "vhost": "/", "durable": true}},
		"exchanges": []fields{{"name": "orders", "vhost": "/", "type": "x-sns-topic", "attributes": fields{"DisplayName": "All orders"}}},
	})
	p := openSignedIn(t, n)
	p.navigate("exchanges/%2F/orders")
	p.awaitText(".empty", "This topic has no subscriptions")
	p.awaitText("main", "All orders")
	var canPublish bool
	if p.must(p.Run(p.ctx, "document.querySelector('.head .actions').textContent.includes('Publish')", &canPublish)); canPublish {
		t.Error("the page offers to publish to a topic, which the broker would refuse")
	}
	p.click("button", "Bind queue…")
	p.awaitText("dialog", "Subscription attributes")
	p.fill("dialog [name=queue]", "billing")
	p.click("dialog button", "Bind queue")
	p.awaitText(".routes li", "billing")
}

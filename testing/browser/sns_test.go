package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestSNSTopicAndSQSQueue follows a message from a topic's page to an SQS client.
func TestSNSTopicAndSQSQueue(t *testing.T) {
	t.Parallel()
	n := harness.StartConfig(t, harness.Config{Nodes: 1, SQS: true, Args: quickStart()}).Nodes[0]
	redrive := fields{"VisibilityTimeout": "600", "DeadLetterQueue": "archive", "MaxReceiveCount": "2"}
	api(t, n, "POST", "definitions", fields{
		"queues": []fields{
			{"name": "billing", "vhost": "/", "attributes": redrive}, {"name": "archive", "vhost": "/"},
		},
		"exchanges": []fields{{"name": "orders", "vhost": "/", "type": "x-sns-topic", "attributes": fields{"DisplayName": "All orders"}}},
	})
	p := openSignedIn(t, n)
	p.navigate("exchanges/%2F/orders")
	p.awaitText(".empty", "This topic has no subscriptions")
	p.awaitText("main", "All orders")
	p.awaitText(".arn", "arn:aws:sns:us-east-1:000000000000:orders")

	const policy = `{"region":["eu",{"prefix":"uk-"}],"$or":[{"total":[{"numeric":[">",9]}]},{"vip":[{"exists":true}]}]}`
	subscription := fields{"FilterPolicy": policy, "RawMessageDelivery": "true"}
	api(t, n, "POST", "bindings/%2F/e/orders/q/billing", fields{"arguments": subscription})
	p.awaitText(".filter-policy", `region is "eu", or starts with "uk-"`)
	p.awaitText(".filter-policy .branch", "total is above 9")

	p.click("button", "Publish…")
	p.fill("dialog [name=message]", "order 17")
	p.click("dialog button", "Publish")
	p.awaitText("dialog", "The message reached no queue.")
	for name, value := range map[string]string{"region": "eu", "total": "10"} {
		p.fill("dialog [aria-label='New row'] [aria-label=Name]", name)
		p.fill("dialog [aria-label="+name+"] [aria-label=Value]", value)
	}
	p.checkAccessibleNames("the dialog that publishes to a topic")
	p.click("dialog button", "Publish")
	p.awaitText("body", "Published the message to queue billing.")

	p.click("button", "Bind queue…")
	p.awaitText("dialog", "Subscription attributes")
	p.fill("dialog [name=queue]", "archive")
	p.click("dialog button", "Bind queue")
	p.awaitText("td", "All messages")

	sqs := harness.NewSQSClient(n.SQS)
	defer sqs.Close()
	var received struct{ Messages []struct{ Body string } }
	request := fields{"QueueUrl": "http://" + n.SQS + "/000000000000/billing"}
	p.must(sqs.Call(p.ctx, "ReceiveMessage", request, &received))
	if len(received.Messages) != 1 || received.Messages[0].Body != "order 17" {
		t.Errorf("the subscriber received %+v, want the raw message", received.Messages)
	}

	p.navigate("queues/%2F/billing/consumers")
	p.awaitText("#tab td", "from 127.0.0.1")
	p.check("not to deny that there are consumers", "!document.body.textContent.includes('has no consumers')")
	p.navigate("queues/%2F/billing/settings")
	p.awaitText("#tab dd", "After 2 receives without a delete, a message moves to queue archive.")
	p.awaitText("#amqp-only + p + .settings", "Delivery limit")
	p.navigate("cluster")
	p.awaitText("td", "SQS "+n.SQS)

	p.must(p.See(p.ctx, browser.Look{Width: 390, Height: 844}))
	api(t, n, "POST", "bindings/%2F/e/amq.headers/q/billing", fields{"arguments": fields{"long": policy}})
	for _, exchange := range []string{"orders", "amq.headers"} {
		p.navigate("exchanges/%2F/" + exchange)
		p.awaitText("h1", exchange)
		p.awaitText(".name bdi", "billing")
		const onOneLine = "[...document.querySelectorAll('.name bdi')].every(e => e.getClientRects().length === 1)"
		p.check("not to wrap the name of a queue that is bound to "+exchange, onOneLine)
	}
}

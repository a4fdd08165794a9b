package browser_test

import (
	"fmt"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/browser"
)

// TestLostWorkAndFoldedFindings has a full queue without consumers, three more queues without
// consumers, a misspelt routing key and a backlog behind a rate limit.
func TestLostWorkAndFoldedFindings(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	lateAtOnce(t, n)
	api(t, n, "PUT", "queues/%2F/thumbs", fields{"arguments": fields{"x-max-length": 1, "x-overflow": "reject-publish"}})
	for _, name := range []string{"idle-a", "idle-b", "idle-c"} {
		api(t, n, "PUT", "queues/%2F/"+name, fields{})
		publish(t, n, name, nil, nil)
	}
	api(t, n, "PUT", "queues/%2F/sms", fields{"arguments": fields{"x-rate": "1/1h"}})
	for range 4 {
		publish(t, n, "sms", nil, nil)
	}
	holdMessages(t, n, "sms")
	p := openSignedIn(t, n)
	conn, err := amqp.Dial("amqp://guest:guest@" + n.AMQP)
	p.must(err)
	defer conn.Close()
	channel, err := conn.Channel()
	p.must(err)
	for i := range 20 {
		p.must(channel.Publish("", "thumbs", false, false, amqp.Publishing{}))
		p.must(channel.Publish("", "thmubs", false, false, amqp.Publishing{MessageId: fmt.Sprint("typo-", i)}))
	}

	p.awaitText(finding("refusing", "thumbs")+" .cause", "queue thumbs has no consumers")
	p.awaitText(finding("refusing", "thumbs")+" a[href$='findings.md#refusing']", "Learn more")
	p.awaitText(".findings [data-code=unroutable]", "thmubs")
	p.click(".fold[data-code=no_consumer] > button", "3 queues have no consumers")
	p.awaitText(".folded "+finding("no_consumer", "idle-c"), "queue idle-c has no consumers")
	p.check("to list each folded queue once, and the cause only under its effect",
		"[...document.querySelectorAll('li[data-code=no_consumer]:not(.fold) .name')].map(a => a.textContent).sort().join() === 'idle-a,idle-b,idle-c'")
	p.await(`fetch('api/findings?folded=true').then(r => r.json()).then(rows =>
		rows.map(f => f.code).join() === [...document.querySelectorAll('section > .findings > li')].map(e => e.dataset.code).join())`)
	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.checkAccessibleNames("the folded findings")
	p.await(fitsScreen)

	p.navigate("queues/%2F/sms")
	p.awaitText(".lead", "The oldest has been waiting for")
	p.awaitText(".lead", "The backlog drains in about")
	p.navigate("find?id=typo-19")
	p.awaitText(".lost", "thmubs")
	p.navigate("find?id=unknown")
	p.awaitText(".no-job .losses", "thmubs")
}

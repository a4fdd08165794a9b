//go:build ha

package system

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAUpgradeScheduling checks that keys, limits, schedules, renewals and hash exchanges are
// refused until the feature level rises, and work afterward. The earlier version stores arguments
// such as x-key-from without knowing them. They must have no effect on any node until the level
// rises, and must then apply to the messages that the queue already has.
func TestHAUpgradeScheduling(t *testing.T) {
	withEarlierBetween(t, feature.Level3, feature.Level3, func(t *testing.T, old earlierVersion) {
		u, now := newIdleUpgrade(t, old), harness.Binary(t)
		n1, n2, n3 := u.c.Nodes[0], u.c.Nodes[1], u.c.Nodes[2]
		u.holdLevel(old.level)
		u.declareEarly(n2, "before")
		u.restart(n1, now)
		u.declareEarly(n2, "mixed")
		for _, leader := range []*harness.Node{n1, n2} {
			u.transferTo(leader)
			u.checkSchedulingRefused(n1, "until all nodes of the cluster run version")
			u.checkSchedulingRefused(n3, "")
			u.checkKeysIgnored(n1, "before")
			u.checkKeysIgnored(n3, "mixed")
			check(t, u.c.AwaitEqualDigests(within(t, 60*time.Second)))
		}
		u.restart(n2, now)
		u.restart(n3, now)
		u.checkSchedulingRefused(n3, "until all nodes of the cluster run version")
		u.checkKeysIgnored(n2, "before")

		ch := channel(t, n1)
		held, _ := must2(ch.Get("before", false))(t) // a0 stays unacked while the level rises
		u.holdLevel(0)
		u.awaitLevel(currentLevel)
		ackAll(t, takeExactly(t, ch, "before", "b0"))
		check(t, held.Ack(false))
		takeExactly(t, ch, "before", "a1")
		takeExactly(t, ch, "mixed", "a0", "b0")
		u.checkSchedulingWorks(n2)

		// The killed nodes rebuild their state from what both levels wrote.
		for _, n := range u.c.Nodes {
			n.Kill()
			check(t, n.Start())
			check(t, u.c.AwaitReady(within(t, 60*time.Second)))
		}
		ch = channel(t, n3)
		takeExactly(t, ch, "before", "a1")
		takeExactly(t, ch, "mixed", "a0", "b0")
		must(ch.QueueDeclare("before.invalid", true, false, false, false, invalidKeys()))(t)
		takeExactly(t, ch, "before.invalid", "a0", "a1")
		awaitTick(t, n3)
		checkEachTickOnce(t, n3)
		check(t, u.c.AwaitEqualDigests(within(t, 60*time.Second)))
	})
}

// invalidKeys returns arguments that only an earlier version accepts for a new queue.
func invalidKeys() amqp.Table { return amqp.Table{"x-key-from": int64(7), "x-rate": "fast"} }

// declareEarly fills two queues through a node of the earlier version: one with valid arguments for
// keys, and one with invalid ones.
func (u *upgrade) declareEarly(n *harness.Node, queue string) {
	u.t.Helper()
	ch := channel(u.t, n)
	must(ch.QueueDeclare(queue, true, false, false, false, orderedByAccount()))(u.t)
	must(ch.QueueDeclare(queue+".invalid", true, false, false, false, invalidKeys()))(u.t)
	publishKeyed(u.t, n, queue, "a0", "a1", "a2", "b0")
	publishKeyed(u.t, n, queue+".invalid", "a0", "a1")
}

// checkKeysIgnored checks that an application can still declare a queue of declareEarly, and that
// the queue holds nothing back.
func (u *upgrade) checkKeysIgnored(n *harness.Node, queue string) {
	u.t.Helper()
	ch := channel(u.t, n)
	must(ch.QueueDeclare(queue, true, false, false, false, orderedByAccount()))(u.t)
	takeExactly(u.t, ch, queue, "a0", "a1", "a2", "b0")
	check(u.t, ch.Close())
}

// schedulingRequests lists the uses of the new features through the management API, as a path and
// the body of a PUT.
var schedulingRequests = [][2]string{
	{"/api/policies/%2F/fair", `{"pattern": "^fair$", "apply-to": "queues", "definition": {"key-from": "header:account", "key-concurrency": 1}}`},
	{"/api/operator-policies/%2F/slow", `{"pattern": "^slow$", "apply-to": "queues", "definition": {"rate": "10/1s"}}`},
	{"/api/exchanges/%2F/spread", `{"type": "x-consistent-hash", "durable": true}`},
	{"/api/schedules/%2F/nightly", `{"cron": "30 2 * * *", "zone": "Europe/Berlin", "routing_key": "before"}`},
}

// checkSchedulingRefused checks that a node refuses each new feature with an error that contains
// reason. An empty reason means that the node runs the earlier version, which refuses everything
// except unknown queue arguments in its own words.
func (u *upgrade) checkSchedulingRefused(n *harness.Node, reason string) {
	t := u.t
	t.Helper()
	uses := map[string]func(*amqp.Channel) error{
		"a renewal": func(ch *amqp.Channel) error {
			closed := ch.NotifyClose(make(chan *amqp.Error, 1))
			check(t, ch.Publish("triagemq.renew", "worker", false, false, amqp.Publishing{}))
			if ch.Qos(1, 0, false) == nil {
				return nil
			}
			return <-closed
		},
	}
	for _, kind := range []string{"x-consistent-hash", "x-modulus-hash"} {
		uses[kind] = func(ch *amqp.Channel) error {
			return ch.ExchangeDeclare("refused", kind, true, false, false, false, nil)
		}
	}
	requests := schedulingRequests
	if reason != "" {
		for name, args := range map[string]amqp.Table{"keys": orderedByAccount(), "a concurrency": {"x-concurrency": int64(1)}, "a rate": {"x-rate": "1/1s"}} {
			uses[name] = func(ch *amqp.Channel) error {
				_, err := ch.QueueDeclare("refused", true, false, false, false, args)
				return err
			}
		}
		requests = append([][2]string{{"/api/queues/%2F/refused", `{"durable": true, "arguments": {"x-key-from": "routing-key"}}`}}, requests...)
	}
	for name, use := range uses {
		if err := use(channel(t, n)); err == nil || !strings.Contains(err.Error(), reason) {
			t.Errorf("%s on %s before the feature level rose: error = %v, want a refusal with %q", name, n.Name, err, reason)
		}
	}
	for _, r := range requests {
		if status, text := request(t, n, http.MethodPut, r[0], r[1]); status/100 != 4 || !strings.Contains(text, reason) {
			t.Errorf("PUT %s on %s before the feature level rose = %d %s, want a refusal with %q", r[0], n.Name, status, text, reason)
		}
	}
}

// checkSchedulingWorks uses each new feature, and leaves the schedule of startTicks running.
func (u *upgrade) checkSchedulingWorks(n *harness.Node) {
	t := u.t
	t.Helper()
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	must(ch.QueueDeclare("fair", true, false, false, false, nil))(t)
	publishKeyed(t, n, "fair", "a0", "a1", "b0")
	for _, r := range schedulingRequests {
		if status, text := request(t, n, http.MethodPut, r[0], r[1]); status/100 != 2 {
			t.Fatalf("PUT %s after the feature level rose = %d %s, want success", r[0], status, text)
		}
	}
	takeExactly(t, ch, "fair", "a0", "b0")
	startTicks(t, n)

	must(ch.QueueDeclare("hashed", true, false, false, false, nil))(t)
	check(t, ch.ExchangeDeclare("modulus", "x-modulus-hash", true, false, false, false, nil))
	deliveries := must(ch.Consume("hashed", "worker", false, false, false, false, nil))(t)
	for _, exchange := range []string{"spread", "modulus"} {
		check(t, ch.QueueBind("hashed", "1", exchange, false, nil))
		check(t, ch.Publish(exchange, "any key", false, false, amqp.Publishing{}))
		nextDelivery(t, deliveries)
	}

	check(t, ch.Publish("triagemq.renew", "worker", false, false, amqp.Publishing{Body: []byte("halfway")}))
	check(t, harness.Poll(within(t, 60*time.Second), func() error {
		if _, text := request(t, u.c.Nodes[0], http.MethodGet, "/api/consumers", ""); !strings.Contains(text, "halfway") {
			return fmt.Errorf("the consumers do not show the progress of the renewal: %s", text)
		}
		return nil
	}))
}

package system

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/harness"
)

// openBothSites opens a Go client that knows all nodes.
func openBothSites(t *testing.T, c *harness.Cluster) *client.Client {
	conf := client.Config{Logger: slog.New(slog.DiscardHandler)}
	for _, n := range c.Nodes {
		conf.Endpoints = append(conf.Endpoints, n.URL())
	}
	sdk := must(client.Open(within(t, time.Minute), conf))(t)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = sdk.Close(ctx)
	})
	return sdk
}

func channelAt(t *testing.T, n *harness.Node) *amqp.Channel {
	conn := must(amqp.Dial(n.URL()))(t)
	t.Cleanup(func() { conn.Close() })
	return must(conn.Channel())(t)
}

// loseEast starts two sites of one node each. It calls shared while both run, and lost while only
// East runs. It then kills East and promotes West.
func loseEast(t *testing.T, shared, lost func(*harness.Cluster)) *harness.Cluster {
	c := harness.StartConfig(t, harness.Config{Nodes: 1, Standbys: 1})
	east, west, ctx := c.Nodes[0], c.Nodes[1], within(t, 2*time.Minute)
	shared(c)
	check(t, c.AwaitCaughtUp(ctx, harness.East))
	check(t, west.TakeSnapshot(ctx)) // Without one, it would have no users after its restart.
	west.Kill()
	lost(c)
	east.Kill()
	check(t, west.Start())
	check(t, harness.Poll(ctx, func() error { return west.Promote(ctx, false) }))
	check(t, c.AwaitReady(ctx, west))
	return c
}

// checkFrontEnds checks that Kafka metadata omits a standby, and that SQS explains its refusal.
func checkFrontEnds(t *testing.T, active, standby *harness.Node) {
	awaitKafkaBrokers(t, active)
	sqs := harness.NewSQSClient(standby.SQS)
	defer sqs.Close()
	err := sqs.Call(within(t, time.Minute), "ListQueues", struct{}{}, nil)
	refusal, ok := errors.AsType[*harness.SQSError](err)
	if !ok || refusal.Status != http.StatusServiceUnavailable {
		t.Fatalf("ListQueues on a standby returned %v, want status 503", err)
	}
	if !strings.Contains(refusal.Body, "is a standby") {
		t.Errorf("the refusal does not give its reason: %s", refusal.Body)
	}
}

// TestSwitchConfirmsAllThatItApplied publishes during a switch with the Go client, which follows
// it, and with a client that does not.
func TestSwitchConfirmsAllThatItApplied(t *testing.T) {
	t.Parallel()
	c := harness.StartConfig(t, harness.Config{Nodes: 1, Standbys: 1, SQS: true, Kafka: true})
	east, west, ctx := c.Nodes[0], c.Nodes[1], within(t, 2*time.Minute)
	checkFrontEnds(t, east, west)
	sdk := openBothSites(t, c)
	check(t, sdk.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "go"}, {Name: "plain"}}}))
	plain := channelAt(t, east)
	check(t, plain.Confirm(false))
	var followed, confirmed int
	var publishers sync.WaitGroup
	switched := make(chan struct{})
	publishers.Go(func() {
		for last := false; !last; followed++ {
			select {
			case <-switched:
				last = true
			default:
			}
			if err := sdk.Publish(ctx, client.Message{Key: "go"}); err != nil {
				t.Errorf("the Go client failed to publish: %v", err)
				return
			}
		}
	})
	window := make(chan *amqp.DeferredConfirmation, 50)
	publishers.Go(func() {
		defer close(window)
		for {
			confirm, err := plain.PublishWithDeferredConfirm("", "plain", false, false, amqp.Publishing{})
			if err != nil {
				return
			}
			window <- confirm
		}
	})
	publishers.Go(func() {
		for confirm := range window {
			if confirm.Wait() {
				confirmed++
			}
		}
	})
	check(t, east.BeginSwitch(ctx, harness.West, time.Second, time.Minute))
	check(t, c.AwaitSites(ctx, harness.West))
	close(switched)
	publishers.Wait()
	checkFrontEnds(t, west, east)
	ch := channelAt(t, west)
	for queue, want := range map[string]int{"go": followed, "plain": confirmed} {
		if got := must(ch.QueueDeclarePassive(queue, true, false, false, false, nil))(t).Messages; got != want {
			t.Errorf("the queue %s has %d messages, but %d were confirmed", queue, got, want)
		}
	}
}

// TestClientFollowsAPromotion lets the new cluster reuse offsets that a reader has passed, before
// that reader reconnects.
func TestClientFollowsAPromotion(t *testing.T) {
	t.Parallel()
	ctx, stop := context.WithCancel(within(t, 2*time.Minute))
	var sdk *client.Client
	var reader sync.WaitGroup
	defer reader.Wait()
	defer stop()
	read, resume := make(chan string, 100), make(chan struct{})
	publish := func(key string, bodies ...string) {
		for _, body := range bodies {
			check(t, sdk.Publish(ctx, client.Message{Key: key, Body: []byte(body)}))
		}
	}
	expect := func(bodies ...string) {
		for _, want := range bodies {
			select {
			case got := <-read:
				if got != want {
					t.Fatalf("the reader got %s, want %s", got, want)
				}
			case <-ctx.Done():
				t.Fatalf("the reader did not get %s", want)
			}
		}
	}
	handle := func(_ context.Context, d *client.Delivery) error {
		read <- string(d.Body)
		if string(d.Body) == "lost-2" {
			select {
			case <-resume:
			case <-ctx.Done():
			}
		}
		return nil
	}
	loseEast(t, func(c *harness.Cluster) {
		sdk = openBothSites(t, c)
		check(t, sdk.Declare(ctx, client.Topology{Streams: []client.Stream{{Name: "events"}}}))
		publish("events", "shared")
		reader.Go(func() {
			_ = sdk.ReadStream(ctx, client.ReaderConfig{Stream: "events", From: client.FromFirst()}, handle)
		})
	}, func(*harness.Cluster) {
		check(t, sdk.Declare(ctx, client.Topology{Queues: []client.Queue{{Name: "late"}}}))
		publish("events", "lost-1", "lost-2")
		expect("shared", "lost-1", "lost-2")
	})
	publish("late", "the queue has been declared again")
	publish("events", "new-1", "new-2", "new-3")
	close(resume)
	expect("new-1", "new-2", "new-3")
}

func TestStandbyCopy(t *testing.T) {
	t.Parallel()
	var ch *amqp.Channel
	declare := func(name string, arguments amqp.Table) {
		must(ch.QueueDeclare(name, true, false, false, false, arguments))(t)
	}
	publish := func(exchange, key string, headers amqp.Table, bodies ...string) {
		for _, body := range bodies {
			m := amqp.Publishing{Body: []byte(body), Headers: headers}
			if !must(ch.PublishWithDeferredConfirm(exchange, key, false, false, m))(t).Wait() {
				t.Fatalf("%s was not confirmed", body)
			}
		}
	}
	take := func(queue string) amqp.Delivery {
		d, found, err := ch.Get(queue, false)
		if !found {
			t.Fatalf("the queue %s has no message: %v", queue, err)
		}
		return d
	}
	c := loseEast(t, func(c *harness.Cluster) {
		ch = channelAt(t, c.Nodes[0])
		check(t, ch.Confirm(false))
		declare("work", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"})
		declare("failed", nil)
		declare("routed", nil)
		check(t, ch.QueueBind("routed", "#", "amq.topic", false, nil))
		declare("retrying", amqp.Table{
			"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000, "x-delayed-retry-max": 3_600_000,
		})
		declare("fragile", amqp.Table{"x-delivery-limit": 0})
		declare("small", amqp.Table{"x-max-length": 2})
		declare("events", amqp.Table{"x-queue-type": "stream"})
		direct := amqp.Table{"x-delayed-type": "direct"}
		check(t, ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, direct))
		publish("", "work", nil, "shared")
		publish("", "events", nil, "shared")
		publish("", "small", nil, "shared")
	}, func(*harness.Cluster) {
		publish("", "work", nil, "acked", "rejected", "unacked", "ready")
		check(t, take("work").Reject(false))
		check(t, take("work").Ack(false))
		check(t, take("work").Reject(false))
		take("work")
		publish("", "fragile", nil, "dead")
		check(t, take("fragile").Reject(true))
		check(t, take("small").Ack(false))
		publish("", "small", nil, "fits", "waits")
		publish("", "events", nil, "lost")
		publish("later", "work", amqp.Table{"x-delay": 3_600_000}, "delayed")
		publish("amq.topic", "eu.orders", nil, "routed")
		publish("", "retrying", nil, "retry")
		check(t, take("retrying").Reject(true))
		declare("late", nil)
		publish("", "late", nil, "orphan")
	})
	east, west := c.Nodes[0], c.Nodes[1]
	command := []string{"standby", "copy", "--data-dir", east.DataDir, "--url", "http://" + west.HTTP}
	ch = channelAt(t, west)
	expect := func(queue string, want ...string) {
		var got []string
		for {
			d, found, err := ch.Get(queue, true)
			check(t, err)
			if !found {
				break
			}
			if isCopy := d.Headers["x-standby-copy"] != nil; isCopy == (string(d.Body) == "shared") {
				t.Errorf("the message %s in %s has the headers %v", d.Body, queue, d.Headers)
			}
			got = append(got, string(d.Body))
		}
		if !slices.Equal(got, want) {
			t.Errorf("the queue %s has %q, want %q", queue, got, want)
		}
	}
	triagemq(t, 4, "Dry run: 9 messages", append(command, "--dry-run")...)
	triagemq(t, 4, "Copied 9 messages", command...)
	expect("work", "shared", "unacked", "ready")
	expect("failed", "rejected")
	expect("retrying")
	if key := take("routed").RoutingKey; key != "eu.orders" {
		t.Errorf("the copy has the routing key %q, want eu.orders", key)
	}
	expect("triagemq.dead", "dead")
	expect("small", "shared", "fits")
	declare("late", nil)
	triagemq(t, 0, "Copied 2 messages", command...)
	expect("work")
	expect("small", "waits")
	expect("late", "orphan")
	if got := must(ch.QueueDeclarePassive("events", true, false, false, false, nil))(t).Messages; got != 2 {
		t.Errorf("the stream has %d messages, want 2", got)
	}
	triagemq(t, 2, "has no data of a cluster that was superseded", append(command, "--data-dir", west.DataDir)...)
}

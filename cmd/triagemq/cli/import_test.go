package cli

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

// channelTo is a channel as other clients have it.
func channelTo(t *testing.T, b *clienttest.Broker) *amqp.Channel {
	t.Helper()
	c, err := amqp.Dial(b.URL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	ch, err := c.Channel()
	if err == nil {
		err = ch.Confirm(false)
	}
	if err != nil {
		t.Fatal(err)
	}
	return ch
}

func publishAt(t *testing.T, ch *amqp.Channel, exchange, key string, p amqp.Publishing) {
	t.Helper()
	confirm, err := ch.PublishWithDeferredConfirmWithContext(t.Context(), exchange, key, true, false, p)
	if err != nil || !confirm.Wait() {
		t.Fatalf("not published: %v", err)
	}
}

func importArgs(there *clienttest.Broker, more ...string) []string {
	return append([]string{"import-from", there.URL, "--management", there.HTTP}, more...)
}

// TestImportKeepsAll moves topology and a message that has everything.
func TestImportKeepsAll(t *testing.T) {
	there, _ := brokerWith(t)
	here, _ := brokerWith(t)
	ch := channelTo(t, there)
	_, err := ch.QueueDeclare("jobs", true, false, false, false, amqp.Table{"x-max-priority": int32(9)})
	if err == nil {
		err = ch.ExchangeDeclare("orders", "topic", true, false, false, false, nil)
	}
	if err == nil {
		err = ch.QueueBind("jobs", "order.#", "orders", false, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	given := amqp.Publishing{
		ContentType: "a/b", ContentEncoding: "c", DeliveryMode: 1, Priority: 7, CorrelationId: "d", ReplyTo: "e", Expiration: "3600000", MessageId: "f", Timestamp: time.Unix(17, 0), Type: "g", UserId: "guest", AppId: "h", Body: []byte{0, 255},
		Headers: amqp.Table{"int": int32(1), "long": int64(2), "short": int16(3), "float": float32(1.5), "yes": true, "none": nil, "time": time.Unix(5, 0), "list": []any{"x", int32(4)}, "inner": amqp.Table{"text": "y"}},
	}
	for _, exchange := range []string{"", "orders"} {
		key := map[string]string{"": "jobs", "orders": "order.new"}[exchange]
		publishAt(t, ch, exchange, key, given)
	}
	var out strings.Builder
	if code, stderr := runAt(t, here, nil, &out, importArgs(there, "--dry-run")...); code != OK || !strings.Contains(out.String(), "It would move 2 messages") {
		t.Fatalf("%d %s%s", code, out.String(), stderr)
	}
	if code, stderr := runAt(t, here, nil, &out, importArgs(there)...); code != OK || !strings.Contains(out.String(), "Moved 2 messages") {
		t.Fatalf("%d %s%s", code, out.String(), stderr)
	}
	got := channelTo(t, here)
	for _, way := range []amqp.Table{{"exchange": "", "routing_key": "jobs", "user_id": "guest"}, {"exchange": "orders", "routing_key": "order.new", "user_id": "guest"}} {
		d, there, err := got.Get("jobs", true)
		if !there || err != nil {
			t.Fatal("not moved: ", err)
		}
		want := given
		if !reflect.DeepEqual(d.Headers[headerImported], way) {
			t.Errorf("%s: %v, want %v", headerImported, d.Headers[headerImported], way)
		}
		delete(d.Headers, headerImported)
		if have := publishingOf(&amqp.Delivery{
			UserId: d.UserId, Headers: d.Headers, ContentType: d.ContentType, ContentEncoding: d.ContentEncoding, DeliveryMode: d.DeliveryMode, Priority: d.Priority, CorrelationId: d.CorrelationId,
			ReplyTo: d.ReplyTo, Expiration: d.Expiration, MessageId: d.MessageId, Timestamp: d.Timestamp, Type: d.Type, AppId: d.AppId, Body: d.Body,
		}); !reflect.DeepEqual(have, want) {
			t.Errorf("%#v\nwant %#v", have, want)
		}
	}
	if err := got.QueueUnbind("jobs", "order.#", "orders", nil); err != nil {
		t.Errorf("the binding: %v", err)
	}
}

// TestImportOverRestarts: either broker goes away meanwhile, and the command is stopped and started again.
func TestImportOverRestarts(t *testing.T) {
	const number = 5000
	there, from := brokerWith(t, "q")
	here, c := brokerWith(t, "q")
	var all []client.Message
	for i := range number {
		all = append(all, client.Message{Key: "q", Body: fmt.Append(nil, i)})
	}
	if err := from.PublishAll(t.Context(), all...); err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	var importing sync.WaitGroup
	importing.Go(func() {
		root := Command{Name: "triagemq", Commands: []Command{ImportFrom()}}
		Main(root, Invocation{Context: ctx, Args: append(importArgs(there, "--messages-only"), "--url", here.HTTP, "--amqp", here.URL), Stdout: io.Discard, Stderr: io.Discard, Getenv: func(string) string { return "" }})
	})
	awaitSome := func(least int) {
		for waiting(t, c, "q") < least && t.Context().Err() == nil {
			pause(t.Context(), time.Millisecond)
		}
	}
	awaitSome(1)
	here.Restart(t)
	awaitSome(2000)
	there.Restart(t)
	awaitSome(3000)
	stop()
	importing.Wait()
	if err := from.Ping(t.Context()); err != nil { // a node that has just begun knows no users yet
		t.Fatal(err)
	}
	if code, stderr := runAt(t, here, nil, io.Discard, importArgs(there, "--messages-only")...); code != OK {
		t.Fatalf("%d %s", code, stderr)
	}
	if n := waiting(t, c, "q"); n != number {
		t.Errorf("%d messages of %d", n, number)
	}
}

// TestCopiesAreNoRepetitions: the headers of a message's first sending do not go with a copy.
func TestCopiesAreNoRepetitions(t *testing.T) {
	b, c := brokerWith(t, "q")
	line := `{"payload":"x","properties":{"headers":{"x-producer-id":"p","x-producer-seq":1,"kept":true}}}` + "\n"
	if code, stderr := runAt(t, b, strings.NewReader(line+line), io.Discard, "publish", "q", "--json"); code != OK {
		t.Fatal(stderr)
	}
	if n := waiting(t, c, "q"); n != 2 {
		t.Errorf("%d messages of 2", n)
	}
	given := amqp.Delivery{RoutingKey: "q", Headers: amqp.Table{"x-producer-id": "p", "x-producer-epoch": int64(1), "x-producer-seq": int64(1), "x-delivery-count": int64(1), "kept": true}}
	if p := republished("q", &given, republishing{}); len(p.Headers) != 1 || p.Headers["kept"] != true {
		t.Errorf("%v", p.Headers)
	}
}

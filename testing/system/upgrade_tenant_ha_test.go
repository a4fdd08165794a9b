//go:build ha

package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/harness"
)

// tenant is a virtual host with messages in every kind of place that feature level 4 has.
type tenant struct {
	t     *testing.T
	vhost string
}

const (
	tenantMessagesEach = 5
	tenantBodyBytes    = 1000
	tenantStream       = "events"
	tenantDelayed      = fsm.DelayedPrefix + "later"
)

// tenantPlaces lists where a tenant's messages are. The first job in "ordered" waits for its retry.
var tenantPlaces = []string{"ready", "ordered", "dead", fsm.DeletedQueue, tenantDelayed, tenantStream}

// tenantBodies returns the bodies of the messages in one of tenantPlaces, in order.
func tenantBodies(place string) (bodies []string) {
	for i := range tenantMessagesEach {
		bodies = append(bodies, fmt.Sprintf("%-*s", tenantBodyBytes, fmt.Sprint(place, " ", i)))
	}
	return bodies
}

// newTenant creates a virtual host and stores its messages.
func newTenant(t *testing.T, n *harness.Node, vhost string) *tenant {
	v := &tenant{t: t, vhost: vhost}
	v.call(n, http.MethodPut, "/api/vhosts/"+vhost, `{}`)
	v.call(n, http.MethodPut, "/api/permissions/"+vhost+"/guest", `{"configure":".*","write":".*","read":".*"}`)
	ch := v.channel(n)
	v.declare(ch)
	v.publish(ch, "", "ready", "ready", nil)
	v.publish(ch, "", "ordered", "ordered", nil)
	v.publish(ch, "", "failing", "dead", nil)
	v.publish(ch, "", "doomed", fsm.DeletedQueue, nil)
	v.publish(ch, "later", "", tenantDelayed, amqp.Table{"x-delay": time.Hour.Milliseconds()})
	v.publish(ch, "", tenantStream, tenantStream, nil)
	check(t, v.get(ch, "ordered").Nack(false, true))
	for range tenantMessagesEach {
		check(t, v.get(ch, "failing").Reject(false))
	}
	check(t, ch.Close()) // The reply shows that the rejections have been applied.
	v.call(n, http.MethodPost, v.messagesPath("doomed")+"/delete", "")
	return v
}

func (v *tenant) declare(ch *amqp.Channel) {
	hour := time.Hour.Milliseconds()
	for _, q := range []struct {
		name string
		args amqp.Table
	}{
		{"ready", nil},
		{"ordered", amqp.Table{
			"x-key-from": "routing-key", "x-key-ordered": true,
			"x-delayed-retry-type": "failed", "x-delayed-retry-min": hour, "x-delayed-retry-max": hour,
		}},
		{"dead", nil},
		{"failing", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}},
		{"doomed", nil},
		{tenantStream, amqp.Table{"x-queue-type": "stream"}},
	} {
		must(ch.QueueDeclare(q.name, true, false, false, false, q.args))(v.t)
	}
	delayed := amqp.Table{"x-delayed-type": "fanout"}
	check(v.t, ch.ExchangeDeclare("later", fsm.DelayedExchangeType, true, false, false, false, delayed))
	check(v.t, ch.QueueBind("ready", "", "later", false, nil))
}

// channel opens a channel in confirm mode on a new connection to the virtual host.
func (v *tenant) channel(n *harness.Node) *amqp.Channel {
	v.t.Helper()
	conn := must(amqp.Dial(n.URL() + v.vhost))(v.t)
	v.t.Cleanup(func() { conn.Close() })
	ch := must(conn.Channel())(v.t)
	check(v.t, ch.Confirm(false))
	return ch
}

// publish sends the messages that end up in place.
func (v *tenant) publish(ch *amqp.Channel, exchange, key, place string, headers amqp.Table) {
	v.t.Helper()
	for _, body := range tenantBodies(place) {
		if !v.isConfirmed(ch, exchange, key, amqp.Publishing{Headers: headers, Body: []byte(body)}) {
			v.t.Fatalf("a publish for %s was nacked", place)
		}
	}
}

func (v *tenant) isConfirmed(ch *amqp.Channel, exchange, key string, p amqp.Publishing) bool {
	v.t.Helper()
	confirm := must(ch.PublishWithDeferredConfirm(exchange, key, false, false, p))(v.t)
	return must(confirm.WaitContext(within(v.t, time.Minute)))(v.t)
}

func (v *tenant) get(ch *amqp.Channel, queue string) amqp.Delivery {
	v.t.Helper()
	d, found, err := ch.Get(queue, false)
	check(v.t, err)
	if !found {
		v.t.Fatalf("queue %s has no ready message", queue)
	}
	return d
}

// call sends a request that must succeed, and returns the body of the response.
func (v *tenant) call(n *harness.Node, method, path, body string) []byte {
	v.t.Helper()
	status, text := request(v.t, n, method, path, body)
	if status/100 != 2 {
		v.t.Fatalf("%s %s on %s = %d %s, want success", method, path, n.Name, status, text)
	}
	return []byte(text)
}

func (v *tenant) messagesPath(queue string) string {
	return "/api/queues/" + v.vhost + "/" + url.PathEscape(queue) + "/messages"
}

// wantStored checks that every message is still in its place, without removing any.
func (v *tenant) wantStored(n *harness.Node) {
	v.t.Helper()
	for _, place := range tenantPlaces {
		read := v.browse
		if place == tenantStream {
			read = v.readStream
		}
		if got, want := read(n, place), tenantBodies(place); !slices.Equal(got, want) {
			v.t.Errorf("%s on %s has %.30q, want %.30q", place, n.Name, got, want)
		}
	}
	if _, found, err := v.channel(n).Get("ordered", false); found || err != nil {
		v.t.Errorf("a get from a key that waits for a retry: found = %v, error = %v; want neither", found, err)
	}
}

// browse returns the bodies in a queue. It sorts them, because versions browse in different orders.
func (v *tenant) browse(n *harness.Node, queue string) (bodies []string) {
	v.t.Helper()
	var page struct{ Messages []struct{ Payload string } }
	path := fmt.Sprint(v.messagesPath(queue), "?truncate=", tenantBodyBytes)
	check(v.t, json.Unmarshal(v.call(n, http.MethodGet, path, ""), &page))
	for _, m := range page.Messages {
		bodies = append(bodies, m.Payload)
	}
	slices.Sort(bodies)
	return bodies
}

func (v *tenant) readStream(n *harness.Node, name string) (bodies []string) {
	v.t.Helper()
	ch := v.channel(n)
	defer ch.Close()
	check(v.t, ch.Qos(tenantMessagesEach, 0, false))
	deliveries := must(ch.Consume(name, "", false, false, false, false, amqp.Table{"x-stream-offset": "first"}))(v.t)
	for range tenantMessagesEach {
		bodies = append(bodies, string(nextDelivery(v.t, deliveries).Body))
	}
	return bodies
}

// drainOrdered ends the wait of the failed job, and checks that its key is delivered in order.
func (v *tenant) drainOrdered(n *harness.Node) {
	v.t.Helper()
	v.call(n, http.MethodPost, v.messagesPath("ordered")+"/hurry", "")
	ch := v.channel(n)
	for _, want := range tenantBodies("ordered") {
		d := v.get(ch, "ordered")
		if string(d.Body) != want {
			v.t.Errorf("the ordered queue delivered %.30q, want %q", d.Body, strings.TrimSpace(want))
		}
		check(v.t, d.Ack(false))
	}
	check(v.t, ch.Close())
}

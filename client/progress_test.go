package client_test

import (
	"context"
	"net/http"
	"testing"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
)

type listedConsumer struct {
	Queue     struct{ Name string }
	RenewedAt *int64  `json:"renewed_at"`
	Progress  *string `json:"progress"`
}

func consumerOf(t *testing.T, b *clienttest.Broker, queue string) listedConsumer {
	var consumers []listedConsumer
	decode(t, manage(t, b, http.MethodGet, "consumers", ""), &consumers)
	for _, c := range consumers {
		if c.Queue.Name == queue {
			return c
		}
	}
	return listedConsumer{}
}

// TestRenewal runs a long job on each kind of consumer. Those that must not renew start first, so
// they have had every chance to when the others have renewed twice.
func TestRenewal(t *testing.T) {
	b := clienttest.Start(t)
	c, older := connect(t, b), newProxy(t, b)
	older.Mask("triagemq.renew") // a renewal would now name a missing exchange and close the channel
	start := func(c *client.Client, conf client.ConsumerConfig) *client.Delivery {
		declare(t, c, client.Topology{Queues: []client.Queue{{Name: conf.Queue}}})
		publish(t, c, client.Message{Key: conf.Queue})
		running := make(chan *client.Delivery, 1)
		consume(t, c, conf, func(ctx context.Context, d *client.Delivery) error {
			if d.Redelivered {
				t.Errorf("the message in %s was redelivered", conf.Queue)
				return nil
			}
			running <- d
			<-t.Context().Done()
			return nil
		})
		return receive(t, "the handler of "+conf.Queue, running)
	}
	start(open(t, client.Config{Endpoints: []string{older.URL()}}), client.ConsumerConfig{Queue: "older"}).Progress("unseen")
	start(c, client.ConsumerConfig{Queue: "off", NoRenewal: true}).Progress("unseen")
	running := map[string]*client.Delivery{
		"plain": start(c, client.ConsumerConfig{Queue: "plain"}),
		"tx":    start(c, client.ConsumerConfig{Queue: "tx", Transactional: true}),
	}
	for queue, d := range running {
		eventually(t, "an automatic renewal in "+queue, func() bool { return consumerOf(t, b, queue).RenewedAt != nil })
		d.Progress("page 3 of 10")
	}
	for queue := range running {
		eventually(t, "the progress in "+queue, func() bool {
			progress := consumerOf(t, b, queue).Progress
			return progress != nil && *progress == "page 3 of 10"
		})
	}
	for _, queue := range []string{"older", "off"} {
		if got := consumerOf(t, b, queue); got.Queue.Name != queue || got.RenewedAt != nil {
			t.Errorf("the consumer of %s = %+v, want one that has never renewed", queue, got)
		}
	}
}

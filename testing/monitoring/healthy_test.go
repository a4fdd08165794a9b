package monitoring

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/servers"
)

// TestJobsThatWaitByDesignRaiseNoAlert runs delay queues, as Laravel declares them, and scheduled
// jobs. The rules fire without their usual delay, so an alert that would be pending counts too.
func TestJobsThatWaitByDesignRaiseNoAlert(t *testing.T) {
	c := harness.Start(t, 3) // This may compile the server, which must not count toward the timeout.
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	server := prometheus{t: t, addr: servers.Prometheus(t, map[string][]byte{
		"prometheus.yml": configuration(t, "prometheus.yml", c.Nodes[0].HTTP, c.Nodes[1].HTTP, c.Nodes[2].HTTP), "alerts.yml": withoutDelays(read(t, "alerts.yml")),
	})}
	n := c.Nodes[0]
	call(t, n, "PUT", "/api/queues/%2F/mail", `{"durable":true}`)
	call(t, n, "PUT", "/api/policies/%2F/delays", `{"pattern":"^mail[.]delay[.]","definition":{"late-after":1}}`)
	for _, millis := range []int{100, 3_600_000} {
		call(t, n, "PUT", fmt.Sprint("/api/queues/%2F/mail.delay.", millis), fmt.Sprintf(
			`{"durable":true,"arguments":{"x-message-ttl":%d,"x-expires":7200000,"x-dead-letter-exchange":"","x-dead-letter-routing-key":"mail"}}`, millis))
	}
	app, err := client.Open(ctx, client.Config{Endpoints: []string{"amqp://guest:guest@" + n.AMQP}})
	if err != nil {
		t.Fatal(err)
	}
	var worker sync.WaitGroup
	defer func() {
		_ = app.Close(ctx) // also stops the consumer
		worker.Wait()
	}()
	worker.Go(func() {
		_ = app.Consume(ctx, "mail", func(_ context.Context, d *client.Delivery) error {
			if string(d.Body) == "bad" {
				return client.RetryAfter(time.Hour, errors.New("smtp down"))
			}
			return nil
		})
	})
	publish := func(messages ...client.Message) {
		t.Helper()
		if err := app.PublishAll(ctx, messages...); err != nil {
			t.Fatal(err)
		}
	}
	publish(client.Message{Key: "mail.delay.100"}, client.Message{Key: "mail.delay.3600000"}, client.Message{Key: "mail.delay.3600000"}, client.Message{Key: "mail", Delay: time.Hour})
	for _, expr := range []string{
		`rabbitmq_detailed_queue_messages_acked_total{queue="mail"} == 1`, `triagemq_queue_jobs{queue="mail", state="scheduled"} == 3`, `triagemq_jobs{state="scheduled"} == 3`,
		`sum(triagemq_jobs) == 3`, `triagemq_queues_without_consumer == 0`, `triagemq_oldest_message_age_seconds == 0`, `count(rabbitmq_raft_last_applied offset 2s) == 3`,
		// RabbitMQ's queue dashboard makes this join.
		`rabbitmq_detailed_queue_messages{queue="mail"} * on (instance, job) group_left (rabbitmq_cluster) rabbitmq_identity_info`,
	} {
		server.await(ctx, expr, func(values int) bool { return values == 1 })
	}

	// An alert that comes and goes proves that the rules have seen the series above.
	call(t, n, "POST", "/api/queues/%2F/mail/actions", `{"action":"pause"}`)
	server.awaitAlerts(ctx, "paused mail")
	call(t, n, "POST", "/api/queues/%2F/mail/actions", `{"action":"resume"}`)
	server.awaitAlerts(ctx)
	server.await(ctx, `count_over_time(ALERTS{name=~"mail.delay.*"}[1h])`, func(values int) bool { return values == 0 })

	publish(client.Message{Key: "mail", Body: []byte("bad")})
	server.awaitAlerts(ctx, "failing mail")
}

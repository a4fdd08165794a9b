package system

import (
	"context"
	"fmt"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestStandbyTakesOverAStreamFromALostNode has one consumer of a name on each node. Whenever the
// node of the active one is lost, the next must continue after the last acknowledged message,
// without reconnecting.
func TestStandbyTakesOverAStreamFromALostNode(t *testing.T) {
	cluster := harness.Start(t, 3)
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	check := func(err error) {
		if t.Helper(); err != nil {
			t.Fatal(err)
		}
	}
	leader := must(cluster.AwaitLeader(ctx))(t)
	nodes := append([]*harness.Node{leader}, cluster.Others(leader)...)
	channels, deliveries := make([]*amqp.Channel, len(nodes)), make([]<-chan amqp.Delivery, len(nodes))
	for i, n := range nodes {
		conn := must(amqp.Dial(n.URL()))(t)
		t.Cleanup(func() { _ = conn.Close() })
		ch := must(conn.Channel())(t)
		must(ch.QueueDeclare("events", true, false, false, false, amqp.Table{"x-queue-type": "stream"}))(t)
		check(ch.Qos(10, 0, false))
		check(ch.Tx())
		arguments := amqp.Table{"x-stream-consumer-name": "indexer", "x-stream-offset": "first"}
		channels[i], deliveries[i] = ch, must(ch.Consume("events", "", false, false, false, false, arguments))(t)
	}
	for i := range nodes {
		check(channels[0].PublishWithContext(ctx, "", "events", true, false, amqp.Publishing{Body: fmt.Append(nil, i)}))
	}
	check(channels[0].TxCommit())

	// Consumer i acknowledges only message i. The commit shows that the offset has been stored.
	process := func(i int) {
		t.Helper()
		select {
		case d := <-deliveries[i]:
			if string(d.Body) != fmt.Sprint(i) {
				t.Fatalf("the consumer on %s started with message %q, want %d", nodes[i].Name, d.Body, i)
			}
			check(d.Ack(false))
			check(channels[i].TxCommit())
		case <-ctx.Done():
			t.Fatalf("the consumer on %s did not take over", nodes[i].Name)
		}
	}
	process(0)
	nodes[0].Kill()
	process(1)
	check(nodes[0].Start())
	check(cluster.AwaitReady(ctx))
	check(nodes[1].Terminate(ctx))
	process(2)
}

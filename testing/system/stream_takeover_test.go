package system

import (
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
	t.Parallel()
	cluster := harness.Start(t, 3)
	ctx := within(t, 2*time.Minute)
	leader := must(cluster.AwaitLeader(ctx))(t)
	nodes := append([]*harness.Node{leader}, cluster.Others(leader)...)
	channels, deliveries := make([]*amqp.Channel, len(nodes)), make([]<-chan amqp.Delivery, len(nodes))
	for i, n := range nodes {
		ch := channel(t, n)
		must(ch.QueueDeclare("events", true, false, false, false, amqp.Table{"x-queue-type": "stream"}))(t)
		check(t, ch.Qos(10, 0, false))
		check(t, ch.Tx())
		arguments := amqp.Table{"x-stream-consumer-name": "indexer", "x-stream-offset": "first"}
		channels[i], deliveries[i] = ch, must(ch.Consume("events", "", false, false, false, false, arguments))(t)
	}
	for i := range nodes {
		check(t, channels[0].PublishWithContext(ctx, "", "events", true, false, amqp.Publishing{Body: fmt.Append(nil, i)}))
	}
	check(t, channels[0].TxCommit())

	// Consumer i acknowledges only message i. The commit shows that the offset has been stored.
	process := func(i int) {
		t.Helper()
		select {
		case d := <-deliveries[i]:
			if string(d.Body) != fmt.Sprint(i) {
				t.Fatalf("the consumer on %s started with message %q, want %d", nodes[i].Name, d.Body, i)
			}
			check(t, d.Ack(false))
			check(t, channels[i].TxCommit())
		case <-ctx.Done():
			t.Fatalf("the consumer on %s did not take over", nodes[i].Name)
		}
	}
	process(0)
	nodes[0].Kill()
	process(1)
	check(t, nodes[0].Start())
	check(t, cluster.AwaitReady(ctx))
	check(t, nodes[1].Terminate(ctx))
	process(2)
}

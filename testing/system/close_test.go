package system

import (
	"context"
	"sync"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestOrderlyCloses closes connections to all nodes right after publishes and acks. No client may
// see an error.
func TestOrderlyCloses(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	must(c.AwaitLeader(t.Context()))(t)
	var all sync.WaitGroup
	for k := range 6 {
		all.Go(func() {
			for range 25 {
				closeInOrder(t, c.Nodes[k%len(c.Nodes)])
			}
		})
	}
	all.Wait()
}

func closeInOrder(t *testing.T, n *harness.Node) {
	conn, err := amqp.Dial(n.URL())
	if err != nil {
		t.Error(err)
		return
	}
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	if err := publishAndAck(conn); err != nil {
		t.Error(err)
	}
	if err := conn.Close(); err != nil {
		t.Errorf("%s: Close() failed: %v", n.Name, err)
	}
	if err := <-closed; err != nil {
		t.Errorf("%s: the connection closed with error %v, want none", n.Name, err)
	}
}

// publishAndAck returns while publishes and acks are still in flight.
func publishAndAck(conn *amqp.Connection) error {
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	q, err := ch.QueueDeclare("", false, true, true, false, nil)
	if err != nil {
		return err
	}
	deliveries, err := ch.Consume(q.Name, "", false, false, false, false, nil)
	if err != nil {
		return err
	}
	const count = 20
	for k := range 2 * count {
		if k >= count {
			if err := (<-deliveries).Ack(false); err != nil {
				return err
			}
		}
		if err := ch.PublishWithContext(context.Background(), "", q.Name, false, false, amqp.Publishing{Body: []byte("body")}); err != nil {
			return err
		}
	}
	return nil
}

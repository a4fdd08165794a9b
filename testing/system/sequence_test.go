package system

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

const (
	sequencePublishers = 3
	sequenceMessages   = 4000 // of each publisher
	sequenceInFlight   = 200  // published and not confirmed, at most
	sequenceLife       = 700  // publishes of a connection, at most: then it is dropped, with confirms on their way
	sequenceKills      = 4    // of the leader
)

// TestExactlyOnceUnderKills has publishers that number their messages and, when their node dies or they lose their connection, send everything again that was not
// confirmed, to the next node.
// Each message is in both queues of a fan-out, once.
func TestExactlyOnceUnderKills(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 3)
	ch := channel(t, c.Nodes[0])
	if capabilities, _ := dial(t, c.Nodes[1]).Properties["capabilities"].(amqp.Table); capabilities["triagemq.producer_sequences"] != true {
		t.Errorf("a new cluster announces %v", capabilities)
	}
	for _, queue := range []string{"once", "too"} {
		must(ch.QueueDeclare(queue, true, false, false, false, nil))(t)
		check(t, ch.QueueBind(queue, "", "amq.fanout", false, nil))
	}
	var confirmed, repeated atomic.Int64
	var publishers sync.WaitGroup
	for k := range sequencePublishers {
		publishers.Go(func() {
			p := numberedPublisher{id: fmt.Sprint("p", k), open: map[int]bool{}, confirmed: &confirmed, repeated: &repeated}
			for at := k; !p.done() && t.Context().Err() == nil; at++ {
				_ = p.run(t.Context(), c.Nodes[at%len(c.Nodes)]) // it ends with its node
			}
		})
	}
	for k := range int64(sequenceKills) {
		check(t, harness.Poll(within(t, 60*time.Second), func() error {
			if n, want := confirmed.Load(), (k+1)*sequencePublishers*sequenceMessages/(sequenceKills+1); n < want {
				return fmt.Errorf("%d of %d are confirmed", n, want)
			}
			return nil
		}))
		leader := must(c.AwaitLeader(within(t, 30*time.Second)))(t)
		leader.Kill()
		check(t, leader.Start())
		check(t, c.AwaitReady(within(t, 60*time.Second)))
	}
	publishers.Wait()
	t.Logf("%d messages were sent again", repeated.Load())
	if repeated.Load() < sequenceInFlight {
		t.Error("hardly a message was sent again")
	}
	check(t, c.AwaitEqualDigests(within(t, 30*time.Second)))
	for _, queue := range []string{"once", "too"} {
		seen := consumed(t, c.Nodes[1], queue)
		if most := slices.Max(slices.Collect(maps.Values(seen))); len(seen) != sequencePublishers*sequenceMessages || most > 1 {
			t.Errorf("%s has %d of %d messages, some %d times", queue, len(seen), sequencePublishers*sequenceMessages, most)
		}
	}
}

// consumed counts the ids of all messages of a queue.
func consumed(t *testing.T, n *harness.Node, queue string) map[string]int {
	t.Helper()
	seen := map[string]int{}
	left := must(harness.QueueLength(n, queue))(t)
	deliveries := must(channel(t, n).Consume(queue, "", true, false, false, false, nil))(t)
	for range left {
		seen[next(t, deliveries).MessageId]++
	}
	return seen
}

// numberedPublisher publishes 1 to sequenceMessages, over one connection after the other.
type numberedPublisher struct {
	id                  string
	last                int          // number published last
	open                map[int]bool // published and not confirmed
	confirmed, repeated *atomic.Int64
}

func (p *numberedPublisher) done() bool { return p.last == sequenceMessages && len(p.open) == 0 }

// run is a connection's life: what the one before left open comes first.
func (p *numberedPublisher) run(ctx context.Context, n *harness.Node) error {
	conn, err := amqp.Dial(n.URL())
	if err != nil {
		return err
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, 2*sequenceInFlight))
	if err := ch.Confirm(false); err != nil {
		return err
	}
	again := slices.Sorted(maps.Keys(p.open))
	p.repeated.Add(int64(len(again)))
	var numbers []int // by delivery tag, from 1
	for !p.done() {
		for len(again) > 0 || p.last < sequenceMessages && len(p.open) < sequenceInFlight {
			number := p.last + 1
			if len(again) > 0 {
				number, again = again[0], again[1:]
			} else {
				p.last = number
			}
			p.open[number] = true
			if numbers = append(numbers, number); len(numbers) > sequenceLife {
				return errors.New("enough")
			}
			if err := p.publish(ctx, ch, number); err != nil {
				return err
			}
		}
		confirm, ok := <-confirms
		if !ok || !confirm.Ack {
			return errors.New("closed, or refused")
		}
		delete(p.open, numbers[confirm.DeliveryTag-1])
		p.confirmed.Add(1)
	}
	return nil
}

func (p *numberedPublisher) publish(ctx context.Context, ch *amqp.Channel, number int) error {
	return ch.PublishWithContext(ctx, "amq.fanout", "", false, false, amqp.Publishing{
		MessageId: fmt.Sprint(p.id, "-", number), Headers: amqp.Table{"x-producer-id": p.id, "x-producer-seq": number},
	})
}

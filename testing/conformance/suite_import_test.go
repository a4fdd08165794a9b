//go:build conformance

package conformance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// suiteImport imports messages from RabbitMQ with "triagemq import-from", and kills the command
// repeatedly.
func suiteImport() Suite {
	return Suite{
		Name: "import", About: "`triagemq import-from` is killed repeatedly while it imports from RabbitMQ, and each message must arrive once",
		Timeout: 5 * time.Minute,
		Alone:   true,
		Version: ReferenceVersion,
		Run: func(ctx context.Context, w *World) ([]Outcome, error) {
			r, err := OpenRabbitMQ(ctx, w.Cache, filepath.Join(w.Dir, "rabbitmq"))
			if err != nil {
				return nil, err
			}
			defer r.Close()
			return importAll(ctx, w, r)
		},
	}
}

// importMessages is the number of messages in each queue.
const importMessages = 5000

// importQueues has one queue of each kind that RabbitMQ stores differently.
var importQueues = map[string]amqp.Table{"classic": nil, "urgent": {"x-max-priority": int32(9)}, "quorum": {"x-queue-type": "quorum"}}

func importAll(ctx context.Context, w *World, r *RabbitMQ) (outcomes []Outcome, err error) {
	if err := withChannel(r.AMQP, func(ch *amqp.Channel) error { return fillRabbitMQ(ctx, ch) }); err != nil {
		return nil, err
	}
	// The stream gets half of its messages later, so that a second run has to add only those.
	if err := fillStream(ctx, r, 0); err != nil {
		return nil, err
	}
	if err := importWithKills(ctx, w, r); err != nil {
		return nil, err
	}
	if err := fillStream(ctx, r, importMessages); err != nil {
		return nil, err
	}
	if err := importWithKills(ctx, w, r); err != nil {
		return nil, err
	}
	c, err := amqp.Dial("amqp://guest:guest@" + w.Front.Addr())
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	for queue := range importQueues {
		o := Outcome{Name: queue}
		if o.Text, err = drainAndCheck(c, queue); err != nil {
			return nil, err
		}
		if o.Text != "" {
			o.Status = Failed
		}
		outcomes = append(outcomes, o)
	}
	for name, address := range map[string]string{"stream": w.Front.Addr(), "stream stays on the source": r.AMQP} {
		o := Outcome{Name: name}
		if err := checkStream(ctx, address); err != nil {
			o.Status, o.Text = Failed, err.Error()
		}
		outcomes = append(outcomes, o)
	}
	return outcomes, nil
}

// importWithKills runs the import until it completes, and kills the first ten runs.
func importWithKills(ctx context.Context, w *World, r *RabbitMQ) error {
	for kills := 0; ; kills++ {
		if killed, err := importOnce(ctx, w, r, kills < 10); err != nil || !killed {
			w.Logf("import-from was killed %d times", kills)
			if err == nil && kills == 0 {
				return errors.New("import-from finished before it could be killed")
			}
			return err
		}
	}
}

// withChannel calls use with a channel of a new connection.
func withChannel(address string, use func(ch *amqp.Channel) error) error {
	c, err := amqp.Dial("amqp://guest:guest@" + address)
	if err != nil {
		return err
	}
	defer c.Close()
	ch, err := c.Channel()
	if err != nil {
		return err
	}
	return use(ch)
}

// fillStream appends importMessages numbers to the stream "events", starting with first. Its small
// segments make RabbitMQ write records of its own, which leave gaps in the offsets.
func fillStream(ctx context.Context, r *RabbitMQ, first int) error {
	return withChannel(r.AMQP, func(ch *amqp.Channel) error {
		for _, name := range []string{"events", "no events"} {
			if _, err := ch.QueueDeclare(name, true, false, false, false, amqp.Table{"x-queue-type": "stream", "x-stream-max-segment-size-bytes": 50_000}); err != nil {
				return err
			}
		}
		if err := errors.Join(ch.QueueBind("events", "", "amq.fanout", false, nil), ch.Confirm(false)); err != nil {
			return err
		}
		for i := first; i < first+importMessages; i++ {
			confirm, err := ch.PublishWithDeferredConfirmWithContext(ctx, "amq.fanout", "key", true, false, amqp.Publishing{Body: fmt.Append(nil, i)})
			if err != nil {
				return err
			}
			if i%500 == 499 && !confirm.Wait() {
				return fmt.Errorf("RabbitMQ did not confirm message %d", i)
			}
		}
		return nil
	})
}

// checkStream checks that the stream "events" has each number once and in order. It appends one
// more number to find the end.
func checkStream(ctx context.Context, address string) error {
	const last = 2 * importMessages
	return withChannel(address, func(ch *amqp.Channel) error {
		if err := errors.Join(ch.Qos(2*last, 0, false), ch.PublishWithContext(ctx, "", "events", true, false, amqp.Publishing{Body: fmt.Append(nil, last)})); err != nil {
			return err
		}
		deliveries, err := ch.ConsumeWithContext(ctx, "events", "", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
		for i := 0; i <= last && err == nil; i++ {
			if d := <-deliveries; string(d.Body) != fmt.Sprint(i) {
				return fmt.Errorf("found message %q at offset %v, want %d", d.Body, d.Headers["x-stream-offset"], i)
			}
		}
		return err
	})
}

// fillRabbitMQ publishes the messages. Half of them are numbered, and the other half have identical
// bodies.
func fillRabbitMQ(ctx context.Context, ch *amqp.Channel) error {
	if err := ch.Tx(); err != nil {
		return err
	}
	for queue, arguments := range importQueues {
		if _, err := ch.QueueDeclare(queue, true, false, false, false, arguments); err != nil {
			return err
		}
		for i := range importMessages {
			// Our client leaves these headers on messages in RabbitMQ, and a fan-out repeats them
			// in several queues.
			numbers := amqp.Table{"x-producer-id": "p", "x-producer-seq": int64(i%100 + 1)}
			p := amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("tick"), Priority: uint8(i % 3), Headers: numbers}
			if i%2 == 0 {
				p.Body = fmt.Append(nil, i)
			}
			if err := ch.PublishWithContext(ctx, "", queue, true, false, p); err != nil {
				return err
			}
		}
		if err := ch.TxCommit(); err != nil {
			return err
		}
	}
	return nil
}

// importOnce runs the import. If kill is set, it kills the command after a random number of
// messages. It returns false if the command ran to completion.
func importOnce(ctx context.Context, w *World, r *RabbitMQ, kill bool) (killed bool, err error) {
	target, err := amqp.Dial("amqp://guest:guest@" + w.Front.Addr())
	if err != nil {
		return false, err
	}
	defer target.Close()
	var killer sync.WaitGroup
	defer killer.Wait()
	bounded, cancel := context.WithCancel(ctx)
	defer cancel()
	if kill {
		goal := importedCount(target) + 1 + rand.N(importMessages/5)
		killer.Go(func() {
			awaitImported(bounded, target, goal)
			cancel()
		})
	}
	cmd := exec.CommandContext(bounded, os.Getenv("TRIAGEMQ_TEST_BINARY"), "import-from", "amqp://guest:guest@"+r.AMQP, "--management", "http://"+r.HTTP, "--url", "http://"+w.http.Addr())
	out, err := cmd.CombinedOutput()
	if kill && bounded.Err() != nil && ctx.Err() == nil {
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("import-from: %w\n%s", err, out)
	}
	w.Logf("%s", out)
	return false, nil
}

// awaitImported waits until the target has count messages, or ctx ends. On a slow machine, a
// kill after a fixed time would come before the import has moved anything.
func awaitImported(ctx context.Context, target *amqp.Connection, count int) {
	_ = harness.Poll(ctx, func() error {
		if importedCount(target) < count {
			return errors.New("too few messages")
		}
		return nil
	})
}

// importedCount counts the messages in the queues and the stream, which may not exist yet.
func importedCount(target *amqp.Connection) (count int) {
	for _, name := range append(slices.Collect(maps.Keys(importQueues)), "events") {
		ch, err := target.Channel()
		if err != nil {
			break
		}
		queue, _ := ch.QueueDeclarePassive(name, true, false, false, false, nil)
		count += queue.Messages
		ch.Close()
	}
	return count
}

// drainAndCheck empties a queue, and returns a description of any missing or duplicated messages,
// or "".
func drainAndCheck(c *amqp.Connection, queue string) (string, error) {
	ch, err := c.Channel()
	if err != nil {
		return "", err
	}
	defer ch.Close()
	found, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		return "", err
	}
	deliveries, err := ch.Consume(queue, "", true, false, false, false, nil)
	if err != nil {
		return "", err
	}
	had := map[string]int{}
	for range found.Messages {
		d, isOpen := <-deliveries
		if !isOpen {
			return "", fmt.Errorf("the channel closed before %s was empty", queue)
		}
		had[string(d.Body)]++
	}
	if had["tick"] != importMessages/2 {
		return fmt.Sprintf("found %d messages with the identical body, want %d", had["tick"], importMessages/2), nil
	}
	for i := 0; i < importMessages; i += 2 {
		if n := had[fmt.Sprint(i)]; n != 1 {
			return fmt.Sprintf("found message %d in the queue %d times, want once", i, n), nil
		}
	}
	return "", nil
}

package workload

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

const checkpointHeader = "x-job-checkpoint"

// checkpointWorkload runs jobs whose attempts each save their own fencing token as the checkpoint.
// A later attempt therefore sees which attempt has saved its checkpoint.
type checkpointWorkload struct{ *messageWorkload }

func newCheckpoint(env Env) Workload {
	return checkpointWorkload{&messageWorkload{
		Env: env, kind: history.KindCheckpoint, fenced: true, queues: []queue{{name: env.Name}},
		connLifetime: 2 * time.Second, identifyRun: readCheckpoint,
	}}
}

func readCheckpoint(d *amqp.Delivery, v *history.Value) {
	text, has := d.Headers[checkpointHeader].(string)
	if !has {
		return
	}
	var err error
	v.Count, err = strconv.ParseInt(text, 10, 64)
	v.Corrupt = err != nil
}

// Consume implements Workload.
func (w checkpointWorkload) Consume(ctx context.Context) {
	var workers sync.WaitGroup
	for _, n := range w.Nodes {
		k := &checkpointWorker{consumer: newConsumer(w.messageWorkload, n, subscription{queue: w.Name})}
		workers.Go(func() { k.reconnect(ctx, k.work) })
	}
	workers.Wait()
}

// checkpointWorker saves a checkpoint for each delivery, and settles the job after the confirm. It
// runs in one goroutine.
type checkpointWorker struct {
	*consumer
	reports pendingReports
}

func (k *checkpointWorker) work(ctx context.Context, conn *connection) {
	ch, err := conn.Channel()
	if err != nil {
		return
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	// There is room for a checkpoint of every unsettled job, and for as many late ones.
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, 2*prefetch))
	defer func() { k.reports.abandon(k.consumer, closeReason(closed)) }()
	if err := ch.Confirm(false); err != nil {
		return
	}
	deliveries, err := k.consume(k.receiver, ch, k.queue, prefetch)
	ticker := time.NewTicker(verifyEvery)
	defer ticker.Stop()
	for err == nil {
		select {
		case d, open := <-deliveries:
			if !open {
				return
			}
			j := job{Delivery: d, id: k.recordDelivery(k.receiver, k.queue, &d), action: []string{"ack", "nack"}[rand.IntN(2)]}
			err = k.save(ch, "checkpoint", j)
		case c, open := <-confirms:
			if !open {
				return
			}
			err = k.settleSaved(ch, k.reports.complete(k.consumer, c))
		case <-ticker.C:
			err = k.verifySettlements(ch)
		case <-ctx.Done():
			_ = k.verifySettlements(ch) // Verify the final settlements.
			return
		}
	}
}

// save sends a checkpoint, and records it as the given operation.
func (k *checkpointWorker) save(ch *amqp.Channel, operation string, j job) error {
	token := tokenOf(&j.Delivery)
	k.reports.add(k.consumer, j).Invoke(operation, history.Value{ID: j.id, Queue: k.queue, Token: token})
	headers := amqp.Table{"x-job-running": true, checkpointHeader: strconv.FormatInt(token, 10)}
	return ch.Publish(reportExchange, strconv.FormatUint(j.DeliveryTag, 10), false, false, amqp.Publishing{Headers: headers})
}

// settleSaved settles a job whose checkpoint has been answered. After one nack in four, it sends
// the checkpoint again, which the broker must refuse.
func (k *checkpointWorker) settleSaved(ch *amqp.Channel, j job) error {
	if j.action == "" { // It is settled already.
		return nil
	}
	if err := k.finish(ch, &j); err != nil || j.action != "nack" || rand.IntN(4) != 0 {
		return err
	}
	j.action = ""
	return k.save(ch, "overwrite", j)
}

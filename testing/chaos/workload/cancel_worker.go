package workload

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// cancelWorker runs the jobs of a cancelWorkload on one node. It sends reports and settlements even
// for jobs that have been canceled. It runs in one goroutine, and waits for a cancellation in
// another.
type cancelWorker struct {
	*consumer
	cancel  func(ctx context.Context, id uint64) (confirmed bool)
	reports pendingReports // Their jobs are settled after the confirm.

	waiter    sync.WaitGroup
	isWaiting atomic.Bool // for a cancellation
	canceled  int         // the jobs that it has held until their cancellation was confirmed
}

func newCancelWorker(w *cancelWorkload, n Node) *cancelWorker {
	return &cancelWorker{consumer: newConsumer(w.messageWorkload, n, subscription{w.source, w.decide}), cancel: w.cancelHeld}
}

func (k *cancelWorker) run(ctx context.Context) {
	k.reconnect(ctx, k.work)
	k.waiter.Wait()
}

// decide rejects 10% of the jobs, requeues 10% until they reach the delivery limit, and requeues
// 30% once. During the drain, it acknowledges all jobs.
func (w *cancelWorkload) decide(id uint64, d *amqp.Delivery) string {
	switch share := w.randomFor(id); {
	case w.pace.isOver():
	case share < 0.1:
		return "reject"
	case share < 0.2, share < 0.5 && !d.Redelivered:
		return "nack"
	}
	w.undelivered.remove(id)
	return "ack"
}

func (k *cancelWorker) work(ctx context.Context, conn *connection) {
	ch, err := conn.Channel()
	if err != nil {
		return
	}
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	confirms := ch.NotifyPublish(make(chan amqp.Confirmation, prefetch))
	defer func() { k.reports.abandon(k.consumer, closeReason(closed)) }()
	if err := ch.Confirm(false); err != nil {
		return
	}
	deliveries, err := k.consume(k.receiver, ch, k.queue, prefetch)
	ticker := time.NewTicker(verifyEvery)
	defer ticker.Stop()
	offline := k.pace.nextOffline()
	// Each of these has room for every unsettled delivery.
	finished, canceled := make(chan job, prefetch), make(chan job, prefetch)
	for err == nil {
		select {
		case d, open := <-deliveries:
			if !open {
				return
			}
			k.start(ctx, d, finished, canceled)
		case j := <-canceled:
			err = k.endCanceled(ch, j)
		case j := <-finished:
			err = k.reportOrSettle(ch, j)
		case c, open := <-confirms:
			if !open {
				return
			}
			j := k.reports.complete(k.consumer, c)
			err = k.finish(ch, &j)
		case <-offline:
			return
		case <-ticker.C:
			err = k.verifySettlements(ch)
		case <-ctx.Done():
			_ = k.verifySettlements(ch) // Verify the final settlements.
			return
		}
	}
}

// start records a delivery, and sends its job to finished later. For one job in six, it first
// requests a cancellation and waits for the outcome, unless the worker is already waiting for one.
// If the cancellation is confirmed, the job goes to canceled instead.
func (k *cancelWorker) start(ctx context.Context, d amqp.Delivery, finished, canceled chan<- job) {
	j := job{Delivery: d, id: identify(&d, k.padBytes)}
	k.receiver.Saw("deliver", history.Value{ID: j.id, Queue: k.queue, Redelivered: d.Redelivered, Token: tokenOf(&d)})
	switch {
	case k.pace.isOver():
		finished <- j
	case rand.IntN(6) == 0 && k.isWaiting.CompareAndSwap(false, true):
		k.waiter.Go(func() {
			defer k.isWaiting.Store(false)
			if k.cancel(ctx, j.id) {
				canceled <- j
			} else {
				finished <- j
			}
		})
	default:
		time.AfterFunc(rand.N(jobTimeMax), func() { finished <- j })
	}
}

// endCanceled settles a canceled job, cycling through nack, reject and ack. The first job gets a
// progress report and a nack, which the checker needs for a verdict.
func (k *cancelWorker) endCanceled(ch *amqp.Channel, j job) error {
	turn := k.canceled
	k.canceled++
	j.action = []string{"nack", "reject", "ack"}[turn%3]
	if turn%2 == 0 {
		return k.report(ch, j)
	}
	return k.finish(ch, &j)
}

// reportOrSettle sends a progress report for half of the jobs, and settles the others.
func (k *cancelWorker) reportOrSettle(ch *amqp.Channel, j job) error {
	if k.pace.isOver() || rand.IntN(2) == 0 {
		return k.finish(ch, &j)
	}
	return k.report(ch, j)
}

// report sends a progress report. One in ten names its job by the ID instead of the delivery tag.
func (k *cancelWorker) report(ch *amqp.Channel, j job) error {
	key := strconv.FormatUint(j.DeliveryTag, 10)
	report := amqp.Publishing{Headers: amqp.Table{"x-job-running": true}, Body: []byte("almost done")}
	if rand.IntN(10) == 0 {
		key, report.Headers[jobIDHeader] = k.queue, j.MessageId
	}
	k.reports.add(k.consumer, j).Invoke("progress", history.Value{ID: j.id, Queue: k.queue, Token: tokenOf(&j.Delivery)})
	return ch.Publish(reportExchange, key, false, false, report)
}

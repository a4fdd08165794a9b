package workload

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// batchWorkload runs batches of jobs. Members and completion jobs share one queue, which has a
// worker on each node (see batch_worker.go). The ID of a batch is the ID of its completion job.
//
// Each publisher finishes at least one batch, and its first batch has everything that the checker
// needs for a verdict, however slowly the clients run.
type batchWorkload struct {
	*messageWorkload
	source string // the queue of the jobs
	// prefix starts the name of each batch. The broker remembers the batches of earlier runs, so
	// each run needs new names.
	prefix string
	// unsealed holds the batches whose publishers are still sending members or the completion job.
	unsealed idSet
}

// batchJob describes a member, a completion job, or a job that is both.
type batchJob struct {
	id        uint64
	batch     uint64 // of which it is a member, or 0
	completes bool   // it is the completion job of the batch whose ID is id
	task      string
}

// These are the tasks, which tell a worker what to do with a job.
const (
	taskSucceed = "succeed"
	taskRetry   = "retry"  // requeue it once
	taskFail    = "fail"   // reject it, so that it becomes a dead letter
	taskAdd     = "add"    // requeue it until its batch is sealed, and then add a member
	taskResend  = "resend" // publish this completion job again, now that its batch has ended
)

// These headers hold batchJob.task and batchJob.batch.
const (
	taskHeader    = "task"
	batchIDHeader = "batch-id"
)

const (
	batchPublishers = 3
	extraMembersMax = 12
	// batchPadBytes makes a job's body differ from those of the other workloads, which use the same
	// IDs. The broker would take an equal message in the queue "dead" for the job's failure.
	batchPadBytes = 8
)

func newBatch(env Env) Workload {
	w := &batchWorkload{prefix: fmt.Sprintf("%s.%d.", env.Name, time.Now().UnixNano())}
	w.messageWorkload = &messageWorkload{
		Env: env, kind: history.KindBatch, identifyRun: describeBatchEnd, awaitsSettlement: true,
		connLifetime: 4 * time.Second,
		padBytes:     batchPadBytes,
		pace:         &workPace{began: time.Now()},
	}
	source, dead := w.addDeadLetters(amqp.Table{
		"x-queue-type": "quorum", "x-delivery-limit": int64(-1),
		"x-delayed-retry-type": "failed", "x-delayed-retry-min": int64(50), "x-delayed-retry-max": int64(200),
	})
	w.source, w.subscriptions = source, []subscription{{queue: dead}}
	return w
}

// Publish implements Workload. When ctx ends, the publishers have retryTimeout to finish their
// batches.
func (w *batchWorkload) Publish(ctx context.Context) {
	finishing, giveUp := context.WithCancel(context.WithoutCancel(ctx))
	defer giveUp()
	stopWatching := context.AfterFunc(ctx, func() { time.AfterFunc(retryTimeout, giveUp) })
	defer stopWatching()
	var publishers sync.WaitGroup
	for i := range batchPublishers {
		p := &batchPublisher{batchSender: newBatchSender(w, i), rand: w.random(i + 1), hurry: ctx.Done()}
		publishers.Go(func() { p.run(ctx, finishing) })
	}
	publishers.Wait()
	w.pace.end()
}

// Consume implements Workload.
func (w *batchWorkload) Consume(ctx context.Context) {
	var workers sync.WaitGroup
	for i := range w.Nodes {
		workers.Go(func() { w.runWorker(ctx, i) })
	}
	w.messageWorkload.Consume(ctx)
	workers.Wait()
}

func (w *batchWorkload) newMember(batch uint64, task string) batchJob {
	return batchJob{id: w.ids.Add(1), batch: batch, task: task}
}

func (w *batchWorkload) publishing(j batchJob) amqp.Publishing {
	headers := amqp.Table{taskHeader: j.task, batchIDHeader: int64(j.batch)}
	if j.batch != 0 {
		headers["x-batch"] = fmt.Sprint(w.prefix, j.batch)
	}
	if j.completes {
		headers["x-after-batch"] = fmt.Sprint(w.prefix, j.id)
	}
	return amqp.Publishing{
		MessageId: strconv.FormatUint(j.id, 10), DeliveryMode: amqp.Persistent, Headers: headers,
		Body: body(j.id, w.padBytes),
	}
}

// batchPublisher publishes one batch after another. It runs in one goroutine.
type batchPublisher struct {
	*batchSender
	rand  *rand.Rand
	turns <-chan time.Time
	hurry <-chan struct{} // is closed when the publisher no longer waits for its turns
}

// run starts new batches until ctx ends. It continues a started batch until the context finishing
// ends.
func (p *batchPublisher) run(ctx, finishing context.Context) {
	defer p.disconnect()
	ticker := time.NewTicker(newPacer(p.Rate, batchPublishers).interval)
	defer ticker.Stop()
	p.turns = ticker.C
	for round := 0; round == 0 || ctx.Err() == nil; round++ {
		batch := p.openBatch(finishing, taskSucceed, taskRetry, taskFail)
		if round%3 == 0 {
			nested := p.openBatch(finishing, taskSucceed, taskRetry)
			p.seal(finishing, nested, batch)
		}
		p.seal(finishing, batch, 0)
	}
}

// openBatch publishes at least one member with each of the tasks, and returns their batch.
func (p *batchPublisher) openBatch(ctx context.Context, tasks ...string) (batch uint64) {
	batch = p.ids.Add(1)
	p.unsealed.add(batch)
	for i := range len(tasks) + p.rand.IntN(extraMembersMax+1) {
		p.addMember(ctx, batch, tasks[i%len(tasks)])
	}
	return batch
}

// addMember publishes new members until one of them is confirmed. It never resends one, because the
// broker would count it twice.
func (p *batchPublisher) addMember(ctx context.Context, batch uint64, task string) {
	for ctx.Err() == nil && p.sendInTurn(ctx, p.newMember(batch, task)) != history.OK {
	}
}

// seal publishes the last member and the completion job of a batch. That member stays pending until
// seal returns, so the completion job always has to wait. parent is 0 unless the batch is nested.
func (p *batchPublisher) seal(ctx context.Context, batch, parent uint64) {
	defer p.unsealed.remove(batch)
	p.addMember(ctx, batch, taskAdd)
	j := batchJob{id: batch, batch: parent, completes: true, task: taskResend}
	p.undelivered.add(j.id)
	outcome := history.Info
	for outcome == history.Info && ctx.Err() == nil {
		outcome = p.sendInTurn(ctx, j)
	}
	switch {
	case outcome != history.OK:
		p.undelivered.remove(j.id)
	case parent != 0:
		p.sendInTurn(ctx, j) // The parent must not count this as another member.
	}
}

func (p *batchPublisher) sendInTurn(ctx context.Context, j batchJob) history.Type {
	select {
	case <-p.turns:
	case <-p.hurry:
	}
	return p.send(ctx, j)
}

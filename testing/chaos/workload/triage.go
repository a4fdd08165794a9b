package workload

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// triageWorkload simulates an operator who handles failed jobs through the management API.
//
// It works in rounds. A round fills the work queue with a batch of messages, makes a few passes
// over the batch, and then consumes it. A pass dead-letters the messages, moves them around and
// replays them (see planPass). The operator runs one operation at a time and retries it, on each
// node in turn, until it is known to be complete. After each operation, it lists all queues. The
// location of every message is therefore known exactly, whichever nodes fail.
type triageWorkload struct {
	Env
	work, failed, parked string // queue names
	ordered              bool   // work and parked have ordered keys (see triage_ordered.go)

	// tag marks the messages and moves of this run, because triagemq.deleted and the names of moves
	// are shared by everyone in the virtual host.
	tag string

	largeOneIn uint64                               // one in this many messages is large
	isFull     func(messages int, bytes int64) bool // reports whether a batch is complete

	stop chan struct{} // closed when the publishing phase is over
	done chan struct{} // closed when Consume has stopped working

	// The fields below belong to the goroutine of Consume until done is closed.
	random            *mathrand.Rand
	process, observer *history.Process
	nextNode          int // selects the node for the next attempt
	lastID            uint64
	moves             int
	retryMillis       int              // the retry delay of the ordered queues
	listed            []history.Value  // the last listing
	remaining         map[string]int64 // messages by queue, in the last listing
	err               error            // why the work ended early
}

const (
	passesPerRound = 3

	// triagePause separates two operations, so that the other workloads get their share of the CPU.
	triagePause = 200 * time.Millisecond

	// triageBatchMin is too many messages for the broker to move in one step.
	triageBatchMin = 600
	// triageBatchMax limits the messages in a batch, which keeps listings short at any rate.
	triageBatchMax = 1200

	// bulkBytesDefault is enough for the nodes to move the backlog into data files.
	bulkBytesDefault = 32 << 20
)

// newTriage returns a workload whose batches have small messages and a few large ones.
func newTriage(env Env) Workload {
	return newTriageWorkload(env, 200, fullByCount(env))
}

// fullByCount returns a test for a batch that has four seconds' worth of messages, within limits.
func fullByCount(env Env) func(int, int64) bool {
	size := min(max(4*env.Rate, triageBatchMin), triageBatchMax)
	return func(messages int, _ int64) bool { return messages >= size }
}

// newBulk returns a workload in whose batches every second message is large.
func newBulk(env Env) Workload {
	return newTriageWorkload(env, 2, func(_ int, bytes int64) bool { return bytes >= max(env.BulkBytes, bulkBytesDefault) })
}

func newTriageWorkload(env Env, largeOneIn uint64, isFull func(int, int64) bool) *triageWorkload {
	return &triageWorkload{
		Env: env, work: env.Name + ".work", failed: env.Name + ".failed", parked: env.Name + ".parked",
		tag: env.Name + "-" + rand.Text()[:6], largeOneIn: largeOneIn, isFull: isFull,
		stop: make(chan struct{}), done: make(chan struct{}), random: mathrand.New(mathrand.NewPCG(env.Seed, largeOneIn)),
	}
}

// Describe implements Workload.
func (w *triageWorkload) Describe() history.Workload {
	kind := history.KindTriage
	if w.ordered {
		kind = history.KindOrderedTriage
	}
	return history.Workload{Name: w.Name, Kind: kind, Queues: append(w.Queues(), history.DeletedQueue)}
}

// Queues implements Workload.
func (w *triageWorkload) Queues() []string { return []string{w.work, w.failed, w.parked} }

// Prepare implements Workload.
func (w *triageWorkload) Prepare(ctx context.Context) error {
	deadLetters := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": w.failed}
	queues := []queue{{w.work, deadLetters}, {name: w.failed}, {name: w.parked}}
	if w.ordered {
		addOrderedArguments(deadLetters)
		queues[2].args = deadLetters
	}
	return (&messageWorkload{Env: w.Env, queues: queues}).Prepare(ctx)
}

// Publish implements Workload. It only signals the end of the publishing phase. The operator runs
// in Consume, because it must be able to finish its round after that.
func (w *triageWorkload) Publish(ctx context.Context) {
	<-ctx.Done()
	close(w.stop)
}

// Consume implements Workload.
func (w *triageWorkload) Consume(ctx context.Context) {
	defer close(w.done)
	w.process, w.observer = w.Recorder.Process(w.Name, ""), w.Recorder.Process(w.Name, "")
	w.err = w.round(ctx, true)
	for w.err == nil && !w.stopped() {
		w.err = w.round(ctx, false)
	}
}

// Drain implements Workload.
func (w *triageWorkload) Drain(ctx context.Context) error {
	select {
	case <-w.done:
	case <-ctx.Done():
		return errors.New("the workload has not finished its current batch")
	}
	if w.err != nil {
		return w.err
	}
	for _, q := range w.Describe().Queues {
		w.observer.Saw("left", history.Value{Queue: q, Count: w.remaining[q]})
	}
	return nil
}

func (w *triageWorkload) stopped() bool {
	select {
	case <-w.stop:
		return true
	default:
		return false
	}
}

// round takes one batch from its publishing to its consumption. The first round has a full batch
// and a full pass however short the run is. Later rounds are cut short when the run ends.
func (w *triageWorkload) round(ctx context.Context, first bool) error {
	if err := w.publishBatch(ctx, first); err != nil {
		return err
	}
	if err := w.recordListing(ctx); err != nil {
		return err
	}
	if w.ordered {
		return w.finishOrderedRound(ctx, first)
	}
	for i := 0; i < passesPerRound && (first && i == 0 || !w.stopped()); i++ {
		if err := w.operateAll(ctx, w.planPass()); err != nil {
			return err
		}
	}
	return w.operateAll(ctx, []history.Operation{
		w.planUndoable(history.Move, w.work, w.parked, groupOf(0)),
		{Action: history.Discard, From: w.work, Group: groupOf(1), Background: w.coinFlip()},
		{Action: history.Collect, From: w.parked},
		{Action: history.Collect, From: w.work},
		{Action: history.Collect, From: w.failed},
	})
}

// planPass plans the operations that dead-letter a batch, move it away and back in several ways in
// random order, and replay it into the work queue.
func (w *triageWorkload) planPass() []history.Operation {
	detours := [][]history.Operation{
		w.withUndos(w.planUndoable(history.Move, w.failed, w.parked, "")),
		w.withUndos(w.planUndoable(history.Delete, w.failed, history.DeletedQueue, "")),
		w.withUndos(w.planUndoable(history.Replay, w.failed, w.work, "")),
		w.withUndos(w.planUndoable(history.Move, w.failed, w.parked, w.anyGroup()), w.planUndoable(history.Delete, w.parked, history.DeletedQueue, "")),
	}
	w.random.Shuffle(len(detours), func(i, j int) { detours[i], detours[j] = detours[j], detours[i] })
	return slices.Concat(
		[]history.Operation{{Action: history.Reject, From: w.work, To: w.failed}},
		slices.Concat(detours...),
		[]history.Operation{w.planUndoable(history.Replay, w.failed, w.work, w.anyGroup()), w.planUndoable(history.Replay, w.failed, w.work, "")},
	)
}

// planUndoable plans an operation with a name, so that it can be undone.
func (w *triageWorkload) planUndoable(action history.Action, from, to, group string) history.Operation {
	w.moves++
	return history.Operation{Action: action, From: from, To: to, Group: group, Name: fmt.Sprint(w.tag, "-", w.moves), Background: w.coinFlip()}
}

// withUndos returns the operations followed by their undos, in reverse order.
func (w *triageWorkload) withUndos(ops ...history.Operation) []history.Operation {
	all := slices.Clone(ops)
	for _, op := range slices.Backward(ops) {
		all = append(all, history.Operation{Action: history.Undo, Name: op.Name, Background: w.coinFlip()})
	}
	return all
}

func (w *triageWorkload) coinFlip() bool { return w.random.IntN(2) == 0 }

func (w *triageWorkload) anyGroup() string { return groupOf(w.random.Uint64()) }

func (w *triageWorkload) operateAll(ctx context.Context, ops []history.Operation) error {
	for i := range ops {
		if err := w.operateAndList(ctx, &ops[i]); err != nil {
			return err
		}
		select {
		case <-w.stop:
		case <-time.After(w.stretch(triagePause)):
		}
	}
	return nil
}

func (w *triageWorkload) operateAndList(ctx context.Context, op *history.Operation) error {
	if err := w.operate(ctx, op); err != nil {
		return fmt.Errorf("%v: %w", op, err)
	}
	if err := w.recordListing(ctx); err != nil {
		return fmt.Errorf("listing the messages after %v: %w", op, err)
	}
	return nil
}

// operate retries an operation until it is complete, and records each attempt.
func (w *triageWorkload) operate(ctx context.Context, op *history.Operation) error {
	do := w.attemptOf(op)
	return w.retry(ctx, func(ctx context.Context, c *operatorConn) error {
		w.process.Invoke("operate", history.Value{Operation: op})
		err := c.linearizable(func() error { return do(ctx, c) })
		switch {
		case err == nil:
			w.process.End(history.OK, nil)
		case errors.As(err, new(*refusal)):
			w.process.End(history.Fail, err)
		default:
			w.process.End(history.Info, err)
		}
		return err
	})
}

// attemptOf returns the function that makes one attempt at an operation.
func (w *triageWorkload) attemptOf(op *history.Operation) func(context.Context, *operatorConn) error {
	switch op.Action {
	case history.Reject, history.Collect:
		return func(ctx context.Context, c *operatorConn) error {
			if err := w.consumeAll(ctx, c, op); err != nil {
				return err
			}
			return c.awaitNoConsumer(ctx, op.From)
		}
	case history.Retry:
		return func(ctx context.Context, c *operatorConn) error { return w.failHeads(ctx, c, op) }
	case history.Edit:
		return func(ctx context.Context, c *operatorConn) error { return w.edit(ctx, c, op) }
	}
	return w.newMoveRequest(op).send
}

// attemptTimeout is longer than any pause of a node, and shorter than what counts as a hang.
const attemptTimeout = 40 * time.Second

// retry tries one node after the other until an attempt succeeds, is refused, or ctx ends.
func (w *triageWorkload) retry(ctx context.Context, attempt func(context.Context, *operatorConn) error) error {
	for ctx.Err() == nil {
		w.nextNode++
		err := w.attempt(ctx, w.Nodes[w.nextNode%len(w.Nodes)], attempt)
		if err == nil || errors.As(err, new(*refusal)) {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(retryEvery):
		}
	}
	return context.Cause(ctx)
}

func (w *triageWorkload) attempt(ctx context.Context, n Node, attempt func(context.Context, *operatorConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	c, err := openOperatorConn(ctx, dialer{node: n, role: w.Name + " operator"}, w.work)
	if err != nil {
		return err
	}
	defer c.close()
	w.process.On(n.Name)
	w.observer.On(n.Name)
	return attempt(ctx, c)
}

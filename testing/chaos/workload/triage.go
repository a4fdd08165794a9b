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

// triage is an operator who handles failed jobs through the management API.
//
// It works in rounds. A round fills the work queue with a batch, makes a few passes over it (see
// pass), and then consumes it. The operator does one thing at a time and repeats it, on one node
// after the other, until it is known to be complete. After each operation it takes a census of all
// queues. The place of every message is therefore known exactly, whichever nodes fail.
type triage struct {
	Env
	work, failed, parked string // queues

	// tag marks the messages and moves of this run, because triagemq.deleted and the names of moves
	// are shared by everyone in the virtual host.
	tag string

	largeOneIn uint64                               // one message in so many is large
	isFull     func(messages int, bytes int64) bool // tells when a batch is complete

	stop chan struct{} // closed when the time for publishing is over
	done chan struct{} // closed when Consume has stopped working

	// These belong to the goroutine of Consume until done is closed.
	random        *mathrand.Rand
	process, sees *history.Process
	turn          int // selects the node for the next attempt
	lastID        uint64
	moves         int
	left          map[string]int64 // messages by queue, in the last census
	err           error            // why the work ended early
}

const (
	passesPerRound = 3

	// triagePause separates two operations, so that the other workloads get their share of the CPU.
	triagePause = 200 * time.Millisecond

	// triageBatchMax keeps a census short at any rate. It is more than one step of a move takes.
	triageBatchMax = 1200

	// bulkBytesDefault is enough for the nodes to move the backlog into data files.
	bulkBytesDefault = 32 << 20
)

// newTriage has batches of small messages with a few large ones among them.
func newTriage(env Env) Workload {
	return triageOf(env, 200, func(messages int, _ int64) bool { return messages >= min(4*env.Rate, triageBatchMax) })
}

// newBulk has batches in which every second message is large.
func newBulk(env Env) Workload {
	return triageOf(env, 2, func(_ int, bytes int64) bool { return bytes >= max(env.BulkBytes, bulkBytesDefault) })
}

func triageOf(env Env, largeOneIn uint64, isFull func(int, int64) bool) *triage {
	return &triage{
		Env: env, work: env.Name + ".work", failed: env.Name + ".failed", parked: env.Name + ".parked",
		tag: env.Name + "-" + rand.Text()[:6], largeOneIn: largeOneIn, isFull: isFull,
		stop: make(chan struct{}), done: make(chan struct{}), random: mathrand.New(mathrand.NewPCG(env.Seed, largeOneIn)),
	}
}

// Describe implements Workload.
func (w *triage) Describe() history.Workload {
	return history.Workload{Name: w.Name, Kind: history.KindTriage, Queues: append(w.Queues(), history.DeletedQueue)}
}

// Queues implements Workload.
func (w *triage) Queues() []string { return []string{w.work, w.failed, w.parked} }

// Prepare implements Workload.
func (w *triage) Prepare(ctx context.Context) error {
	deadLetters := amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": w.failed}
	return (&traffic{Env: w.Env, queues: []queue{{w.work, deadLetters}, {name: w.failed}, {name: w.parked}}}).Prepare(ctx)
}

// Publish implements Workload. The operator runs in Consume, because it finishes its round after
// ctx has ended.
func (w *triage) Publish(ctx context.Context) {
	<-ctx.Done()
	close(w.stop)
}

// Consume implements Workload.
func (w *triage) Consume(ctx context.Context) {
	defer close(w.done)
	w.process, w.sees = w.Recorder.Process(w.Name, ""), w.Recorder.Process(w.Name, "")
	w.err = w.round(ctx, true)
	for w.err == nil && !w.stopped() {
		w.err = w.round(ctx, false)
	}
}

// Drain implements Workload.
func (w *triage) Drain(ctx context.Context) error {
	select {
	case <-w.done:
	case <-ctx.Done():
		return errors.New("the operator has not finished its round")
	}
	if w.err != nil {
		return w.err
	}
	for _, q := range w.Describe().Queues {
		w.sees.Saw("left", history.Value{Queue: q, Count: w.left[q]})
	}
	return nil
}

func (w *triage) stopped() bool {
	select {
	case <-w.stop:
		return true
	default:
		return false
	}
}

// round takes one batch from its publishing to its consumption. The first round has a full batch
// and a full pass however short the run is. Later rounds are cut short when the run ends.
func (w *triage) round(ctx context.Context, first bool) error {
	if err := w.fill(ctx, first); err != nil {
		return err
	}
	if err := w.census(ctx); err != nil {
		return err
	}
	for i := 0; i < passesPerRound && (first && i == 0 || !w.stopped()); i++ {
		if err := w.operateAll(ctx, w.pass()); err != nil {
			return err
		}
	}
	return w.operateAll(ctx, []history.Operation{
		w.named(history.Move, w.work, w.parked, groupOf(0)),
		{Action: history.Discard, From: w.work, Group: groupOf(1), Background: w.toss()},
		{Action: history.Collect, From: w.parked},
		{Action: history.Collect, From: w.work},
		{Action: history.Collect, From: w.failed},
	})
}

// pass plans the operations that dead-letter a batch, take it on several detours in random order,
// and replay it into the work queue.
func (w *triage) pass() []history.Operation {
	detours := [][]history.Operation{
		w.andBack(w.named(history.Move, w.failed, w.parked, "")),
		w.andBack(w.named(history.Delete, w.failed, history.DeletedQueue, "")),
		w.andBack(w.named(history.Replay, w.failed, w.work, "")),
		w.andBack(w.named(history.Move, w.failed, w.parked, w.anyGroup()), w.named(history.Delete, w.parked, history.DeletedQueue, "")),
	}
	w.random.Shuffle(len(detours), func(i, j int) { detours[i], detours[j] = detours[j], detours[i] })
	return slices.Concat(
		[]history.Operation{{Action: history.Reject, From: w.work, To: w.failed}},
		slices.Concat(detours...),
		[]history.Operation{w.named(history.Replay, w.failed, w.work, w.anyGroup()), w.named(history.Replay, w.failed, w.work, "")},
	)
}

// named plans an operation that can be undone.
func (w *triage) named(action history.Action, from, to, group string) history.Operation {
	w.moves++
	return history.Operation{Action: action, From: from, To: to, Group: group, Name: fmt.Sprint(w.tag, "-", w.moves), Background: w.toss()}
}

// andBack follows the operations with their undos, in reverse order.
func (w *triage) andBack(ops ...history.Operation) []history.Operation {
	all := slices.Clone(ops)
	for _, op := range slices.Backward(ops) {
		all = append(all, history.Operation{Action: history.Undo, Name: op.Name, Background: w.toss()})
	}
	return all
}

func (w *triage) toss() bool { return w.random.IntN(2) == 0 }

func (w *triage) anyGroup() string { return groupOf(w.random.Uint64()) }

func (w *triage) operateAll(ctx context.Context, ops []history.Operation) error {
	for i := range ops {
		if err := w.operate(ctx, &ops[i]); err != nil {
			return fmt.Errorf("%v: %w", &ops[i], err)
		}
		if err := w.census(ctx); err != nil {
			return fmt.Errorf("the census after %v: %w", &ops[i], err)
		}
		select {
		case <-w.stop:
		case <-time.After(triagePause):
		}
	}
	return nil
}

// operate repeats an operation until it is complete, and records each attempt.
func (w *triage) operate(ctx context.Context, op *history.Operation) error {
	do := w.newMoveRequest(op).send
	if op.Action == history.Reject || op.Action == history.Collect {
		do = func(ctx context.Context, c *console) error { return w.empty(ctx, c, op) }
	}
	return w.repeat(ctx, func(ctx context.Context, c *console) error {
		w.process.Invoke("operate", history.Value{Operation: op})
		err := c.current(func() error { return do(ctx, c) })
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

// attemptBound is longer than any pause of a node, and shorter than what counts as a hang.
const attemptBound = 40 * time.Second

// repeat tries one node after the other until an attempt succeeds, is refused, or ctx ends.
func (w *triage) repeat(ctx context.Context, attempt func(context.Context, *console) error) error {
	for ctx.Err() == nil {
		w.turn++
		err := w.attempt(ctx, w.Nodes[w.turn%len(w.Nodes)], attempt)
		if err == nil || errors.As(err, new(*refusal)) {
			return err
		}
		select {
		case <-ctx.Done():
		case <-time.After(attemptEvery):
		}
	}
	return context.Cause(ctx)
}

func (w *triage) attempt(ctx context.Context, n Node, attempt func(context.Context, *console) error) error {
	ctx, cancel := context.WithTimeout(ctx, attemptBound)
	defer cancel()
	c, err := openConsole(ctx, seat{node: n, role: w.Name + " operator"}, w.work)
	if err != nil {
		return err
	}
	defer c.close()
	w.process.On(n.Name)
	w.sees.On(n.Name)
	return attempt(ctx, c)
}

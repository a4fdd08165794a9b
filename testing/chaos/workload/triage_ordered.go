package workload

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// The ordered-triage workload is a triageWorkload whose queues work and parked have ordered keys.
// Its jobs have random priorities, and the first jobs of some keys wait for a retry whenever an
// operation begins, so that the order of browsing differs from the order of each key.
//
// Every detour ends with the whole batch in one of the two queues. An operation on a part of the
// batch is undone before the next detour. Each key must therefore deliver its jobs in the order in
// which they were published, whatever has happened to them.

const (
	// orderedKeys is not a multiple of the number of groups, so every key has jobs in each group.
	orderedKeys = 20
	// failedHeads is the number of keys whose first job fails before each detour.
	failedHeads = 6
	// orderedRetryMillis usually outlasts the listing between a failure and the next operation. It
	// is short enough that some retries become due during an operation.
	orderedRetryMillis = 1500
	// blockAttemptsMax limits how often jobs fail before one detour.
	blockAttemptsMax = 3
	// retryGrowth is the factor by which blockKeys lengthens the retry delay after each attempt.
	retryGrowth = 3

	// revisionHeader holds the number of edits of a job, in decimal.
	revisionHeader = "chaos-revision"
)

func newOrderedTriage(env Env) Workload {
	const noLargeMessages = math.MaxUint64
	w := newTriageWorkload(env, noLargeMessages, fullByCount(env))
	w.ordered, w.retryMillis = true, orderedRetryMillis
	return w
}

func addOrderedArguments(args amqp.Table) {
	args["x-key-from"], args["x-key-ordered"] = "header:"+keyHeader, true
	args["x-delayed-retry-type"] = "failed"
	args["x-delayed-retry-min"], args["x-delayed-retry-max"] = int64(orderedRetryMillis), int64(orderedRetryMillis)
	args["x-delivery-limit"] = int64(-1) // Only the operator moves jobs.
}

func orderedKeyOf(id uint64) string { return fmt.Sprint("k", id%orderedKeys) }

func (w *triageWorkload) anyPriority() uint8 { return uint8(w.random.IntN(priorityLevels)) }

// revisionOf returns the number of edits that a job's headers show.
func revisionOf(headers map[string]any) int {
	text, _ := headers[revisionHeader].(string)
	revision, _ := strconv.Atoi(text) // A job that has not been edited has no such header.
	return revision
}

// detour plans operations on a batch that is in the queue here. other is the second ordered queue.
// It returns the queue in which the batch is afterward.
type detour func(here, other string) (ops []history.Operation, end string)

// orderedDetours returns all detours in random order.
func (w *triageWorkload) orderedDetours() []detour {
	undone := func(action history.Action, from, to, group string) []history.Operation {
		return w.withUndos(w.planUndoable(action, from, to, group))
	}
	detours := []detour{
		func(here, other string) ([]history.Operation, string) {
			return []history.Operation{w.planUndoable(history.Move, here, other, "")}, other
		},
		func(here, other string) ([]history.Operation, string) {
			return undone(history.Move, here, other, w.anyGroup()), here
		},
		func(here, _ string) ([]history.Operation, string) {
			return undone(history.Delete, here, history.DeletedQueue, ""), here
		},
		func(here, _ string) ([]history.Operation, string) {
			return undone(history.Delete, here, history.DeletedQueue, w.anyGroup()), here
		},
		func(here, _ string) ([]history.Operation, string) {
			reject := history.Operation{Action: history.Reject, From: here, To: w.failed}
			return []history.Operation{reject, w.planUndoable(history.Replay, w.failed, here, "")}, here
		},
		func(here, _ string) ([]history.Operation, string) { return w.planEdits(here), here },
	}
	w.random.Shuffle(len(detours), func(i, j int) { detours[i], detours[j] = detours[j], detours[i] })
	return detours
}

// planEdits plans to edit a job that waits for its retry, if the last listing has one, and two
// random jobs. The last edit is undone.
func (w *triageWorkload) planEdits(queue string) (ops []history.Operation) {
	jobs := slices.DeleteFunc(slices.Clone(w.listed), func(v history.Value) bool { return v.Queue != queue })
	if len(jobs) == 0 {
		return nil
	}
	edit := func(i int) history.Operation {
		op := w.planUndoable(history.Edit, queue, queue, "")
		op.ID, op.Background = jobs[i].ID, false
		return op
	}
	if i := slices.IndexFunc(jobs, isRetrying); i >= 0 {
		ops = append(ops, edit(i))
	}
	ops = append(ops, edit(w.random.IntN(len(jobs))))
	return append(ops, w.withUndos(edit(w.random.IntN(len(jobs))))...)
}

// finishOrderedRound takes a published batch through the detours and consumes it. Only the first
// round makes all detours if the run ends meanwhile.
func (w *triageWorkload) finishOrderedRound(ctx context.Context, first bool) error {
	here, other := w.work, w.parked
	for _, plan := range w.orderedDetours() {
		if !first && w.stopped() {
			break
		}
		if err := w.blockKeys(ctx, here); err != nil {
			return err
		}
		ops, end := plan(here, other)
		if err := w.operateAll(ctx, ops); err != nil {
			return err
		}
		if end != here {
			here, other = other, here
		}
	}
	var ops []history.Operation
	if w.remaining[history.DeletedQueue] > 0 { // the originals of the edits
		ops = append(ops, history.Operation{Action: history.Discard, From: history.DeletedQueue})
	}
	// A publish with an unknown outcome may have left a job in the other queue.
	return w.operateAll(ctx, append(ops,
		history.Operation{Action: history.Collect, From: here},
		history.Operation{Action: history.Collect, From: other},
	))
}

// blockKeys makes the first jobs of some keys wait for a retry. On a busy machine, the retries can
// become due before the jobs are listed. blockKeys then tries again with a longer delay. Unlike
// operateAll, it does not pause afterward.
func (w *triageWorkload) blockKeys(ctx context.Context, queue string) error {
	delayMillis := orderedRetryMillis
	for range blockAttemptsMax {
		if err := w.setRetryDelay(ctx, delayMillis); err != nil {
			return err
		}
		err := w.operateAndList(ctx, &history.Operation{Action: history.Retry, From: queue, To: queue})
		if err != nil || slices.ContainsFunc(w.listed, isRetrying) {
			return err
		}
		delayMillis *= retryGrowth
	}
	return nil // The checker reports a run in which this never succeeds.
}

// setRetryDelay overrides the retry delay of both ordered queues. It does nothing if the user lacks
// the permission, or if the cluster is too old to have overrides.
func (w *triageWorkload) setRetryDelay(ctx context.Context, millis int) error {
	if millis == w.retryMillis {
		return nil
	}
	w.retryMillis = millis
	body := fmt.Sprintf(`{"value": {"delayed-retry-min": %d, "delayed-retry-max": %[1]d}}`, millis)
	err := w.retry(ctx, func(ctx context.Context, c *operatorConn) error {
		override := func(queue string) error {
			return c.send(ctx, http.MethodPost, c.queuePath(queue)+"/overrides", body, nil)
		}
		return c.linearizable(func() error { return cmp.Or(override(w.work), override(w.parked)) })
	})
	var refused *refusal
	if errors.As(err, &refused) && refused.status != http.StatusBadRequest {
		return nil
	}
	return err
}

func isRetrying(job history.Value) bool { return job.Retrying }

// failHeads gets the first jobs of some keys and requeues them together, so that all of them wait
// for a retry for as long as possible. It returns once no job is unacked, not even one that an
// earlier attempt has left with a lost node.
func (w *triageWorkload) failHeads(ctx context.Context, c *operatorConn, op *history.Operation) error {
	var heads []amqp.Delivery
	for range failedHeads {
		d, ok, err := c.channel.Get(op.From, false)
		if err != nil {
			return err
		}
		if !ok {
			break
		}
		w.recordDelivery(&d, op.From)
		heads = append(heads, d)
	}
	for _, d := range heads {
		if err := d.Nack(false, true); err != nil {
			return err
		}
	}
	return poll(ctx, func() (bool, error) {
		if err := c.catchUp(); err != nil {
			return false, err
		}
		unacked, err := c.listPages(ctx, op.From, w.tag, "unacked")
		return len(unacked) == 0, err
	})
}

// edit gives a job in its queue the next revision and a new priority. The broker accepts the name
// of an edit only once, so the edit is complete if that name exists, whichever attempt made it.
func (w *triageWorkload) edit(ctx context.Context, c *operatorConn, op *history.Operation) error {
	lookUp := func() error { return c.call(ctx, http.MethodGet, c.movePath(op.Name), nil, nil) }
	if err := lookUp(); !isNotFound(err) {
		return err
	}
	err := w.sendEdit(ctx, c, op)
	if err == nil {
		return nil
	}
	if lost := c.catchUp(); lost != nil {
		return lost
	}
	if again := lookUp(); !isNotFound(again) {
		return again
	}
	return err
}

func (w *triageWorkload) sendEdit(ctx context.Context, c *operatorConn, op *history.Operation) error {
	var page listing
	filter := url.Values{"message_id": {strconv.FormatUint(op.ID, 10)}}
	if err := c.call(ctx, http.MethodGet, c.messagesPath(op.From), filter, &page); err != nil {
		return err
	}
	if len(page.Messages) == 0 {
		if page.Next != "" {
			return fmt.Errorf("the search for message %d did not finish", op.ID)
		}
		return &refusal{reason: fmt.Sprintf("%s does not list message %d", op.From, op.ID)}
	}
	job := &page.Messages[0]
	headers := map[string]string{revisionHeader: strconv.Itoa(revisionOf(job.Properties.Headers) + 1)}
	properties := map[string]any{"headers": headers, "priority": w.anyPriority()}
	changes, err := json.Marshal(map[string]any{"properties": properties})
	if err != nil {
		return err
	}
	query := url.Values{"to": {op.To}, "name": {op.Name}}
	target := c.messagesPath(op.From) + "/" + job.ID + "/replay?" + query.Encode()
	return c.send(ctx, http.MethodPost, target, string(changes), nil)
}

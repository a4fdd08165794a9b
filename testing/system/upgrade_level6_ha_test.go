//go:build ha

package system

import (
	"net/http"
	"slices"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/testing/harness"
)

// level6Data is unfinished work of the kinds that feature level 6 has added: batches, jobs with due
// times, debounced jobs, Kafka transactions and compacted topics. One version stores it, and
// another finishes it. It stays empty if the earlier version lacks the level.
type level6Data struct {
	t           *testing.T
	isSupported bool
	// Each element checks and finishes one piece of work through a node.
	finishers    []func(*harness.Node)
	transactions []*openTransaction
}

func newLevel6Data(t *testing.T, old earlierVersion) *level6Data {
	return &level6Data{t: t, isSupported: old.level >= feature.Level6}
}

// store adds work of each kind, in queues and topics whose names start with prefix.
func (d *level6Data) store(n *harness.Node, prefix string) {
	if !d.isSupported {
		return
	}
	d.transactions = append(d.transactions, storeTransactions(d.t, n, prefix+".transactions"))
	d.finishers = append(d.finishers,
		storeBatch(d.t, n, prefix+".open-batch", false),
		storeBatch(d.t, n, prefix+".sealed-batch", true),
		storeDueJob(d.t, n, prefix+".due"),
		storeDebouncedJobs(d.t, n, prefix+".debounced"),
		storeCompactedTopic(d.t, n, prefix+".compacted"),
	)
}

// finish checks and finishes all work in the cluster that has stored it.
func (d *level6Data) finish(n *harness.Node) { d.finishWith(n, (*openTransaction).commit) }

// finishRestored is like finish for a restored backup, whose open transactions are aborted.
func (d *level6Data) finishRestored(n *harness.Node) { d.finishWith(n, (*openTransaction).wantAborted) }

func (d *level6Data) finishWith(n *harness.Node, end func(*openTransaction, *harness.Node)) {
	for _, finish := range d.finishers {
		finish(n)
	}
	for _, tx := range d.transactions {
		end(tx, n)
	}
}

// storeBatch creates a batch with two succeeded members, a failed one and a pending one. Unless
// isSealed is set, the returned function seals it. The batch and its queue have the same name.
func storeBatch(t *testing.T, n *harness.Node, name string, isSealed bool) (finish func(*harness.Node)) {
	completions := name + ".completions"
	check(t, harness.Declare(n, name, nil))
	check(t, harness.Declare(n, completions, nil))
	member, completion := amqp.Table{"x-batch": name}, amqp.Table{"x-after-batch": name}
	publishJobs(t, n, name, member, "a", "b", "c")
	ch := channel(t, n)
	taken := takeExactly(t, ch, name, "a", "b", "c")
	check(t, taken[0].Reject(false))
	ackAll(t, taken[1:])
	check(t, ch.Close())
	publishJobs(t, n, name, member, "pending")
	if isSealed {
		publishJobs(t, n, completions, completion, "done")
	}
	return func(n *harness.Node) {
		if !isSealed {
			publishJobs(t, n, completions, completion, "done")
		}
		ch := channel(t, n)
		takeExactly(t, ch, completions)
		ackAll(t, takeExactly(t, ch, name, "pending"))
		got := takeExactly(t, ch, completions, "done")[0].Headers
		for header, want := range map[string]any{
			"x-batch-done": name, "x-batch-outcome": "incomplete",
			"x-batch-succeeded": int64(3), "x-batch-failed": int64(1), "x-batch-pending": int64(0),
		} {
			if got[header] != want {
				t.Errorf("the completion job of %s has %s = %v, want %v", name, header, got[header], want)
			}
		}
	}
}

// storeDueJob publishes a job that is due in an hour.
func storeDueJob(t *testing.T, n *harness.Node, queue string) (finish func(*harness.Node)) {
	check(t, harness.Declare(n, queue, nil))
	publishJobs(t, n, queue, amqp.Table{"x-run-in": time.Hour.Milliseconds()}, "later")
	before := waitingJobs(t, n, queue, 1)
	return func(n *harness.Node) {
		wantStillWaiting(t, n, queue, before)
		hurryAndTake(t, n, queue, "later")
	}
}

// storeDebouncedJobs leaves jobs with two debounce IDs waiting. One has replaced an earlier job,
// and the returned function replaces it in turn.
func storeDebouncedJobs(t *testing.T, n *harness.Node, queue string) (finish func(*harness.Node)) {
	check(t, harness.Declare(n, queue, nil))
	definition := map[string]any{"debounce": time.Hour.Milliseconds()}
	policy := map[string]any{"pattern": "^" + queue + "$", "definition": definition}
	check(t, n.Send(within(t, time.Minute), http.MethodPut, "/api/policies/%2F/"+queue, policy))
	publishJobs(t, n, queue, amqp.Table{"x-debounce-id": "a"}, "a1", "a2")
	publishJobs(t, n, queue, amqp.Table{"x-debounce-id": "b"}, "b1")
	before := waitingJobs(t, n, queue, 2)
	return func(n *harness.Node) {
		wantStillWaiting(t, n, queue, before)
		publishJobs(t, n, queue, amqp.Table{"x-debounce-id": "a"}, "a3")
		hurryAndTake(t, n, queue, "a3", "b1")
	}
}

// publishJobs publishes a job for each ID, which is also its body.
func publishJobs(t *testing.T, n *harness.Node, queue string, headers amqp.Table, ids ...string) {
	t.Helper()
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	for _, id := range ids {
		publishAndConfirm(t, ch, queue, amqp.Publishing{MessageId: id, Headers: headers, Body: []byte(id)})
	}
}

// waitingJobs returns the sorted bodies and due times of a queue's jobs. The queue must have count
// jobs, none of which is ready.
func waitingJobs(t *testing.T, n *harness.Node, queue string, count int) (waiting []string) {
	t.Helper()
	takeExactly(t, channel(t, n), queue) // This also brings the node's replica up to date.
	var page struct {
		Messages []struct{ Payload, Due string }
	}
	getJSON(t, n, "/api/queues/%2F/"+queue+"/messages", &page)
	for _, m := range page.Messages {
		if m.Due == "" {
			t.Fatalf("job %s in %s has no due time", m.Payload, queue)
		}
		waiting = append(waiting, m.Payload+" at "+m.Due)
	}
	if len(waiting) != count {
		t.Fatalf("%s has the jobs %q, want %d", queue, waiting, count)
	}
	slices.Sort(waiting)
	return waiting
}

func wantStillWaiting(t *testing.T, n *harness.Node, queue string, want []string) {
	t.Helper()
	if got := waitingJobs(t, n, queue, len(want)); !slices.Equal(got, want) {
		t.Errorf("%s has the jobs %q, want %q", queue, got, want)
	}
}

// hurryAndTake ends the wait of all jobs in a queue, which must then deliver exactly the given IDs.
func hurryAndTake(t *testing.T, n *harness.Node, queue string, ids ...string) {
	t.Helper()
	check(t, n.Post(within(t, time.Minute), "/api/queues/%2F/"+queue+"/messages/hurry", struct{}{}))
	ackAll(t, takeExactly(t, channel(t, n), queue, ids...))
}

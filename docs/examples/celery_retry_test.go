package examples

import (
	"context"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// These are the lines that a completion task logs for a batch with one member.
const (
	oneSucceeded = "succeeded: 1 succeeded, 0 failed, 0 canceled"
	oneFailed    = "incomplete: 0 succeeded, 1 failed, 0 canceled"
	oneCanceled  = "incomplete: 0 succeeded, 0 failed, 1 canceled"
)

const threeAttempts = "attempt 0; attempt 1; attempt 2; "

// celeryBatch is a batch that runs without further help from the test. publish is a line of Python,
// in which the variable name holds the batch's name.
type celeryBatch struct{ name, publish, want string }

func celeryBatches() []celeryBatch {
	return []celeryBatch{
		{"retry", `batch(name, manual.s(name, 2))`, threeAttempts + oneSucceeded},
		{"autoretry", `batch(name, auto.s(name, failures=2))`, threeAttempts + oneSucceeded},
		{"retries-used-up", `batch(name, auto.s(name, failures=3))`, threeAttempts + oneFailed},
		{"acked-on-failure", `batch(name, acked_on_failure.s(name))`, "attempt 0; attempt 1; " + oneFailed},
		{"retried-and-rejected", `batch(name, rejecting.s(name))`, "retried; " + oneSucceeded},
		{"progress-in-retry", `batch(name, reporting.s(name))`, "reported; " + oneSucceeded},
		{"due.autoretry", `batch(name, auto.s(name, failures=2))`, threeAttempts + oneSucceeded},

		{"no-hooks.retry", `batch(name, manual.s(name, 2))`, threeAttempts + oneSucceeded},
		{
			"no-hooks.header-passed", `batch(name, manual.s(name, 2, headers={"x-batch": name}))`,
			threeAttempts + oneSucceeded,
		},
		{"no-hooks.retries-used-up", `batch(name, auto.s(name, failures=3))`, threeAttempts + oneFailed},

		{
			"unique.retry",
			`h = {"x-deduplication-header": name}; batch(name, manual.s(name, 2, headers=h), h)`,
			threeAttempts + oneSucceeded,
		},

		// The worker answers once it has stored the revocation.
		{
			"revoked",
			`assert app.control.revoke(name, destination=["main@test"], reply=True, timeout=60); ` +
				`batch(name, auto.s(name), task_id=name)`,
			oneFailed,
		},
		// Only the worker reads the header. The option expires also sets the message's expiration.
		{"expired-in-worker", `batch(name, auto.s(name), {"expires": "2020-01-01T00:00:00+00:00"})`, oneFailed},
		{"expired", `batch(name, auto.s(name), countdown=2, expires=1)`, oneFailed},

		{
			"chain", `batch(name, auto.si(name, "a") | auto.si(name, "b", 1) | auto.si(name, "c"))`,
			"a 0; b 0; b 1; c 0; succeeded: 3 succeeded, 0 failed, 0 canceled",
		},
		{
			"chain-fails", `batch(name, auto.si(name, "a") | auto.si(name, "b", 3) | auto.si(name, "c"))`,
			"a 0; b 0; b 1; b 2; incomplete: 1 succeeded, 1 failed, 0 canceled",
		},
		{
			"chain-to-group", `batch(name, auto.si(name, "a") | group(auto.si(name, "b"), auto.si(name, "b")))`,
			"a 0; b 0; b 0; succeeded: 3 succeeded, 0 failed, 0 canceled",
		},
		{"task-outside-batch", `batch(name, publish_outside.s(name))`, oneSucceeded},
		{"sealed-by-member", `seal_own_batch.apply_async([name], headers={"x-batch": name})`, oneSucceeded},
		{
			"completion-retried", `auto.apply_async([name], headers={"x-batch": name}); seal(name, failures=2)`,
			"attempt 0; " + oneSucceeded,
		},
	}
}

// TestCeleryRetries runs the hooks of the Celery guide with batches and the other job features.
func TestCeleryRetries(t *testing.T) {
	t.Parallel()
	checkCeleryRetries(t, "direct")
}

// TestCeleryNativeDelays repeats TestCeleryRetries with a topic exchange. Celery then sends delayed
// tasks through its own delay queues.
func TestCeleryNativeDelays(t *testing.T) {
	t.Parallel()
	err := exec.Command(celeryPython(t), "-c", "import kombu.transport.native_delayed_delivery").Run()
	if err != nil {
		t.Skip("native delayed delivery needs Celery 5.5 or later: set TRIAGEMQ_TEST_CELERY_PYTHON")
	}
	checkCeleryRetries(t, "topic")
}

func checkCeleryRetries(t *testing.T, exchangeType string) {
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	a := startCeleryApp(ctx, t, exchangeType)
	a.triagemq(ctx, t, "operator-policy set celery-eta --pattern ^due$ --due-from header:eta")
	a.triagemq(ctx, t, "queue set debounced --debounce 1h")
	a.startWorker(t, "--hostname main@test --concurrency 4 --exclude-queues no-hooks")
	a.startWorker(t, "--hostname bare@test --concurrency 1 --queues no-hooks", "NO_HOOKS=1")
	for _, queue := range []string{"shop", "no-hooks"} { // A worker declares Celery's delay queues.
		a.run(t, fmt.Sprintf(`auto.delay("%s.ready")`, queue))
		a.awaitLines(ctx, t, queue+".ready", "attempt 0")
	}

	for _, b := range celeryBatches() {
		a.run(t, fmt.Sprintf("name = %q; %s", b.name, b.publish))
	}
	for _, b := range celeryBatches() {
		t.Run(b.name, func(t *testing.T) { a.checkBatch(ctx, t, b.name, b.want) })
	}
	t.Run("run-now", func(t *testing.T) {
		if exchangeType != "direct" {
			t.Skip("the task waits in Celery's delay queues, where due-from does not apply")
		}
		a.run(t, `batch("due.now", auto.s("due.now", failures=1), countdown=86400, task_id="tomorrow")`)
		a.triagemq(ctx, t, "job run-now tomorrow")
		a.checkBatch(ctx, t, "due.now", "attempt 0; attempt 1; "+oneSucceeded)
	})
	t.Run("canceled", func(t *testing.T) {
		a.run(t, `batch("canceled", manual.s("canceled", 1, "retry"), task_id="canceled")`)
		a.awaitLines(ctx, t, "canceled", "attempt 0")
		a.triagemq(ctx, t, "job cancel canceled --yes")
		a.open(t, "retry")
		a.checkBatch(ctx, t, "canceled", "attempt 0; "+oneCanceled)
		a.awaitNoJob(ctx, t, "canceled")
		a.checkBatch(ctx, t, "canceled", "attempt 0; "+oneCanceled) // The retry has not run since.
	})
	t.Run("debounced", func(t *testing.T) { checkDebouncedRetry(ctx, t, a) })
	t.Run("restart", func(t *testing.T) { checkRetriesThroughRestart(ctx, t, a) })
}

// checkDebouncedRetry lets a draft fail while the final text is waiting for its quiet period.
func checkDebouncedRetry(ctx context.Context, t *testing.T, a *celeryApp) {
	const options = `headers={"x-debounce-id": "page-7"}`
	a.run(t, `index.apply_async(["debounced.page", "draft", 1, "fail"], task_id="draft", `+options+`)`)
	a.triagemq(ctx, t, "job run-now draft")
	a.awaitLines(ctx, t, "debounced.page", "draft 0")
	a.run(t, `index.apply_async(["debounced.page", "final"], task_id="final", `+options+`)`)
	a.open(t, "fail")
	a.awaitNoJob(ctx, t, "draft")
	a.triagemq(ctx, t, "job run-now final")
	got := a.awaitLines(ctx, t, "debounced.page", "final 0")
	if want := []string{"draft 0", "draft 1", "final 0"}; !slices.Equal(got, want) {
		t.Errorf("the tasks logged %q, want %q", got, want)
	}
}

// checkRetriesThroughRestart kills the node while the members of one batch are retrying. The only
// member of a second batch has published its retry by then, but has not been acknowledged.
func checkRetriesThroughRestart(ctx context.Context, t *testing.T, a *celeryApp) {
	var rows []string
	for i := range 10 {
		rows = append(rows, strconv.Itoa(i))
		queue := []string{"shop", "due"}[i%2]
		a.run(t, fmt.Sprintf(`until_up.apply_async(["%s.rows", %d], headers={"x-batch": "rows"})`, queue, i))
	}
	a.run(t, `seal("rows"); batch("unacked", slow_to_ack.s("unacked"), task_id="unacked")`)
	a.awaitLines(ctx, t, "rows-retries", rows...)
	a.awaitLines(ctx, t, "unacked", "published")

	a.node.Kill()
	if err := a.node.Start(); err != nil {
		t.Fatal(err)
	}
	if err := a.cluster.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	a.open(t, "up")

	outcome := a.awaitOutcome(ctx, t, "rows")
	if !strings.HasPrefix(outcome, "succeeded: ") {
		t.Errorf("the batch ended with %q, want the outcome succeeded", outcome)
	}
	done := a.awaitLines(ctx, t, "rows-done")
	slices.Sort(done)
	if done = slices.Compact(done); !slices.Equal(done, rows) {
		t.Errorf("the batch ended after the rows %q, want %q", done, rows)
	}

	// The first attempt is delivered again, and no longer counts. Its second retry is an
	// additional member, because the first retry is not running.
	a.awaitLog(ctx, t, "unacked", func(lines []string) bool { return len(lines) == 2 })
	a.triagemq(ctx, t, "job run-now unacked")
	a.checkBatch(ctx, t, "unacked", "published; published; retried; retried; succeeded: 2 succeeded, 0 failed, 0 canceled")
}

// awaitNoJob waits until no queue holds a job with the ID.
func (a *celeryApp) awaitNoJob(ctx context.Context, t *testing.T, id string) {
	t.Helper()
	err := harness.Poll(ctx, func() error {
		var found struct {
			Jobs []struct{ Queue, State string }
		}
		err := callAPI(ctx, a.node, http.MethodGet, "jobs/%2F?id="+id, "", &found)
		if err == nil && len(found.Jobs) > 0 {
			return fmt.Errorf("the jobs with the ID %s are %+v", id, found.Jobs)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

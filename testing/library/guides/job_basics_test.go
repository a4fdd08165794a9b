package guides

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/client/idempotency"
	"github.com/triagemq/triagemq/testing/servers"
)

func TestBasicsResult(t *testing.T) {
	b, ctx, c := startBasics(t)
	type Invoice struct {
		Order int `json:"order"`
	}
	sendInvoice := client.Job[Invoice]{Name: "invoice.send", Queue: "mail"}
	b.workers.Go(func() {
		handler := sendInvoice.HandleResult(func(ctx context.Context, d *client.Delivery, args Invoice) (any, error) {
			return fmt.Sprintf("invoice-%d.pdf", args.Order), nil
		})
		err := c.Work(ctx, client.ConsumerConfig{}, handler)
		b.equal("the worker's error", err, nil)
	})
	id, err := sendInvoice.Enqueue(ctx, c, Invoice{Order: 17})
	b.check(err)
	b.equal("state", b.wait(ctx, id).State, "succeeded")
	_, err = sendInvoice.EnqueueWith(ctx, c, Invoice{Order: 17}, client.JobOptions{ID: "invoice-17"})
	b.check(err)
	status, err := c.WaitForJob(ctx, sendInvoice.Queue, "invoice-17")
	b.check(err)
	b.equal("result", status.Result, `"invoice-17.pdf"`)
}

func TestBasicsDelayAndCancel(t *testing.T) {
	b, ctx, c := startBasics(t)
	type Invoice struct{ Order int }
	sendInvoice := client.Job[Invoice]{Name: "invoice.send", Queue: "mail"}
	options := client.JobOptions{ID: "invoice-17", RunIn: 10 * time.Minute}
	id, err := sendInvoice.EnqueueWith(ctx, c, Invoice{Order: 17}, options)
	b.check(err)
	status, err := c.JobStatus(ctx, sendInvoice.Queue, "invoice-17")
	b.check(err)
	b.equal("state", status.State, "scheduled")
	err = c.CancelJob(ctx, sendInvoice.Queue, "invoice-17")
	b.check(err)
	b.equal("state", b.wait(ctx, id).State, "canceled")
}

func TestBasicsIdempotencyKey(t *testing.T) {
	b, ctx, c := startBasics(t)
	type Invoice struct{ Order int }
	sendInvoice := client.Job[Invoice]{Name: "invoice.send", Queue: "mail"}
	later := client.JobOptions{IdempotencyKey: "invoice-17", RunIn: 10 * time.Minute}
	_, err := sendInvoice.EnqueueWith(ctx, c, Invoice{Order: 17}, later)
	b.check(err)
	// The first call repeats that enqueue. The second one follows the job's cancellation.
	for _, want := range []string{"scheduled", "ready"} {
		id, err := sendInvoice.EnqueueWith(ctx, c, Invoice{Order: 17}, client.JobOptions{IdempotencyKey: "invoice-17"})
		b.check(err)
		status, err := c.JobStatus(ctx, sendInvoice.Queue, id)
		b.check(err)
		b.equal("state", status.State, want)
		b.check(c.CancelJob(ctx, sendInvoice.Queue, id))
	}
}

func TestBasicsRetrySnoozeAndReject(t *testing.T) {
	b, ctx, c := startBasics(t)
	type Charge struct{ Order int }
	charge := client.Job[Charge]{Name: "order.charge", Queue: "mail"}
	pay := func(_ context.Context, order int) (int, error) {
		if order == 402 {
			return order, basicsDecline()
		}
		return order, errors.New("the provider has failed")
	}
	conf := client.ConsumerConfig{Retry: client.Backoff{Min: 10 * time.Second, Max: 10 * time.Minute}}
	handler := charge.Handle(func(ctx context.Context, d *client.Delivery, args Charge) error {
		status, err := pay(ctx, args.Order)
		if status == 429 {
			return client.Snooze(30 * time.Second)
		}
		return err
	})
	b.work(ctx, conf, handler)
	afterAttempt := func(order int) client.JobStatus {
		id, err := charge.Enqueue(ctx, c, Charge{order})
		b.check(err)
		return b.statusWhen(ctx, id, func(s client.JobStatus) bool { return s.State != "ready" && s.State != "unacked" })
	}
	failed, snoozed, rejected := afterAttempt(500), afterAttempt(429), afterAttempt(402)
	b.equal("state after a failure", failed.State, "retrying")
	b.equal("error after a failure", failed.Error, "the provider has failed")
	b.equal("finished after a snooze", snoozed.Finished, false)
	b.equal("error after a snooze", snoozed.Error, "")
	b.equal("state after a rejection", rejected.State, "dead")
}

func basicsDecline() error {
	return client.Reject(errors.New("the card was declined"))
}

func TestBasicsProgress(t *testing.T) {
	b, ctx, c := startBasics(t)
	type Report struct{ Pages int }
	exportReport := client.Job[Report]{Name: "report.export", Queue: "mail"}
	seen := make(chan struct{})
	defer close(seen)
	exportPage := func(ctx context.Context, _ int) error {
		deadline, _ := ctx.Deadline()
		b.equal("timeout", time.Until(deadline).Round(time.Hour), 2*time.Hour)
		<-seen
		return ctx.Err()
	}
	conf := client.ConsumerConfig{Timeout: 2 * time.Hour}
	handler := exportReport.Handle(func(ctx context.Context, d *client.Delivery, args Report) error {
		for page := range args.Pages {
			d.Progress(fmt.Sprintf("%d/%d", page, args.Pages))
			if err := exportPage(ctx, page); err != nil {
				return err
			}
		}
		return nil
	})
	b.work(ctx, conf, handler)
	id, err := exportReport.Enqueue(ctx, c, Report{Pages: 3})
	b.check(err)
	b.statusWhen(ctx, id, func(s client.JobStatus) bool { return s.Progress == "0/3" })
}

func TestBasicsSteps(t *testing.T) {
	b, ctx, c := startBasics(t)
	type Catalog struct{ Pages int }
	importCatalog := client.Job[Catalog]{Name: "catalog.import", Queue: "mail"}
	calls := make(chan any, 100)
	download := func() error {
		calls <- "download"
		return nil
	}
	importPage := func(_ context.Context, page int) error {
		calls <- page
		if len(calls) == 3 {
			return client.Snooze(time.Millisecond)
		}
		return nil
	}
	b.work(ctx, client.ConsumerConfig{}, importCatalog.Handle(func(ctx context.Context, d *client.Delivery, args Catalog) error {
		if err := d.Step(ctx, "download", download); err != nil {
			return err
		}
		return client.StepWithCursor(ctx, d, "import", func(first int, save func(int) error) error {
			for page := first; page < args.Pages; page++ {
				if err := importPage(ctx, page); err != nil {
					return err
				}
				if err := save(page + 1); err != nil {
					return err
				}
			}
			return nil
		})
	}))
	id, err := importCatalog.Enqueue(ctx, c, Catalog{Pages: 3})
	b.check(err)
	b.equal("state", b.wait(ctx, id).State, "succeeded")
	var got []any
	for len(calls) > 0 {
		got = append(got, <-calls)
	}
	b.equal("calls", fmt.Sprint(got), "[download 0 1 1 2]")
}

func TestBasicsDatabaseChangesOnce(t *testing.T) {
	b, ctx, c := startBasics(t)
	db, err := sql.Open("pgx", "user=postgres host="+servers.PostgreSQL(t))
	b.check(err)
	defer db.Close()
	_, err = db.ExecContext(ctx, "CREATE TABLE credits (job_id text PRIMARY KEY, cents integer)")
	b.check(err)
	type Credit struct{ Cents int }
	credit := client.Job[Credit]{Name: "account.credit", Queue: "mail"}
	b.work(ctx, client.ConsumerConfig{}, credit.Handle(func(ctx context.Context, d *client.Delivery, args Credit) error {
		_, err := db.ExecContext(ctx, "INSERT INTO credits VALUES ($1, $2) ON CONFLICT DO NOTHING", d.ID, args.Cents)
		return err
	}))
	for range 2 {
		id, err := credit.EnqueueWith(ctx, c, Credit{Cents: 500}, client.JobOptions{ID: "order-17"})
		b.check(err)
		b.equal("state", b.wait(ctx, id).State, "succeeded")
	}
	var cents int
	b.check(db.QueryRowContext(ctx, "SELECT sum(cents) FROM credits").Scan(&cents))
	b.equal("cents", cents, 500)
}

func TestBasicsOnce(t *testing.T) {
	b, ctx, c := startBasics(t)
	store := idempotency.NewMemory(0)
	conf := client.ConsumerConfig{Wrap: []client.Middleware{idempotency.Once(store, idempotency.Config{})}}
	welcome := client.Job[struct{}]{Name: "welcome", Queue: "mail"}
	var calls atomic.Int64
	b.work(ctx, conf, welcome.Handle(func(context.Context, *client.Delivery, struct{}) error {
		calls.Add(1)
		return nil
	}))
	for range 2 {
		id, err := welcome.EnqueueWith(ctx, c, struct{}{}, client.JobOptions{ID: "ada"})
		b.check(err)
		b.equal("state", b.wait(ctx, id).State, "succeeded")
	}
	b.equal("calls", calls.Load(), int64(1))
}

func TestBasicsMiddleware(t *testing.T) {
	b, ctx, c := startBasics(t)
	queue := client.Queue{Name: "mail", JobRecords: true, DeliveryLimit: 1}
	b.check(c.Declare(ctx, client.Topology{Queues: []client.Queue{queue}}))
	failures := make(chan string, 100)
	notify := func(err error, isLast bool) { failures <- fmt.Sprint(err, isLast) }
	conf := client.ConsumerConfig{Retry: client.Backoff{Min: time.Millisecond, Max: time.Millisecond}}
	conf.Wrap = append(conf.Wrap, func(next client.Handler) client.Handler {
		return func(ctx context.Context, d *client.Delivery) error {
			slog.Info("starting", "id", d.ID)
			err := next(ctx, d)
			if err != nil {
				notify(err, d.LastAttempt)
			}
			return err
		}
	})
	fail := client.Job[struct{}]{Name: "order.fail", Queue: "mail"}
	b.work(ctx, conf, fail.Handle(func(context.Context, *client.Delivery, struct{}) error {
		return errors.New("down")
	}))
	id, err := fail.Enqueue(ctx, c, struct{}{})
	b.check(err)
	b.equal("state", b.wait(ctx, id).State, "dead")
	if len(failures) != 2 {
		t.Fatalf("notify was called %d times, want 2", len(failures))
	}
	b.equal("first failure", <-failures, "down false")
	b.equal("second failure", <-failures, "down true")
}

// basicsTest runs the snippets of the guides to a single job, on the queue "mail" of its own node.
type basicsTest struct {
	*testing.T
	client  *client.Client
	workers sync.WaitGroup
}

func startBasics(t *testing.T) (*basicsTest, context.Context, *client.Client) {
	t.Parallel()
	b := &basicsTest{T: t, client: clienttest.Start(t).Client(t)}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(b.workers.Wait)
	t.Cleanup(cancel)
	return b, ctx, b.client
}

func (b *basicsTest) work(ctx context.Context, conf client.ConsumerConfig, handler client.JobHandler) {
	b.workers.Go(func() { b.equal("the worker's error", b.client.Work(ctx, conf, handler), nil) })
}

func (b *basicsTest) wait(ctx context.Context, id string) client.JobStatus {
	b.Helper()
	status, err := b.client.WaitForJob(ctx, "mail", id)
	b.check(err)
	return status
}

func (b *basicsTest) statusWhen(ctx context.Context, id string, condition func(client.JobStatus) bool) client.JobStatus {
	b.Helper()
	for {
		status, err := b.client.JobStatus(ctx, "mail", id)
		b.check(err)
		if condition(status) {
			return status
		}
	}
}

func (b *basicsTest) check(err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}

func (b *basicsTest) equal(what string, got, want any) {
	b.Helper()
	if got != want {
		b.Errorf("%s = %v, want %v", what, got, want)
	}
}

package client_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	"github.com/triagemq/triagemq/client"
)

type Invoice struct {
	Order int `json:"order"`
}

var sendInvoice = client.Job[Invoice]{Name: "invoice.send", Queue: "mail"}

// This example enqueues a job before its queue exists, and then runs it.
func ExampleJob() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(context.Background())

	id, err := sendInvoice.Enqueue(ctx, c, Invoice{Order: 17})
	if err != nil {
		fmt.Println(err)
		return
	}
	send := func(_ context.Context, order int) error {
		fmt.Println("sending the invoice for order", order)
		stop() // Stop after the first job.
		return nil
	}
	err = c.Work(ctx, client.ConsumerConfig{},
		sendInvoice.Handle(func(ctx context.Context, d *client.Delivery, invoice Invoice) error {
			return send(ctx, invoice.Order) // An error retries the job with back-off.
		}),
	)
	fmt.Println(id != "", err)
	// Output:
	// sending the invoice for order 17
	// true <nil>
}

// This example enqueues each row of a table only once, even if the program restarts and publishes
// it again. Package outbox has a complete outbox for PostgreSQL and MySQL.
func ExampleJob_EnqueueWith_outbox() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(ctx)
	sendInvoice := client.Job[Invoice]{Name: "invoice.send", Queue: "outbox-mail"}
	type outboxRow struct {
		key     string // chosen when the row is inserted
		invoice Invoice
	}
	rows := []outboxRow{{rand.Text(), Invoice{Order: 17}}, {rand.Text(), Invoice{Order: 18}}}
	for range 2 { // The second run simulates a restart before the rows were deleted.
		for _, row := range rows {
			_, err = sendInvoice.EnqueueWith(ctx, c, row.invoice, client.JobOptions{IdempotencyKey: row.key})
			if err != nil {
				fmt.Println(err)
				return
			}
		}
	}
	state, err := c.QueueState(ctx, sendInvoice.Queue)
	fmt.Println(state.Ready, err)
	// Output: 2 <nil>
}

// This example fails in the middle of a loop. The next attempt skips the work that is done.
func ExampleStepWithCursor() {
	ctx, stop := context.WithTimeout(context.Background(), time.Minute)
	defer stop()
	c, err := client.Open(ctx, client.Config{Endpoints: cluster()})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer c.Close(context.Background())
	type Import struct{ Pages int }
	importContacts := client.Job[Import]{Name: "contacts.import", Queue: "contact-imports"}
	download := func(context.Context) error {
		fmt.Println("downloading")
		return nil
	}
	hasFailed := false
	importPage := func(_ context.Context, page int) error {
		if page == 1 && !hasFailed {
			hasFailed = true
			return client.RetryAfter(0, fmt.Errorf("the database is busy"))
		}
		fmt.Println("importing page", page)
		if page == 2 {
			stop()
		}
		return nil
	}
	handler := importContacts.Handle(func(ctx context.Context, d *client.Delivery, args Import) error {
		if err := d.Step(ctx, "download", func() error { return download(ctx) }); err != nil {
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
	})
	if _, err := importContacts.Enqueue(ctx, c, Import{Pages: 3}); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(c.Work(ctx, client.ConsumerConfig{}, handler))
	// Output:
	// downloading
	// importing page 0
	// importing page 1
	// importing page 2
	// <nil>
}

package client_test

import (
	"context"
	"database/sql"
	"fmt"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/client/outbox"
)

// This example enqueues a job in a transaction of the application's database. A relay publishes it
// after the commit.
func ExampleJob_transaction() {
	var db *sql.DB // the application's database
	ctx := context.Background()
	sendInvoice := client.Job[Invoice]{Name: "invoice.send", Queue: "mail"}
	tx, err := db.BeginTx(ctx, nil)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer func() { _ = tx.Rollback() }()
	table := outbox.Table{Dialect: outbox.PostgreSQL}
	id, err := outbox.Enqueue(ctx, table, tx, sendInvoice, Invoice{Order: 17}, client.JobOptions{})
	if err == nil {
		err = tx.Commit()
	}
	fmt.Println(id, err)
}

package browser_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/triagemq/triagemq/testing/browser"
	"github.com/triagemq/triagemq/testing/harness"
)

// TestTransactions follows an open transaction from the topic whose compaction it holds, and aborts
// it.
func TestTransactions(t *testing.T) {
	t.Parallel()
	n := harness.StartConfig(t, harness.Config{Nodes: 1, Kafka: true, Args: quickStart()}).Nodes[0]
	api(t, n, "PUT", "streams/%2F/prices", fields{"config": fields{"cleanup.policy": "compact", "segment.ms": "1000"}})
	producer, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.SASL(plain.Auth{User: "guest", Pass: "guest"}.AsMechanism()),
		kgo.TransactionalID("pricing/1"), kgo.TransactionTimeout(testTimeout))
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	p := openSignedIn(t, n)
	p.must(producer.BeginTransaction())
	p.must(producer.ProduceSync(p.ctx, &kgo.Record{Topic: "prices", Key: []byte("tea"), Value: []byte("3")}).FirstErr())

	p.must(p.See(p.ctx, browser.Look{Width: 360, Height: 800}))
	p.navigate("streams/%2F/prices/partitions")
	p.awaitText("td .note", "A transaction is open.")
	p.awaitText(".lead", "Compaction removes the older messages of each key.")
	p.check("to fit the partitions on a phone screen", fitsScreen)
	p.click("td a", "pricing/1")
	p.awaitText(".lead", "This ID belongs to user guest. Its transaction began")
	p.awaitText("td a", "prices")
	p.checkAccessibleNames("a transaction")

	p.click(".crumb a", "Transactions")
	p.click(".choice button", "Open")
	p.awaitText("td .badge", "open")
	p.check("to fit the list on a phone screen", fitsScreen)
	p.click("button", "Abort… pricing/1")
	p.awaitText("dialog", "discards its records in 1 partition")
	p.click("dialog button", "Abort transaction")
	p.awaitText(".empty", "No transactional ID matches.")
	p.click(".choice button", "All")
	p.awaitText("td .badge", "aborted")
}

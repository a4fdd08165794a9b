package cli

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/node"
	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// brokerWithSQS starts a node that serves SQS. The first result is only good for running commands.
func brokerWithSQS(t *testing.T) (*clienttest.Broker, *harness.SQSClient) {
	const free = "127.0.0.1:0"
	cfg := node.Default()
	cfg.DataDir, cfg.LogLevel = filepath.Join(t.TempDir(), "data"), "error"
	cfg.AMQPAddr, cfg.HTTPAddr, cfg.PeerAddr, cfg.GossipAddr, cfg.SQSAddr = free, free, free, free, free
	cfg.DiskFreeLow, cfg.CheapDefaultPass = 0, true
	n, err := node.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	// The test's context has ended by then, and Close would not wait for the node's last writes.
	t.Cleanup(func() { n.Close(context.Background()) })
	sqs := harness.NewSQSClient(n.SQSAddr())
	t.Cleanup(sqs.Close)
	err = harness.Poll(t.Context(), func() error { return sqs.Call(t.Context(), "ListQueues", struct{}{}, nil) })
	if err != nil {
		t.Fatal(err)
	}
	return &clienttest.Broker{URL: "amqp://guest:guest@" + n.AMQPAddr(), HTTP: "http://" + n.HTTPAddr()}, sqs
}

func TestSQSIsShown(t *testing.T) {
	type fields = map[string]any
	b, sqs := brokerWithSQS(t)
	for _, command := range []string{"status", "members"} {
		// These commands give up after two seconds, which a busy machine can exceed.
		err := harness.Poll(t.Context(), func() error {
			var out strings.Builder
			_, stderr := runAt(t, b, strings.NewReader(""), &out, "cluster", command)
			if out.Len() == 0 {
				return errors.New(stderr)
			}
			if !strings.Contains(out.String(), sqs.Addr) {
				t.Errorf("cluster %s printed %q, want the SQS address in it", command, out.String())
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	var created strings.Builder
	runAt(t, b, strings.NewReader(""), &created, "access-key", "create", "guest", "--json")
	var key schema.AccessKey
	if err := json.Unmarshal([]byte(created.String()), &key); err != nil {
		t.Fatal(err)
	}
	sqs.Signer.KeyID, sqs.Signer.Secret = key.ID, "wrong"
	if sqs.Call(t.Context(), "ListQueues", fields{}, nil) == nil {
		t.Fatal("a wrong secret was accepted")
	}
	expectLines(t, b, "access-key list", exit.OK, "guest never")

	sqs.Signer.Secret = key.Secret
	call := func(action string, request fields, result any) {
		t.Helper()
		if err := sqs.Call(t.Context(), action, request, result); err != nil {
			t.Fatal(err)
		}
	}
	var queue struct{ QueueURL string }
	call("CreateQueue", fields{"QueueName": "mail", "Attributes": fields{"VisibilityTimeout": "600"}}, &queue)
	expectLines(t, b, "access-key list --json", exit.OK, `"unused_since": null`)
	expectLines(t, b, "retries show mail", exit.OK,
		"Visibility timeout 10 minutes", "Redrive policy None.", "Delivery limit (AMQP only)")
	expectLines(t, b, "retries show mail --json", exit.OK, `"VisibilityTimeout": { "value": 600`, `"amqp_only": true`)

	var received struct {
		Messages []struct{ ReceiptHandle string }
	}
	for range 2 {
		call("SendMessage", fields{"QueueUrl": queue.QueueURL, "MessageBody": "m"}, nil)
		call("ReceiveMessage", fields{"QueueUrl": queue.QueueURL}, &received)
	}
	for range 2 { // The second delete succeeds too, but removes nothing.
		handle := received.Messages[0].ReceiptHandle
		call("DeleteMessage", fields{"QueueUrl": queue.QueueURL, "ReceiptHandle": handle}, nil)
	}
	expectLines(t, b, "queue show mail", exit.OK, "Retention period 4 days",
		"SQS receivers 1 client in the last hour", "guest 127.0.0.1", "ago 2 1 "+key.ID+" Go-http-client/1.1")

	if err := sqs.CallSNS(t.Context(), "CreateTopic", url.Values{"Name": {"orders"}}, nil); err != nil {
		t.Fatal(err)
	}
	expectLines(t, b, "exchange show orders", exit.OK, "ARN arn:aws:sns:us-east-1:000000000000:orders")
}

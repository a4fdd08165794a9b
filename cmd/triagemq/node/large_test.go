package node

import (
	"bytes"
	"regexp"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/largealloc"
)

// copiesAtOnce matches the functions with which the runtime allocates memory and fills it without a
// chance of preemption.
var copiesAtOnce = regexp.MustCompile(`runtime\.(growslice|makeslicecopy|rawbyteslice|rawstring|slicebytetostring|concatstrings)|bytes\.growSlice`)

// TestLargeMessagesAreCopiedInPieces checks that a large message does not stall the node on its way
// in or out (see package piecewise).
func TestLargeMessagesAreCopiedInPieces(t *testing.T) {
	n := openInSite(t, "east", func(c *Config) { c.Backups = Default().Backups })
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	var conn *amqp.Connection
	awaitNode(t, n, "it serves clients", func() bool {
		var err error
		conn, err = amqp.Dial("amqp://guest:guest@" + n.AMQPAddr())
		return err == nil
	})
	defer conn.Close()
	message := amqp.Publishing{Body: make([]byte, 4*largealloc.MinBytes)}
	var appended []byte
	stacks := largealloc.Stacks(func() {
		appended = append(appended, message.Body...) // shows that such a copy is found
		for _, queueType := range []string{"classic", "stream"} {
			ch, err := conn.Channel()
			must(err)
			_, err = ch.QueueDeclare(queueType, true, false, false, false, amqp.Table{"x-queue-type": queueType})
			must(err)
			must(ch.Qos(2, 0, false))
			deliveries, err := ch.Consume(queueType, "", false, false, false, false, nil)
			must(err)
			must(ch.Publish("", queueType, false, false, message))
			must(ch.Tx())
			must(ch.Publish("", queueType, false, false, message))
			must(ch.TxCommit())
			for range 2 {
				if d := <-deliveries; !bytes.Equal(d.Body, message.Body) {
					t.Fatalf("the %s queue delivered %d bytes, want the published body", queueType, len(d.Body))
				}
			}
		}
	})
	foundOwn := false
	for _, stack := range stacks {
		switch {
		case !copiesAtOnce.MatchString(stack), strings.Contains(stack, "amqp091"):
		case strings.Contains(stack, t.Name()):
			foundOwn = true
		default:
			t.Errorf("a message is copied at once by %s", stack)
		}
	}
	if !foundOwn {
		t.Errorf("the test's own append is not among the stacks:\n%s", strings.Join(stacks, "\n"))
	}
}

// Package system tests whole clusters of real TriageMQ processes, mostly through third-party
// clients.
//
// Tests without a build tag run on loopback. The tag ha adds long high-availability tests, whose
// names start with TestHA. The tag root adds tests that need root for network namespaces, cgroups
// or file systems. This file has the common helpers, and package harness starts the clusters.
package system

import (
	"bytes"
	"context"
	"log"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// buildDir holds the binaries of other versions, which the tests of a process share.
var buildDir string

func TestMain(m *testing.M) {
	var err error
	buildDir, err = os.MkdirTemp("", "triagemq-versions-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(buildDir)
	m.Run()
	harness.RemoveBinary()
}

// within returns a context that limits one step of a test to d.
func within(t *testing.T, d time.Duration) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// must unwraps a value and an error, as in must(f())(t), and fails the test if the error is not
// nil.
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// dial connects to a node. The connection is closed when the test ends.
func dial(t *testing.T, n *harness.Node) *amqp.Connection {
	t.Helper()
	conn := must(amqp.Dial(n.URL()))(t)
	t.Cleanup(func() { conn.Close() })
	return conn
}

// channel opens a channel on a new connection to a node.
func channel(t *testing.T, n *harness.Node) *amqp.Channel {
	t.Helper()
	return must(dial(t, n).Channel())(t)
}

// publishAndConfirm publishes a message and waits for its confirm.
func publishAndConfirm(t *testing.T, ch *amqp.Channel, queue string, p amqp.Publishing) {
	t.Helper()
	dc := must(ch.PublishWithDeferredConfirm("", queue, false, false, p))(t)
	if !must(dc.WaitContext(within(t, 30*time.Second)))(t) {
		t.Fatalf("the publish to %s was nacked", queue)
	}
}

// nextDelivery waits for one delivery.
func nextDelivery(t *testing.T, deliveries <-chan amqp.Delivery) amqp.Delivery {
	t.Helper()
	select {
	case d, ok := <-deliveries:
		if !ok {
			t.Fatal("the consumer was closed while waiting for a delivery")
		}
		return d
	case <-time.After(30 * time.Second):
		t.Fatal("timed out waiting for a delivery")
	}
	panic("unreachable")
}

// request sends a request to a node's management API as guest.
func request(t *testing.T, n *harness.Node, method, path, body string) (status int, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	r := must(http.NewRequestWithContext(ctx, method, "http://"+n.HTTP+path, strings.NewReader(body)))(t)
	r.SetBasicAuth("guest", "guest")
	r.Header.Set("Content-Type", "application/json")
	answer := must(http.DefaultClient.Do(r))(t)
	defer answer.Body.Close()
	var b bytes.Buffer
	must(b.ReadFrom(answer.Body))(t)
	return answer.StatusCode, b.String()
}

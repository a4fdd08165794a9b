//go:build unix

package system

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestClientsLeaveDescriptorsForTheLog opens more idle connections than a node has descriptors, on
// all of its ports. The node must still answer an operator, and start a new file of its log.
func TestClientsLeaveDescriptorsForTheLog(t *testing.T) {
	t.Parallel()
	limited := harness.Host{IP: "127.0.0.1", Run: []string{"sh", "-c", `ulimit -n 256 && exec "$@"`, "sh"}}
	c := harness.StartConfig(t, harness.Config{Nodes: 1, Hosts: []harness.Host{limited}, Kafka: true, SQS: true})
	n := c.Nodes[0]
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	for _, addr := range []string{n.AMQP, n.Kafka, n.SQS, n.HTTP} {
		for range 150 {
			socket := must(net.Dial("tcp", addr))(t)
			t.Cleanup(func() { socket.Close() })
		}
	}

	ctx := within(t, 30*time.Second)
	for isReady := false; !isReady; { // A refused attempt makes room for the next.
		check(t, ctx.Err())
		request := must(http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/readyz", nil))(t)
		if response, err := http.DefaultClient.Do(request); err == nil {
			_, _ = io.Copy(io.Discard, response.Body)
			check(t, response.Body.Close())
			isReady = response.StatusCode == http.StatusOK
		}
	}
	for range 9 { // A file of the log has 64 MiB.
		publishAndConfirm(t, ch, "nowhere", amqp.Publishing{Body: make([]byte, 8<<20)})
	}
}

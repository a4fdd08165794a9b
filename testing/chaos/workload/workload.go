// Package workload provides the clients of a chaos run. They publish, consume and settle messages
// over real sockets while faults are injected, and record a history.
//
// A workload never checks results. It records each request and its outcome, including indeterminate
// outcomes, and leaves the analysis to package checker. Like a real application, each client
// reconnects when its node is available again.
//
// Each client runs in one or two goroutines, and Publish and Consume wait for theirs. Start reading
// at New, and then at messageWorkload, which implements most kinds. It runs a publisher and
// consumers on each node with amqp091-go, and one publisher with TriageMQ's Go client.
package workload

import (
	"context"
	"slices"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// Node holds the addresses of one node.
type Node struct {
	Name  string
	URL   string // amqp://user:password@host:port/vhost
	HTTP  string // host:port of the management API
	SQS   string // host:port of the SQS and SNS APIs; empty if the node does not serve them
	Kafka string // host:port for Kafka clients; empty if the node does not serve them
	// Standby is set if the node serves clients only during faults that make its site the active
	// one. Clients keep trying it like any other node.
	Standby bool

	extraPause time.Duration // after the node has turned a client away (see Env.pacedNodes)
}

// Active returns the nodes that serve clients when a run begins and when it is drained.
func Active(nodes []Node) []Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Standby })
}

// Env is the configuration of a workload.
type Env struct {
	Name     string // name in the history, and prefix of the queue names
	Nodes    []Node
	Recorder *history.Recorder
	Seed     uint64
	Rate     int // publishes per second, for all publishers together

	BulkBytes int64 // backlog size of KindBulk, if above the default

	// Forgetful is set if the nodes do not deduplicate publishes (see Recognises). No client then
	// retries a publish.
	Forgetful bool
	// LatestHandleOnly is set if a receive voids the earlier handles of its message, as it does
	// below feature level 5.
	LatestHandleOnly bool
}

// Workload is a group of clients that exercises one feature of the broker. The runner calls
// Prepare, and then runs Consume and Publish concurrently. It then cancels Publish, waits for
// Drain, and cancels Consume.
type Workload interface {
	// Describe returns the workload's description for the header of the history.
	Describe() history.Workload

	// Queues returns the queues that Prepare deletes with their messages. It declares most of them
	// again.
	Queues() []string

	// Prepare declares the workload's topology. It retries until ctx ends.
	Prepare(ctx context.Context) error

	// Publish runs the publishers until ctx ends, and returns when all outcomes are recorded.
	Publish(ctx context.Context)

	// Consume runs the consumers until ctx ends, and returns when all their connections are closed.
	Consume(ctx context.Context)

	// Drain waits until the queues are empty or ctx ends, and records how many messages remain in
	// each. Consume must still be running.
	Drain(ctx context.Context) error
}

// Package workload has the clients of a chaos run: they publish, consume and settle through real sockets while nodes are broken, and record what they saw.
//
// A workload never judges. It writes what it asked and what it was told, with unknown outcomes as such, and leaves the rest to the checkers. Its clients come back to their
// node whenever that answers again, as a user's would.
//
// Start reading at New, and then at traffic, which most kinds are: a publisher and consumers at each node (amqp091-go), and a roamer that goes where it likes (this project's client).
// Each client is one goroutine or two; Publish and Consume join theirs.
package workload

import (
	"context"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// Node is a place to connect to.
type Node struct {
	Name string
	URL  string // amqp://user:password@host:port/vhost
	HTTP string // host:port of the management API
}

// Env is what a workload works with.
type Env struct {
	Name     string // of this workload in the history; its queues begin with it
	Nodes    []Node
	Recorder *history.Recorder
	Seed     uint64
	Rate     int // publishes a second, over all publishers

	BulkBytes int64 // the size of the backlog of KindBulk, if more than the default

	Forgetful bool // the nodes do not recognise a publish that comes again (see Recognises): no client repeats any
}

// Workload is one kind of work. The runner calls Prepare, then Consume and Publish side by side, ends Publish, waits for Drain, ends Consume.
type Workload interface {
	// Describe is for the header of the history.
	Describe() history.Workload

	// Queues are those that Prepare deletes, with whatever they hold, and mostly declares anew.
	Queues() []string

	// Prepare declares what the workload needs. It tries again until ctx ends.
	Prepare(ctx context.Context) error

	// Publish runs the publishers until ctx ends, and returns when each outcome is recorded.
	Publish(ctx context.Context)

	// Consume runs the consumers until ctx ends, and returns when all their connections are closed.
	Consume(ctx context.Context)

	// Drain waits, while Consume goes on, until nothing is left in the queues, or ctx ends, and records what is left in each.
	Drain(ctx context.Context) error
}

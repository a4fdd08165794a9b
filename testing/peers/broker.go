package main

import (
	"context"
	"net"
	"strconv"
	"time"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

// broker is one of the products, to be opened again and again.
type broker interface {
	// name is what the table calls it.
	name() string
	// install gets what is missing.
	install(context.Context) error
	// open starts three nodes that keep all they write in dir, and returns when they serve.
	open(ctx context.Context, dir string) (cluster, error)
}

// cluster is three nodes on this machine.
type cluster interface {
	// declare makes empty queues, each replicated to all nodes.
	declare(ctx context.Context, queues []string) error
	urls() []string
	client() bench.Client
	// used is the processor time that the nodes have taken.
	used() (time.Duration, error)
	// resident is the memory that cannot be dropped, in bytes, of the node that has most.
	resident() (int64, error)
	// stop ends all nodes in order; start starts them with what they have written, and does not wait for them.
	stop(context.Context) error
	start(context.Context) error
	close()
}

// freePorts finds ports that nobody listens on now.
func freePorts(count int) ([]int, error) {
	var ports []int
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer l.Close() // at the end, so that none is given twice
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
	}
	return ports, nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// listens waits until each address takes connections.
func listens(ctx context.Context, addresses ...string) error {
	return harness.Poll(ctx, func() error {
		for _, a := range addresses {
			c, err := net.Dial("tcp", a)
			if err != nil {
				return err
			}
			c.Close()
		}
		return nil
	})
}

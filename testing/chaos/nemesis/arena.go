package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/harness"
)

// Arena is the cluster with what can be done to it. Faults whose means are missing are not drawn.
type Arena struct {
	Cluster *harness.Cluster
	Network *harness.Network      // nil: all nodes are on this machine's loopback
	Disks   map[string]*disk.Disk // by node; nil: folders of this machine
	Clocks  map[string]Clock      // by node; nil: this machine's

	groups           map[string]*memoryGroup // by node; nil: none
	memoryLimitBytes int64                   // of each group; 0: none

	foreign bool           // the nodes are not this program's: hooks alone can break them
	relays  *relays        // nil: nodes are reached directly
	upgrade string         // the program that the fault upgrade brings; "": there is none
	tools   string         // folder of what the means need; "": there is none
	closers []func() error // of what OpenArena opened, the latest last
}

// Clock is the wall clock of one node (testing/skew, which is for Linux on amd64 alone).
type Clock interface{ SetAhead(time.Duration) }

// readyBound is how long a cluster may take after a heal until all nodes serve clients: on a busy machine a node with a clock and a disk of its own starts for half a minute.
const readyBound = 2 * time.Minute

// Attach makes an arena of nodes that others run: HookFault can break them, and this package watches. A node needs its Name, as the cluster knows it, its HTTP address, and the
// Login of an administrator where it wants one; AMQP too, for faults that come from clients.
func Attach(nodes ...*harness.Node) *Arena {
	return &Arena{Cluster: &harness.Cluster{Nodes: nodes}, foreign: true}
}

// Close ends what OpenArena started and removes what it made, but for the folder: see RemoveData.
func (a *Arena) Close() error {
	var errs []error
	for _, f := range slices.Backward(a.closers) {
		errs = append(errs, f())
	}
	a.closers = nil
	return errors.Join(errs...)
}

// number is a node's host, and its place among the nodes.
func (a *Arena) number(n *harness.Node) int { return slices.Index(a.Cluster.Nodes, n) }

// find returns the node that has a role.
func (a *Arena) find(role string, leader *harness.Node) *harness.Node {
	at := a.number(leader)
	if k, ok := strings.CutPrefix(role, "follower"); ok {
		at += ordinal(k)
	} else if k, ok := strings.CutPrefix(role, "n"); ok {
		at = ordinal(k) - 1
	}
	return a.Cluster.Nodes[at%len(a.Cluster.Nodes)]
}

// ordinal is the number at the end of a role, of those that Draw knows.
func ordinal(digits string) int {
	k, err := strconv.Atoi(digits)
	if err != nil || k < 1 {
		panic("nemesis: no role ends with " + digits)
	}
	return k
}

// awaitReady waits until all nodes serve clients.
func (a *Arena) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyBound)
	defer cancel()
	if !a.foreign {
		return a.Cluster.AwaitReady(ctx)
	}
	for _, n := range a.Cluster.Nodes {
		if err := harness.Poll(ctx, func() error { return n.Ready(ctx) }); err != nil {
			return fmt.Errorf("%s does not get ready: %w", n.Name, err)
		}
	}
	return nil
}

// awaitLeader waits until a node leads, and returns it.
func (a *Arena) awaitLeader(ctx context.Context) (leader *harness.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, readyBound)
	defer cancel()
	err = harness.Poll(ctx, func() error {
		for _, n := range a.Cluster.Nodes {
			if st, err := n.Status(ctx); err == nil && st.Leader != "" {
				if leader = a.Cluster.Node(st.Leader); leader == nil {
					return fmt.Errorf("%s leads, which is none of the nodes that this program was told of", st.Leader)
				}
				return nil
			}
		}
		return errors.New("no node knows of a leader")
	})
	return leader, err
}

package nemesis

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/triagemq/triagemq/testing/chaos/disk"
	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// Arena is the cluster under test, together with the resources that faults manipulate. A fault is
// available only if the arena has the resource that it needs.
type Arena struct {
	Cluster *harness.Cluster
	Network *harness.Network      // nil if all nodes use the loopback interface
	Disks   map[string]*disk.Disk // by node; nil for ordinary directories
	Clocks  map[string]Clock      // by node; nil for the machine's clock

	groups           map[string]*memoryGroup // by node; nil without cgroups
	memoryLimitBytes int64                   // per cgroup; 0 for no limit

	recorder *history.Recorder // of the schedule or the disaster that is running
	mayExit  sync.Map          // has a *harness.Node as a key; see restartAfterFailure

	external      bool           // this program did not start the nodes
	relays        *relays        // nil if nodes are reached directly
	upgradeBinary string         // installed by the fault "upgrade"; may be empty
	toolsDir      string         // holds helper programs and files; may be empty
	closers       []func() error // in the order in which OpenArena opened resources
}

// Clock is the wall clock of one node. Package skew implements it, only for Linux on amd64.
type Clock interface{ SetAhead(time.Duration) }

// readyTimeout is how long all nodes may take to serve clients again after a fault has ended. On a
// busy machine, a node with its own disk can take half a minute to catch up.
const readyTimeout = 2 * time.Minute

// Attach returns an arena for nodes that this program did not start. This package can observe them,
// and HookFault can inject faults into them. Each node needs its Name in the cluster, its HTTP
// address and, if it requires one, an administrator's Login. Client faults also need the AMQP
// address.
func Attach(nodes ...*harness.Node) *Arena {
	return &Arena{Cluster: &harness.Cluster{Nodes: nodes}, external: true}
}

// Close stops the nodes and releases the resources that OpenArena created. It keeps the directory
// (see RemoveData).
func (a *Arena) Close() error {
	var errs []error
	for _, f := range slices.Backward(a.closers) {
		errs = append(errs, f())
	}
	a.closers = nil
	return errors.Join(errs...)
}

// hostIndex returns the index of a node in the cluster, which is also its host number.
func (a *Arena) hostIndex(n *harness.Node) int { return slices.Index(a.Cluster.Nodes, n) }

// otherActiveNodes returns the nodes of the active site except n, in a new slice.
func (a *Arena) otherActiveNodes(n *harness.Node) []*harness.Node {
	return slices.DeleteFunc(slices.Clone(a.activeNodes()), func(other *harness.Node) bool { return other == n })
}

// nodeWithRole returns the node that a role selects, given the current leader. A role is a
// schedule's name for a target, such as "leader", "follower1" or "n2".
func (a *Arena) nodeWithRole(role string, leader *harness.Node) *harness.Node {
	at := a.hostIndex(leader)
	if k, ok := strings.CutPrefix(role, "follower"); ok {
		at += ordinal(k)
	} else if k, ok := strings.CutPrefix(role, "n"); ok {
		at = ordinal(k) - 1
	}
	active := a.activeNodes()
	return active[at%len(active)]
}

// targetOf returns the node that a strike hits. A role selects the standby that has the same
// position in its site as the active node with that role.
func (a *Arena) targetOf(s Strike, leader *harness.Node) *harness.Node {
	n := a.nodeWithRole(s.Role, leader)
	if !s.Fault.Standby {
		return n
	}
	standbys := a.Standbys()
	return standbys[a.hostIndex(n)%len(standbys)]
}

// ordinal parses the number at the end of a role. It panics for a role that Draw does not generate.
func ordinal(digits string) int {
	k, err := strconv.Atoi(digits)
	if err != nil || k < 1 {
		panic("nemesis: invalid number in a role: " + digits)
	}
	return k
}

// awaitReady waits until all active nodes serve clients, and any standbys have caught up.
func (a *Arena) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	if a.hasStandbys() {
		if err := a.awaitServing(ctx, a.activeNodes()); err != nil {
			return err
		}
		return a.Cluster.AwaitCaughtUp(ctx, harness.East)
	}
	if !a.external {
		return a.awaitServing(ctx, a.Cluster.Nodes)
	}
	for _, n := range a.Cluster.Nodes {
		if err := harness.Poll(ctx, func() error { return n.Ready(ctx) }); err != nil {
			return fmt.Errorf("%s did not become ready: %w", n.Name, err)
		}
	}
	return nil
}

// awaitLeader waits until a node reports a leader, and returns the leader.
func (a *Arena) awaitLeader(ctx context.Context) (leader *harness.Node, err error) {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	err = harness.Poll(ctx, func() error {
		for _, n := range a.activeNodes() {
			if st, err := n.Status(ctx); err == nil && st.Leader != "" {
				if leader = a.Cluster.Node(st.Leader); leader == nil {
					return fmt.Errorf("the leader %s is not one of the nodes in this run", st.Leader)
				}
				return nil
			}
		}
		return errors.New("no node reports a leader")
	})
	return leader, err
}

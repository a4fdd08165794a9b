package nemesis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// memberFaults returns faults that change leadership or membership. None is combined with other
// faults. A node that lost its disk has no copy of the data until it has caught up, and only one of
// three copies may be missing.
func memberFaults() []Fault {
	return []Fault{
		{Name: "transfer", About: "transfer leadership to the node, or to another node if it is the leader", Weight: 3, Scope: Alone, Brief: true, Available: requireMultipleNodes, Strike: transfer},
		{Name: "forget-disk", About: "kill the node with SIGKILL and restart it with an empty data directory", Weight: 2, Scope: Alone, Available: requireManagedNodes(3), Strike: wipeNode},
		{Name: "forget-again", About: "like forget-disk, then kill the node three more times within its first second", Weight: 2, Scope: Alone, Available: requireManagedNodes(3), Strike: wipeAndKillRepeatedly},
		{Name: "visit", About: "add a new node, then kill it permanently and delete its data", Weight: 2, Scope: Alone, Available: requireExtraNode, Strike: addAndLoseNode},
		{Name: "transfer-hang", About: "pause the node with SIGSTOP, then request a leadership transfer to it", Weight: 3, Scope: Alone, Available: requireManagedNodes(3), Strike: transferDuring(pause)},
		{Name: "rejoin", About: "remove the node from the cluster and add it again as a new member", Weight: 2, Scope: Alone, Available: requireManagedNodes(3), Strike: rejoin},
	}
}

func requireMultipleNodes(a *Arena) error {
	if len(a.activeNodes()) < 2 {
		return errors.New("the cluster has only one node")
	}
	return nil
}

// membershipTimeout is how long a leadership transfer or a membership change may take.
const membershipTimeout = time.Minute

func transfer(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	leader, err := a.awaitLeader(ctx)
	if err != nil {
		return nil, err
	}
	request := map[string]string{}
	if n != leader {
		request["to"] = n.Name
	}
	return nil, n.Post(ctx, "/api/cluster/transfer-leader", request)
}

// transferDuring returns an injector that applies inject to a follower, and then keeps requesting a
// leadership transfer to that follower. inject must leave the follower's connections open. The
// leader may refuse the transfer, but service must not be interrupted.
func transferDuring(inject injector) injector {
	return func(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
		leader, err := a.awaitLeader(ctx)
		if err != nil {
			return nil, err
		}
		if n == leader {
			n = a.Cluster.Others(n)[0]
		}
		heal, err := inject(ctx, a, n)
		if err != nil {
			return heal, err
		}
		stopRequests := untilHealed(ctx, func(ctx context.Context) error {
			for Wait(ctx, 100*time.Millisecond) == nil {
				_ = leader.Post(ctx, "/api/cluster/transfer-leader", map[string]string{"to": n.Name})
			}
			return nil
		})
		return func(ctx context.Context) error { return errors.Join(stopRequests(ctx), heal(ctx)) }, nil
	}
}

// joinWindow is the time in which a new node bootstraps or joins, and writes its first votes and
// entries.
const joinWindow = time.Second

// wipeAndKillRepeatedly wipes a node, and kills it three times while it rejoins. The delays are not
// seeded from the schedule, because the timing is not reproducible anyway.
func wipeAndKillRepeatedly(ctx context.Context, a *Arena, n *harness.Node) (healFunc, error) {
	start, err := wipeNode(ctx, a, n)
	for range 3 {
		if err != nil {
			break
		}
		err = start(ctx)
		_ = Wait(ctx, rand.N(joinWindow)) // The node is killed even if ctx has ended.
		n.Kill()
	}
	return start, err
}

func requireExtraNode(a *Arena) error {
	if a.upgradeBinary != "" {
		return errors.New("all nodes must run the same version")
	}
	return requireManagedNodes(3)(a)
}

// addAndLoseNode adds a node to the cluster. The heal kills that node permanently and removes it
// from the cluster, as an operator would remove a dead member.
func addAndLoseNode(_ context.Context, a *Arena, _ *harness.Node) (healFunc, error) {
	extra, err := a.Cluster.Visit()
	if extra == nil {
		return nil, err
	}
	return func(ctx context.Context) error {
		extra.Kill()
		return errors.Join(os.RemoveAll(extra.Dir), a.removeMember(ctx, extra.Name))
	}, err
}

// removeMember removes a dead server from the cluster if it is a member. The cluster may still
// admit the server after its process has exited.
func (a *Arena) removeMember(ctx context.Context, name string) error {
	return harness.Poll(ctx, func() error {
		n := a.Cluster.Nodes[0]
		st, err := n.Status(ctx)
		if err != nil {
			return err
		}
		for _, member := range st.Nodes {
			if member.ID == name {
				return errors.Join(fmt.Errorf("%s is still a member", name), n.Post(ctx, "/api/cluster/remove", map[string]string{"node": name}))
			}
		}
		return nil
	})
}

func wipeNode(_ context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	n.Kill()
	return restart(n), wipe(n.DataDir)
}

func rejoin(ctx context.Context, _ *Arena, n *harness.Node) (healFunc, error) {
	err := leave(ctx, n)
	n.Kill() // in case the node did not exit
	return restart(n), errors.Join(err, wipe(n.DataDir))
}

// leave removes a node from the cluster and waits until its process has exited.
func leave(ctx context.Context, n *harness.Node) error {
	ctx, cancel := context.WithTimeout(ctx, membershipTimeout)
	defer cancel()
	if err := n.Post(ctx, "/api/cluster/leave", map[string]string{}); err != nil {
		return err
	}
	code, err := n.AwaitExit(ctx)
	if err == nil && code != 0 {
		err = fmt.Errorf("%s left the cluster and exited with code %d", n.Name, code)
	}
	return err
}

// wipe deletes the contents of a directory. It keeps the directory, which may be a mount point.
func wipe(dir string) error {
	entries, err := os.ReadDir(dir)
	errs := []error{err}
	for _, e := range entries {
		errs = append(errs, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return errors.Join(errs...)
}

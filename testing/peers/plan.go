package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"time"
)

// These are the values of -placement.
const (
	rotate     = "rotate"
	onLeader   = "leader"
	onFollower = "follower"
)

// setupTimeout limits the start of a broker, and the creation or deletion of a queue.
const setupTimeout = 2 * time.Minute

// plan says what a run measures.
type plan struct {
	brokers          []broker
	workloads        []workload
	disks            []disk
	rounds           int
	placement        string
	warmUp, duration time.Duration
}

// workloadsOf returns the workloads that a broker runs on a disk.
func (p plan) workloadsOf(b broker, d disk) []workload {
	about := b.describe()
	if !about.durable() && d.Delay > 0 {
		return nil // A slower fsync makes no difference to a broker that does not wait for it.
	}
	return slices.DeleteFunc(slices.Clone(p.workloads), func(w workload) bool { return about.single() && !w.singleNode })
}

// firstNode returns the node of the first publisher in a round, where node 0 is the leader. The
// other clients follow in order, starting with the first consumer on the next node.
func (p plan) firstNode(round int) int {
	switch p.placement {
	case onLeader:
		return 0
	case onFollower:
		return 1
	}
	return round + 1 // Most clients of a cluster use a follower, so a single round does too.
}

// run measures all rounds. If saveTo is not empty, it rewrites that file after each broker's turn,
// so that a run that fails keeps its earlier results.
func (p plan) run(ctx context.Context, saveTo string) (*results, error) {
	p.brokers = slices.DeleteFunc(slices.Clone(p.brokers), func(b broker) bool {
		return !slices.ContainsFunc(p.disks, func(d disk) bool { return len(p.workloadsOf(b, d)) > 0 })
	})
	if len(p.brokers) == 0 {
		return nil, errors.New("none of the selected brokers runs the selected workloads on the selected disks")
	}
	for _, b := range p.brokers {
		if err := b.install(ctx); err != nil {
			return nil, fmt.Errorf("installing %s: %w", b.describe().Kind, err)
		}
	}
	r := newResults(p)
	for round := range p.rounds {
		for k, d := range p.disks {
			fsync, err := d.probe(ctx)
			if err != nil {
				return nil, err
			}
			fmt.Fprintf(os.Stderr, "round %d, %s disk: a 1 KiB write and fdatasync take %s ms\n", round+1, d.ID, number(fsync))
			r.Disks[k].FsyncMillis = append(r.Disks[k].FsyncMillis, fsync)
		}
		if err := r.save(saveTo); err != nil {
			return nil, err
		}
		for _, d := range p.disks {
			for _, k := range rand.Perm(len(p.brokers)) {
				samples, err := p.measure(ctx, round, d, k)
				r.Samples = append(r.Samples, samples...)
				if err := errors.Join(err, r.save(saveTo)); err != nil {
					return nil, fmt.Errorf("%s on the %s disk: %w", r.Brokers[k].Name, d.ID, err)
				}
			}
		}
	}
	return r, nil
}

// measure starts broker k on a disk, runs its workloads and removes it again.
func (p plan) measure(ctx context.Context, round int, d disk, k int) (samples []sample, err error) {
	b, about := p.brokers[k], p.brokers[k].describe()
	chosen := p.workloadsOf(b, d)
	if len(chosen) == 0 {
		return nil, nil
	}
	err = withCluster(ctx, b, d, func(c cluster, dir string) error {
		for _, w := range chosen {
			syscall.Sync() // Earlier writes must not reach the disk during the measurement.
			f, err := p.runWorkload(ctx, c, dir, w, p.firstNode(round))
			if err == nil && about.durable() {
				err = d.checkDelayed(f)
			}
			if err != nil {
				return fmt.Errorf("workload %s: %w", w.id, err)
			}
			fmt.Fprintf(os.Stderr, "round %d, %s disk, %s, %s: %s\n", round+1, d.ID, about.Name, w.id, w.summary(f))
			samples = append(samples, sample{Round: round, Disk: d.ID, Broker: k, Workload: w.id, Figures: f})
		}
		return nil
	})
	return samples, err
}

// withCluster starts a broker in a temporary directory, calls use, and removes both again.
func withCluster(ctx context.Context, b broker, d disk, use func(c cluster, dir string) error) error {
	dir, err := os.MkdirTemp("", "triagemq-peers-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	opening, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	c, err := b.open(opening, dir, d)
	if err != nil {
		return fmt.Errorf("starting: %w", err)
	}
	defer c.close()
	return use(c, dir)
}

// runWorkload runs a workload on a new queue. It deletes the queue afterwards, so that a backlog
// cannot disturb the next workload.
func (p plan) runWorkload(ctx context.Context, c cluster, dir string, w workload, firstNode int) (figures, error) {
	queue := "bench-" + w.id
	urls, err := declareOn(ctx, c, c.declare, queue)
	if err != nil {
		return nil, err
	}
	crowd := w.crowd(c.client(), rotated(urls, firstNode), queue)
	if w.backlog > 0 {
		return runBacklog(ctx, c, dir, crowd, w.backlog)
	}
	f, err := w.run(ctx, c, crowd, p.warmUp, p.duration)
	if err != nil {
		return nil, err
	}
	deleting, cancel := context.WithTimeout(ctx, setupTimeout)
	defer cancel()
	if err := c.remove(deleting, queue); err != nil {
		return nil, fmt.Errorf("deleting the queue: %w", err)
	}
	return f, nil
}

// rotated returns the URLs in their cyclic order, starting at index first.
func rotated(urls []string, first int) []string {
	first %= len(urls)
	return slices.Concat(urls[first:], urls[:first])
}

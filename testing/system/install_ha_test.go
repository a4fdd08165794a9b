//go:build ha

package system

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestHAInstallInterrupted strikes in the middle of a snapshot's way to a node that has lost its disk: the receiver and the leader are killed, and stopped for
// seconds. Each time the node has the state in the end, with nothing lost, and no half of a snapshot stays on any disk.
func TestHAInstallInterrupted(t *testing.T) {
	const stateBytes, throughBytes, bodyBytes = 256 << 20, 1100 << 20, 64 << 10 // the log reaches back 1 GiB: beyond, there is only the snapshot
	c := harness.Start(t, 3)
	check(t, c.AwaitReady(within(t, time.Minute)))
	backlog := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "backlog", BodyBytes: bodyBytes, Window: 16, Publishers: c.Nodes}))(t)
	awaitConfirmed(t, backlog, stateBytes/bodyBytes)
	backlog.StopPublishing()
	through := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "through", BodyBytes: bodyBytes, Window: 16, Publishers: c.Nodes, Consumers: c.Nodes}))(t)
	awaitConfirmed(t, through, throughBytes/bodyBytes)
	through.StopPublishing()
	check(t, through.Drain(within(t, time.Minute)))

	for _, strike := range []struct {
		name string
		do   func(t *testing.T, leader, receiver *harness.Node, load *harness.Load)
	}{
		{"receiver killed", func(t *testing.T, _, receiver *harness.Node, _ *harness.Load) {
			receiver.Kill()
			if len(unfinished(t, receiver)) == 0 {
				t.Error("the install was over")
			}
			check(t, receiver.Start())
		}},
		{"receiver stopped", func(t *testing.T, _, receiver *harness.Node, load *harness.Load) {
			receiver.Pause()
			progress(t, load, 1500) // the others go on
			receiver.Resume()
		}},
		{"leader killed", func(t *testing.T, leader, _ *harness.Node, _ *harness.Load) {
			leader.Kill()
			check(t, leader.Start())
		}},
		{"leader stopped", func(t *testing.T, leader, receiver *harness.Node, _ *harness.Load) {
			leader.Pause()
			defer leader.Resume()
			check(t, harness.Poll(within(t, time.Minute), func() error {
				if !strings.Contains(receiver.LogTail(1000), "the leader stopped sending a snapshot in the middle") {
					return errors.New("the receiver waits for a leader that is stopped")
				}
				return nil
			}))
		}},
	} {
		leader := must(c.AwaitLeader(within(t, time.Minute)))(t)
		others := c.Others(leader)
		receiver, stays := others[0], []*harness.Node{leader, others[1]}
		load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", Pause: 2 * time.Millisecond, Publishers: stays, Consumers: stays}))(t)
		progress(t, load, 100)
		check(t, receiver.ForgetDisk())
		check(t, receiver.Start())
		awaitMiddle(t, receiver, stateBytes)
		strike.do(t, leader, receiver, load)
		check(t, c.AwaitVoters(within(t, 2*time.Minute)))
		check(t, c.AwaitReady(within(t, time.Minute)))
		load.StopPublishing()
		check(t, load.Drain(within(t, time.Minute)))
		judge(t, load)
		check(t, c.AwaitEqualDigests(within(t, time.Minute)))
		awaitTidy(t, c)
		t.Log(strike.name, "done")
	}
	backlog.Consume(c.Nodes...)
	check(t, backlog.Drain(within(t, time.Minute)))
	judge(t, backlog)
}

func awaitConfirmed(t *testing.T, load *harness.Load, messages int) {
	t.Helper()
	check(t, harness.Poll(within(t, 5*time.Minute), func() error {
		if n := load.Ledger.Confirmed(); n < messages {
			return fmt.Errorf("%d of %d messages are confirmed", n, messages)
		}
		return nil
	}))
}

// awaitMiddle waits until a good part of a snapshot has arrived at a node, and not all of it.
func awaitMiddle(t *testing.T, receiver *harness.Node, stateBytes int64) {
	t.Helper()
	check(t, harness.Poll(within(t, time.Minute), func() error {
		for _, dir := range unfinished(t, receiver) {
			if folderBytes(t, dir) > stateBytes/8 {
				return nil
			}
		}
		return errors.New("no snapshot is on its way")
	}))
}

// awaitTidy waits until no node has anything but whole snapshots, two at most; one may be being taken.
func awaitTidy(t *testing.T, c *harness.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		check(t, harness.Poll(within(t, time.Minute), func() error {
			whole := must(filepath.Glob(filepath.Join(n.DataDir, "snapshots", "*")))(t)
			if half := unfinished(t, n); len(half) > 0 || len(whole) > 2 {
				return fmt.Errorf("%s keeps %v, of which unfinished %v", n.Name, whole, half)
			}
			return nil
		}))
	}
}

// unfinished are the folders of snapshots that are being written, or were.
func unfinished(t *testing.T, n *harness.Node) []string {
	t.Helper()
	return must(filepath.Glob(filepath.Join(n.DataDir, "snapshots", "*.tmp")))(t)
}

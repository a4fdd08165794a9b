package broker

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/testing/faketime"
)

// TestBackup checks that a backup contains the publishes that another node confirmed before the
// backup began, and no later ones.
func TestBackup(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		s, d := openSession(t, c.nodes[1].node)
		must(t, s.Submit(t.Context(), (&command.DeclareQueue{Ref: ref(s), Name: "q", Durable: true}).Append(nil)))
		confirms := func(n uint64) {
			publish(t, s, n)
			time.Sleep(time.Second)
			if d.count(fsm.Published, 0) != int(n) {
				t.Fatalf("publish %d was not confirmed within 1s", n)
			}
		}
		confirms(1)
		b, err := c.nodes[2].node.OpenBackup(t.Context())
		must(t, err)
		defer b.Close()
		confirms(2)
		var file bytes.Buffer
		if n, err := b.WriteTo(&file); err != nil || n != int64(file.Len()) {
			t.Fatalf("WriteTo() = %d after writing %d bytes, error %v; want equal sizes and no error", n, file.Len(), err)
		}
		r, err := backup.NewReader(&file)
		must(t, err)
		if h := r.Header; h.Cluster != "mem" || h.FeatureLevel < 1 || h.Index == 0 || h.Node != c.nodes[2].node.cfg.Name || h.Created.IsZero() {
			t.Errorf("backup header = %+v, want cluster mem, the third node's name, a level, an index and a time", h)
		}
		state, err := fsm.Restore(fsm.Options{Check: true}, r)
		must(t, err)
		if n, err := io.Copy(io.Discard, r); n != 0 || err != nil {
			t.Errorf("reading past the state returned %d bytes and error %v, want 0 and nil", n, err)
		}
		if q, _ := state.Queue("/", "q"); q.Ready != 1 {
			t.Errorf("the backup has %d messages, want only the 1 that was confirmed before it began", q.Ready)
		}
	})
}

func TestBackupsAreBounded(t *testing.T) {
	inCluster(t, 1, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		var open []*Backup
		for range backupsMax {
			b, err := n.OpenBackup(t.Context())
			must(t, err)
			open = append(open, b)
		}
		if _, err := n.OpenBackup(t.Context()); !errors.Is(err, ErrBusy) {
			t.Errorf("OpenBackup() beyond the limit = %v, want ErrBusy", err)
		}
		must(t, open[0].Close())
		b, err := n.OpenBackup(t.Context())
		must(t, err)
		open[0] = b
		for _, b := range open {
			must(t, b.Close())
		}
	})
}

// TestNoBackupWithoutALeader checks that a node that cannot get the commit index refuses a backup,
// and releases the backup slot.
func TestNoBackupWithoutALeader(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		n := c.nodes[0].node
		c.step.Lock()
		c.depose(0)
		c.step.Unlock()
		for range backupsMax + 1 {
			if _, err := n.OpenBackup(context.Background()); !errors.Is(err, ErrBackupMayBeStale) {
				t.Errorf("OpenBackup() without a leader = %v, want ErrBackupMayBeStale", err)
			}
		}
		b, err := n.OpenBackupAllowingStale(t.Context())
		must(t, err)
		defer b.Close()
		if !b.Header.MayBeStale {
			t.Error("the backup that was asked for is not marked as possibly out of date")
		}
	})
}

func TestBackupWaitsForAnElection(t *testing.T) {
	inCluster(t, 3, func(t *testing.T, c *memCluster) {
		standby := makeStandby(t, c)
		for _, row := range []struct {
			name     string
			node     *Node
			election time.Duration
		}{
			{"a standby during a short election", standby.node, cutOffAfter / 2},
			{"an active node during a long election", c.nodes[1].node, 2 * cutOffAfter},
		} {
			c.loseLeader()
			c.electAfter(row.election)
			b, err := row.node.OpenBackup(t.Context())
			time.Sleep(row.election)
			if err != nil {
				t.Fatalf("on %s, OpenBackup() = %v", row.name, err)
			}
			must(t, b.Close())
		}
	})
}

func TestNodeWithoutDataOffersNoStaleBackup(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		c := newMemCluster(t, 1, memConfig)
		defer c.close()
		synctest.Wait()
		_, err := c.nodes[0].node.OpenBackupAllowingStale(t.Context())
		if err == nil || !strings.Contains(err.Error(), "no data to back up") {
			t.Errorf("OpenBackupAllowingStale() = %v, want an error that says that there is no data", err)
		}
	})
}

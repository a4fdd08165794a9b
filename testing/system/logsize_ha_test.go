//go:build ha

package system

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestHALogStaysShort sends 2.5 GiB through a node while a consumer keeps an older message unacked.
// The data directory must stay within the bound in docs/design/log.md, and the old message
// must survive.
func TestHALogStaysShort(t *testing.T) {
	const through, bodyBytes = 2560 << 20, 64 << 10
	// These limits for heavy publishing come from "Bounds on disk use" in docs/design/log.md.
	const keptBytes, sinceSnapshotBytes, segmentBytes = 1 << 30, 256 << 20, 64 << 20
	const boundBytes = keptBytes + sinceSnapshotBytes + 3*segmentBytes
	c := harness.Start(t, 1)
	n := c.Nodes[0]
	ch := channel(t, n)
	check(t, ch.Confirm(false))
	must(ch.QueueDeclare("old", true, false, false, false, nil))(t)
	publishAndConfirm(t, ch, "old", amqp.Publishing{Body: []byte("an old message"), DeliveryMode: amqp.Persistent})
	old := nextDelivery(t, must(ch.Consume("old", "", false, false, false, false, nil))(t))

	load := must(harness.StartLoad(t.Context(), harness.LoadConfig{Queue: "work", BodyBytes: bodyBytes, Window: 8, Publishers: c.Nodes, Consumers: []*harness.Node{n, n, n}}))(t)
	// On a slow machine a backlog builds up and enlarges the snapshots, so the bound grows with
	// their size.
	most, live := int64(0), int64(0)
	check(t, harness.Poll(within(t, 10*time.Minute), func() error {
		most, live = max(most, dirBytes(t, n.DataDir)), max(live, dirBytes(t, filepath.Join(n.DataDir, "snapshots")))
		if done := load.Ledger.Confirmed() * bodyBytes; done < through {
			return fmt.Errorf("published only %d MiB so far", done>>20)
		}
		return nil
	}))
	t.Logf("peak disk usage was %d MiB, including %d MiB of snapshots, while %d MiB were published", most>>20, live>>20, through>>20)
	if bound := boundBytes + 2*live; most > bound || bound > through*3/4 {
		t.Errorf("peak disk usage = %d MiB, want at most %d MiB; that bound must also be at most 3/4 of the published data", most>>20, bound>>20)
	}
	load.StopPublishing()
	check(t, load.Drain(within(t, 2*time.Minute)))
	checkLedger(t, load)
	check(t, old.Ack(false))
}

// dirBytes returns the total size of the files under dir. It excludes the reserve file, which the
// node preallocates in case the disk fills up, and tolerates files that disappear.
func dirBytes(t *testing.T, dir string) (sum int64) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() && d.Name() != "reserve" {
			var info fs.FileInfo
			if info, err = d.Info(); err == nil {
				sum += info.Size()
			}
		}
		if errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	})
	check(t, err)
	return sum
}

package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/testing/logged"
)

// putSegments writes files to the node's directory of segments, and describes them.
func (x *testNode) putSegments(contents ...[]byte) (working datafile.Folder) {
	working.Path = filepath.Join(x.cfg.DataDir, datadir.Streams)
	for i, c := range contents {
		s := datafile.Segment{Name: fmt.Sprint("stream-1-", i), Bytes: uint32(len(c)), CRC: crc32.Checksum(c, crc32.MakeTable(crc32.Castagnoli))}
		if err := cmp.Or(os.MkdirAll(working.Path, 0o700), os.WriteFile(working.SegmentPath(s.Name), c, 0o600)); err != nil {
			x.t.Fatal(err)
		}
		working.Segments = append(working.Segments, s)
	}
	return working
}

// TestFollowerFetchesOnlyMissingSegments lets a follower catch up that has one of five segments, a
// corrupt copy of another, and an intact and a corrupt start of two more.
func TestFollowerFetchesOnlyMissingSegments(t *testing.T) {
	t.Parallel()
	const size = 100_000
	var logs logged.Lines
	c := newCluster(t, 3, func(cfg *Config) {
		cfg.LogSegmentBytes, cfg.TrailingBytes, cfg.Logger = 256<<10, 0, hclog.New(&hclog.LoggerOptions{Output: &logs})
	}).start()
	away := c.follower()
	away.stop()
	var all [][]byte
	for i := range byte(5) {
		all = append(all, bytes.Repeat([]byte{i}, size))
	}
	away.putSegments(all[0], all[0], all[2][:size/4], all[0][:size/2])
	sent := c.leader().fill(20)
	for _, x := range c.running() { // Either may lead when the follower returns.
		x.awaitApplied(sent...)
		working := x.putSegments(all...)
		x.machine.mu.Lock()
		x.machine.segments = working
		x.machine.mu.Unlock()
		if err := x.group.takeSnapshot(); err != nil {
			t.Fatal(err)
		}
	}
	away.start()
	away.awaitApplied(sent...)

	away.machine.mu.Lock()
	restored := away.machine.segments
	away.machine.mu.Unlock()
	if damaged, err := restored.DamagedSegments(); len(restored.Segments) != len(all) || len(damaged) > 0 || err != nil {
		t.Errorf("the follower restored the segments %v, of which %v are damaged (error: %v); want %d intact ones", restored.Segments, damaged, err, len(all))
	}
	if want := fmt.Sprint("reused_bytes=", size+size/4); logs.Count("sending a snapshot without", want) == 0 {
		t.Errorf("the leader did not log %s", want)
	}
}

// TestOfferNeedsRoomOnlyForWhatIsSent gives a follower less free space than its segments take.
func TestOfferNeedsRoomOnlyForWhatIsSent(t *testing.T) {
	t.Parallel()
	x := newCluster(t, 1, func(cfg *Config) { cfg.LogSegmentBytes, cfg.DiskFreeLowBytes = 64<<10, 0 }).start().leader()
	segments := x.putSegments(make([]byte, 1<<20)).Segments
	g := newGroup(x.cfg, newTestMachine())
	defer g.cancel()
	g.dir, g.stores, g.freeBytes = x.group.dir, x.group.stores, func(string) (int64, error) { return 64<<10 + 1000, nil }
	held, err := g.stores.Snapshots.Incoming.Gather(t.Context(), 1, true, segments)
	if err != nil || !slices.Equal(held, segments) {
		t.Fatalf("Gather() = %v, %v; want %v", held, err, segments)
	}
	for sendBytes, refused := range map[int]bool{1000: false, 1001: true} {
		status, text := g.dispatchCall(t.Context(), "leader", callOffer, fmt.Appendf(nil, `{"index":1,"send_bytes":%d}`, sendBytes))
		if (status != callOK) != refused || strings.Contains(string(text), guard.ErrInstallNoRoom.Error()) != refused {
			t.Errorf("an offer of %d bytes got status %d with %q, want a refusal for lack of room: %t", sendBytes, status, text, refused)
		}
	}
}

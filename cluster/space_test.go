package cluster

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
)

func TestSpaceHasAWayBack(t *testing.T) {
	t.Parallel()
	const low, live = 400, 1000
	now := spacePlenty
	for _, step := range []struct {
		free int64
		want space
	}{
		{1401, spacePlenty}, {1399, spaceLow}, {1401, spaceLow}, {1540, spacePlenty}, {1399, spaceLow}, {101, spaceLow}, {99, spaceCritical}, {105, spaceCritical},
		{120, spaceLow}, {50, spaceCritical}, {2000, spacePlenty},
	} {
		if now = judgeSpace(now, step.free, low, live); now != step.want {
			t.Errorf("%d free: %v, want %v", step.free, now, step.want)
		}
	}
}

// TestLowDiskShortensTheLog: the log goes, but for what safety asks for, the older snapshot and the reserve go where space is critical, and come back.
func TestLowDiskShortensTheLog(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(cfg *Config) { cfg.LogSegmentBytes, cfg.DiskFreeLowBytes = 256<<10, 0 }).start()
	x := c.leader()
	for range 2 {
		x.fill(10)
		if err := x.group.takeSnapshot(); err != nil {
			t.Fatal(err)
		}
	}
	x.fill(10)
	segments := func() int {
		files, _ := filepath.Glob(filepath.Join(x.cfg.DataDir, "log", "*.wal"))
		return len(files)
	}
	before := segments()
	x.group.dir.MakeReserve(1 << 20)
	if now := x.group.lookAtSpace(spacePlenty, 1<<50); now != spaceCritical {
		t.Fatal(now)
	}
	if datadir.Exists(filepath.Join(x.cfg.DataDir, "reserve")) {
		t.Error("the reserve is still there")
	}
	eventually(t, "a snapshot and a short log", func() bool {
		first, _ := x.group.stores.Logs.FirstIndex()
		last, _ := x.group.stores.Logs.LastIndex()
		return last-first < 20 && segments() < before
	})
	x.fill(3)
}

// TestSnapshotLeavesRoom: a snapshot must not take the space that the next append needs, and one that would free nothing is not asked for again and again.
func TestSnapshotLeavesRoom(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(cfg *Config) { cfg.LogSegmentBytes, cfg.DiskFreeLowBytes = 256<<10, 0 }).start()
	x := c.leader()
	x.fill(10)
	usage := x.group.fsm.usage
	if n := usage.Frees(x.machine.LiveBytes()); n < 256<<10 {
		t.Errorf("the first snapshot is said to free %d bytes", n)
	}
	x.group.cfg.LogSegmentBytes = 1 << 60
	if err := x.group.takeSnapshot(); err == nil {
		t.Error("a snapshot was taken that leaves no room")
	}
	x.group.cfg.LogSegmentBytes = 256 << 10
	if err := x.group.takeSnapshot(); err != nil {
		t.Fatal(err)
	}
	if n := usage.Frees(x.machine.LiveBytes()); n != 0 {
		t.Errorf("right after a snapshot another one is said to free %d bytes", n)
	}
}

// TestSnapshotThatFoundNoSpace: nobody begins another one until there is more.
func TestSnapshotThatFoundNoSpace(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(cfg *Config) { cfg.DiskFreeLowBytes = 0 }).start()
	x := c.leader()
	x.fill(10)
	snapshots := x.group.stores.Snapshots
	snapshots.NewFile = func(string) (storage.File, error) { return nil, syscall.ENOSPC }
	var short *noRoom
	if err := x.group.takeSnapshot(); !errors.As(err, &short) || !short.failed {
		t.Fatalf("%v", err)
	}
	if left, err := os.ReadDir(snapshots.Path); len(left) > 0 || err != nil {
		t.Errorf("left behind: %v, %v", left, err)
	}
	snapshots.NewFile = storage.NewFile
	if err := x.group.takeSnapshot(); err != nil {
		t.Errorf("with space: %v", err)
	}
}

// TestInstallNeedsRoom: a follower whose disk is full takes no snapshot, and has it once there is space.
func TestInstallNeedsRoom(t *testing.T) {
	t.Parallel()
	g := newGroup(Config{LogSegmentBytes: 64, Logger: hclog.NewNullLogger()}, newTestMachine())
	defer g.cancel()
	g.dir = datadir.StandIn("", datadir.Identity{})
	free := int64(1000)
	g.free = func(string) (int64, error) { return free, nil }
	for name, end := range map[string]func() error{
		"a snapshot that fits": func() error { return g.roomForInstall(936) },
		"another leader's log": func() error { g.fsm.applied.Add(1); return nil },
	} {
		if err := g.roomForInstall(937); !errors.Is(err, guard.ErrInstallNoRoom) || g.Trouble().NoRoom == "" {
			t.Errorf("a snapshot that leaves no room: %v, %+v", err, g.Trouble())
		}
		if err := end(); err != nil || g.Trouble().NoRoom != "" {
			t.Errorf("after %s: %v, %+v", name, err, g.Trouble())
		}
	}
}

func TestShortageOfRoomEnds(t *testing.T) {
	t.Parallel()
	const segment, needed = 64, 500
	for _, tt := range []struct {
		name   string
		short  noRoom
		free   int64
		waited time.Duration
		want   bool
	}{
		{"too little, as before", noRoom{free: 400}, 400, time.Hour, false},
		{"enough", noRoom{free: 400}, 500, 0, true},
		{"it found none, and nothing has changed", noRoom{free: 600, failed: true}, 600, time.Minute, false},
		{"some has come free", noRoom{free: 600, failed: true}, 664, time.Second, true},
		{"the state may be smaller by now", noRoom{free: 600, failed: true}, 600, roomLook, true},
		{"the state may be smaller, but there is less", noRoom{free: 600, failed: true}, 499, roomLook, false},
	} {
		if got := tt.short.over(tt.free, needed, segment, tt.waited); got != tt.want {
			t.Errorf("%s: another attempt: %v", tt.name, got)
		}
	}
}

// TestFullDiskIsExplained: in one sentence that does not contradict itself.
func TestFullDiskIsExplained(t *testing.T) {
	t.Parallel()
	free := int64(20 << 20)
	var told error
	g := newGroup(Config{DataDir: "/data", LogSegmentBytes: 64 << 20, Fatal: func(err error) { told = err }}, newTestMachine())
	defer g.cancel()
	g.free = func(string) (int64, error) { return free, nil }
	cause := &os.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}
	g.fatal(cause)
	if want := "the disk of the data folder /data is full: 20 MiB are free, about 128 MiB are needed; nothing confirmed is lost: make room and start the node again: " + cause.Error(); told.Error() != want || !errors.Is(told, syscall.ENOSPC) {
		t.Errorf("%v\nwant %s", told, want)
	}
	free = 1 << 30
	if g.fatal(cause); strings.Contains(told.Error(), "free") {
		t.Errorf("full, and free: %v", told)
	}
	if other := errors.New("other"); g.explainFull(other) != other {
		t.Error("another error was taken for a full disk")
	}
}

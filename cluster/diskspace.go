package cluster

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
)

// A disk that fills up must not crash the node unexpectedly. The state machine blocks publishers
// while the free space is less than Config.DiskFreeLowBytes plus the size of a snapshot
// (Machine.LiveBytes). Other commands, mainly acks, still need log space, and shortening the log
// needs one more snapshot. The node therefore distinguishes three levels of free space:
//
//   - plenty: The node keeps a reserve, which is a file that only occupies space. Its size is a
//     quarter of DiskFreeLowBytes. The closer it gets to the next level, the less of the log it
//     keeps for lagging followers.
//   - low: Less than DiskFreeLowBytes + LiveBytes is free. The node takes a snapshot, keeps only
//     the log entries that safety requires, and deletes the older snapshot, which such a short log
//     no longer reaches. It repeats this whenever that would free a log segment. It takes no
//     snapshot that would leave less than one segment free.
//   - critical: Less than the size of the reserve is free, so another program is filling the disk.
//     The node deletes the reserve to make room for acks and one snapshot.
//
// The node leaves a level once the free space is 10% above that level's threshold, and recreates
// the reserve when it is back at plenty. If all of this is not enough, the next write fails and the
// process exits. That is safe, because nothing that depends on the failed write has been confirmed.
const (
	reserveDivisor     = 4 // the reserve is DiskFreeLowBytes / reserveDivisor
	spaceCheckInterval = 500 * time.Millisecond
	spaceClearPercent  = 110
)

// spaceLevel classifies the free disk space.
type spaceLevel uint8

const (
	spacePlenty spaceLevel = iota
	spaceLow
	spaceCritical
)

func (s spaceLevel) String() string { return [...]string{"plenty", "low", "critical"}[s] }

// classifySpace returns the level for the given free space. low is Config.DiskFreeLowBytes, and
// live is the size of a snapshot. A level ends only 10% above its threshold, which prevents
// flapping.
func classifySpace(before spaceLevel, free, low, live int64) spaceLevel {
	threshold := func(s spaceLevel, limit int64) int64 {
		if before >= s {
			return limit / 100 * spaceClearPercent
		}
		return limit
	}
	switch {
	case free < threshold(spaceCritical, low/reserveDivisor):
		return spaceCritical
	case free < threshold(spaceLow, low+live):
		return spaceLow
	}
	return spacePlenty
}

// watchDiskSpace periodically checks the free space on the data directory's disk.
func (g *Group) watchDiskSpace() {
	if g.cfg.DiskFreeLowBytes == 0 {
		return
	}
	tick := time.NewTicker(spaceCheckInterval)
	defer tick.Stop()
	var level spaceLevel
	for {
		level = g.checkDiskSpace(level, g.cfg.DiskFreeLowBytes)
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// checkDiskSpace determines the current level, takes the actions for it, and returns it.
func (g *Group) checkDiskSpace(before spaceLevel, low int64) spaceLevel {
	free, err := g.freeBytes(g.dir.Path)
	if err != nil {
		return before
	}
	live := g.machine.LiveBytes()
	level := classifySpace(before, free, low, live)
	g.fsm.usage.Tight.Store(level != spacePlenty)
	g.fsm.usage.SetRoom(free - low - live)
	if level == spaceCritical {
		g.dir.ReleaseReserve()
	}
	if level != spacePlenty {
		g.stores.Snapshots.DropOlder()
		if level > before || g.fsm.usage.Frees(live) >= int64(g.cfg.LogSegmentBytes) {
			g.fsm.usage.Ask()
		}
	}
	if level == spacePlenty {
		g.dir.MakeReserve(low / reserveDivisor)
	}
	if level != before {
		g.log.Warn("the free disk space of the data directory crossed a threshold", "now", level.String(), "before", before.String(), "free_bytes", free, "live_bytes", live,
			"low_bytes", low)
	}
	return level
}

// noSpaceError means that the disk has no room for a snapshot. This is not fatal, because the log
// just stays long, whereas a log write that finds no space ends the process.
type noSpaceError struct {
	free, needed int64 // in bytes
	failed       bool  // the snapshot was attempted, so needed was an underestimate
}

func (e *noSpaceError) Error() string {
	if e.failed {
		return fmt.Sprintf("a snapshot did not fit in the %d MiB of free disk space", e.free>>20)
	}
	return fmt.Sprintf("a snapshot needs about %d MiB of disk space, but only %d MiB are free", e.needed>>20, e.free>>20)
}

// noSpaceRetryInterval is how long a failed snapshot waits for more space before it is retried
// anyway, because the state may have shrunk.
const noSpaceRetryInterval = 10 * time.Minute

// shouldRetry reports whether another snapshot attempt is worthwhile, given the space that is free
// and needed now and the time since the error.
func (e *noSpaceError) shouldRetry(free, needed, segment int64, waited time.Duration) bool {
	return free >= needed && (!e.failed || free >= e.free+segment || waited >= noSpaceRetryInterval)
}

// snapshotSpace returns the free space and the space that a snapshot needs, which includes one log
// segment as headroom.
func (g *Group) snapshotSpace() (free, needed int64, err error) {
	free, err = g.freeBytes(g.dir.Path)
	return free, g.machine.SnapshotBytes() + int64(g.cfg.LogSegmentBytes), err
}

// awaitSpace waits until another snapshot attempt is worthwhile or the Group closes.
func (g *Group) awaitSpace(noSpace *noSpaceError) {
	began := time.Now()
	tick := time.NewTicker(snapshotRetry)
	defer tick.Stop()
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
		if free, needed, err := g.snapshotSpace(); err != nil || noSpace.shouldRetry(free, needed, int64(g.cfg.LogSegmentBytes), time.Since(began)) {
			return
		}
	}
}

// checkSpaceForInstall returns an error if a snapshot from the leader does not fit on the disk.
// size does not include the segments that this node already has. The leader retries later.
func (g *Group) checkSpaceForInstall(size int64) error {
	free, err := g.freeBytes(g.dir.Path)
	needed := size + int64(g.cfg.LogSegmentBytes)
	if err != nil || free >= needed {
		g.refusedInstall.Store(nil)
		return nil
	}
	noSpace := &noSpaceError{free: free, needed: needed}
	g.refusedInstall.Store(&refusedInstall{noSpace, g.fsm.applied.Load()})
	if g.warnCooldown.Over("install") {
		g.log.Warn("this node cannot catch up because there is not enough disk space for the leader's snapshot", "cause", noSpace)
	}
	return fmt.Errorf("%w: %w", guard.ErrInstallNoRoom, noSpace)
}

// releaseReserveIfFull deletes the reserve file if the node starts on a full disk, because even
// saving the boot number (the incarnation number of the process) needs a disk block.
func (g *Group) releaseReserveIfFull() {
	if free, err := g.freeBytes(g.dir.Path); err == nil && free < g.cfg.DiskFreeLowBytes/reserveDivisor {
		g.dir.ReleaseReserve()
	}
}

// explainDiskFull adds the free and the needed space to an error that was caused by a full disk. It
// returns other errors unchanged.
func (g *Group) explainDiskFull(err error) error {
	if !storage.IsFull(err) {
		return err
	}
	needed := 2*int64(g.cfg.LogSegmentBytes) + g.cfg.DiskFreeLowBytes
	if g.stores != nil && g.stores.Snapshots != nil {
		if list, err := g.stores.Snapshots.List(); err == nil && len(list) > 0 {
			needed += list[0].Size
		}
	}
	figures := ""
	// Omit the figures if enough space has been freed since the error.
	if free, _ := g.freeBytes(g.cfg.DataDir); free < needed {
		figures = fmt.Sprintf("%d MiB are free and about %d MiB are needed; ", free>>20, needed>>20)
	}
	return fmt.Errorf("the disk of the data directory %s is full: %sno confirmed message is lost; free some space and start the node again: %w", g.cfg.DataDir, figures, err)
}

// refusedInstall records a snapshot from the leader that did not fit on the disk. It is reported
// until the node's applied index changes, whether through a snapshot or through the log.
type refusedInstall struct {
	err     *noSpaceError
	applied uint64
}

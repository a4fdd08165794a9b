package cluster

import (
	"fmt"
	"time"

	"github.com/triagemq/triagemq/cluster/guard"
	"github.com/triagemq/triagemq/cluster/storage"
)

// A disk that fills up must not end a node by surprise. The Machine holds publishers while less than Config.DiskFreeLowBytes beside a snapshot is free; what goes
// on meanwhile (acknowledgements above all) still needs log, and a shorter log needs one more snapshot:
//
//	plenty   a reserve file of a quarter of DiskFreeLowBytes is allocated
//	low      free < DiskFreeLowBytes + LiveBytes: a snapshot is taken, as few entries stay behind it as safety asks for, and the older snapshot, to which such a
//	         log does not reach back, is removed; again whenever that frees a segment's worth. A snapshot that would leave less than a segment is not taken
//	critical free < the reserve: somebody else fills the disk. The reserve is given up, for acknowledgements and one snapshot
//
// The reserve is made again once it fits with a tenth to spare. Where all that is not enough the next write fails and ends the process, which is safe: nothing
// was promised on the strength of it.
const (
	reservePart       = 4 // of DiskFreeLowBytes
	spaceLookEvery    = 500 * time.Millisecond
	spaceClearPercent = 110
)

// space is how much there is.
type space uint8

const (
	spacePlenty space = iota
	spaceLow
	spaceCritical
)

func (s space) String() string { return [...]string{"plenty", "low", "critical"}[s] }

// judgeSpace has the rule, with a tenth of way back before a state ends.
func judgeSpace(before space, free, low, live int64) space {
	back := func(s space, limit int64) int64 {
		if before >= s {
			return limit / 100 * spaceClearPercent
		}
		return limit
	}
	switch {
	case free < back(spaceCritical, low/reservePart):
		return spaceCritical
	case free < back(spaceLow, low+live):
		return spaceLow
	}
	return spacePlenty
}

// watchSpace looks at the disk of the data folder.
func (g *Group) watchSpace() {
	if g.cfg.DiskFreeLowBytes == 0 {
		return
	}
	tick := time.NewTicker(spaceLookEvery)
	defer tick.Stop()
	var now space
	for {
		now = g.lookAtSpace(now, g.cfg.DiskFreeLowBytes)
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
	}
}

func (g *Group) lookAtSpace(before space, low int64) space {
	free, err := g.free(g.dir.Path)
	if err != nil {
		return before
	}
	live := g.machine.LiveBytes()
	now := judgeSpace(before, free, low, live)
	g.fsm.usage.Tight.Store(now != spacePlenty)
	if now == spaceCritical {
		g.dir.ReleaseReserve()
	}
	if now != spacePlenty {
		g.stores.Snapshots.DropOlder()
		if now > before || g.fsm.usage.Frees(live) >= int64(g.cfg.LogSegmentBytes) {
			g.fsm.usage.Ask()
		}
	}
	if now == spacePlenty {
		g.dir.MakeReserve(low / reservePart)
	}
	if now != before {
		g.log.Warn("space on the disk of the data folder", "now", now.String(), "before", before.String(), "free_bytes", free, "live_bytes", live,
			"low_bytes", low)
	}
	return now
}

// noRoom says that there is no space for a snapshot. The log stays long, which harms nobody; an append that finds no space ends the process.
type noRoom struct {
	free, needed int64 // bytes
	failed       bool  // it was begun all the same: needed was too low
}

func (e *noRoom) Error() string {
	if e.failed {
		return fmt.Sprintf("%d MiB of the data folder's disk were free, too little for a snapshot", e.free>>20)
	}
	return fmt.Sprintf("a snapshot needs about %d MiB of the data folder's disk, and %d MiB are free", e.needed>>20, e.free>>20)
}

// roomLook is how long a snapshot that found no space waits for more of it, before it is tried anyway: the state may have become smaller.
const roomLook = 10 * time.Minute

// over tells whether another attempt is worth it after a time, with so many bytes free and needed now.
func (e *noRoom) over(free, needed, segment int64, waited time.Duration) bool {
	return free >= needed && (!e.failed || free >= e.free+segment || waited >= roomLook)
}

// snapshotRoom is what is free, and what a snapshot needs: what it writes, and a segment of the log beside it.
func (g *Group) snapshotRoom() (free, needed int64, err error) {
	free, err = g.free(g.dir.Path)
	return free, g.machine.SnapshotBytes() + int64(g.cfg.LogSegmentBytes), err
}

// awaitRoom waits until another attempt is worth it, or the group closes.
func (g *Group) awaitRoom(short *noRoom) {
	began := time.Now()
	tick := time.NewTicker(snapshotRetry)
	defer tick.Stop()
	for {
		select {
		case <-g.ctx.Done():
			return
		case <-tick.C:
		}
		if free, needed, err := g.snapshotRoom(); err != nil || short.over(free, needed, int64(g.cfg.LogSegmentBytes), time.Since(began)) {
			return
		}
	}
}

// roomForInstall refuses a snapshot of a leader for which there is no space. The leader tries again after a while.
func (g *Group) roomForInstall(size int64) error {
	free, err := g.free(g.dir.Path)
	needed := size + int64(g.cfg.LogSegmentBytes)
	if err != nil || free >= needed {
		g.refused.Store(nil)
		return nil
	}
	short := &noRoom{free: free, needed: needed}
	g.refused.Store(&refusedInstall{short, g.fsm.applied.Load()})
	if g.warned.Over("install") {
		g.log.Warn("this node is behind, and cannot take the leader's snapshot until the disk has room for it", "cause", short)
	}
	return fmt.Errorf("%w: %w", guard.ErrInstallNoRoom, short)
}

// makeRoom gives the reserve up before a start on a disk that is full: even the boot number needs a block.
func (g *Group) makeRoom() {
	if free, err := g.free(g.dir.Path); err == nil && free < g.cfg.DiskFreeLowBytes/reservePart {
		g.dir.ReleaseReserve()
	}
}

// explainFull says of a write that found no space how much there is and how much is needed.
func (g *Group) explainFull(err error) error {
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
	if free, _ := g.free(g.cfg.DataDir); free < needed { // else some has come free since
		figures = fmt.Sprintf("%d MiB are free, about %d MiB are needed; ", free>>20, needed>>20)
	}
	return fmt.Errorf("the disk of the data folder %s is full: %snothing confirmed is lost: make room and start the node again: %w", g.cfg.DataDir, figures, err)
}

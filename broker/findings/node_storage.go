package findings

import (
	"math"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/phrase"
)

// roomUnknown stands for the room on a disk whose free space is not known.
const roomUnknown = math.MaxInt64

// checkDisks reports the nodes whose disk alarm is near, and returns the least room that any node
// of the active site has.
func (e *nodeExaminer) checkDisks(r *round, nodes []broker.NodeDetails, usage []broker.VHostUsage) (leastRoom int64) {
	defer e.disks.endRound()
	leastRoom = roomUnknown
	for _, n := range nodes {
		if n.Running && n.DiskFree > 0 && !n.IsStandby() {
			leastRoom = min(leastRoom, n.DiskFree-n.DiskLimit)
		}
	}
	e.records.update(usage, leastRoom)
	var storedBytes int64
	for _, u := range usage {
		storedBytes += u.TotalBytes()
	}
	e.stored.record(r.now, reading{level: storedBytes - e.records.harmless}, storageHorizon)
	for _, n := range nodes {
		disk := e.disks.of(n.Node)
		if !n.Running || n.DiskFree <= 0 {
			continue
		}
		room := n.DiskFree - n.DiskLimit
		disk.record(r.now, reading{level: -room - e.records.harmless}, storageHorizon)
		wasFilling := r.had(nodeObject(n.Name), "", DiskFilling)
		growth, steady := e.diskGrowth(disk, wasFilling)
		left, soon := forecast(growth, room, wasFilling)
		if steady && soon && !n.DiskAlarm {
			addDiskFilling(r, &n, room, left, e.records.bytes, e.isForeign(disk))
		}
	}
	return leastRoom
}

// recordGrowth follows the size of the job records of all virtual hosts. They stop growing at their
// size limits, so their growth is left out of the forecast while every disk has room for the rest.
type recordGrowth struct {
	bytes    int64 // in the last round
	harmless int64 // the sum of the changes that are left out
}

func (g *recordGrowth) update(usage []broker.VHostUsage, leastRoom int64) {
	var bytes int64
	for _, u := range usage {
		records := &u.JobRecords
		bytes += records.Bytes
		if records.Bytes > 0 && leastRoom > 0 {
			leastRoom -= max(records.LimitBytes-records.Bytes, 0)
		}
	}
	if leastRoom > 0 {
		g.harmless += bytes - g.bytes
	}
	g.bytes = bytes
}

// diskGrowth returns how fast a disk loses room. The Raft log, snapshots and other programs use
// space for minutes at a time, so until ten minutes of samples exist, it counts only the growth
// that stored messages cause.
func (e *nodeExaminer) diskGrowth(disk *trend, wasFilling bool) (_ change, steady bool) {
	growth, steady := disk.steadyGrowth(wasFilling)
	if growth.span >= storageHorizon*9/10 {
		return growth, steady
	}
	stored, storedSteady := e.stored.steadyGrowth(wasFilling)
	// Every queued byte also raises the threshold of the disk alarm by one byte.
	growth.level = min(growth.level, int64(2*stored.growth()*growth.span.Seconds()))
	return growth, steady && storedSteady
}

// foreignGrowthFactor is how much faster than the stored messages a disk must fill for them not to
// be the cause. A message takes room in the log and in a snapshot, and raises the alarm's
// threshold.
const foreignGrowthFactor = 8

// isForeign reports whether stored messages explain only a small part of a disk's growth.
func (e *nodeExaminer) isForeign(disk *trend) bool {
	return foreignGrowthFactor*max(e.stored.over(storageHorizon).level, 0) < disk.over(storageHorizon).level
}

func addDiskFilling(r *round, n *broker.NodeDetails, room int64, left time.Duration, recordBytes int64, isForeign bool) {
	node, isStandby := n.Name, n.IsStandby()
	f := &Finding{Code: DiskFilling, Severity: Warning, Object: nodeObject(node), Label: "disk filling"}
	f.MonitorsOnly = true
	r.add(f, func(d *Description) {
		d.summarize("at the current rate, node %s will raise a disk alarm in about %s (%s left)",
			node, roughly(left), phrase.Size(room))
		d.Impact = "a disk alarm blocks publishers on all nodes"
		if isStandby {
			d.Impact = "a standby's alarm blocks no publishers, but the standby falls behind once its disk is full"
		}
		d.fact("bytes_left", room)
		d.fact("seconds_left", seconds(left))
		if isForeign {
			d.Summary += "; stored messages do not explain the growth, so another program is probably filling the disk"
			d.advise("find what else writes to the file system of the data directory, or give the node a disk of its own")
			d.fact("growth", "not_messages")
			return
		}
		d.suggest("give the node more disk space, or let the consumers catch up. To find the growing queues, run",
			&Command{Name: "top"})
		d.suggest("if a stream is growing, lower its retention with a policy. To see the streams, run",
			&Command{Name: "stream list"})
		if recordBytes > 0 {
			d.suggest("job records take "+phrase.Size(recordBytes)+", which triagemq job keep --max-size can limit. "+
				"To see their size in each virtual host, run", &Command{Name: "vhost quota list"})
		}
	})
}

package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

const (
	// An alarm ends only when there is some way back to its level, so that it does not flutter. With memory the way is short: it is what consumers must drain before publishers go on.
	memoryWayBackPart     = 50 // of the level
	memoryWayBackBytesMax = 32 << 20
	diskWayBackPart       = 10

	// Above groupFullPercent of the group's limit this node holds publishers whoever uses the memory: another process of the group, the kernel for sockets, or
	// this process with pages that are not its own. The next who asks for memory may be the one that is killed.
	groupFullPercent = 85
)

// AlarmDetail says what a node is short of. Its publishers go on once as much is free as is needed.
type AlarmDetail struct {
	Resource    string `json:"resource"` // memory, disk
	FreeBytes   int64  `json:"free_bytes"`
	NeededBytes int64  `json:"needed_bytes"`
}

// alarmText says what is missing: "disk: 1200 MB free, 3000 MB needed".
func alarmText(details []AlarmDetail) string {
	var parts []string
	for _, d := range details {
		parts = append(parts, fmt.Sprintf("%s: %d MB free, %d MB needed", d.Resource, d.FreeBytes/1e6, d.NeededBytes/1e6))
	}
	return strings.Join(parts, "; ")
}

// level is where an alarm begins, and how much is free where it ends.
type level struct {
	free, low, enough int64 // the alarm begins below low and ends from enough on
}

// judge keeps an alarm up, or ends or raises it: any level begins it, and all must be past for it to end.
func (a alarms) judge(alarm alarms, levels ...level) alarms {
	past := 0
	for _, l := range levels {
		if l.free < l.low {
			return a | alarm
		}
		if l.free >= l.enough {
			past++
		}
	}
	if past == len(levels) {
		return a &^ alarm
	}
	return a
}

// below is the level of a resource of which at most that many bytes may be used.
func below(most, used, limit int64) level {
	return level{free: limit - used, low: limit - most, enough: limit - most + min(most/memoryWayBackPart, memoryWayBackBytesMax)}
}

// memoryLevels are the watermark's and, where there is one, the control group's.
func (m *measurement) memoryLevels() []level {
	u := &m.memory
	levels := []level{below(m.watermarkBytes, u.OwnBytes, u.LimitBytes)}
	if u.GroupLimitBytes > 0 {
		levels = append(levels, below(u.GroupLimitBytes/100*groupFullPercent, u.GroupUsedBytes, u.GroupLimitBytes))
	}
	return levels
}

// diskLevel leaves room for a snapshot of the live state beside what the log needs: a node that falls behind is sent one with all its files.
func (n *Node) diskLevel(m *measurement, liveBytes int64) level {
	low := n.cfg.DiskFreeLowBytes + liveBytes
	return level{free: m.freeBytes, low: low, enough: low + low/diskWayBackPart}
}

// judge applies the levels; an unknown figure leaves its alarm as it is.
func (n *Node) judge(before alarms, m *measurement, liveBytes int64) alarms {
	a := before
	if m.memory.OwnBytes >= 0 {
		a = a.judge(alarmMemory, m.memoryLevels()...)
	}
	if n.cfg.DiskFreeLowBytes != 0 && m.freeBytes >= 0 {
		a = a.judge(alarmDisk, n.diskLevel(m, liveBytes))
	}
	return a
}

// alarmDetails are those of this node's alarms.
func (n *Node) alarmDetails() (details []AlarmDetail) {
	m, held := n.meter.last.Load(), n.flow.ownAlarms()
	if held&alarmMemory != 0 {
		l := slices.MinFunc(m.memoryLevels(), func(a, b level) int { return cmp.Compare(a.free-a.enough, b.free-b.enough) })
		details = append(details, AlarmDetail{Resource: "memory", FreeBytes: l.free, NeededBytes: l.enough})
	}
	if held&alarmDisk != 0 {
		l := n.diskLevel(m, n.LiveBytes())
		details = append(details, AlarmDetail{Resource: "disk", FreeBytes: l.free, NeededBytes: l.enough})
	}
	return details
}

// figures are those of a look, for the log.
func (n *Node) figures(m *measurement) []any {
	u, disk := &m.memory, n.diskLevel(m, n.LiveBytes())
	return []any{"memory_bytes", u.OwnBytes, "memory_watermark_bytes", m.watermarkBytes, "memory_limit_bytes", u.LimitBytes, "group_used_bytes", u.GroupUsedBytes,
		"data_dir", n.cfg.DataDir, "free_bytes", m.freeBytes, "free_needed_bytes", disk.enough}
}

// alarmLogEvery is the least time between two lines: publishers that are faster than consumers raise and end an alarm every second.
const alarmLogEvery = 10 * time.Second

// alarmLog writes changes down: the first at once, what follows within alarmLogEvery as one.
type alarmLog struct {
	logger  hclog.Logger
	present alarms
	changes int       // since the last line
	next    time.Time // no line before it
}

func (l *alarmLog) follow(a alarms, now time.Time, figures func() []any) {
	if a != l.present {
		l.present = a
		l.changes++
	}
	if l.changes == 0 || now.Before(l.next) {
		return
	}
	l.logger.Warn("alarms changed: publishers are held on all nodes while one stands", append([]any{"alarms", a.String(), "changes", l.changes}, figures()...)...)
	l.changes, l.next = 0, now.Add(alarmLogEvery)
}

// spreadBound is how long a node may take to hear of alarms; if it does not, the next keep-alive tells it.
const spreadBound = time.Second

// spreadAlarms tells the leader of this node's alarms, and all nodes where this one leads, as soon as they change. Keep-alives carry the same, but a flood of
// publishers on other nodes would go on for up to two of their intervals.
func (n *Node) spreadAlarms(ctx context.Context) {
	var told alarms
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.flow.spread:
		}
		leadership, _ := n.log.Leadership()
		word := n.flow.ownAlarms()
		var to []string
		if leadership.Self {
			all := n.flow.word(leadership.Term)
			n.flow.heardLeader(all) // the leader heeds its own word
			word = all.Alarms
			for _, m := range n.log.Members() {
				to = append(to, m.Node)
			}
		} else if leadership.Node != "" {
			to = append(to, leadership.Node)
		}
		if word != told {
			told = word
			n.tellHeard(ctx, to)
		}
	}
}

func (n *Node) tellHeard(ctx context.Context, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, spreadBound)
	defer cancel()
	request := append([]byte(tellHeard), n.Beacon()...)
	var calls sync.WaitGroup
	for _, node := range nodes {
		if node != n.self {
			calls.Go(func() { _, _ = n.log.Call(ctx, node, request) })
		}
	}
	calls.Wait()
}

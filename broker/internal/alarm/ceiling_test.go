package alarm

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

const mib = 1 << 20

func TestStreamCeiling(t *testing.T) {
	const liveBytes = 100
	for _, c := range []struct {
		name      string
		low, free int64
		streams   Streams
		want      uint64
	}{
		{"room", 400, 1000, Streams{WrittenBytes: 5000, CaughtUp: true}, 5600},
		{"pending bytes", 400, 1000, Streams{WrittenBytes: 5000, PendingBytes: 50, CaughtUp: true}, 5550},
		{"no hard links", 400, 1000, Streams{WrittenBytes: 5000, Copied: true, CaughtUp: true}, 5300},
		{"at the alarm's threshold", 400, 500, Streams{WrittenBytes: 5000, CaughtUp: true}, 5100},
		{"inside the reserve", 400, 10, Streams{WrittenBytes: 5000, CaughtUp: true}, 5000},
		{"full before the first byte", 400, 10, Streams{CaughtUp: true}, 1},
		{"behind", 400, 1000, Streams{WrittenBytes: 5000}, 0},
		{"alarm turned off", 0, 1000, Streams{WrittenBytes: 5000, CaughtUp: true}, 0},
		{"free space unknown", 400, -1, Streams{WrittenBytes: 5000, CaughtUp: true}, 0},
	} {
		got := newMonitor(c.low).streamCeiling(c.streams, &Sample{DiskFreeBytes: c.free}, liveBytes)
		if got != c.want {
			t.Errorf("%s: streamCeiling() = %d, want %d", c.name, got, c.want)
		}
	}
}

// TestNextCeiling checks that the logged ceiling never allows more than the measured one, and that
// small changes need no log entry.
func TestNextCeiling(t *testing.T) {
	var logged uint64
	for _, step := range []struct{ writtenMiB, measuredMiB, wantMiB uint64 }{
		{100, 900, 800},
		// The free space changes a little.
		{100, 801, 800}, {100, 1000, 800},
		// It shrinks, and recovers.
		{100, 500, 450}, {100, 900, 800},
		// A stream with retention is written to, which leaves the free space unchanged.
		{200, 1000, 800}, {300, 1100, 1000},
		// The disk is full, and then the alarm is turned off.
		{300, 300, 299}, {300, 290, 299}, {300, 301, 299}, {300, 0, 0},
	} {
		logged = nextCeiling(logged, step.measuredMiB*mib, step.writtenMiB*mib)
		if logged != step.wantMiB*mib {
			t.Errorf("step %+v: the logged ceiling is %d MiB", step, logged/mib)
		}
	}
}

// TestWritesTriggerSample checks that the monitor does not wait for its timer while the disk fills.
func TestWritesTriggerSample(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		m := newMonitor(512 * mib)
		free := int64(640 * mib)
		m.read = func() Sample { return Sample{DiskFreeBytes: free} }
		go m.Run(t.Context())
		synctest.Wait()
		free = 500 * mib
		m.AddWrites(10 * mib)
		synctest.Wait()
		if m.tracker.Local() != 0 {
			t.Error("writing 1/64 of the free space triggered a sample")
		}
		m.AddWrites(1)
		synctest.Wait()
		if m.tracker.Local() != Disk {
			t.Error("writing more than 1/64 of the free space triggered no sample")
		}
	})
}

// TestNewLeaderWaitsForReports checks how long a new leader waits for another node.
func TestNewLeaderWaitsForReports(t *testing.T) {
	for _, c := range []struct {
		name   string
		report *Condition
		waited time.Duration
		want   bool
	}{
		{"silent", nil, reportAgeMax - 1, false},
		{"silent for too long", nil, reportAgeMax, true},
		{"behind", &Condition{}, catchUpWaitMax - 1, false},
		{"behind for too long", &Condition{}, catchUpWaitMax, true},
		{"caught up", &Condition{CaughtUp: true}, 0, true},
	} {
		tracker := NewTracker()
		if c.report != nil {
			tracker.ObserveNode("other", NodeReport{Condition: *c.report})
		}
		if tracker.HeardFromAll([]string{"other"}, c.waited) {
			t.Errorf("%s: HeardFromAll() = true before the leader has taken a sample itself", c.name)
		}
		tracker.setLocal(Condition{CaughtUp: true})
		if got := tracker.HeardFromAll([]string{"other"}, c.waited); got != c.want {
			t.Errorf("%s: HeardFromAll() = %v, want %v", c.name, got, c.want)
		}
	}
}

// TestNextResources checks that the leader combines all reports, that it loosens nothing before it
// has heard from all nodes, and that the report of a silent node expires.
func TestNextResources(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		tracker := NewTracker()
		tracker.setLocal(Condition{StreamCeilingBytes: 800 * mib})
		tracker.ObserveNode("small", NodeReport{Condition: Condition{Alarms: Disk, StreamCeilingBytes: 80 * mib}})
		tracker.ObserveNode("behind", NodeReport{})
		check := func(logged Resources, heardFromAll bool, want Resources) {
			t.Helper()
			if got := tracker.NextResources(logged, 0, heardFromAll); got != want {
				t.Errorf("NextResources(%+v, 0, %v) = %+v, want %+v", logged, heardFromAll, got, want)
			}
		}
		check(Resources{}, false, Resources{Disk, 70 * mib})
		check(Resources{Memory, 90 * mib}, false, Resources{Memory | Disk, 70 * mib})
		check(Resources{Memory, 10 * mib}, false, Resources{Memory | Disk, 10 * mib})
		check(Resources{Memory, 10 * mib}, true, Resources{Disk, 70 * mib})
		time.Sleep(reportAgeMax + 1)
		check(Resources{Disk, 70 * mib}, true, Resources{0, 700 * mib})
		tracker.setLocal(Condition{}) // No node has a ceiling now.
		check(Resources{0, 70 * mib}, false, Resources{0, 70 * mib})
		check(Resources{0, 70 * mib}, true, Resources{})
	})
}

func TestRoomBeforeAlarm(t *testing.T) {
	if got := RoomBeforeAlarm(5000, 1000, 400); got != 3900 {
		t.Errorf("the room is %d bytes, want 3900", got)
	}
	if got := RoomBeforeAlarm(0, 1000, 400); got < 1<<62 {
		t.Errorf("without a ceiling, the room is %d bytes", got)
	}
}

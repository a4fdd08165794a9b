package broker

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/memory"
)

func TestAlarmHysteresis(t *testing.T) {
	cfg := Default()
	cfg.DiskFreeLowBytes = 1000
	n, err := New(cfg)
	must(t, err)
	var a alarms
	for _, step := range []struct {
		own, group, free int64
		want             alarms
	}{
		{1000, 0, 1000, 0}, {1001, 0, 999, alarmMemory | alarmDisk}, {999, 0, 1099, alarmMemory | alarmDisk}, {-1, 0, -1, alarmMemory | alarmDisk},
		{981, 0, 1099, alarmMemory | alarmDisk}, {980, 0, 1099, alarmDisk}, {980, 0, 1100, 0},
		{100, 1700, -1, 0}, {100, 1701, -1, alarmMemory}, {100, 1667, -1, alarmMemory}, {1001, 1666, -1, alarmMemory}, {100, 1666, -1, 0},
	} {
		m := measurement{memory: memory.Usage{OwnBytes: step.own, LimitBytes: 2000, GroupUsedBytes: step.group, GroupLimitBytes: 2000}, watermarkBytes: 1000, freeBytes: step.free}
		if a = n.judge(a, &m, 0); a != step.want {
			t.Errorf("%+v: %v", step, a)
		}
	}
	if m := n.meter.last.Load(); m.memory.OwnBytes < 1 || m.watermarkBytes < 100<<20 || diskFreeBytes(t.TempDir()) < 1 {
		t.Errorf("figures of this machine are missing: %+v", m)
	}
}

// TestAlarmWayBack: with much memory, what consumers have to drain before publishers go on does not grow with it.
func TestAlarmWayBack(t *testing.T) {
	m := measurement{memory: memory.Usage{OwnBytes: 50<<30 - 32<<20, LimitBytes: 64 << 30}, watermarkBytes: 50 << 30}
	if a := alarmMemory.judge(alarmMemory, m.memoryLevels()...); a != 0 {
		t.Errorf("32 MiB below a watermark of 50 GiB the alarm stands: %v", a)
	}
}

// TestSpareMemoryIsNoAlarm: what the store keeps for later neither raises an alarm nor keeps one up.
func TestSpareMemoryIsNoAlarm(t *testing.T) {
	cfg := Default()
	cfg.DiskFreeLowBytes = 0
	n, err := New(cfg)
	must(t, err)
	used, spare := int64(990), int64(20)
	n.meter.trim = func() { spare = 0 }
	n.meter.read = func() measurement {
		return measurement{memory: memory.Usage{OwnBytes: used + spare, LimitBytes: 2000}, watermarkBytes: 1000}
	}
	for _, step := range []struct {
		used int64
		want alarms
	}{{990, 0}, {1001, alarmMemory}, {980, 0}} {
		used, spare = step.used, 20
		a, _ := n.look(n.flow.ownAlarms())
		n.flow.sampled(a)
		if a != step.want {
			t.Errorf("with %d in use: alarms %q", used, a)
		}
		if details := n.alarmDetails(); (a != 0) != slices.Equal(details, []AlarmDetail{{"memory", 2000 - 1001, 1020}}) {
			t.Errorf("with %d in use: %+v", used, details)
		}
	}
}

func TestAlarmLog(t *testing.T) {
	var written strings.Builder
	l := alarmLog{logger: hclog.New(&hclog.LoggerOptions{Output: &written})}
	began := time.Now()
	for _, step := range []struct {
		a     alarms
		after time.Duration
		lines int
	}{
		{0, 0, 0}, {alarmMemory, 0, 1}, {0, time.Second, 1}, {alarmMemory, 2 * time.Second, 1}, {0, 3 * time.Second, 1}, {0, 11 * time.Second, 2},
		{0, 30 * time.Second, 2}, {alarmDisk, 31 * time.Second, 3},
	} {
		if l.follow(step.a, began.Add(step.after), func() []any { return nil }); strings.Count(written.String(), "\n") != step.lines {
			t.Errorf("%+v: %s", step, written.String())
		}
	}
}

// TestMemoryAlarmWithoutProc uses an empty root directory, which is how macOS looks to a node.
func TestMemoryAlarmWithoutProc(t *testing.T) {
	chunks := arena.NewSpill(t.TempDir(), func(err error) { t.Error(err) })
	defer chunks.Close()
	source := openMemory(t.TempDir(), chunks)
	watermark := source.Read().OwnBytes + 128<<20
	judge := func(before alarms) alarms {
		return new(Node).judge(before, &measurement{memory: source.Read(), watermarkBytes: watermark}, 0)
	}
	bodies := chunks.Alloc(256 << 20)
	if judge(0) != alarmMemory {
		t.Error("message bodies above the watermark raise no alarm")
	}
	chunks.Free(bodies)
	if judge(alarmMemory) != 0 {
		t.Error("the alarm does not end when the bodies are freed")
	}
}

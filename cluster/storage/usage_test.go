package storage

import (
	"testing"
	"time"
)

func TestTrailingLogIsBoundedByBytesAndTime(t *testing.T) {
	t.Parallel()
	u := NewUsage(1<<40, 100<<20, time.Minute)
	live := func() int64 { return 0 }
	now := time.Unix(1000, 0)
	for i := uint64(1); i <= 300; i++ { // 1 MiB per second
		u.Add(i, 1<<20, now.Add(time.Duration(i)*time.Second), live)
	}
	now = now.Add(300 * time.Second)
	if got := keptEntries(u, 300, now); got < 60 || got > 62 {
		t.Errorf("log limited by time keeps %d entries, want about 60", got)
	}
	u.trailingTime = time.Hour
	for i := uint64(301); i <= 600; i++ {
		u.Add(i, 1<<20, now, live)
	}
	if got := keptEntries(u, 600, now); got < 100 || got > 102 {
		t.Errorf("log limited by bytes keeps %d entries, want about 100", got)
	}
	if got := keptEntries(u, 600, now.Add(2*time.Hour)); got != 0 {
		t.Errorf("log keeps %d entries after a long idle time, want 0", got)
	}
}

// TestLogLeavesRoomOnASmallDisk checks that neither the trailing log nor the time between snapshots
// uses up the space before the disk alarm.
func TestLogLeavesRoomOnASmallDisk(t *testing.T) {
	t.Parallel()
	u := NewUsage(64<<20, 1<<30, time.Minute)
	u.SetRoom(200 << 20)
	now := time.Unix(1000, 0)
	u.Add(1, 1<<20, now, nil)
	u.Frozen(0)
	for i := uint64(2); i <= 200; i++ {
		u.Add(i, 1<<20, now, func() int64 { return 1 })
	}
	if got := keptEntries(u, 200, now); got < 100 || got > 102 {
		t.Errorf("the log keeps %d entries of 1 MiB, want about 100", got)
	}
	if len(u.due) != 1 {
		t.Error("no snapshot is due although the log has used up the room")
	}
}

func TestSnapshotIsDueRelativeToLiveBytes(t *testing.T) {
	t.Parallel()
	u := NewUsage(10<<20, 0, 0)
	live := int64(20 * (1<<20 + entryCost))
	for i := uint64(1); i <= 20; i++ {
		u.Add(i, 1<<20, time.Unix(0, 0), func() int64 { return live })
	}
	if len(u.due) != 0 {
		t.Error("a snapshot is due before the applied bytes exceed the size of the state")
	}
	u.Add(21, 1<<20, time.Unix(0, 0), func() int64 { return live })
	if len(u.due) != 1 {
		t.Error("no snapshot is due after the applied bytes exceed the size of the state")
	}
	u.Frozen(0)
	if _, overdue := u.Overdue(); overdue {
		t.Error("Overdue() = true right after a snapshot")
	}
}

// TestSmallEntriesAreCounted checks that the number of entries that a restart has to replay is
// bounded too.
func TestSmallEntriesAreCounted(t *testing.T) {
	t.Parallel()
	u := NewUsage(64<<20, 0, 0)
	const most = 64 << 20 / entryCost
	for i := uint64(1); i <= most; i++ {
		u.Add(i, 100, time.Unix(0, 0), func() int64 { return 0 })
	}
	if len(u.due) != 1 {
		t.Errorf("no snapshot is due after %d entries of 100 bytes", most)
	}
}

// TestLogIsKeptLongerWithABacklog checks that ten minutes of light traffic are kept if they are
// less data to send than a snapshot.
func TestLogIsKeptLongerWithABacklog(t *testing.T) {
	// The table maps the size of the state to the first index that must be kept.
	for stateBytes, want := range map[int64]uint64{1 << 20: 540, 100 << 20: 500, 10 << 30: 2} {
		u, now := NewUsage(64<<20, 1<<30, time.Minute), time.Now()
		u.Frozen(stateBytes)
		for index := uint64(1); index <= 600; index++ {
			now = now.Add(time.Second)
			u.Add(index, 1<<20-1, now, func() int64 { return 1 })
		}
		if got := u.keepFrom(now); got != want {
			t.Errorf("with a state of %d MiB, the log is kept from %d, want %d", stateBytes>>20, got, want)
		}
	}
}

// TestSnapshotCooldownUnderLoad checks that snapshots are further apart in the log under heavy
// traffic. Each case gives the write rate, the size of the trailing log, whether the disk is nearly
// full, and the expected MiB of entries until the next snapshot is due.
func TestSnapshotCooldownUnderLoad(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mibPerSecond time.Duration
		trailingMiB  int64
		tight        bool
		wantMiB      int
	}{
		"little traffic":       {2, 1024, false, 65},
		"heavy traffic":        {20, 1024, false, 120},
		"extreme traffic":      {100, 1024, false, 257},
		"a short trailing log": {100, 1, false, 65},
		"a disk nearly full":   {100, 1024, true, 65},
	} {
		u, now, mib := NewUsage(64<<20, c.trailingMiB<<20, time.Minute), time.Unix(0, 0), 0
		u.Tight.Store(c.tight)
		u.Add(1, 1, now, nil)
		for u.Frozen(0); len(u.due) == 0; mib++ {
			now = now.Add(time.Second / c.mibPerSecond)
			u.Add(uint64(2+mib), 1<<20-entryCost, now, func() int64 { return 0 })
		}
		if mib != c.wantMiB {
			t.Errorf("%s: the next snapshot is due after %d MiB, want %d", name, mib, c.wantMiB)
		}
	}
}

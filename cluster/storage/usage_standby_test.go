package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

// addMiB applies the entries from first to last, each of 1 MiB.
func addMiB(u *Usage, first, last uint64) {
	for index := first; index <= last; index++ {
		u.Add(index, 1<<20, time.Now(), func() int64 { return 0 })
	}
}

func wantKept(t *testing.T, desc string, u *Usage, last, want uint64) {
	t.Helper()
	if got := keptEntries(u, last, time.Now()); got != want {
		t.Errorf("%s: %d entries are kept, want %d", desc, got, want)
	}
}

func TestLogIsKeptForStandbys(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		u := NewUsage(1<<40, 10<<20, time.Minute)
		u.KeepForStandbys(func() int64 { return 100 << 20 })
		addMiB(u, 1, 500)
		time.Sleep(time.Hour)
		wantKept(t, "after an hour", u, 500, 100)
		u.SetRoom(60 << 20)
		wantKept(t, "on a small disk", u, 500, 30)
		time.Sleep(standbyTime)
		wantKept(t, "after a day", u, 500, 0)
	})
}

func TestInstallOnAStandbyCannotFillTheDisk(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		u := NewUsage(1<<40, 10<<20, time.Minute)
		u.SetRoom(200 << 20)
		addMiB(u, 1, 10)
		end := u.BeginStandbyInstall("west", 10)
		addMiB(u, 11, 100)
		wantKept(t, "while there is room", u, 100, 91)
		addMiB(u, 101, 120)
		wantKept(t, "beyond half of the room", u, 120, 11)
		end(true)
		wantKept(t, "after the install", u, 120, 11)
	})
}

func TestInstallOnAFollowerKeepsItsLog(t *testing.T) {
	t.Parallel()
	u := NewUsage(1<<40, 10<<20, time.Minute)
	u.SetRoom(200 << 20)
	u.Installs.Begin("follower", 10)
	addMiB(u, 1, 120)
	wantKept(t, "beyond half of the room", u, 120, 111)
}

func TestKeepBytes(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		standbyBytes int64
		tight        bool
		want         int64
	}{
		"without standbys":      {0, false, 10},
		"with standbys":         {100, false, 100},
		"on a nearly full disk": {100, true, 0},
	} {
		u := NewUsage(1<<40, 10, time.Minute)
		u.KeepForStandbys(func() int64 { return test.standbyBytes })
		u.Tight.Store(test.tight)
		if got := u.KeepBytes(); got != test.want {
			t.Errorf("%s: KeepBytes() = %d, want %d", name, got, test.want)
		}
	}
}

func TestOffsetOutsideTheLogIsItsNearerEnd(t *testing.T) {
	t.Parallel()
	u := NewUsage(1<<40, 1<<30, time.Hour)
	addMiB(u, 11, 20)
	for index, want := range map[uint64]int64{5: 0, 11: 0, 15: 4 << 20, 20: 9 << 20, 30: 9 << 20} {
		if got := u.Offset(index) - u.Offset(11); got != want {
			t.Errorf("entry %d is %d bytes after the first one, want %d", index, got, want)
		}
	}
}

func TestLogIsKeptWhileAStandbyCatchesUpAfterAnInstall(t *testing.T) {
	t.Parallel()
	faketime.Test(t, func(t *testing.T) {
		u := NewUsage(1<<40, 10<<20, time.Second)
		addMiB(u, 1, 10)
		end := u.BeginStandbyInstall("west", 10)
		addMiB(u, 11, 100)
		end(true)
		for _, stored := range []uint64{20, 30, 30} {
			time.Sleep(installGrace - time.Second)
			u.AdvanceStandby("west", stored, int64(100-stored)<<20, time.Now())
		}
		wantKept(t, "while it makes progress", u, 100, 71)
		time.Sleep(2 * time.Second)
		wantKept(t, "after it has stalled", u, 100, 0)
	})
}

func TestLogIsKeptForStandbysAfterARestart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for i, first := range []int{1, 101, 201, 301, 401} {
		name := filepath.Join(dir, fmt.Sprintf("%020d-%016x.wal", first, i))
		if err := os.WriteFile(name, make([]byte, 1000), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{fmt.Sprintf("%020d-0.wal", 0), fmt.Sprintf("%020d-0.tmp", 250)} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, 1000), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	u := NewUsage(1<<40, 0, 0)
	u.KeepForStandbys(func() int64 { return 2000 })
	u.countSegments(dir, 350)
	u.countSegments(dir, 350) // The stores may be opened again.
	if got := u.Offset(300); got != 3000 {
		t.Errorf("three segments count as %d bytes, want 3000", got)
	}
	wantKept(t, "two full segments before that of the snapshot", u, 350, 250)
}

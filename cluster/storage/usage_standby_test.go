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
	u := NewUsage(1<<40, 0, 0)
	u.KeepForStandbys(func() int64 { return 2000 })
	u.countSegments(dir, 350)
	wantKept(t, "two full segments before that of the snapshot", u, 350, 250)
}

package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/triagemq/triagemq/testing/faketime"
)

func openDurable(t *testing.T, dir string) *durableIndex {
	t.Helper()
	d, _, err := openDurableIndex(dir)
	noError(t, err)
	return d
}

// TestDurableIndexTornSlot checks that the other slot is used if either slot is torn, and that the
// result is never ahead of the log.
func TestDurableIndexTornSlot(t *testing.T) {
	for name, c := range map[string]struct {
		write     func(d *durableIndex) error
		low, high uint64 // the acceptable results
	}{
		"raised once":          {func(d *durableIndex) error { return d.raise(10) }, 0, 10},
		"raised":               {func(d *durableIndex) error { return errors.Join(d.raise(10), d.raise(20)) }, 10, 20},
		"lowered":              {func(d *durableIndex) error { return errors.Join(d.raise(10), d.raise(20), d.lower(5)) }, 5, 5},
		"lowered to none":      {func(d *durableIndex) error { return errors.Join(d.raise(10), d.lower(0)) }, 0, 0},
		"lower without effect": {func(d *durableIndex) error { return errors.Join(d.raise(10), d.raise(20), d.lower(30)) }, 10, 20},
		"raised again":         {func(d *durableIndex) error { return errors.Join(d.raise(20), d.lower(5), d.raise(6)) }, 5, 6},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			d := openDurable(t, dir)
			noError(t, c.write(d))
			noError(t, d.close())
			path := filepath.Join(dir, durableFile)
			content, err := os.ReadFile(path)
			noError(t, err)
			if d = openDurable(t, dir); d.index != c.high {
				t.Errorf("durable index = %d, want %d", d.index, c.high)
			}
			noError(t, d.close())
			for _, slot := range []int{0, slotStride} {
				for i := range slotSize {
					noError(t, os.WriteFile(path, flipped(content, slot+i), 0o600))
					d := openDurable(t, dir)
					if d.index != c.low && d.index != c.high {
						t.Errorf("with the slot at offset %d corrupted in byte %d, durable index = %d, want %d or %d", slot, i, d.index, c.low, c.high)
					}
					noError(t, d.close())
				}
			}
		})
	}
}

// TestDurableIndexUnfinished simulates a crash while the file was being created.
func TestDurableIndexUnfinished(t *testing.T) {
	dir := t.TempDir()
	noError(t, os.WriteFile(filepath.Join(dir, durableFile+".new"), []byte("half"), 0o600))
	d, existed, err := openDurableIndex(dir)
	noError(t, err)
	if existed || d.index != 0 {
		t.Errorf("openDurableIndex() reports existed = %t and index %d, want false and 0", existed, d.index)
	}
	noError(t, d.close())
	if _, existed, _ := openDurableIndex(filepath.Join(dir, "missing")); existed {
		t.Error("the durable index exists in a missing directory")
	}
}

// TestDurableIndexIsSynced checks that a changed durable index is synced within a second.
func TestDurableIndexIsSynced(t *testing.T) {
	dir := t.TempDir()
	faketime.Test(t, func(t *testing.T) {
		logs := openStore(t, raft.NewInmemStore(), dir)
		noError(t, logs.StoreLogs(entries("e", 1, 1, 3)))
		if !logs.durable.dirty.Load() {
			t.Error("the durable index is not marked dirty after StoreLogs")
		}
		time.Sleep(durableSyncInterval)
		synctest.Wait()
		if logs.durable.dirty.Load() {
			t.Error("the durable index is still dirty after durableSyncInterval")
		}
		noError(t, logs.Close())
	})
}

// A leader notices a hung disk only if it hangs during a measurement.
func TestMeasurementIncludesTheDurableIndex(t *testing.T) {
	for name, inBackground := range map[string]bool{"synchronous": false, "in the background": true} {
		t.Run(name, func(t *testing.T) {
			var logs *Store
			var measured [][2]uint64 // the durable index before and after each measurement
			cfg := storeConfig(t, raft.NewInmemStore(), t.TempDir())
			cfg.NeedsFollower = func() bool { return inBackground }
			cfg.Measured = func(_ []*raft.Log, write func() error) error {
				before := logs.durable.index
				err := write()
				measured = append(measured, [2]uint64{before, logs.durable.index})
				return err
			}
			logs, err := Open(cfg)
			noError(t, err)
			noError(t, logs.StoreLogs(entries("e", 3, 1, 7)))
			noError(t, logs.StoreLog(newCommand(8)))
			noError(t, logs.Close())
			if want := [][2]uint64{{0, 7}, {7, 8}}; !slices.Equal(measured, want) {
				t.Errorf("the measurements raised the durable index by %v, want %v", measured, want)
			}
		})
	}
}

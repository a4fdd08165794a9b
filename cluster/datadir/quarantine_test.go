package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestQuarantineIsResumed interrupts a quarantine after each step. The next Open must finish it,
// with the planned identity and with all old data in the subdirectory.
func TestQuarantineIsResumed(t *testing.T) {
	t.Parallel()
	steps := append([]string{"", Streams, Incoming}, Parts...)
	for i := range steps {
		t.Run(fmt.Sprint(steps[:i+1]), func(t *testing.T) {
			t.Parallel()
			d := newUsedDir(t)
			plan := SettingAside{Folder: SetAsidePrefix + "1", Next: Successor(d.Path, "n1")}
			if err := WriteJSON(d.File(quarantinePlanFile), plan); err != nil {
				t.Fatal(err)
			}
			for _, part := range steps[1 : i+1] {
				if err := errors.Join(os.MkdirAll(d.File(plan.Folder), 0o700), os.Rename(d.File(part), filepath.Join(d.File(plan.Folder), part))); err != nil {
					t.Fatal(err)
				}
			}
			if i == len(steps)-1 {
				if err := WriteJSON(d.File("identity.json"), plan.Next); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 {
				again, err := Open(d.Path, "n1")
				if err != nil {
					t.Fatal(err)
				}
				if id, _ := again.Identity(); id != plan.Next || id.Cluster != "c" || !id.Rejoins {
					t.Errorf("identity after Open = %+v, want %+v, which rejoins cluster c", id, plan.Next)
				}
				if err := again.Close(); err != nil {
					t.Error(err)
				}
			}
			for _, part := range steps[1:] {
				if !Exists(filepath.Join(d.File(plan.Folder), part)) || Exists(d.File(part)) && part != "identity.json" {
					t.Errorf("%s was not quarantined", part)
				}
			}
		})
	}
}

// TestOldQuarantinedDirsAreDeleted checks that only the newest quarantined directories are kept.
func TestOldQuarantinedDirsAreDeleted(t *testing.T) {
	t.Parallel()
	d := newUsedDir(t)
	for i := range maxQuarantinedDirs + 2 {
		if err := os.MkdirAll(d.File(fmt.Sprint(SetAsidePrefix, 20010101+i)), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	plan, err := SetAside(d.Path, "n1")
	if err != nil {
		t.Fatal(err)
	}
	kept, err := filepath.Glob(d.File(SetAsidePrefix + "*"))
	if err != nil || len(kept) != maxQuarantinedDirs || kept[len(kept)-1] != d.File(plan.Folder) {
		t.Errorf("quarantined directories = %v, %v; want the newest %d", kept, err, maxQuarantinedDirs)
	}
}

// newUsedDir returns the closed data directory of a node that has been in a cluster.
func newUsedDir(t *testing.T) *Dir {
	t.Helper()
	d, err := Open(t.TempDir(), "n1")
	if err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"log", "snapshots", Streams, Incoming} {
		if err := os.Mkdir(d.File(part), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(d.File("stable.bolt"), []byte("votes"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, err = d.AdoptCluster("c")
	if err := errors.Join(err, d.NoteOpened(), d.Close()); err != nil {
		t.Fatal(err)
	}
	return d
}

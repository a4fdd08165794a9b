package skip

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/feature"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func load(t *testing.T, dir, flag string) (*Plan, error) {
	t.Helper()
	var requested List
	check(t, requested.Set(flag))
	p, err := Load(dir, requested)
	return &p, err
}

func mustLoad(t *testing.T, dir, flag string) *Plan {
	t.Helper()
	p, err := load(t, dir, flag)
	check(t, err)
	return p
}

func TestListAccumulates(t *testing.T) {
	var l List
	for _, text := range []string{"0", "", "7", "9:2, 12", "7:0"} {
		check(t, l.Set(text))
	}
	if got, want := l.String(), "9:2,12,7:0"; got != want {
		t.Errorf("String() = %q, want %q", got, want)
	}
	for _, text := range []string{"x", "-1", "7:", ":1", "7:1:2", "7,,8", "7:4294967296"} {
		if err := l.Set(text); err == nil {
			t.Errorf("Set(%q) succeeded", text)
		}
	}
}

func TestOnlySkipsThatWereCarriedOutAreKept(t *testing.T) {
	dir := t.TempDir()
	check(t, mustLoad(t, dir, "7:1,900").RecordSkip(7))
	check(t, mustLoad(t, dir, "12").RecordSkip(12))
	p := mustLoad(t, dir, "")
	if got := p.all.String(); got != "7:1,12" || !p.Has(7) || p.Has(900) {
		t.Errorf("skips without a flag = %q, want 7:1,12", got)
	}
	if got := mustLoad(t, dir, "12:0").all.String(); got != "7:1,12" {
		t.Errorf("skips = %q, want the recorded form of each", got)
	}
	if _, err := load(t, dir, "7"); !errors.Is(err, ErrMistaken) {
		t.Errorf("Load() with another part of a skipped entry = %v, want ErrMistaken", err)
	}
}

func TestAnAppliedEntryIsNotSkipped(t *testing.T) {
	dir := t.TempDir()
	p := mustLoad(t, dir, "7")
	check(t, p.RecordSkip(7))
	check(t, p.RecordFailure(&fsm.EntryError{Skip: fsm.Skip{Index: 20, Keep: 3}}))
	p = mustLoad(t, dir, "19,20:3")
	for _, index := range []uint64{7, 8, 20} {
		check(t, p.Check(index, feature.LevelMax))
	}
	if err := p.Check(19, feature.LevelMax); !errors.Is(err, ErrMistaken) || !strings.Contains(err.Error(), "--skip-entry 20:3") {
		t.Errorf("Check(19) = %v, want ErrMistaken with the right value", err)
	}
}

func TestARecordedEntryIsNotSkipped(t *testing.T) {
	p := mustLoad(t, t.TempDir(), "7,8:0,9:0,10:0")
	p.applied, p.stored.Failed = 9, fsm.Skip{}
	for _, c := range []struct {
		index   uint64
		level   uint32
		refused bool
	}{{7, feature.Level6, false}, {7, feature.LevelMax, true}, {8, feature.Level6, true}, {9, feature.LevelMax, true}, {10, feature.LevelMax, false}} {
		if err := p.Check(c.index, c.level); errors.Is(err, ErrMistaken) != c.refused {
			t.Errorf("Check(%d, %d) = %v, want refused = %v", c.index, c.level, err, c.refused)
		}
	}
	p.stored.Failed = fsm.Skip{Index: 9} // A standby records an entry before it applies it.
	check(t, p.Check(9, feature.LevelMax))
}

func TestACorruptListIsNotIgnored(t *testing.T) {
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, datadir.Skipped), []byte(`{"skipped": ["7;1"]}`), 0o600))
	if _, err := load(t, dir, ""); err == nil || !strings.Contains(err.Error(), datadir.Skipped) {
		t.Errorf("Load() = %v, want an error that names the file", err)
	}
}

func TestTheListFollowsItsLog(t *testing.T) {
	dir := t.TempDir()
	check(t, mustLoad(t, dir, "7").RecordSkip(7))
	damaged, err := datadir.SetAside(dir, "n1")
	check(t, err)
	if !mustLoad(t, filepath.Join(dir, damaged.Folder), "").Has(7) || !mustLoad(t, dir, "").Has(7) {
		t.Error("the corrupt data and the node that rejoins its cluster must both keep the skip")
	}
	superseded, err := datadir.SetAsideSuperseded(dir, datadir.NewIdentity("n1"))
	check(t, err)
	if !mustLoad(t, filepath.Join(dir, superseded.Folder), "").Has(7) || mustLoad(t, dir, "").Has(7) {
		t.Error("the skip must stay with the superseded data, and must not apply to the new cluster")
	}
}

func TestAdvice(t *testing.T) {
	failed := &fsm.EntryError{Skip: fsm.Skip{Index: 20, Keep: 3}, Cause: "a bug"}
	skipped := &fsm.EntryError{Skip: failed.Skip, Skipped: true, Cause: "a bug"}
	for err, want := range map[error]string{
		NodeError(failed):          "start ALL nodes with --skip-entry 20:3 --repair-mode.",
		OfflineError(20, failed):   "again with --skip-entry 20:3.",
		NodeError(skipped):         noSkipHelps,
		OfflineError(20, skipped):  noSkipHelps,
		OfflineError(20, "a disk"): "entry 20 cannot be applied: a disk",
	} {
		if !strings.Contains(err.Error(), want) {
			t.Errorf("error = %q, want it to contain %q", err, want)
		}
	}
}

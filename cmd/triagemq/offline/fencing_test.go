package offline

import (
	"bytes"
	"path/filepath"
	"testing"
	"time"

	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// loadState loads the newest snapshot of a data directory and verifies every message.
func loadState(t *testing.T, dir string) *fsm.State {
	t.Helper()
	state, info, err := inspect.OpenState(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	m := newReplica(t.TempDir())
	if err := m.Restore(state, info.Files); err != nil {
		t.Fatal(err)
	}
	if err := m.state.Check(); err != nil {
		t.Fatal(err)
	}
	return m.state
}

func TestRestoresNeverRepeatFencingTokens(t *testing.T) {
	file := testBackup(t)
	// restored restores the backup into a new data directory and returns its last fencing token.
	restored := func(flags ...string) uint64 {
		dir := filepath.Join(t.TempDir(), "n1")
		if code, out, errs := run(t, file, append([]string{"restore", "--from", "-", "--data-dir", dir, "--node-id", "n1"}, flags...)...); code != 0 {
			t.Fatalf("restore: exit code %d, stdout %q, stderr %q; want success", code, out, errs)
		}
		return loadState(t, dir).FencingToken()
	}
	const oldCluster = 10 * 365 * 86400 * 100_000 // ten years of 100,000 deliveries per second
	first, second := restored(), restored()
	if first <= oldCluster || second <= first || second >= 1<<53 {
		t.Errorf("two restores of one backup have the fencing tokens %d and %d, want increasing tokens above those of the old cluster and below 2^53", first, second)
	}
	if got := restored("--fencing-tokens-above", "4000000000000000"); got != 4e15 {
		t.Errorf("fencing token with --fencing-tokens-above = %d, want 4000000000000000", got)
	}
	for _, bad := range []string{"-1", "many", "9007199254740992"} {
		expect(t, 2, "fencing-tokens-above", "recover", "--data-dir", t.TempDir(), "--fencing-tokens-above", bad)
	}
}

func TestRestoresStartAtDifferentIndexesAndSerials(t *testing.T) {
	file := testBackup(t)
	// restored returns a restored cluster's first index, and the serial of its first new object.
	restored := func() (index, serial uint64) {
		dir := filepath.Join(t.TempDir(), "n1")
		if code, out, errs := run(t, file, "restore", "--from", "-", "--data-dir", dir, "--node-id", "n1"); code != 0 {
			t.Fatalf("restore: exit code %d, stdout %q, stderr %q; want success", code, out, errs)
		}
		state, origin := loadState(t, dir), command.Origin{Node: "n1", Boot: 1}
		index = state.Applied()
		batch := command.AppendBatch(nil, origin, 1, (&command.PutVHost{Name: "new"}).Append(nil))
		state.Apply(index+1, command.AppendEntry(nil, 0, [][]byte{command.AppendOriginOpen(nil, origin), batch}))
		return index, state.VHostSerial("new")
	}
	const oldCluster = 5 * 365 * 86400 * 10_000 // five years of 10,000 log entries per second
	firstIndex, firstSerial := restored()
	secondIndex, secondSerial := restored()
	if firstIndex <= oldCluster || secondIndex <= firstIndex {
		t.Errorf("two restores start at the indexes %d and %d, want increasing ones above the old cluster's", firstIndex, secondIndex)
	}
	if firstSerial == secondSerial {
		t.Errorf("two restores both issued the serial %d", firstSerial)
	}
}

func TestFencingTokensWithAWrongClock(t *testing.T) {
	saved := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	token := uint64(saved.UnixMicro())
	for name, c := range map[string]struct {
		last uint64
		now  time.Time
	}{
		"never set":                  {5, time.Unix(0, 0)},
		"ahead at the last recovery": {token + 1e12, saved.Add(time.Hour)},
	} {
		state := fsm.New(fsm.Options{})
		state.Apply(1, command.AppendEntry(nil, saved.UnixMilli(), [][]byte{command.AppendTick(nil)}))
		state.SkipFencingTokens(c.last)
		var warnings bytes.Buffer
		if err := (tokenFloor{warnings: &warnings}).apply(state, c.now); err != nil || warnings.Len() == 0 || state.FencingToken() != max(c.last, token)+fallbackTokenJump {
			t.Errorf("%s: apply() set the token %d, returned %v and warned %q; want a jump by fallbackTokenJump and a warning", name, state.FencingToken(), err, &warnings)
		}
	}
	if err := (tokenFloor{}).apply(fsm.New(fsm.Options{}), saved.AddDate(300, 0, 0)); err == nil {
		t.Error("a clock in the year 2326 was accepted, although its tokens are above 2^53")
	}
}

package offline

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// tenantBackup returns a backup with the virtual hosts "/", "shop" and "other", after the given
// commands. "shop" has a durable queue with a message, and an exclusive one.
func tenantBackup(t *testing.T, header backup.Header, more ...command.Command) []byte {
	t.Helper()
	ref := command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
	var batch []byte
	for _, c := range append([]command.Command{
		&command.InitUsers{Name: "root"},
		&command.PutUser{Name: "seller"},
		&command.PutUser{Name: "stranger"},
		&command.PutVHost{Name: "shop", Creator: "seller"},
		&command.PutVHost{Name: "other", Creator: "stranger"},
		&command.PutParameter{Name: "cluster_name", Value: []byte(`"old"`)},
		&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "shop", User: "seller"},
		&command.OpenChannel{Ref: ref},
		&command.DeclareQueue{Ref: ref, Name: "jobs", Durable: true},
		&command.DeclareQueue{Ref: ref, Name: "replies", Exclusive: true},
		&command.Publish{Ref: ref, RoutingKey: []byte("jobs"), Properties: []byte{0, 0}},
	}, more...) {
		batch = c.Append(batch)
	}
	m := newReplica(t.TempDir())
	entry := command.AppendEntry(nil, 1000, [][]byte{
		command.AppendFeatureLevel(nil, header.FeatureLevel), command.AppendOriginOpen(nil, node1), command.AppendBatch(nil, node1, 1, batch),
	})
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, header)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(m.Apply(3, 2, entry), m.Save(w, nil), w.Close()); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func restoreOnly(t *testing.T, file []byte, vhost, dir string, more ...string) (code int, stdout, stderr string) {
	t.Helper()
	return run(t, file, append([]string{"restore", "--from", "-", "--only-vhost", vhost, "--data-dir", dir, "--node-id", "n1"}, more...)...)
}

func wantTexts(t *testing.T, got string, texts ...string) {
	t.Helper()
	for _, want := range texts {
		if !strings.Contains(strings.Join(strings.Fields(got), " "), want) {
			t.Errorf("%q is missing in\n%s", want, got)
		}
	}
}

func TestRestoreOneVHostOfAnOldBackup(t *testing.T) {
	dir := t.TempDir()
	file := tenantBackup(t, backup.Header{FeatureLevel: feature.Level4, Created: time.Unix(1e9, 0)})
	code, out, errs := restoreOnly(t, file, "shop", dir)
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, errs)
	}
	wantTexts(t, out, "1 message in 1 queue and 1 virtual host", "Administrators root Other users seller",
		"Audit entries 0 Left out: Virtual hosts /, other Users stranger Global parameters cluster_name", "closed connections replies",
		"raised from 4 to 6", "triagemq vhost unlock shop")
	wantTexts(t, errs, "shop was not locked in this backup", "after 2001-09-09T01:46:40Z are missing")
	if v, _ := loadState(t, dir).VHost("shop"); v.LockedMillis == 0 {
		t.Error("the restored virtual host is not locked")
	}
}

func TestRestoreOneLockedVHost(t *testing.T) {
	file := tenantBackup(t, backup.Header{FeatureLevel: feature.Level6}, &command.LockVHost{Name: "shop"})
	code, out, errs := restoreOnly(t, file, "shop", t.TempDir(), "--json")
	var got vhostResult
	if err := json.Unmarshal([]byte(out), &got); code != 0 || err != nil || errs != "" {
		t.Fatalf("exit code %d, stderr %q, decoding error %v; want success without warnings", code, errs, err)
	}
	sum := got.Summary
	text := fmt.Sprint(got.VHost, got.Node, sum.LockedInBackup, sum.Messages, sum.Kept.Users, sum.LeftOut.Users, sum.LeftOut.VHosts)
	if want := "shopn1true 1 [root seller] [stranger] [/ other]"; text != want || strings.Contains(out, "null") {
		t.Errorf("the result is %s, want %s and no null", out, want)
	}
}

func TestRestoreOneVHostWarnsOfStaleBackupWithoutAdministrator(t *testing.T) {
	header := backup.Header{FeatureLevel: feature.Level6, Created: time.Unix(2e9, 0), MayBeStale: true, StateTime: time.Unix(1e9, 0)}
	_, _, errs := restoreOnly(t, tenantBackup(t, header, &command.DeleteUser{Name: "root"}), "/", t.TempDir())
	wantTexts(t, errs, "after 2001-09-09T01:46:40Z are missing", "no user with the administrator tag")
}

// A lock in the backup does not prove that it is the old cluster's current lock.
func TestRestoreOneVHostShowsWhichLockItHas(t *testing.T) {
	header := backup.Header{FeatureLevel: feature.Level6, Created: time.Unix(2e9, 0)}
	lock := &command.LockVHost{Name: "shop"}
	_, out, _ := restoreOnly(t, tenantBackup(t, header, lock), "shop", t.TempDir())
	wantTexts(t, out, "state of 2033-05-18T03:33:20Z", "locked since 1970-01-01T00:00:01Z", "triagemq vhost show shop")

	header.MayBeStale, header.StateTime = true, time.Unix(1e9, 0)
	code, out, errs := restoreOnly(t, tenantBackup(t, header, lock), "shop", t.TempDir(), "--json")
	if code != 0 {
		t.Errorf("exit code %d, want 0", code)
	}
	wantTexts(t, out, `"locked_at": 1000`, `"may_be_stale": true`)
	wantTexts(t, errs, "may be out of date", "all changes after 2001-09-09T01:46:40Z")
}

func TestMisspelledVHostLeavesNothingBehind(t *testing.T) {
	file := tenantBackup(t, backup.Header{FeatureLevel: feature.Level6})
	for _, c := range []struct{ vhost, below, want string }{
		{"shpo", "new/n1", `did you mean "shop"?`},
		{"warehouse", "", "it has /, other, shop"},
		{"", "n1", "expected the name of a virtual host"},
	} {
		parent := t.TempDir()
		code, _, errs := restoreOnly(t, file, c.vhost, filepath.Join(parent, c.below))
		if code != 2 || !strings.Contains(errs, c.want) {
			t.Errorf("--only-vhost %q: exit code %d, stderr %q; want 2 and %q", c.vhost, code, errs, c.want)
		}
		if left, err := os.ReadDir(parent); err != nil || len(left) > 0 {
			t.Errorf("--only-vhost %q left %v (error: %v)", c.vhost, left, err)
		}
	}

	failed := t.TempDir()
	restoreOnly(t, file[:len(file)-1], "shop", failed)
	restoreOnly(t, file, "shpo", failed)
	if err := datadir.CheckRefounding(failed); !errors.Is(err, datadir.ErrRefounding) {
		t.Errorf("after a failed restore and a misspelled one: %v, want ErrRefounding", err)
	}
}

// interruptRestore runs a restore up to a step, and returns a copy of the data directory as a kill
// would leave it there.
func interruptRestore(t *testing.T, file []byte, vhost, step string) (killed string) {
	t.Helper()
	dir, killed := t.TempDir(), filepath.Join(t.TempDir(), "copy")
	m, only := newReplica(dir), onlyVHost{name: vhost}
	m.onlyVHost = vhost
	cfg := refound.Config{DataDir: dir, NodeID: "n1", PeerAddr: "a:1", Part: only.part(), Logger: hclog.NewNullLogger()}
	cfg.AfterStep = func(name string) error {
		if name == step {
			return os.CopyFS(killed, os.DirFS(dir))
		}
		return nil
	}
	_, err := refound.Restore(cfg, m, func() (uint64, uint64, error) {
		r, err := backup.NewReader(bytes.NewReader(file))
		if err != nil {
			return 0, 0, err
		}
		scratch := filepath.Join(dir, refound.Scratch)
		return 3, 2, errors.Join(m.unpack(r, scratch), os.WriteFile(scratch, []byte("of another tenant"), 0o600))
	})
	if err != nil {
		t.Fatal(err)
	}
	return killed
}

func TestInterruptedRestoreOfOneVHost(t *testing.T) {
	file := tenantBackup(t, backup.Header{FeatureLevel: feature.Level6})
	for step, want := range map[string]string{"planned": "was not locked in this backup", "built": "only finished", "in place": "only finished"} {
		dir := interruptRestore(t, file, "shop", step)
		if _, err := datadir.Open(dir, "n1"); !errors.Is(err, datadir.ErrRefounding) {
			t.Fatalf("Open() after a kill at %q = %v, want ErrRefounding", step, err)
		}
		if step == "in place" && datadir.Exists(filepath.Join(dir, refound.Scratch)) {
			t.Error("the unpacked backup still exists when the plan is about to be removed")
		}
		if code, _, errs := restoreOnly(t, file, "shop", dir); code != 0 || !strings.Contains(errs, want) {
			t.Fatalf("after a kill at %q: exit code %d, stderr %q; want 0 and %q", step, code, errs, want)
		}
		if n := loadState(t, dir).Counts().VHosts; n != 1 || datadir.Exists(filepath.Join(dir, refound.Scratch)) {
			t.Errorf("after a kill at %q, there are %d virtual hosts, or the unpacked backup remains", step, n)
		}
	}
}

func TestInterruptedRestoreIsNotFinishedForAnotherPart(t *testing.T) {
	file := tenantBackup(t, backup.Header{FeatureLevel: feature.Level6})
	for interrupted, want := range map[string]string{"": "was of the whole backup", "other": `was of virtual host "other"`} {
		code, _, errs := restoreOnly(t, file, "shop", interruptRestore(t, file, interrupted, "built"))
		if code != 3 || !strings.Contains(errs, want) {
			t.Errorf("exit code %d, stderr %q; want 3 and %q", code, errs, want)
		}
	}
	if code, _, errs := restoreOnly(t, file, "shop", interruptRestore(t, file, "", "planned")); code != 0 {
		t.Errorf("after a restore that had built nothing: exit code %d: %s", code, errs)
	}
}

func TestLongListOfNamesIsShortened(t *testing.T) {
	names := strings.Split("abcdefghijklmnopqrstuv", "")
	if got := listNames(names); !strings.HasSuffix(got, "s, t and 2 more") {
		t.Errorf("listNames() = %q, want the first 20 names and a count", got)
	}
}

func TestOnlyVHostCannotBeRepeated(t *testing.T) {
	file := tenantBackup(t, backup.Header{FeatureLevel: feature.Level6})
	code, _, errs := restoreOnly(t, file, "shop", t.TempDir(), "--only-vhost", "other")
	if want := "give this flag once"; code != 2 || !strings.Contains(errs, want) {
		t.Errorf("exit code %d, stderr %q; want 2 and %q", code, errs, want)
	}
}

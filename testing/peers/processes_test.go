package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

func TestMain(m *testing.M) {
	probeIfAsked()
	m.Run()
}

func eventually(t *testing.T, f func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := harness.Poll(ctx, f); err != nil {
		t.Fatal(err)
	}
}

func spawned(t *testing.T, d disk, argv ...string) *processes {
	t.Helper()
	p, err := openProcesses(t.TempDir(), d)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.close)
	if err := p.spawn(nil, argv...); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestCPUTimeIncludesChildren(t *testing.T) {
	p := spawned(t, disk{}, "sh", "-c", "(while :; do :; done) & wait")
	eventually(t, func() error {
		if used, err := p.cpuTime(); err != nil || used < 50*time.Millisecond {
			return fmt.Errorf("the session has used %v (%v)", used, err)
		}
		return nil
	})
}

func slowDiskOrSkip(t *testing.T) disk {
	t.Helper()
	if err := exec.Command("strace", "-o", os.DevNull, "true").Run(); err != nil {
		t.Skip("strace does not work here:", err)
	}
	return disk{ID: slowDisk, Delay: 5 * time.Millisecond}
}

// TestPreloadedLibraryDelaysFsync checks only a lower bound, which a busy machine cannot break.
func TestPreloadedLibraryDelaysFsync(t *testing.T) {
	_, err := exec.LookPath("cc")
	if err != nil {
		t.Skip("no C compiler")
	}
	dir, d := t.TempDir(), disk{ID: slowDisk, Delay: 300 * time.Millisecond}
	p, err := openDynamicProcesses(t.Context(), dir, d)
	if err != nil {
		t.Fatal(err)
	}
	defer p.log.Close()
	argv := p.disk.command("sync", "--data", p.log.Name())
	began := time.Now()
	out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput()
	if took := time.Since(began); err != nil || argv[0] == "strace" || took < d.Delay {
		t.Errorf("%v returned %v after %v, want success after at least %v without strace\n%s", argv, err, took, d.Delay, out)
	}
}

func TestSlowDiskDelaysFsync(t *testing.T) {
	d := slowDiskOrSkip(t)
	if millis, err := d.probe(t.Context()); err != nil || millis < 5 {
		t.Errorf("an fsync took %v ms (%v), want at least 5", millis, err)
	}
	if d.checkDelayed(figures{confirm50.key: 4.9}) == nil || d.checkDelayed(figures{confirm50.key: 5.1}) != nil {
		t.Error("checkDelayed must reject exactly the confirms that are faster than the delay")
	}
}

// The strace process is not counted as part of the server, and it exits with the server.
func TestStraceStaysOutOfTheWay(t *testing.T) {
	d := slowDiskOrSkip(t)
	for _, how := range []string{"stop", "close"} {
		p := spawned(t, d, "sleep", "600")
		server, tracer := p.sessions[0].Process.Pid, ""
		eventually(t, func() error {
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", server))
			found := regexp.MustCompile(`(?s)^Name:\tsleep\n.*TracerPid:\t([1-9]\d*)`).FindSubmatch(status)
			if found == nil {
				return fmt.Errorf("the server is not traced:\n%s", status)
			}
			tracer = string(found[1])
			return nil
		})
		err := p.each(func(pid int, _ []string) error {
			if fmt.Sprint(pid) == tracer {
				t.Error("strace counts as part of the server")
			}
			return nil
		})
		if how == "stop" && err == nil {
			err = p.stop(t.Context())
		}
		if err != nil {
			t.Fatal(err)
		}
		p.close()
		eventually(t, func() error {
			if status, err := os.ReadFile("/proc/" + tracer + "/status"); err == nil && !strings.Contains(string(status), "zombie") {
				return fmt.Errorf("strace still runs after %s", how)
			}
			return nil
		})
	}
}

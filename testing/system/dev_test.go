package system

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestDevLeavesNothingBehind kills triagemq dev with SIGKILL. Its nodes must exit too, including
// one that start-node has started. Without a dev process, a node from start-node must keep running.
func TestDevLeavesNothingBehind(t *testing.T) {
	bin, dir, base := harness.Binary(t), t.TempDir(), basePorts(t)
	n := &harness.Node{Name: "n1", AMQP: loopback(base), HTTP: loopback(base + 1)}
	startNode := func() int {
		if out, err := exec.Command(bin, "dev", "start-node", "n1", "--data-dir", dir).CombinedOutput(); err != nil {
			t.Fatalf("dev start-node failed: %v\n%s", err, out)
		}
		return pidOf(t, dir, "n1")
	}
	stderr := must(os.Create(filepath.Join(t.TempDir(), "stderr")))(t)
	defer stderr.Close()
	dev := func() *exec.Cmd {
		cmd := exec.Command(bin, "dev", "--nodes", "1", "--data-dir", dir, "--amqp-port", fmt.Sprint(base), "--http-port", fmt.Sprint(base+1), "--peer-port", fmt.Sprint(base+2), "--gossip-port", fmt.Sprint(base+3))
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		out := must(cmd.StdoutPipe())(t)
		cmd.Stderr = io.MultiWriter(os.Stderr, stderr)
		check(t, cmd.Start())
		for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "Ctrl-C"); {
			t.Log(lines.Text())
		}
		return cmd
	}

	cmd := dev()
	first := pidOf(t, dir, "n1")
	out, err := exec.Command(bin, "dev", "--nodes", "1", "--data-dir", dir).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "another triagemq dev is running in") {
		t.Errorf("a second triagemq dev in the same directory returned %v, want an error that names the conflict; output: %s", err, out)
	}
	check(t, cmd.Process.Kill())
	cmd.Wait()
	awaitGone(t, first)

	cmd = dev() // reuses the ports and the directory immediately
	second := pidOf(t, dir, "n1")
	check(t, syscall.Kill(second, syscall.SIGKILL))
	awaitGone(t, second)
	check(t, harness.Poll(within(t, 15*time.Second), func() error {
		printed := string(must(os.ReadFile(stderr.Name()))(t))
		if !strings.Contains(printed, "triagemq dev start-node n1 --data-dir "+dir) {
			return fmt.Errorf("dev printed %q, want the command that restarts the killed node", printed)
		}
		return nil
	}))
	third := startNode()
	check(t, cmd.Process.Kill())
	cmd.Wait()
	awaitGone(t, third)

	fourth := startNode()
	t.Cleanup(func() { syscall.Kill(fourth, syscall.SIGKILL) })
	check(t, harness.Poll(within(t, 30*time.Second), func() error {
		_, err := n.Status(t.Context())
		return err
	}))
	if errors.Is(syscall.Kill(fourth, 0), syscall.ESRCH) {
		t.Error("the node exited together with the start-node command, want it to keep running")
	}
}

// pidOf reads the PID file of a node that triagemq dev has started.
func pidOf(t *testing.T, dir, node string) (pid int) {
	t.Helper()
	b := must(os.ReadFile(filepath.Join(dir, node, "triagemq.pid")))(t)
	must(fmt.Sscan(string(b), &pid))(t)
	return pid
}

// awaitGone waits until a process has exited. A zombie counts as exited.
func awaitGone(t *testing.T, pid int) {
	t.Helper()
	check(t, harness.Poll(within(t, 15*time.Second), func() error {
		if state, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)); err == nil && !strings.Contains(string(state), ") Z ") {
			return fmt.Errorf("process %d is still running", pid)
		}
		return nil
	}))
}

// TestDevWithStandby restarts dev after a promotion, and without the flag.
func TestDevWithStandby(t *testing.T) {
	bin, dir, base := harness.Binary(t), t.TempDir(), basePorts(t)
	dev := func(roles string, args ...string) (stop func()) {
		args = append([]string{"dev", "--nodes", "1", "--data-dir", dir}, args...)
		for i, kind := range []string{"amqp", "http", "peer", "gossip"} {
			args = append(args, fmt.Sprintf("--%s-port=%d", kind, base+2*i))
		}
		cmd := exec.Command(bin, args...)
		cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		out := must(cmd.StdoutPipe())(t)
		cmd.Stderr = os.Stderr
		check(t, cmd.Start())
		stop = func() {
			cmd.Process.Signal(syscall.SIGTERM)
			cmd.Wait()
		}
		t.Cleanup(stop)
		var got []string
		for lines := bufio.NewScanner(out); lines.Scan() && !strings.Contains(lines.Text(), "Ctrl-C"); {
			if strings.Contains(lines.Text(), "amqp://") {
				got = append(got, strings.Fields(lines.Text())[1:3]...)
			}
		}
		if strings.Join(got, " ") != roles {
			t.Fatalf("dev printed the sites and roles %q, want %q", got, roles)
		}
		return stop
	}
	ctx := within(t, 2*time.Minute)
	east := &harness.Node{Name: "n1", HTTP: loopback(base + 2), Login: "guest:guest"}
	west := &harness.Node{Name: "n2", HTTP: loopback(base + 3), Login: "guest:guest"}
	stop := dev("east active west standby", "--standby", "1")
	triagemq(t, 0, "Killing node n1", "dev", "kill-site", "east", "--data-dir", dir)
	check(t, harness.Poll(ctx, func() error { return west.Promote(ctx, false) }))
	check(t, harness.Poll(ctx, func() error { return west.Ready(ctx) }))
	triagemq(t, 0, "Restarted node n1", "dev", "start-site", "east", "--data-dir", dir)
	check(t, harness.Poll(ctx, func() error {
		err := east.Ready(ctx)
		if err != nil && strings.Contains(err.Error(), "fenced") {
			return nil
		}
		return fmt.Errorf("the old site is not fenced: %v", err)
	}))
	stop()
	dev("east fenced west active")
}

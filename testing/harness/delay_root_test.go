//go:build root && linux

package harness

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

// outputVariable makes the test binary print its value and exit, like a program that does not call
// RunIfDelayer.
const outputVariable = "HARNESS_TEST_OUTPUT"

func TestMain(m *testing.M) {
	if output, ok := os.LookupEnv(outputVariable); ok {
		fmt.Print(output)
		os.Exit(2)
	}
	RunIfDelayer()
	m.Run()
}

const testDelay = 200 * time.Millisecond

// newDelayedNetwork returns a network of two hosts that delays the packets to host 0.
func newDelayedNetwork(t *testing.T) *Network {
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip(err)
	}
	w := NewNetwork(t, 2)
	if err := w.Delay(0, Latency{Least: testDelay}); err != nil {
		t.Fatal(err)
	}
	return w
}

// TestRootDelayWhileStopped checks that delayed packets arrive while this process gets no CPU time.
func TestRootDelayWhileStopped(t *testing.T) {
	w := newDelayedNetwork(t)
	script := fmt.Sprintf("kill -STOP %[1]d; timeout 10 bash -c '</dev/tcp/%s/9'; kill -CONT %[1]d", os.Getpid(), w.Hosts[0].IP)
	began := time.Now()
	out, err := w.Inside(1, "bash", "-c", script).CombinedOutput()
	if took := time.Since(began); took < testDelay {
		t.Errorf("the round trip took %v, want at least %v", took, testDelay)
	}
	if err != nil || !strings.Contains(string(out), "refused") {
		t.Errorf("connecting to a closed port printed %q with the error %v, want a refusal", out, err)
	}
}

// TestRootDelayAfterOverflow checks that packets are still delayed after a burst overflows the
// delayer's socket.
func TestRootDelayAfterOverflow(t *testing.T) {
	w := newDelayedNetwork(t)
	conn, err := net.Dial("udp", w.Hosts[0].IP+":9")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	delayer := w.delays[0].cmd.Process
	if err := delayer.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	for range 2 * queueMax {
		_, _ = conn.Write([]byte("burst")) // The port is closed, so some writes fail.
	}
	if err := delayer.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	// The first probes can pass immediately, because the socket may still be full.
	delayed := 0
	for deadline := time.Now().Add(time.Minute); delayed < 3; {
		if time.Now().After(deadline) {
			t.Fatalf("%d probes were delayed after the burst, want 3", delayed)
		}
		if took, ok := probe(w, 0); ok && took >= testDelay {
			delayed++
		}
	}
}

// TestRootUndelay checks that Undelay ends the delayer's process.
func TestRootUndelay(t *testing.T) {
	w := newDelayedNetwork(t)
	delayer := w.delays[0].cmd
	if err := w.Undelay(0); err != nil {
		t.Fatal(err)
	}
	if delayer.ProcessState == nil {
		t.Error("the delayer is still running")
	}
}

func TestRootDelayerExitsEarly(t *testing.T) {
	w := newDelayedNetwork(t)
	d := w.delays[0]
	if err := d.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	<-d.exited
	if err := w.Undelay(0); err == nil || !strings.Contains(err.Error(), "exited early: signal: killed") {
		t.Errorf("Undelay = %v, want an error about the early exit", err)
	}
}

func TestRootDelayWithoutRunIfDelayer(t *testing.T) {
	w := NewNetwork(t, 1)
	for _, output := range []string{"", "usage"} {
		t.Setenv(outputVariable, output)
		if err := w.Delay(0, Latency{}); err == nil || !strings.Contains(err.Error(), "must call harness.RunIfDelayer") {
			t.Errorf("Delay in a program that prints %q = %v, want an error that names RunIfDelayer", output, err)
		}
	}
}

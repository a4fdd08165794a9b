package skew

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// programVariable is the environment variable that makes the test binary act as the program under
// the clock. For each line of input, it prints its wall and monotonic times in milliseconds.
const programVariable = "SKEW_TEST_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(programVariable) == "" {
		os.Exit(m.Run())
	}
	began := time.Now()
	for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		fmt.Println(time.Now().UnixMilli(), time.Since(began).Milliseconds())
	}
	os.Exit(7)
}

func buildSkewed(t *testing.T) string {
	t.Helper()
	bin, err := Build(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if err := Check(bin, t.TempDir()); err != nil {
		t.Skipf("this kernel does not support per-process clocks: %v", err)
	}
	return bin
}

// TestClock makes the wall clock of a running program jump. Its monotonic clock and this process's
// wall clock must not change.
func TestClock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clock")
	clock, err := OpenClock(path)
	if err != nil {
		t.Fatal(err)
	}
	defer clock.Close()
	p := launch(t, buildSkewed(t), path)
	began := time.Now()
	for _, ahead := range []time.Duration{0, 73 * 365 * 24 * time.Hour, -30 * 365 * 24 * time.Hour, time.Second, 0} {
		clock.SetAhead(ahead)
		wall, elapsed := p.readClocks(t)
		if off := wall.Sub(time.Now().Add(ahead)); off.Abs() > 500*time.Millisecond {
			t.Errorf("with an offset of %v, the program's wall clock is off by %v, want at most 500ms", ahead, off)
		}
		if elapsed < 0 || elapsed > time.Since(began)+time.Minute {
			t.Errorf("with an offset of %v, the program's monotonic clock advanced by %v, want it to be unaffected", ahead, elapsed)
		}
	}
	when := time.Date(2099, 12, 31, 23, 59, 59, 0, time.UTC)
	clock.JumpTo(when)
	if wall, _ := p.readClocks(t); wall.Sub(when).Abs() > 500*time.Millisecond {
		t.Errorf("wall clock after JumpTo(%v) = %v, want that time within 500ms", when, wall)
	}
	p.stdin.Close()
	var exit *exec.ExitError
	if err := p.cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 7 {
		t.Errorf("Wait() = %v, want the program's exit status 7", err)
	}
}

func TestProgramDiesWithSupervisor(t *testing.T) {
	p := launch(t, buildSkewed(t), filepath.Join(t.TempDir(), "clock"))
	p.readClocks(t)
	if err := p.cmd.Process.Signal(syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	// The read ends only when all processes that hold the pipe have exited.
	if rest, err := io.ReadAll(p.stdout); err != nil || len(rest) > 0 {
		t.Errorf("output after SIGKILL = %q, %v; want none and no error", rest, err)
	}
	_ = p.cmd.Wait() // The error reports the kill.
}

// TestSignals checks that SIGTERM is forwarded to the program.
func TestSignals(t *testing.T) {
	p := launch(t, buildSkewed(t), filepath.Join(t.TempDir(), "clock"))
	p.readClocks(t)
	if err := p.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	var exit *exec.ExitError
	if err := p.cmd.Wait(); !errors.As(err, &exit) || exit.ExitCode() != 128+int(syscall.SIGTERM) {
		t.Errorf("Wait() = %v, want exit status 143", err)
	}
}

// TestSignalAtStart checks that SIGTERM is forwarded even if it arrives just after the program has
// started. The race depends on scheduling, so the test tries many times.
func TestSignalAtStart(t *testing.T) {
	skewed, clockFile := buildSkewed(t), filepath.Join(t.TempDir(), "clock")
	for range 200 {
		err := exec.Command(skewed, clockFile, "sh", "-c", "kill -TERM $PPID; exec sleep 10").Run()
		if exit, ok := errors.AsType[*exec.ExitError](err); !ok || exit.ExitCode() != 128+int(syscall.SIGTERM) {
			t.Fatalf("Run() = %v, want exit status 143", err)
		}
	}
}

// program is the test binary running as a child process with an adjustable wall clock.
type program struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Reader
}

func launch(t *testing.T, command, clockFile string) *program {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p := &program{cmd: exec.Command(command, clockFile, self)}
	p.cmd.Env = append(os.Environ(), programVariable+"=1")
	p.cmd.Stderr = os.Stderr
	if p.stdin, err = p.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	p.stdout = bufio.NewReader(out)
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.cmd.Process.Kill() })
	return p
}

func (p *program) readClocks(t *testing.T) (wall time.Time, elapsed time.Duration) {
	t.Helper()
	if _, err := io.WriteString(p.stdin, "?\n"); err != nil {
		t.Fatal(err)
	}
	line, err := p.stdout.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	w, e, _ := strings.Cut(strings.TrimSpace(line), " ")
	wallMillis, err1 := strconv.ParseInt(w, 10, 64)
	elapsedMillis, err2 := strconv.ParseInt(e, 10, 64)
	if err := errors.Join(err1, err2); err != nil {
		t.Fatal(err)
	}
	return time.UnixMilli(wallMillis), time.Duration(elapsedMillis) * time.Millisecond
}

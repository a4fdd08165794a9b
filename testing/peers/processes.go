package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// processes are the servers of one broker. Each server leads its own session, which also contains
// the processes that it starts.
type processes struct {
	disk     disk
	log      *os.File
	sessions []*exec.Cmd
}

// openProcesses prepares to run servers on a disk. Their output goes to a file in dir.
func openProcesses(dir string, d disk) (*processes, error) {
	log, err := os.Create(filepath.Join(dir, "output.log"))
	return &processes{disk: d, log: log}, err
}

// launch starts c, whose servers are these processes, and calls ready to wait for them. If either
// step fails, it closes c and adds the end of the servers' output to the error.
func (p *processes) launch(ctx context.Context, c cluster, ready func(context.Context) error) (cluster, error) {
	err := c.start(ctx)
	if err == nil {
		err = ready(ctx)
	}
	if err != nil {
		defer c.close()
		return nil, fmt.Errorf("%w\n%s", err, p.tail())
	}
	return c, nil
}

func (p *processes) spawn(env []string, argv ...string) error {
	argv = p.disk.command(argv...)
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = p.log, p.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.sessions = append(p.sessions, cmd)
	return nil
}

// each visits every process in the sessions. It passes the fields of /proc/PID/stat that follow the
// name, starting with the state, the parent, the process group and the session.
func (p *processes) each(visit func(pid int, stat []string) error) error {
	entries, err := os.ReadDir("/proc")
	for _, e := range entries {
		pid, notProcess := strconv.Atoi(e.Name())
		if notProcess != nil {
			continue
		}
		text, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "stat")) // empty after exit
		if stat := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])); len(stat) >= 15 && p.has(stat[3]) {
			err = errors.Join(err, visit(pid, stat))
		}
	}
	return err
}

// cpuTime returns the user and system time of all processes in the sessions, including the children
// that they have reaped.
func (p *processes) cpuTime() (time.Duration, error) {
	ticks := 0
	err := p.each(func(_ int, stat []string) error {
		for _, field := range stat[11:15] {
			n, err := strconv.Atoi(field)
			if err != nil {
				return err
			}
			ticks += n
		}
		return nil
	})
	return time.Duration(ticks) * (time.Second / 100), err // USER_HZ is 100 on Linux.
}

// resident returns the bytes of unreclaimable memory of the largest process.
func (p *processes) resident() (most int64, err error) {
	err = p.each(func(pid int, _ []string) error {
		b, _ := harness.ResidentBytes(pid) // zero if the process has exited
		most = max(most, b)
		return nil
	})
	return most, err
}

func (p *processes) has(session string) bool {
	for _, s := range p.sessions {
		if strconv.Itoa(s.Process.Pid) == session {
			return true
		}
	}
	return false
}

// tail returns the last lines of the servers' output.
func (p *processes) tail() string {
	text, _ := os.ReadFile(p.log.Name())
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

// stop sends SIGTERM to the servers and waits for them. It kills those that outlast ctx.
func (p *processes) stop(ctx context.Context) (err error) {
	for _, cmd := range p.sessions {
		err = errors.Join(err, cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, cmd := range p.sessions {
		ended := context.AfterFunc(ctx, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
		_ = cmd.Wait() // The exit code does not matter.
		ended()
	}
	p.sessions = nil
	return errors.Join(err, ctx.Err())
}

// close kills the servers, in the reverse order of their start.
func (p *processes) close() {
	for len(p.sessions) > 0 {
		last := len(p.sessions) - 1
		cmd := p.sessions[last]
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		p.sessions = p.sessions[:last]
	}
	p.log.Close()
}

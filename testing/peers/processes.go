package main

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// processes are servers that were started here, each the head of a session of its own.
type processes struct {
	log      *os.File
	sessions []*exec.Cmd
}

// openProcesses starts nothing yet. What servers print goes to a file in dir.
func openProcesses(dir string) (*processes, error) {
	log, err := os.Create(filepath.Join(dir, "output.log"))
	return &processes{log: log}, err
}

func (p *processes) spawn(env []string, name string, args ...string) error {
	cmd := exec.Command(name, args...)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stdout, cmd.Stderr = p.log, p.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	p.sessions = append(p.sessions, cmd)
	return nil
}

// each visits all that runs in the sessions, with the fields of its stat that follow the name: the state, the parent, the group, the session and so on.
func (p *processes) each(visit func(pid int, stat []string) error) error {
	entries, err := os.ReadDir("/proc")
	for _, e := range entries {
		pid, notProcess := strconv.Atoi(e.Name())
		if notProcess != nil {
			continue
		}
		text, _ := os.ReadFile(filepath.Join("/proc", e.Name(), "stat")) // nothing, where it ended meanwhile
		if stat := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:])); len(stat) >= 13 && p.has(stat[3]) {
			err = errors.Join(err, visit(pid, stat))
		}
	}
	return err
}

// used is the processor time, user and system, of all that runs in the sessions.
func (p *processes) used() (time.Duration, error) {
	ticks := 0
	err := p.each(func(_ int, stat []string) error {
		user, err1 := strconv.Atoi(stat[11])
		system, err2 := strconv.Atoi(stat[12])
		ticks += user + system
		return errors.Join(err1, err2)
	})
	return time.Duration(ticks) * (time.Second / 100), err // Linux tells programs of 100 ticks a second, whatever its own clock does
}

// resident is the memory that cannot be dropped of the largest process.
func (p *processes) resident() (most int64, err error) {
	err = p.each(func(pid int, _ []string) error {
		b, _ := harness.ResidentBytes(pid) // none, where it ended meanwhile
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

// tail is the end of what the servers printed.
func (p *processes) tail() string {
	text, _ := os.ReadFile(p.log.Name())
	lines := strings.Split(strings.TrimSpace(string(text)), "\n")
	return strings.Join(lines[max(0, len(lines)-20):], "\n")
}

// stop asks the heads of all sessions to end, and waits for them; those that have not when ctx ends are killed.
func (p *processes) stop(ctx context.Context) (err error) {
	for _, cmd := range p.sessions {
		err = errors.Join(err, cmd.Process.Signal(syscall.SIGTERM))
	}
	for _, cmd := range p.sessions {
		ended := context.AfterFunc(ctx, func() { _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) })
		_ = cmd.Wait() // with which code is the server's own matter
		ended()
	}
	p.sessions = nil
	return errors.Join(err, ctx.Err())
}

// close ends the sessions, the last one first.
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

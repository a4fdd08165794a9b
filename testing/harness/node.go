package harness

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/cmd/triagemq/crash"
)

// Node is one process of a Cluster. Its methods may be called by several goroutines.
type Node struct {
	Name, Dir                string
	DataDir                  string // Dir unless its Host says otherwise
	AMQP, HTTP, Peer, Gossip string // host:port
	Login                    string // user:password; "" is guest:guest
	VirtualHost              string // of clients; "" is /
	command                  []string
	args                     []string
	supervised               bool // command stays, and runs the program as its child

	mu     sync.Mutex // guards what follows
	cmd    *exec.Cmd
	exited chan struct{} // closed when cmd has been waited for
	paused bool

	exitCode int // of the process that ended last
}

// URL is the AMQP address with the login and the virtual host.
func (n *Node) URL() string {
	user, password, _ := strings.Cut(cmp.Or(n.Login, "guest:guest"), ":")
	u := url.URL{Scheme: "amqp", User: url.UserPassword(user, password), Host: n.AMQP, Path: "/" + n.VirtualHost, RawPath: "/" + url.PathEscape(n.VirtualHost)}
	return u.String()
}

// LogFile collects the output of every process of this node.
func (n *Node) LogFile() string { return filepath.Join(n.Dir, "triagemq.log") }

// Use names the program that the next Start runs.
func (n *Node) Use(binary string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.command = append(n.command[:len(n.command)-1:len(n.command)-1], binary)
}

// Start runs the node's process again with the same folder and addresses. It is an error while it runs.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd != nil {
		return fmt.Errorf("%s already runs", n.Name)
	}
	if err := os.MkdirAll(n.Dir, 0o700); err != nil {
		return err
	}
	log, err := os.OpenFile(n.LogFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(n.command[0], append(n.command[1:len(n.command):len(n.command)], n.args...)...)
	cmd.Stdout, cmd.Stderr, cmd.Env = log, log, environment()
	cmd.SysProcAttr = ownSession()
	if err := cmd.Start(); err != nil {
		return err
	}
	exited := make(chan struct{})
	n.cmd, n.exited, n.paused = cmd, exited, false
	go func() {
		cmd.Wait()
		n.mu.Lock()
		n.cmd, n.exitCode = nil, cmd.ProcessState.ExitCode()
		n.mu.Unlock()
		close(exited)
	}()
	return nil
}

// environment is this process's without what tests are told by it: a node would warn that these are no settings of its own.
func environment() []string {
	return slices.DeleteFunc(os.Environ(), func(kv string) bool {
		for _, ours := range []string{"TRIAGEMQ_RANDOM_", "TRIAGEMQ_TEST_", "TRIAGEMQ_MEMORY_SECONDS", "TRIAGEMQ_EARLIER_"} {
			if strings.HasPrefix(kv, ours) {
				return true
			}
		}
		return false
	})
}

// Running tells whether the process is there, paused or not.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cmd != nil
}

// Paused tells whether Pause stopped it.
func (n *Node) Paused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused
}

// PID is the process id, 0 when none runs.
func (n *Node) PID() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.pidLocked()
}

func (n *Node) pidLocked() int {
	if n.cmd == nil {
		return 0
	}
	pid := n.cmd.Process.Pid
	if n.supervised {
		pid = cmp.Or(childOf(pid), pid) // it has none before the program starts, and when that has ended
	}
	return pid
}

// childOf is a child of a process, 0 where it has none.
func childOf(parent int) int {
	processes, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range processes {
		stat, _ := os.ReadFile(path) // it may be gone by now
		var pid, its int
		var state string
		after := stat[bytes.LastIndexByte(stat, ')')+1:] // the name before it may be anything
		if n, _ := fmt.Sscan(string(after), &state, &its); n == 2 && its == parent {
			fmt.Sscan(string(stat), &pid)
			return pid
		}
	}
	return 0
}

// Kill ends the process with SIGKILL and waits until it is gone.
func (n *Node) Kill() {
	if exited := n.signal(syscall.SIGKILL); exited != nil {
		<-exited
	}
}

// Pause stops the process with SIGSTOP; Resume lets it go on.
func (n *Node) Pause() {
	n.setPaused(true)
	n.signal(syscall.SIGSTOP)
}

// Resume ends a pause.
func (n *Node) Resume() {
	n.signal(syscall.SIGCONT)
	n.setPaused(false)
}

func (n *Node) setPaused(p bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.paused = p
}

// Terminate sends SIGTERM and waits for the orderly end.
func (n *Node) Terminate(ctx context.Context) error {
	n.signalTerm()
	return n.awaitExit(ctx)
}

func (n *Node) signalTerm() { n.signal(syscall.SIGTERM) }

func (n *Node) awaitExit(ctx context.Context) error {
	n.mu.Lock()
	exited := n.exited
	n.mu.Unlock()
	if exited == nil {
		return nil
	}
	select {
	case <-exited:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%s does not end: %w", n.Name, ctx.Err())
	}
}

// AwaitExit waits until the process has ended, and returns its exit code; -1 where a signal ended it.
func (n *Node) AwaitExit(ctx context.Context) (code int, err error) {
	if err := n.awaitExit(ctx); err != nil {
		return 0, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.exitCode, nil
}

// signal returns the channel that closes when the process is gone, nil when none runs.
func (n *Node) signal(s syscall.Signal) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil {
		return nil
	}
	if pid := n.pidLocked(); pid != n.cmd.Process.Pid {
		syscall.Kill(pid, s) // its supervisor ends with it
	} else {
		n.cmd.Process.Signal(s)
	}
	return n.exited
}

// LogTail returns the last lines of the node's log or, after a crash, the lines that name the cause.
func (n *Node) LogTail(lines int) string {
	b, _ := os.ReadFile(n.LogFile())
	return crash.Tail(string(b), lines)
}

// CPU is the user and system time that the present process has used.
func (n *Node) CPU() (time.Duration, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.PID()))
	if err != nil {
		return 0, err
	}
	_, after, ok := strings.Cut(string(b), ") ")
	f := strings.Fields(after)
	if !ok || len(f) < 13 {
		return 0, errors.New("unexpected /proc stat line")
	}
	var user, system int64
	if _, err := fmt.Sscan(f[11]+" "+f[12], &user, &system); err != nil {
		return 0, err
	}
	return time.Duration(user+system) * 10 * time.Millisecond, nil // USER_HZ is 100 on Linux
}

// ResidentBytes is the memory of the present process that the system cannot drop: what is resident, less the pages of files.
func (n *Node) ResidentBytes() (int64, error) { return ResidentBytes(n.PID()) }

// ResidentBytes is [Node.ResidentBytes] for any process.
func ResidentBytes(pid int) (int64, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	if err != nil {
		return 0, err
	}
	var size, resident, files int64
	if _, err := fmt.Sscan(string(b), &size, &resident, &files); err != nil {
		return 0, err
	}
	return (resident - files) * int64(os.Getpagesize()), nil
}

// ForgetDisk kills the process and removes the data folder, as a machine that lost its disk.
func (n *Node) ForgetDisk() error {
	n.Kill()
	return os.RemoveAll(n.Dir)
}

// Post sends an order to the node's HTTP door and expects a status below 300.
func (n *Node) Post(ctx context.Context, path string, body any) error {
	content, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.HTTP+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	if user, password, ok := strings.Cut(cmp.Or(n.Login, "guest:guest"), ":"); ok {
		req.SetBasicAuth(user, password)
	}
	r, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return err
	}
	defer r.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	if err == nil && r.StatusCode >= 300 {
		err = fmt.Errorf("%s on %s: %s: %s", path, n.Name, r.Status, strings.TrimSpace(string(answer)))
	}
	return err
}

func (n *Node) get(ctx context.Context, path string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+path, nil)
	if err != nil {
		return nil, err
	}
	if user, password, ok := strings.Cut(n.Login, ":"); ok {
		req.SetBasicAuth(user, password)
	}
	r, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	body, err := io.ReadAll(io.LimitReader(r.Body, 1<<20))
	if err == nil && r.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s on %s: %s: %s", path, n.Name, r.Status, strings.TrimSpace(string(body)))
	}
	return body, err
}

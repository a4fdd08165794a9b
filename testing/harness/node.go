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

// Node is one node of a Cluster, which runs as a process. Its methods are safe for concurrent use.
type Node struct {
	Name, Dir                string
	Site                     string // East or West; empty without Config.Standbys
	DataDir                  string // same as Dir, unless Host.DataDir is set
	AMQP, HTTP, Peer, Gossip string // host:port
	SQS                      string // host:port; empty without Config.SQS
	Kafka                    string // host:port; empty without Config.Kafka
	Login                    string // user:password; default guest:guest
	VirtualHost              string // for clients; default /
	command                  []string
	args                     []string
	supervised               bool // see Host.Supervised

	mu     sync.Mutex // guards the fields below
	cmd    *exec.Cmd
	exited chan struct{} // closed when cmd has been waited for
	child  int           // PID of the program if cmd is its supervisor; 0 until it is known
	paused bool

	exitCode int // of the process that exited last
}

// URL returns the node's AMQP URL, with the login and the virtual host.
func (n *Node) URL() string {
	user, password, _ := strings.Cut(cmp.Or(n.Login, "guest:guest"), ":")
	u := url.URL{Scheme: "amqp", User: url.UserPassword(user, password), Host: n.AMQP, Path: "/" + n.VirtualHost, RawPath: "/" + url.PathEscape(n.VirtualHost)}
	return u.String()
}

// LogFile returns the path of the file that collects the output of all the node's processes.
func (n *Node) LogFile() string { return filepath.Join(n.Dir, "triagemq.log") }

// Use sets the binary that the next Start runs.
func (n *Node) Use(binary string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.command = append(n.command[:len(n.command)-1:len(n.command)-1], binary)
}

// AddArgs adds server flags for the next Start. They override earlier ones of the same name.
func (n *Node) AddArgs(args ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.args = append(n.args, args...)
}

// Start starts the node's process, always with the same directory and addresses. It returns an
// error if the process is already running.
func (n *Node) Start() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd != nil {
		return fmt.Errorf("%s is already running", n.Name)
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
	n.cmd, n.exited, n.child, n.paused = cmd, exited, 0, false
	go func() {
		cmd.Wait()
		n.mu.Lock()
		n.cmd, n.exitCode = nil, cmd.ProcessState.ExitCode()
		n.mu.Unlock()
		close(exited)
	}()
	return nil
}

// environment returns this process's environment without the variables that configure tests. A node
// would warn about them as unknown settings.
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

// Running reports whether the process exists, even if it is paused.
func (n *Node) Running() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.cmd != nil
}

// Paused reports whether the process is stopped by Pause.
func (n *Node) Paused() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused
}

// PID returns the process ID, or 0 if the node is not running.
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
	if n.supervised && n.child == 0 {
		n.child = childOf(pid) // The supervisor has no child before the program starts.
	}
	return cmp.Or(n.child, pid)
}

// childOf returns the PID of a child of a process, or 0 if there is none. It reads the status of
// every process on the machine, which is slow.
func childOf(parent int) int {
	processes, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range processes {
		stat, _ := os.ReadFile(path) // The process may have exited.
		var pid, ppid int
		var state string
		after := stat[bytes.LastIndexByte(stat, ')')+1:] // The command name may contain anything.
		if n, _ := fmt.Sscan(string(after), &state, &ppid); n == 2 && ppid == parent {
			fmt.Sscan(string(stat), &pid)
			return pid
		}
	}
	return 0
}

// Kill sends SIGKILL and waits until the process has exited.
func (n *Node) Kill() {
	if exited := n.signal(syscall.SIGKILL); exited != nil {
		<-exited
	}
}

// Pause stops the process with SIGSTOP until Resume is called.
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

// Terminate sends SIGTERM and waits for the graceful shutdown.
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
		return fmt.Errorf("%s did not exit: %w", n.Name, ctx.Err())
	}
}

// AwaitExit waits until the process has exited, and returns its exit code. The code is -1 if a
// signal killed the process.
func (n *Node) AwaitExit(ctx context.Context) (code int, err error) {
	if err := n.awaitExit(ctx); err != nil {
		return 0, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.exitCode, nil
}

// signal sends s to the process. It returns a channel that is closed when the process has exited,
// or nil if the node is not running.
func (n *Node) signal(s syscall.Signal) <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil {
		return nil
	}
	if pid := n.pidLocked(); pid != n.cmd.Process.Pid {
		syscall.Kill(pid, s) // The supervisor exits when its child does.
	} else {
		n.cmd.Process.Signal(s)
	}
	return n.exited
}

// LogTail returns the last lines of the node's log or, after a crash, the lines that name the
// cause.
func (n *Node) LogTail(lines int) string {
	b, _ := os.ReadFile(n.LogFile())
	return crash.Tail(string(b), lines)
}

// CPU returns the user and system CPU time of the node's running process.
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

// ResidentBytes returns the resident memory of the node's running process, without the file-backed
// pages that the kernel can reclaim.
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

// ForgetDisk kills the process and removes the node's directory, as if its disk had been lost.
func (n *Node) ForgetDisk() error {
	n.Kill()
	return os.RemoveAll(n.Dir)
}

// Post sends body as JSON to the node's management API. It returns an error for a status of 300 or
// above.
func (n *Node) Post(ctx context.Context, path string, body any) error {
	return n.Send(ctx, http.MethodPost, path, body)
}

// Send is like Post, with any method.
func (n *Node) Send(ctx context.Context, method, path string, body any) error {
	content, err := json.Marshal(body)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, "http://"+n.HTTP+path, bytes.NewReader(content))
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/json")
	_, err = n.send(req, 1<<20)
	return err
}

// send sends a request with the node's login and without a timeout of its own. It returns up to
// bytesMax of the response, or an error for a status of 300 or above.
func (n *Node) send(req *http.Request, bytesMax int64) ([]byte, error) {
	if user, password, ok := strings.Cut(cmp.Or(n.Login, "guest:guest"), ":"); ok {
		req.SetBasicAuth(user, password)
	}
	r, err := http.DefaultTransport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer r.Body.Close()
	response, err := io.ReadAll(io.LimitReader(r.Body, bytesMax))
	if err == nil && r.StatusCode >= 300 {
		err = fmt.Errorf("%s on %s: %s: %s", req.URL.Path, n.Name, r.Status, strings.TrimSpace(string(response)))
	}
	return response, err
}

// TakeSnapshot makes the node take a snapshot. It starts a backup, and does not download it.
func (n *Node) TakeSnapshot(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+n.HTTP+"/api/backup", nil)
	if err != nil {
		return err
	}
	_, err = n.send(req, 1<<10)
	return err
}

// Metrics returns the text of the node's /metrics.
func (n *Node) Metrics(ctx context.Context) (string, error) {
	body, err := n.get(ctx, "/metrics")
	return string(body), err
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

package conformance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
)

// rabbitMQPort is the first of RabbitMQ's four ports: one for AMQP, one for the management API and
// two for Erlang.
const rabbitMQPort = firstPort + 100

// RabbitMQ is a running instance of the Reference, the RabbitMQ installation that TriageMQ is
// compared with.
type RabbitMQ struct {
	AMQP, HTTP string // host:port
	Dir        string // holds its data and logs

	reference Reference
	epmd      *exec.Cmd // Erlang's port mapper; one started by RabbitMQ would outlive it
	server    atomic.Pointer[exec.Cmd]
	log       *os.File
}

// OpenRabbitMQ starts the cache's Reference with its files in dir, and waits until it accepts
// connections. Close stops it.
func OpenRabbitMQ(ctx context.Context, c *Cache, dir string) (*RabbitMQ, error) {
	reference, err := c.Reference()
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	log, err := os.Create(filepath.Join(dir, "output.log"))
	if err != nil {
		return nil, err
	}
	r := &RabbitMQ{AMQP: loopback(rabbitMQPort), HTTP: loopback(rabbitMQPort + 1), Dir: dir, reference: reference, log: log}
	r.epmd = r.child("epmd", "-address", "127.0.0.1", "-port", fmt.Sprint(rabbitMQPort+3))
	if err := r.epmd.Start(); err != nil {
		r.epmd = nil
		r.Close()
		return nil, err
	}
	// Wait for epmd, or RabbitMQ would start its own.
	err = harness.Poll(ctx, func() error { return checkListening(loopback(rabbitMQPort + 3)) })
	if err == nil {
		err = r.Start(ctx)
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", fmt.Sprint(port)) }

func (r *RabbitMQ) child(name string, args ...string) *exec.Cmd {
	cmd := exec.Command("env", append([]string{"PATH=" + r.reference.Path, name}, args...)...)
	cmd.Stdout, cmd.Stderr = r.log, r.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	return cmd
}

// Start starts the server and waits until it accepts connections. It first kills any previous
// server process.
func (r *RabbitMQ) Start(ctx context.Context) error {
	server := r.child("bash", "oracle/rabbitmq.sh", r.reference.Home, r.Dir, fmt.Sprint(rabbitMQPort))
	r.Kill()
	if err := server.Start(); err != nil {
		return err
	}
	killGroup(r.server.Swap(server)) // A suite may have repeated its request for a start.
	// The timeout is generous. RabbitMQ starts within seconds on an idle machine.
	bounded, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	if err := harness.Poll(bounded, func() error { return errors.Join(checkListening(r.AMQP), checkListening(r.HTTP)) }); err != nil {
		text, _ := os.ReadFile(r.log.Name())
		return fmt.Errorf("RabbitMQ does not start: %w\n%s", err, tail(string(text), 20))
	}
	return nil
}

func checkListening(addr string) error {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	return c.Close()
}

// Kill kills the server.
func (r *RabbitMQ) Kill() { killGroup(r.server.Swap(nil)) }

// Close kills the server and the port mapper.
func (r *RabbitMQ) Close() {
	r.Kill()
	killGroup(r.epmd)
	r.log.Close()
}

// killGroup kills a child's process group and waits for the child.
func killGroup(cmd *exec.Cmd) {
	if cmd == nil {
		return
	}
	_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
	_ = cmd.Wait()
}

package conformance

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/testing/ports"
)

// The default ports of AMQP clients and management API clients, and the SQS and Kafka ports of
// "make run".
const (
	StandardPort      = 5672
	StandardHTTPPort  = 15672
	StandardSQSPort   = 9324
	StandardKafkaPort = 9092
)

// firstPort is the first of the nodes' own ports. Each node has four.
const firstPort = ports.FirstUnused

// World is the environment that a suite runs against. It is either a new cluster or a RabbitMQ,
// behind balancers on the standard ports.
type World struct {
	Cluster  *harness.Cluster // nil if RabbitMQ is set
	RabbitMQ *RabbitMQ        // nil if Cluster is set
	Cache    *Cache
	Dir      string    // a temporary directory
	Front    *Balancer // the AMQP balancer
	Logf     func(format string, a ...any)

	http    *Balancer
	sqs     *Balancer // nil if RabbitMQ is set
	kafka   *Balancer // nil if RabbitMQ is set
	kills   *int      // counts the leaders that the suite kills; nil unless Chaos has asked it to
	chaotic bool      // Chaos is running LoseLeader
	control *control

	leaderLoss sync.Mutex // keeps a suite and Chaos from failing two leaders at once
}

// OpenWorld starts three nodes and waits until they are ready. Close stops them.
func OpenWorld(ctx context.Context, binary, dir string, cache *Cache, logf func(string, ...any), args ...string) (*World, error) {
	nodePorts := make([]int, 12)
	for k := range nodePorts {
		nodePorts[k] = firstPort + k
	}
	c, err := harness.Open(harness.Config{
		Binary: binary, Dir: dir, Nodes: 3, Ports: nodePorts, Args: args, SQS: true, Kafka: true,
	})
	if err != nil {
		return nil, err
	}
	w := &World{Cluster: c, Cache: cache, Dir: dir, Logf: logf}
	if err := c.AwaitReady(ctx); err != nil {
		w.Close()
		return nil, err
	}
	return w, w.open()
}

// OpenRabbitMQWorld starts a RabbitMQ instead of the nodes. Close stops it.
func OpenRabbitMQWorld(ctx context.Context, dir string, cache *Cache, logf func(string, ...any)) (*World, error) {
	r, err := OpenRabbitMQ(ctx, cache, filepath.Join(dir, "rabbitmq"))
	if err != nil {
		return nil, err
	}
	w := &World{RabbitMQ: r, Cache: cache, Dir: dir, Logf: logf}
	return w, w.open()
}

// open starts the balancers and the control server. If it fails, it closes the World.
func (w *World) open() (err error) {
	amqp, http := w.addrs()
	if w.Front, err = NewBalancer(amqp, localhostAddrs(StandardPort)...); err == nil {
		w.http, err = NewBalancer(http, localhostAddrs(StandardHTTPPort)...)
	}
	if err == nil && w.Cluster != nil {
		var sqs []string
		for _, n := range w.Cluster.Nodes {
			sqs = append(sqs, n.SQS)
		}
		w.sqs, err = NewBalancer(sqs, localhostAddrs(StandardSQSPort)...)
	}
	if err == nil && w.Cluster != nil {
		w.kafka, err = NewBalancer(w.kafkaAddrs(), localhostAddrs(StandardKafkaPort)...)
	}
	if err == nil {
		w.control, err = newControl(w)
	}
	if err != nil {
		w.Close()
	}
	return err
}

// addrs returns the nodes' own addresses. RabbitMQ's address is repeated three times, so that
// suites can still address a second and a third node.
func (w *World) addrs() (amqp, http []string) {
	if w.RabbitMQ != nil {
		return slices.Repeat([]string{w.RabbitMQ.AMQP}, 3), slices.Repeat([]string{w.RabbitMQ.HTTP}, 3)
	}
	for _, n := range w.Cluster.Nodes {
		amqp, http = append(amqp, n.AMQP), append(http, n.HTTP)
	}
	return amqp, http
}

// kafkaAddrs returns the nodes' Kafka addresses.
func (w *World) kafkaAddrs() (addrs []string) {
	if w.Cluster == nil {
		return nil
	}
	for _, n := range w.Cluster.Nodes {
		addrs = append(addrs, n.Kafka)
	}
	return addrs
}

// localhostAddrs returns the IPv4 and IPv6 loopback addresses with a port.
func localhostAddrs(port int) []string {
	return []string{fmt.Sprintf("127.0.0.1:%d", port), fmt.Sprintf("[::1]:%d", port)}
}

// Close stops the balancers, the control server and the brokers.
func (w *World) Close() {
	if w.control != nil {
		w.control.close()
	}
	for _, b := range []*Balancer{w.Front, w.http, w.sqs, w.kafka} {
		if b != nil {
			b.Close()
		}
	}
	if w.RabbitMQ != nil {
		w.RabbitMQ.Close()
	} else {
		w.Cluster.Close()
	}
}

// Command returns a command that runs in dir, and is killed with its children when ctx ends. Its
// environment has LC_ALL=C.UTF-8 and these variables:
//
//   - AMQP_URL is the balancer's URL, amqp://guest:guest@127.0.0.1:5672/%2F.
//   - AMQP_NODES is a comma-separated list of the nodes' host:port addresses. During Chaos each
//     entry is the balancer's address, so that clients can be kept off the node that is killed
//     next.
//   - HTTP_URL and HTTP_NODES are the same for the management API.
//   - SQS_URL is the URL of the SQS balancer. The AWS_ variables give the AWS SDKs the key of the
//     user guest, and keep them from looking for credentials elsewhere.
//   - KAFKA_NODES is a comma-separated list of the nodes' Kafka addresses.
//   - CONTROL_URL accepts POST /lose-leader, /kill?node=n1 and /start?node=n1, which respond when
//     the action is complete. GET /leader returns the leader's name. A kill is refused while Chaos
//     runs LoseLeader. POST /keep-leader delays LoseLeader for as long as its response is open.
func (w *World) Command(ctx context.Context, dir, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), w.Env()...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 5 * time.Second
	return cmd
}

// Env returns the variables that Command adds to the environment.
func (w *World) Env() []string {
	amqp, http := w.addrs()
	if w.chaotic {
		amqp, http = slices.Repeat([]string{w.Front.Addr()}, len(amqp)), slices.Repeat([]string{w.http.Addr()}, len(http))
	}
	return []string{
		"AMQP_URL=amqp://guest:guest@" + net.JoinHostPort("127.0.0.1", fmt.Sprint(StandardPort)) + "/%2F",
		"AMQP_NODES=" + strings.Join(amqp, ","),
		"HTTP_URL=http://" + net.JoinHostPort("127.0.0.1", fmt.Sprint(StandardHTTPPort)),
		"HTTP_NODES=" + strings.Join(http, ","),
		"SQS_URL=http://" + net.JoinHostPort("127.0.0.1", fmt.Sprint(StandardSQSPort)),
		"AWS_ACCESS_KEY_ID=guest", "AWS_SECRET_ACCESS_KEY=guest", "AWS_DEFAULT_REGION=us-east-1", "AWS_MAX_ATTEMPTS=10",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		"KAFKA_NODES=" + strings.Join(w.kafkaAddrs(), ","),
		"CONTROL_URL=http://" + w.control.addr(),
		"LC_ALL=C.UTF-8",
	}
}

// TAP runs a Command and parses its TAP output. Standard error is attributed to tests in the same
// way as standard output.
func (w *World) TAP(ctx context.Context, dir, name string, args ...string) ([]Outcome, error) {
	cmd := w.Command(ctx, dir, name, args...)
	out, err := cmd.CombinedOutput()
	all := ParseTAP(string(out))
	if err != nil && passed(all) {
		return all, fmt.Errorf("%s: %w; it ends:\n%s", name, err, tail(string(out), 30))
	}
	return all, nil
}

func passed(all []Outcome) bool {
	for _, o := range all {
		if o.Status == Failed {
			return false
		}
	}
	return true
}

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/conformance"
)

// rabbitMQ uses quorum queues. As in TriageMQ, a confirm means that a quorum has fsynced the
// message.
type rabbitMQ struct{ installation conformance.Reference }

func (b *rabbitMQ) describe() description {
	return description{kindRabbitMQ, "RabbitMQ " + b.installation.Version}
}

func (b *rabbitMQ) install(ctx context.Context) error {
	cache, err := conformance.OpenCache()
	if err != nil {
		return err
	}
	if err := conformance.InstallReference(ctx, cache); err != nil {
		return err
	}
	b.installation, err = cache.Reference()
	return err
}

func (b *rabbitMQ) open(ctx context.Context, dir string, d disk) (cluster, error) {
	ports, err := freePorts(1 + 2*3)
	if err != nil {
		return nil, err
	}
	p, err := openDynamicProcesses(ctx, dir, d)
	if err != nil {
		return nil, err
	}
	c := &rabbitMQNodes{installation: b.installation, dir: dir, mapper: ports[0], processes: p}
	for k := range 3 {
		c.nodes = append(c.nodes, rabbitMQNode{fmt.Sprintf("n%d@localhost", k+1), ports[1+2*k], ports[2+2*k]})
	}
	return p.launch(ctx, c, c.awaitAll)
}

type rabbitMQNode struct {
	name         string
	amqp, erlang int // ports for clients and for the other nodes
}

type rabbitMQNodes struct {
	installation conformance.Reference
	dir          string
	mapper       int // port of Erlang's port mapper
	nodes        []rabbitMQNode
	*processes
}

func (c *rabbitMQNodes) start(ctx context.Context) error {
	if err := os.WriteFile(filepath.Join(c.dir, ".erlang.cookie"), []byte("COOKIE"), 0o600); err != nil {
		return err
	}
	if err := c.spawn(c.commonEnv(), c.program("epmd"), "-address", "127.0.0.1"); err != nil {
		return err
	}
	// A node that finds no port mapper starts its own, which would outlive the node.
	if err := awaitListeners(ctx, loopback(c.mapper)); err != nil {
		return err
	}
	for _, n := range c.nodes {
		env, err := c.prepare(n)
		if err != nil {
			return err
		}
		if err := c.spawn(env, filepath.Join(c.installation.Home, "sbin", "rabbitmq-server")); err != nil {
			return err
		}
	}
	return nil
}

// awaitAll waits until the nodes have formed a cluster.
func (c *rabbitMQNodes) awaitAll(ctx context.Context) error {
	for _, n := range c.nodes {
		if err := awaitListeners(ctx, loopback(n.amqp)); err != nil {
			return err
		}
	}
	together := exec.CommandContext(ctx, filepath.Join(c.installation.Home, "sbin", "rabbitmqctl"), "--node", c.nodes[0].name, "await_online_nodes", fmt.Sprint(len(c.nodes)))
	together.Env = append(os.Environ(), c.commonEnv()...)
	if out, err := together.CombinedOutput(); err != nil {
		return fmt.Errorf("rabbitmqctl: %w\n%s", err, out)
	}
	return nil
}

// program returns the path of a program of the Erlang installation.
func (c *rabbitMQNodes) program(name string) string {
	for _, dir := range filepath.SplitList(c.installation.Path) {
		if path, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return path
		}
	}
	return name
}

// commonEnv returns the environment variables that all Erlang processes need.
func (c *rabbitMQNodes) commonEnv() []string {
	return []string{"HOME=" + c.dir, "PATH=" + c.installation.Path, "RABBITMQ_HOME=" + c.installation.Home, "ERL_EPMD_ADDRESS=127.0.0.1", fmt.Sprint("ERL_EPMD_PORT=", c.mapper)}
}

// prepare writes a node's configuration and returns its environment.
func (c *rabbitMQNodes) prepare(n rabbitMQNode) ([]string, error) {
	dir := filepath.Join(c.dir, strings.TrimSuffix(n.name, "@localhost"))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	settings := []string{"log.file.level = warning", "cluster_formation.peer_discovery_backend = classic_config"}
	for k, other := range c.nodes {
		settings = append(settings, fmt.Sprintf("cluster_formation.classic_config.nodes.%d = %s", k+1, other.name))
	}
	for name, text := range map[string]string{"rabbitmq.conf": strings.Join(settings, "\n") + "\n", "env.conf": "", "enabled_plugins": "[]."} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return nil, err
		}
	}
	env := append(c.commonEnv(), "RABBITMQ_NODENAME="+n.name, "RABBITMQ_NODE_IP_ADDRESS=127.0.0.1", "RUNNING_UNDER_SYSTEMD=true",
		fmt.Sprint("RABBITMQ_NODE_PORT=", n.amqp), fmt.Sprint("RABBITMQ_DIST_PORT=", n.erlang), "RABBITMQ_PLUGINS_DIR="+filepath.Join(c.installation.Home, "plugins"))
	for variable, name := range map[string]string{"MNESIA_BASE": "data", "LOG_BASE": "log", "LOGS": "log/rabbitmq.log", "PID_FILE": "pid", "CONFIG_FILE": "rabbitmq.conf",
		"ADVANCED_CONFIG_FILE": "advanced.config", "CONF_ENV_FILE": "env.conf", "ENABLED_PLUGINS_FILE": "enabled_plugins", "FEATURE_FLAGS_FILE": "feature_flags",
		"GENERATED_CONFIG_DIR": "config", "SCHEMA_DIR": "schema"} {
		env = append(env, "RABBITMQ_"+variable+"="+filepath.Join(dir, name))
	}
	return env, nil
}

func (c *rabbitMQNodes) declare(_ context.Context, queue string) (leader int, err error) {
	return c.declareType(queue, "quorum", "x-quorum-initial-group-size")
}

func (c *rabbitMQNodes) declareStream(_ context.Context, name string) (leader int, err error) {
	return c.declareType(name, "stream", "x-initial-cluster-size")
}

// declareType uses the first node, which the client-local locator makes the leader of the queue.
// replicas is the name of the argument for the number of replicas.
func (c *rabbitMQNodes) declareType(queue, queueType, replicas string) (leader int, err error) {
	return 0, bench.OnChannel(c.urls()[0], func(ch *amqp.Channel) error {
		_, err := ch.QueueDeclare(queue, true, false, false, false,
			amqp.Table{"x-queue-type": queueType, replicas: len(c.nodes), "x-queue-leader-locator": "client-local"})
		return err
	})
}

func (c *rabbitMQNodes) remove(_ context.Context, queue string) error {
	return deleteAMQPQueue(c.urls()[0], queue)
}

func deleteAMQPQueue(url, queue string) error {
	return bench.OnChannel(url, func(ch *amqp.Channel) error {
		_, err := ch.QueueDelete(queue, false, false, false)
		return err
	})
}

func (c *rabbitMQNodes) urls() (all []string) {
	for _, n := range c.nodes {
		all = append(all, "amqp://guest:guest@"+loopback(n.amqp)+"/")
	}
	return all
}

func (*rabbitMQNodes) client() bench.Client { return bench.AMQP091{} }

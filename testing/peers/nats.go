package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/triagemq/triagemq/testing/bench"
	"github.com/triagemq/triagemq/testing/harness"
)

const natsServer = "github.com/nats-io/nats-server/v2"

// natsJetStream uses file streams with three replicas. By default, NATS confirms a message before
// it is on disk. With fsync, it is configured to sync every write.
type natsJetStream struct {
	fsync   bool
	binary  string
	version string
}

func (b *natsJetStream) describe() description {
	if b.fsync {
		return description{kindNATSFsync, "NATS " + b.version + ", fsync"}
	}
	return description{kindNATS, "NATS " + b.version + ", no fsync"}
}

func (b *natsJetStream) install(ctx context.Context) error {
	base, err := os.UserCacheDir()
	if err != nil {
		return err
	}
	version, err := exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Version}}", natsServer).Output()
	if err != nil {
		return err
	}
	b.version = strings.TrimPrefix(strings.TrimSpace(string(version)), "v")
	b.binary = filepath.Join(base, "triagemq-peers", "nats-server-"+b.version)
	if _, err := os.Stat(b.binary); err == nil {
		return nil
	}
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", b.binary, natsServer).CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

func (b *natsJetStream) open(ctx context.Context, dir string, d disk) (cluster, error) {
	ports, err := freePorts(2 * 3)
	if err != nil {
		return nil, err
	}
	p, err := openProcesses(dir, d)
	if err != nil {
		return nil, err
	}
	c := &natsNodes{config: b, dir: dir, clients: ports[:3], routes: ports[3:], processes: p}
	return p.launch(ctx, c, func(ctx context.Context) error {
		return awaitListeners(ctx, loopback(c.clients[0]), loopback(c.clients[1]), loopback(c.clients[2]))
	})
}

type natsNodes struct {
	config          *natsJetStream
	dir             string
	clients, routes []int // ports
	*processes
}

func (c *natsNodes) start(context.Context) error {
	var others []string
	for _, port := range c.routes {
		others = append(others, "nats://"+loopback(port))
	}
	sync := ""
	if c.config.fsync {
		sync = "sync_interval: always"
	}
	for k, port := range c.clients {
		file := filepath.Join(c.dir, fmt.Sprintf("n%d.conf", k+1))
		text := fmt.Sprintf("server_name: n%d\nlisten: %q\njetstream { store_dir: %q\n%s }\ncluster { name: peers, listen: %q, routes: [%s] }\n",
			k+1, loopback(port), filepath.Join(c.dir, fmt.Sprint("n", k+1)), sync, loopback(c.routes[k]), strings.Join(others, ", "))
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
		if err := c.spawn(nil, c.config.binary, "--config", file); err != nil {
			return err
		}
	}
	return nil
}

// workers is the name of the NATS consumer or the Redis group that all clients of a queue share.
const workers = "workers"

// declare creates a stream and its consumer. NATS elects a separate leader for each. The consumer's
// leadership is moved to the stream's leader, which is the arrangement of the other brokers.
func (c *natsNodes) declare(ctx context.Context, queue string) (leader int, err error) {
	conn, js, err := dialNATS(c.urls()[0])
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	err = retryNATS(ctx, func(ctx context.Context) error {
		stream, err := js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: queue, Subjects: []string{queue}, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage, Replicas: len(c.clients)})
		if err != nil {
			return err
		}
		consumer, err := stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: workers, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 100_000})
		if err != nil {
			return err
		}
		ofStream, ofConsumer := stream.CachedInfo().Cluster, consumer.CachedInfo().Cluster
		if ofStream == nil || ofConsumer == nil || ofStream.Leader == "" {
			return errors.New("the stream has no leader")
		}
		if ofConsumer.Leader != ofStream.Leader {
			_, err := conn.RequestWithContext(ctx, "$JS.API.CONSUMER.LEADER.STEPDOWN."+queue+"."+workers, fmt.Appendf(nil, `{"placement":{"preferred":%q}}`, ofStream.Leader))
			// A request during the handover would go unanswered, and use up its whole timeout.
			return errors.Join(errors.New("the stream and its consumer have different leaders"), err, bench.Pass(ctx, 100*time.Millisecond))
		}
		_, err = fmt.Sscanf(ofStream.Leader, "n%d", &leader)
		return err
	})
	return leader - 1, err
}

// retryNATS calls f until it succeeds or ctx ends. Each attempt has a short timeout, because NATS
// does not answer a request that arrives while there is no leader.
func retryNATS(ctx context.Context, f func(context.Context) error) error {
	return harness.Poll(ctx, func() error {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return f(attempt)
	})
}

func (c *natsNodes) remove(ctx context.Context, queue string) error {
	conn, js, err := dialNATS(c.urls()[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	return js.DeleteStream(ctx, queue)
}

func (c *natsNodes) urls() (all []string) {
	for _, port := range c.clients {
		all = append(all, "nats://"+loopback(port))
	}
	return all
}

func (*natsNodes) client() bench.Client { return natsClient{} }

func dialNATS(url string) (*nats.Conn, jetstream.JetStream, error) {
	conn, err := nats.Connect(url, nats.NoReconnect())
	if err != nil {
		return nil, nil, err
	}
	js, err := jetstream.New(conn)
	if err != nil {
		conn.Close()
	}
	return conn, js, err
}

// natsClient implements bench.Client with nats.go.
type natsClient struct{}

// Publish sends messages asynchronously, with at most a window of them unconfirmed.
func (natsClient) Publish(ctx context.Context, url, queue string, l bench.Load, m *bench.Meter) error {
	conn, js, err := dialNATS(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	send := func(_ context.Context, body []byte) (jetstream.PubAckFuture, error) {
		return js.PublishAsync(queue, bytes.Clone(body))
	}
	await := func(ctx context.Context, confirm jetstream.PubAckFuture) error {
		select {
		case <-confirm.Ok():
			return nil
		case err := <-confirm.Err():
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return bench.Pipeline(ctx, l, m, send, await)
}

// Consume pulls messages from the shared consumer and acknowledges each one.
func (natsClient) Consume(ctx context.Context, url, queue string, prefetch int, m *bench.Meter) error {
	conn, js, err := dialNATS(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	var consumer jetstream.Consumer
	// A stream without a leader does not answer, and one long wait would inflate the restart time.
	for range 60 {
		asking, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
		consumer, err = js.Consumer(asking, queue, workers)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	if err != nil {
		return err
	}
	messages, err := consumer.Messages(jetstream.PullMaxMessages(prefetch))
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, messages.Stop)()
	for {
		msg, err := messages.Next()
		if errors.Is(err, jetstream.ErrMsgIteratorClosed) && ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		m.Delivered(msg.Data())
		if err := msg.Ack(); err != nil {
			return err
		}
		m.Acknowledged(1)
	}
}

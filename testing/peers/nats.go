package main

import (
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
)

const natsServer = "github.com/nats-io/nats-server/v2"

// natsJetStream has streams of three replicas on disk. As it comes it confirms what its nodes have in memory; with fsync, what they have on disk, as we do.
type natsJetStream struct {
	fsync   bool
	binary  string
	version string
}

func (b *natsJetStream) name() string {
	if b.fsync {
		return "NATS " + b.version + ", fsync"
	}
	return "NATS " + b.version + ", no fsync"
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

func (b *natsJetStream) open(ctx context.Context, dir string) (cluster, error) {
	ports, err := freePorts(2 * 3)
	if err != nil {
		return nil, err
	}
	p, err := openProcesses(dir)
	if err != nil {
		return nil, err
	}
	c := &natsNodes{of: b, dir: dir, clients: ports[:3], routes: ports[3:], processes: p}
	if err = c.start(ctx); err == nil {
		err = listens(ctx, loopback(c.clients[0]), loopback(c.clients[1]), loopback(c.clients[2]))
	}
	if err != nil {
		err = fmt.Errorf("%w\n%s", err, p.tail())
		c.close()
		return nil, err
	}
	return c, nil
}

type natsNodes struct {
	of              *natsJetStream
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
	if c.of.fsync {
		sync = "sync_interval: always"
	}
	for k, port := range c.clients {
		file := filepath.Join(c.dir, fmt.Sprintf("n%d.conf", k+1))
		text := fmt.Sprintf("server_name: n%d\nlisten: %q\njetstream { store_dir: %q\n%s }\ncluster { name: peers, listen: %q, routes: [%s] }\n",
			k+1, loopback(port), filepath.Join(c.dir, fmt.Sprint("n", k+1)), sync, loopback(c.routes[k]), strings.Join(others, ", "))
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
		if err := c.spawn(nil, c.of.binary, "--config", file); err != nil {
			return err
		}
	}
	return nil
}

// workers is the consumer that all clients of a queue share.
const workers = "workers"

func (c *natsNodes) declare(ctx context.Context, queues []string) error {
	conn, js, err := dialNATS(c.urls()[0])
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, q := range queues {
		var stream jetstream.Stream
		for { // until the nodes have found one another
			stream, err = js.CreateOrUpdateStream(ctx, jetstream.StreamConfig{Name: q, Subjects: []string{q}, Retention: jetstream.WorkQueuePolicy, Storage: jetstream.FileStorage, Replicas: len(c.clients)})
			if err == nil || ctx.Err() != nil {
				break
			}
			time.Sleep(100 * time.Millisecond)
		}
		if err != nil {
			return err
		}
		if _, err := stream.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: workers, AckPolicy: jetstream.AckExplicitPolicy, MaxAckPending: 100_000}); err != nil {
			return err
		}
	}
	return nil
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

// natsClient is NATS's own, for Go.
type natsClient struct{}

// Publish is bench.Client's.
func (natsClient) Publish(ctx context.Context, url, queue string, l bench.Load, m *bench.Meter) error {
	conn, js, err := dialNATS(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	type sent struct {
		confirm jetstream.PubAckFuture
		at      time.Duration
	}
	places, flight, failed := make(chan struct{}, l.Window), make(chan sent, l.Window), make(chan error, 1)
	go func() {
		for s := range flight {
			select {
			case <-s.confirm.Ok():
				m.Confirmed(bench.Now() - s.at)
				<-places
			case err := <-s.confirm.Err():
				failed <- err
				return
			case <-ctx.Done():
				return
			}
		}
	}()
	defer close(flight)
	for l.Turn(ctx) {
		select {
		case places <- struct{}{}:
		case err := <-failed:
			return err
		case <-ctx.Done():
			return nil
		}
		body := make([]byte, l.BodyBytes)
		at := bench.Stamp(body)
		confirm, err := js.PublishAsync(queue, body)
		if err != nil {
			return err
		}
		flight <- sent{confirm, at}
	}
	return nil
}

// Consume is bench.Client's.
func (natsClient) Consume(ctx context.Context, url, queue string, prefetch int, m *bench.Meter) error {
	conn, js, err := dialNATS(url)
	if err != nil {
		return err
	}
	defer conn.Close()
	var consumer jetstream.Consumer
	for range 60 { // a stream without a leader does not answer: one long wait would count as time of the restart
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

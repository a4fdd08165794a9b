package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/triagemq/triagemq/testing/bench"
)

// redisStreams is a single Redis server that fsyncs its append-only file before it replies.
type redisStreams struct {
	version         string
	syncsEachSecond bool // reply at once instead, and fsync once per second
}

func (b *redisStreams) describe() description {
	return description{kindRedis, "Redis " + b.version + " Streams"}
}

func (b *redisStreams) install(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "redis-server", "--version").Output()
	if err != nil {
		return fmt.Errorf("%w; install redis-server from Debian or conda-forge, or leave it out with -brokers", err)
	}
	version := regexp.MustCompile(`v=(\S+)`).FindSubmatch(out)
	if version == nil {
		return fmt.Errorf("no version in %q", out)
	}
	b.version = string(version[1])
	return nil
}

func (b *redisStreams) open(ctx context.Context, dir string, d disk) (cluster, error) {
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	p, err := openDynamicProcesses(ctx, dir, d)
	if err != nil {
		return nil, err
	}
	c := &redisNode{dir: dir, port: ports[0], fsync: "always", processes: p}
	if b.syncsEachSecond {
		c.fsync = "everysec"
	}
	return p.launch(ctx, c, func(ctx context.Context) error { return awaitListeners(ctx, loopback(c.port)) })
}

type redisNode struct {
	dir   string
	port  int
	fsync string // the value of appendfsync
	*processes
}

func (c *redisNode) start(context.Context) error {
	return c.spawn(nil, "redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(c.port), "--dir", c.dir,
		"--appendonly", "yes", "--appendfsync", c.fsync, "--save", "")
}

func (c *redisNode) declare(ctx context.Context, queue string) (leader int, err error) {
	conn := dialRedis(loopback(c.port))
	defer conn.Close()
	return 0, conn.XGroupCreateMkStream(ctx, queue, workers, "0").Err()
}

func (c *redisNode) remove(ctx context.Context, queue string) error {
	conn := dialRedis(loopback(c.port))
	defer conn.Close()
	return conn.Del(ctx, queue).Err()
}

func (c *redisNode) urls() []string { return []string{loopback(c.port)} }

func (*redisNode) client() bench.Client { return redisClient{} }

func dialRedis(address string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: address, Protocol: 2, PoolSize: 1, MaxRetries: -1, ReadTimeout: time.Minute})
}

// redisClient implements bench.Client with go-redis.
type redisClient struct{}

// Publish sends one pipeline of XADD commands per window, and waits for all of its replies.
func (redisClient) Publish(ctx context.Context, address, queue string, l bench.Load, m *bench.Meter) error {
	conn := dialRedis(address)
	defer conn.Close()
	pipeline := conn.Pipeline()
	var sent []time.Duration
	for due := range l.Messages(ctx) {
		body := make([]byte, l.BodyBytes)
		sent = append(sent, due.Stamp(body))
		pipeline.XAdd(ctx, &redis.XAddArgs{Stream: queue, Values: []any{"body", body}})
		if len(sent) < l.Window {
			continue
		}
		if _, err := pipeline.Exec(ctx); err != nil {
			return bench.UnlessDone(ctx, err)
		}
		now := bench.Now()
		for _, at := range sent {
			m.Confirmed(now - at)
		}
		sent = sent[:0]
	}
	return nil
}

// Consume reads up to prefetch messages with XREADGROUP. It acknowledges them with one XACK, as
// Redis clients usually do.
func (redisClient) Consume(ctx context.Context, address, queue string, prefetch int, m *bench.Meter) error {
	conn := dialRedis(address)
	defer conn.Close()
	read := &redis.XReadGroupArgs{Group: workers, Consumer: rand.Text(), Streams: []string{queue, ">"}, Count: int64(prefetch), Block: 100 * time.Millisecond}
	for ctx.Err() == nil {
		streams, err := conn.XReadGroup(ctx, read).Result()
		if errors.Is(err, redis.Nil) {
			continue
		}
		if err != nil {
			return bench.UnlessDone(ctx, err)
		}
		var ids []string
		for _, message := range streams[0].Messages {
			body, _ := message.Values["body"].(string)
			m.Delivered([]byte(body))
			ids = append(ids, message.ID)
		}
		if err := conn.XAck(ctx, queue, workers, ids...).Err(); err != nil {
			return bench.UnlessDone(ctx, err)
		}
		m.Acknowledged(int64(len(ids)))
	}
	return nil
}

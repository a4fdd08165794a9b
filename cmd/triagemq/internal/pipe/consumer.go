package pipe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/webhook"
	"github.com/triagemq/triagemq/transport/text"
)

const (
	// WritePrefetch is the default prefetch for writing messages to standard output.
	WritePrefetch = 100
	// ExecPrefetch is the default prefetch for running a command. With a prefetch of 1, a failed
	// message would block the messages behind it.
	ExecPrefetch = 2

	// pipeDrain is how long a message that cannot be written is kept before it is requeued.
	pipeDrain = 100 * time.Millisecond
	// jobDrain is the default of Consumer.Drain.
	jobDrain = 20 * time.Second
	// execTimeout is the default of Consumer.Timeout for a command.
	execTimeout = 25 * time.Minute
	// writeTimeout is how long the reader of the output may block a write.
	writeTimeout = 24 * time.Hour
)

// Consumer writes the messages of a queue or a stream to standard output, runs a command for each,
// or sends each to an HTTP endpoint. Set the exported fields and then call Run once.
type Consumer struct {
	Framing
	VHost    string
	Queue    string
	Count    uint          // stop after this many messages; 0 for no limit
	Wait     time.Duration // stop after being idle for this long; 0 for never
	Prefetch uint          // 0 for the default
	Command  string        // a shell command to run for each message; empty to write to Stdout
	Timeout  time.Duration // limits one command or request; 0 for the default
	Drain    time.Duration // how long a command or request may continue at exit; 0 for the default

	// Post is nil unless messages are sent to an endpoint. Run fills in the fields that a Consumer
	// also has.
	Post *webhook.Config

	// Stream is nil unless Queue is a stream. Run fills in its limits.
	Stream *client.ReaderConfig

	Stdout, Stderr io.Writer

	stop     context.CancelFunc
	sender   *webhook.Sender // nil unless Post is set
	writeErr error           // the error that ended writing to Stdout

	mu         sync.Mutex // guards the fields below
	nextOffset uint64     // the offset after the last message of the stream that was handled
	handled    uint       // messages that were handled successfully
	busy       int        // messages that are being handled
	lastActive time.Time  // when busy last changed, or the wait was extended
}

// config returns the configuration of the underlying consumer. Except with Post, it handles one
// message at a time, which preserves the queue's order.
func (c *Consumer) config() client.ConsumerConfig {
	if c.Post != nil {
		return c.postConfig()
	}
	conf := client.ConsumerConfig{Queue: c.Queue, Concurrency: 1, Prefetch: WritePrefetch, Timeout: writeTimeout, Drain: pipeDrain}
	if c.Command != "" {
		conf.Prefetch, conf.Timeout, conf.Drain = ExecPrefetch, cmp.Or(c.Timeout, execTimeout), cmp.Or(c.Drain, jobDrain)
	}
	if c.Prefetch > 0 {
		conf.Prefetch = int(c.Prefetch)
	}
	if c.Count > 0 {
		conf.Limit = int(min(c.Count, math.MaxInt))
		conf.Prefetch = min(conf.Prefetch, conf.Limit)
	}
	return conf
}

// Run consumes until Count or Wait is reached, the output is closed, or interrupted ends. It
// returns an error with the exit code exit.Unhealthy if Wait ends it before Count is reached.
func (c *Consumer) Run(interrupted context.Context, amqpClient *client.Client) error {
	sigpipe := make(chan os.Signal, 1)
	// While SIGPIPE is caught, a write to a closed pipe returns EPIPE instead of ending the
	// process.
	signal.Notify(sigpipe, syscall.SIGPIPE)
	defer signal.Stop(sigpipe)
	ctx, cancel := context.WithCancel(interrupted)
	c.stop, c.lastActive = cancel, time.Now()
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	if c.Post != nil {
		c.sender = c.newSender(amqpClient)
		defer c.sender.Close()
	}
	if c.Wait > 0 {
		isDrained := func() bool { return c.isDrained(ctx, amqpClient) }
		wg.Go(func() { c.stopWhenIdle(ctx, isDrained) })
	}
	switch err := c.receive(ctx, amqpClient); {
	case err != nil:
		return amqpconn.WithExitCode(err)
	case errors.Is(c.writeErr, syscall.EPIPE):
		return nil // the reader has closed the pipe, as head does
	case c.writeErr != nil:
		return fmt.Errorf("standard output: %w", c.writeErr)
	case c.handled < c.Count && interrupted.Err() == nil:
		return &exit.Error{Code: exit.Unhealthy, Err: fmt.Errorf("received %s instead of %d; no more arrived within %v", output.Messages(int(c.handled)), c.Count, c.Wait)}
	}
	return nil
}

// receive passes messages to handle until ctx ends.
func (c *Consumer) receive(ctx context.Context, amqpClient *client.Client) error {
	conf := c.config()
	handle := func(jobCtx context.Context, d *client.Delivery) error { return c.handle(jobCtx, ctx, d) }
	if c.Stream != nil {
		reader := *c.Stream
		reader.Prefetch, reader.Timeout, reader.Drain = conf.Prefetch, conf.Timeout, conf.Drain
		reader.Retry = conf.Retry
		return amqpClient.ReadStream(ctx, reader, handle)
	}
	consumer, err := amqpClient.Consumer(conf)
	if err != nil {
		return err
	}
	return consumer.Run(ctx, handle)
}

// handle processes one delivery. The context running ends when the consumer begins to stop. Calls
// are concurrent only with Post.
func (c *Consumer) handle(ctx, running context.Context, d *client.Delivery) error {
	c.addBusy(1)
	defer c.addBusy(-1)
	var err error
	switch {
	case isCanceled(ctx):
		err = errNotStarted
	case c.Post != nil:
		err = c.post(ctx, running, d)
	default:
		err = c.pass(ctx, d)
	}
	if isCanceled(ctx) {
		c.printCancellation(d, err)
		return client.ErrJobCanceled
	}
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nextOffset = d.Offset + 1
	c.handled++
	if c.handled == c.Count {
		// The client's Limit does not cover streams, or a message whose channel has been lost.
		c.stop()
	}
	return nil
}

// pass gives a delivery to the command, or writes it to Stdout.
func (c *Consumer) pass(ctx context.Context, d *client.Delivery) error {
	record, err := c.encode(d, c.Stream != nil)
	if err != nil {
		return err
	}
	if c.Command != "" {
		return c.execute(ctx, d, record)
	}
	err = c.write(ctx, record)
	if err != nil && !errors.Is(err, client.ErrJobCanceled) {
		c.writeErr = err
		c.stop()
		// Once the context has ended, the message is requeued without counting as a failure.
		<-ctx.Done()
	}
	return err
}

func (c *Consumer) write(ctx context.Context, record []byte) error {
	out := output.Data(c.Stdout)
	switch {
	case c.JSON:
		out = c.Stdout // escaping does not change JSON values
	case !c.Whole && output.IsTerminal(out):
		record = []byte(text.Escape(string(record[:len(record)-1])) + "\n") // one line per message
	}
	if _, err := out.Write(record); err != nil {
		return err
	}
	return waitUntilRead(ctx, output.Raw(out))
}

func (c *Consumer) addBusy(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.busy += n
	c.lastActive = time.Now()
}

// idleTime returns how long the consumer has had no message to handle.
func (c *Consumer) idleTime() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.busy > 0 {
		return 0
	}
	return time.Since(c.lastActive)
}

// stopWhenIdle stops the consumer after it has been idle for Wait. If the queue still has ready
// messages, a node may have failed, so it waits once more. If nothing arrives then either, the
// queue is paused or served by other consumers, or the rest of the stream is not selected.
func (c *Consumer) stopWhenIdle(ctx context.Context, isDrained func() bool) {
	for extended := (time.Time{}); ; {
		if left := c.Wait - c.idleTime(); left > 0 {
			sleep.For(ctx, left)
			if ctx.Err() != nil {
				return
			}
			continue
		}
		if isDrained() || !c.extendWait(&extended) {
			c.stop()
			return
		}
	}
}

// isDrained reports whether it is certain that no message is waiting for this consumer.
func (c *Consumer) isDrained(ctx context.Context, amqpClient *client.Client) bool {
	if c.Stream == nil {
		state, err := amqpClient.QueueState(ctx, c.Queue)
		return err == nil && state.Ready == 0
	}
	state, err := StreamState(ctx, amqpClient, c.Queue, c.Stream.Partition)
	c.mu.Lock()
	defer c.mu.Unlock()
	return err == nil && state.Next == max(state.First, c.nextOffset)
}

// StreamState returns the offsets of a stream, or of one partition unless partition is nil.
func StreamState(ctx context.Context, c *client.Client, stream string, partition *int) (client.StreamState, error) {
	if partition == nil {
		return c.StreamState(ctx, stream)
	}
	return c.PartitionState(ctx, stream, *partition)
}

// extendWait restarts the idle period and returns true, unless no message has arrived since the
// previous extension. The time of that extension is stored in *before.
func (c *Consumer) extendWait(before *time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lastActive.Equal(*before) {
		return false
	}
	c.lastActive = time.Now()
	*before = c.lastActive
	return true
}

package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/triagemq/triagemq/broker/phrase"
	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/pipe"
)

// Consume returns the consume command, which writes messages to standard output, runs a program for
// each message, or sends each to an HTTP endpoint.
func Consume() Command {
	return Command{
		Name: "consume", Args: "QUEUE [flags]", Summary: "print messages, or pass each to a command or a URL", Run: consume,
		Help: "Writes the body of each message to standard output, followed by a line feed, and then acknowledges the " +
			"message. A pipe or a file receives the bytes unchanged. On a terminal, control characters are " +
			"escaped.\n\n" +
			"With --exec, a shell command runs for each message, with the body on its standard input. The message is " +
			"acknowledged if the command exits with 0. Otherwise it is retried with back-off until it is " +
			"dead-lettered. The last line that the command wrote to standard error is recorded as the failure " +
			"reason, and the lines before it as a stack trace.\n\n" + postHelp + "\n\n" +
			"If a job is canceled while it runs, its command gets SIGTERM or its request is aborted. The job is not " +
			"retried, and does not count toward --count.\n\n" +
			"Consuming continues until --count or --wait is reached, you press Ctrl-C, or the output pipe is closed. " +
			"Unacked messages then return to the queue. If a node fails, the command reconnects to another node. A " +
			"message that was written just before the failure may be delivered again.\n\n" +
			"If QUEUE is a stream, the command follows it and removes nothing. It starts at --from, or with --name where the last run with that " +
			"name stopped. With --json, each message has its offset. A failed command or request is repeated until it succeeds, and later messages wait. " +
			positionHelp,
		Example: `triagemq consume emails --wait 2s >emails.txt
triagemq consume emails --json | jq -r '.properties.headers.customer'
# a worker that retries failed commands; start several to work in parallel
triagemq consume orders --exec ./ship-order
# a worker that sends signed requests to a web service
triagemq consume orders --post https://shop.example.org/jobs --concurrency 20 --webhook-secret-file secret.txt
# print the last two hours of a stream, and then follow it
triagemq consume signups --from 2h --json
triagemq consume signups --name archive --from first --wait 2s >>signups.txt`,
		Details: "On Linux, if the output is a pipe, the command acknowledges a message only after the " +
			"next program has read it. The exit code is 4 if the command received fewer messages than " +
			"--count.\n\n" +
			"With --exec, the environment variables TRACEPARENT, TRACESTATE and BAGGAGE have the job's trace " +
			"context, and are unset if the job has none.\n\n" +
			"--from, --name, --filter and --partition are an error for a queue. The command rounds " +
			"the time or the age in --from down to whole seconds, and measures an age " +
			"with this machine's clock.",
	}
}

func addConsumeFlags(fs *flag.FlagSet, c *pipe.Consumer) {
	addFramingFlags(fs, &c.Framing, "write each message as one line of JSON that includes its properties; also applies to --exec and --post", "end each message with a NUL byte instead of a line feed", "write no separator between messages")
	fs.UintVar(&c.Count, "count", 0,
		"take exactly this `number` of messages, not counting failures of --exec or --post; 0 means no limit")
	fs.DurationVar(&c.Wait, "wait", 0, "exit when no message has arrived for this long; 0 means never. The exit code is 4 if fewer than --count arrived")
	fs.UintVar(&c.Prefetch, "prefetch", 0, fmt.Sprintf("maximum `number` of unacked messages; 0 means %d, "+
		"or %d with --exec, or --concurrency (at least %[2]d) with --post", pipe.WritePrefetch, pipe.ExecPrefetch))
	fs.StringVar(&c.Command, "exec", "", "shell `command` to run for each message")
	positiveDurationFlag(fs, &c.Timeout, "timeout",
		"`duration` after which a job counts as failed; by default 25m with --exec, and 1m with --post")
	positiveDurationFlag(fs, &c.Drain, "drain",
		"`duration` for which running commands or requests may continue after Ctrl-C or SIGTERM; by default 20s")
}

// positiveDurationFlag adds a flag that leaves *to at 0 if it is absent.
func positiveDurationFlag(fs *flag.FlagSet, to *time.Duration, name, usage string) {
	fs.Func(name, usage, func(value string) (err error) {
		*to, err = phrase.ParseDuration(value)
		if err != nil || *to <= 0 {
			return errors.New("expected a duration greater than 0, such as 30s or 5m")
		}
		return nil
	})
}

// readerFlags holds the flags of consume that apply only to streams.
type readerFlags struct {
	from      position
	name      string
	filter    []string
	partition *int
}

func (f *readerFlags) add(fs *flag.FlagSet) {
	fs.Var(&f.from, "from", "`position` at which to start reading a stream, unless --name has a stored offset; by default next")
	nonEmptyFlag(fs, "name", "`consumer-name` under which the cluster stores the offset in a stream", func(name string) { f.name = name })
	addFilterValueFlag(fs, &f.filter)
	fs.Func("partition", "`number` of the partition to read; required for a topic that has several", func(value string) error {
		n, err := strconv.ParseUint(value, 10, 31)
		if err != nil {
			return errors.New("expected the number of a partition, counting from 0")
		}
		f.partition = new(int(n))
		return nil
	})
}

func (f *readerFlags) anySet() bool {
	return f.from.isSet() || f.name != "" || f.filter != nil || f.partition != nil
}

// config returns the settings for reading a stream, or nil if the queue is not a stream.
func (f *readerFlags) config(ctx context.Context, c *client.Client, queue string) (*client.ReaderConfig, error) {
	state, err := pipe.StreamState(ctx, c, queue, f.partition)
	var refused *client.Refusal
	switch {
	case err == nil:
		return &client.ReaderConfig{
			Stream: queue, Partition: f.partition, From: f.from.forClient(state), Name: f.name, Filter: f.filter,
		}, nil
	case ctx.Err() != nil, !f.anySet() && errors.Is(err, client.ErrRefused):
		return nil, nil // the consumer reports a queue that is missing or may not be read
	case errors.As(err, &refused) && refused.Code == preconditionFailed:
		return nil, exit.UsageErrorf("--from, --name, --filter and --partition apply only to streams: %s", strings.TrimPrefix(refused.Reason, "PRECONDITION_FAILED - "))
	}
	return nil, amqpconn.WithExitCode(err)
}

// preconditionFailed is the AMQP reply code with which a broker refuses to treat a queue as a
// stream.
const preconditionFailed = 406

func consume(in *Invocation) error {
	fs := in.Flags()
	dialer, consumer := in.amqpFlags(fs), &pipe.Consumer{Stdout: in.Stdout, Stderr: in.Stderr}
	addVHostFlag(fs, &dialer.VHost)
	addConsumeFlags(fs, consumer)
	var reader readerFlags
	reader.add(fs)
	var post postFlags
	post.add(fs)
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	consumer.Queue = words[0]
	if err := consumer.Validate(); err != nil {
		return err
	}
	switch {
	case consumer.Wait < 0:
		return exit.UsageErrorf("--wait %v: the duration must not be negative", consumer.Wait)
	case consumer.Prefetch > math.MaxUint16:
		return exit.UsageErrorf("--prefetch %d: the number must be at most %d", consumer.Prefetch, math.MaxUint16)
	case consumer.Drain > 0 && consumer.Command == "" && post.url == "":
		return exit.UsageErrorf("--drain applies only to --exec and --post")
	}
	consumer.VHost = dialer.VHost
	consumer.Post, err = post.config(in, consumer)
	if err != nil {
		return err
	}
	c, err := dialer.Dial(in.Context, amqpconn.ConnectTimeout)
	if err != nil {
		return err
	}
	interrupted, stop := in.UntilInterrupted()
	consumer.Stream, err = reader.config(interrupted, c, consumer.Queue)
	if consumer.Stream != nil {
		err = post.checkStream()
	}
	if err == nil {
		err = consumer.Run(interrupted, c)
	}
	stop() // a signal during Close ends the process
	return errors.Join(err, amqpconn.Close(c, amqpconn.CloseTimeout))
}

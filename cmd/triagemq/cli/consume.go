package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/amqpconn"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/pipe"
)

// Consume returns the consume command, which writes messages to standard output or runs a program
// for each message.
func Consume() Command {
	return Command{
		Name: "consume", Args: "QUEUE [flags]", Summary: "consume messages and print them, or run a command for each", Run: consume,
		Help: "Writes the body of each message to standard output, followed by a line feed, and then acknowledges the " +
			"message. A pipe or a file receives the bytes unchanged. On a terminal, control characters are " +
			"escaped.\n\n" +
			"With --exec, a shell command runs for each message, with the body on its standard input. The message is " +
			"acknowledged if the command exits with 0. Otherwise it is retried with back-off until it is " +
			"dead-lettered. The last line that the command wrote to standard error is recorded as the failure " +
			"reason.\n\n" +
			"Consuming continues until --count or --wait is reached, you press Ctrl-C, or the output pipe is closed. " +
			"Unacked messages then return to the queue. If a node fails, the command reconnects to another node. A " +
			"message that was written just before the failure may be delivered again.\n\n" +
			"If QUEUE is a stream, the command follows it and removes nothing. It starts at --from, or with --name where the last run with that " +
			"name stopped. With --json, each message has its offset. A failed --exec command is repeated until it succeeds, and later messages wait. " +
			positionHelp,
		Example: `triagemq consume emails --wait 2s >emails.txt
triagemq consume emails --json | jq -r '.properties.headers.customer'
# a worker that retries failed requests; start several to work in parallel
triagemq consume orders --exec 'curl -fsS --json @- https://shop.example.org/hook'
# print the last two hours of a stream, and then follow it
triagemq consume signups --from 2h --json
triagemq consume signups --name archive --from first --wait 2s >>signups.txt`,
	}
}

func addConsumeFlags(fs *flag.FlagSet, c *pipe.Consumer) {
	addFramingFlags(fs, &c.Framing, "write each message as one line of JSON that includes its properties; also applies to --exec", "end each message with a NUL byte instead of a line feed", "write no separator between messages")
	fs.UintVar(&c.Count, "count", 0,
		"take exactly this `number` of messages, not counting failures of --exec; 0 means no limit")
	fs.DurationVar(&c.Wait, "wait", 0, "exit when no message has arrived for this long; 0 means never. The exit code is 4 if fewer than --count arrived")
	fs.UintVar(&c.Prefetch, "prefetch", 0, fmt.Sprintf("maximum `number` of unacked messages; 0 means %d, or %d with --exec", pipe.WritePrefetch, pipe.ExecPrefetch))
	fs.StringVar(&c.Command, "exec", "", "shell `command` to run for each message")
	fs.DurationVar(&c.Timeout, "timeout", 25*time.Minute, "how long the --exec command may run before it counts as failed")
}

// readerFlags holds the flags of consume that apply only to streams.
type readerFlags struct {
	from   position
	name   string
	filter []string
}

func (f *readerFlags) add(fs *flag.FlagSet) {
	fs.Var(&f.from, "from", "`position` at which to start reading a stream, unless --name has a stored offset; by default next")
	nonEmptyFlag(fs, "name", "`consumer-name` under which the cluster stores the offset in a stream", func(name string) { f.name = name })
	addFilterValueFlag(fs, &f.filter)
}

// config returns the settings for reading a stream, or nil if the queue is not a stream.
func (f *readerFlags) config(ctx context.Context, c *client.Client, queue string) (*client.ReaderConfig, error) {
	state, err := c.StreamState(ctx, queue)
	var refused *client.Refusal
	switch {
	case err == nil:
		return &client.ReaderConfig{Stream: queue, From: f.from.forClient(state), Name: f.name, Filter: f.filter}, nil
	case ctx.Err() != nil, !f.from.isSet() && f.name == "" && f.filter == nil && errors.Is(err, client.ErrRefused):
		return nil, nil // the consumer reports a queue that is missing or may not be read
	case errors.As(err, &refused) && refused.Code == preconditionFailed:
		return nil, exit.UsageErrorf("--from, --name and --filter apply only to streams: %s", strings.TrimPrefix(refused.Reason, "PRECONDITION_FAILED - "))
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
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	consumer.Queue = words[0]
	if err := consumer.Validate(); err != nil {
		return err
	}
	if consumer.Wait < 0 || consumer.Timeout <= 0 || consumer.Prefetch > 65535 {
		return exit.UsageErrorf("--wait %v, --timeout %v, --prefetch %d: --wait must not be negative, --timeout must be greater than 0, "+
			"and --prefetch must be at most 65535", consumer.Wait, consumer.Timeout, consumer.Prefetch)
	}
	c, err := dialer.Dial(in.Context, amqpconn.ConnectTimeout)
	if err != nil {
		return err
	}
	interrupted, stop := in.UntilInterrupted()
	if consumer.Stream, err = reader.config(interrupted, c, consumer.Queue); err == nil {
		err = consumer.Run(interrupted, c)
	}
	stop() // a signal during Close ends the process
	return errors.Join(err, amqpconn.Close(c, amqpconn.CloseTimeout))
}

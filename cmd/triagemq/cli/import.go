package cli

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// ImportFrom is the command that moves what another broker has.
func ImportFrom() Command {
	return Command{
		Name: "import-from", Args: "amqp://USER:PASSWORD@HOST [flags]", Summary: "move the definitions and messages of a RabbitMQ, or another TriageMQ, to this cluster", Run: importFrom,
		Help: "Takes users, virtual hosts, exchanges, queues, bindings and policies from the management API of the other broker, then moves its messages, queue by queue. The address is that of AMQP, or of the " +
			"management API (http://USER:PASSWORD@HOST:15672); the login is an administrator's there. Users that are here already stay as they are.\n\n" +
			"A message is acknowledged there once it is confirmed here. It may be interrupted at any moment and started again, from any machine: a record in this cluster, written in one step with the messages, says " +
			"what is here already. Properties, headers and priorities stay. A message arrives straight in its queue; where it was published to an exchange, the header x-imported has its exchange and routing key.\n\n" +
			"Stop the other broker's consumers first, so that they hold nothing back; publishers may move before or after. What they publish there meanwhile, the next run brings.",
		Example: "triagemq import-from amqp://admin:secret@rabbit.example.org --dry-run\ntriagemq import-from amqp://admin:secret@rabbit.example.org\n" +
			"# one virtual host, and no definitions\ntriagemq import-from http://admin:secret@rabbit.example.org:15672 --vhost shop --messages-only",
	}
}

// migration is one call of it.
type migration struct {
	in           *Invocation
	from         origin
	to           *Client
	here         []string // addresses of AMQP
	vhost        string   // "" = all
	messagesOnly bool
	queues       []originQueue
	pair         pair // of the virtual host that is at work

	later    int // messages of the queues whose turn has not come
	moved    int
	known    int // were here already
	progress *progress
}

func importFrom(in *Invocation) error {
	fs := in.Flags()
	door, m := in.amqpFlags(fs), &migration{in: in}
	fs.StringVar(&m.vhost, "vhost", "", "`name` of a virtual host; without it all")
	management := fs.String("management", "", "`http://host:port` of the other broker's management API; by default its host, port 15672")
	fs.BoolVar(&m.messagesOnly, "messages-only", false, "leave definitions alone: the queues are here")
	dry := fs.Bool("dry-run", false, "say what would be moved, and change nothing")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	if err := m.from.parse(words[0], *management); err != nil {
		return err
	}
	if m.to, err = door.http.Open(); err != nil {
		return err
	}
	if m.here, err = door.endpoints(in.Context, m.to); err != nil {
		return err
	}
	ctx, stop := in.UntilInterrupted()
	defer stop()
	if err := m.from.connect(ctx); err != nil {
		return err
	}
	if m.vhost == "" {
		m.vhost = m.from.vhost
	}
	if m.queues, err = m.from.queues(ctx, m.vhost); err != nil {
		return err
	}
	if *dry {
		return m.plan(ctx)
	}
	return m.run(ctx)
}

// plan says what run would do.
func (m *migration) plan(ctx context.Context) error {
	if !m.messagesOnly {
		d, err := m.definitions(ctx)
		if err != nil {
			return err
		}
		for _, key := range definitionKeys {
			if n := d.count(key); n > 0 {
				fmt.Fprintf(m.in.Stdout, "%d %s\n", n, key)
			}
		}
		fmt.Fprintln(m.in.Stdout)
	}
	t := NewTable("QUEUE", "VHOST", "MESSAGES", "BYTES", "HELD OR DELAYED", "NOTE")
	total := 0
	for _, q := range m.queues {
		if why := q.unmovable(); why != "" || q.Ready+q.Unacked+q.Delayed > 0 {
			t.Row(oneLine(q.Name, 60), oneLine(q.VHost, 30), q.Ready, q.Bytes, q.Unacked+q.Delayed, why)
		}
		if q.unmovable() == "" {
			total += q.Ready
		}
	}
	t.Print(m.in.Stdout)
	_, err := fmt.Fprintf(m.in.Stdout, "\nIt would move %s. Nothing was changed.\n", messages(total))
	return err
}

func (m *migration) run(ctx context.Context) error {
	m.progress = newProgress(m.in.Stderr)
	var errs []error
	if !m.messagesOnly {
		if err := m.define(ctx); err != nil {
			var answer *AnswerError
			if !errors.As(err, &answer) {
				return err
			}
			errs = append(errs, fmt.Errorf("definitions that are not in: %w", err)) // the others are
		}
	}
	for _, q := range m.queues {
		if q.unmovable() == "" {
			m.later += q.Ready
		}
	}
	defer func() { m.pair.close() }()
	for _, q := range m.queues {
		if ctx.Err() != nil {
			break
		}
		if why := q.unmovable(); why != "" {
			m.progress.clear()
			fmt.Fprintf(m.in.Stderr, "%s stays: %s\n", oneLine(q.Name, 100), why)
			continue
		}
		m.later -= q.Ready
		if err := m.transfer(ctx, &q); err != nil && ctx.Err() == nil {
			errs = append(errs, fmt.Errorf("queue %s: %w", oneLine(q.Name, 100), err))
		}
	}
	m.progress.clear()
	fmt.Fprintf(m.in.Stdout, "Moved %s in %s.\n", messages(m.moved), age(time.Since(m.progress.began)))
	if m.known > 0 {
		fmt.Fprintf(m.in.Stdout, "%s were here already, from a run that was interrupted.\n", messages(m.known))
	}
	if held := m.held(); held > 0 && ctx.Err() == nil {
		fmt.Fprintf(m.in.Stdout, "%s there did not wait when it began, but were delayed or in consumers' hands: run it again when they do.\n", messages(held))
	}
	if ctx.Err() != nil {
		errs = append(errs, errors.New("interrupted: the same command goes on from here"))
	}
	return errors.Join(errs...)
}

func (m *migration) held() (n int) {
	for _, q := range m.queues {
		n += q.Unacked + q.Delayed
	}
	return n
}

// attempts is how often in a row a queue's transfer may end without having moved anything.
const attempts = 20

// transfer moves the messages of a queue. Where a connection is lost, or a node, it begins again with others, as the next call of the command would.
func (m *migration) transfer(ctx context.Context, q *originQueue) error {
	for failures := 0; ; {
		before := m.moved
		err := m.pair.open(ctx, m, q.VHost)
		if err == nil {
			err = m.drain(ctx, q)
		}
		if err == nil || ctx.Err() != nil || isFinal(err) {
			return err
		}
		m.pair.close()
		if m.moved > before {
			failures = 0
		}
		if failures++; failures == attempts {
			return err
		}
		m.progress.clear()
		fmt.Fprintf(m.in.Stderr, "trying again: %v\n", err)
		pause(ctx, min(time.Duration(failures)*250*time.Millisecond, 5*time.Second))
	}
}

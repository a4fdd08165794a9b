package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// ImportFrom is the command that moves what another broker has.
func ImportFrom() Command {
	return Command{
		Name: "import-from", Args: "amqp://USER:PASSWORD@HOST [flags]", Summary: "move the definitions and messages of a RabbitMQ, or another TriageMQ, to this cluster", Run: importFrom,
		Help: "Copies users, virtual hosts, exchanges, queues, bindings and policies from the management API of the source broker, then moves its messages, queue by queue. " +
			"The address is that of AMQP or of the management API (http://USER:PASSWORD@HOST:15672), with an administrator's login. Users that exist in this cluster stay as they are.\n\n" +
			"A message is acknowledged at the source only after this cluster has stored it. You can interrupt the command and run it again from any machine: " +
			"a record in this cluster lists the messages that were copied and not yet acknowledged. " +
			"A message is published straight to its queue. The header x-imported holds its original exchange, routing key, user_id and CC header.\n\n" +
			"The command and its dry run list all messages that stay on the source, such as delayed or unacknowledged ones, and then exit with 4. " +
			"Stop the source's consumers and publishers before the last run, and keep the source until a run exits with 0.",
		Example: "triagemq import-from amqp://admin:secret@rabbit.example.org --dry-run\ntriagemq import-from amqp://admin:secret@rabbit.example.org\n" +
			"# one virtual host, and no definitions\ntriagemq import-from http://admin:secret@rabbit.example.org:15672 --vhost shop --messages-only",
	}
}

// migration is one run of the command.
type migration struct {
	in    *Invocation
	from  origin
	to    *Client
	here  []string // AMQP addresses of this cluster
	login struct {
		Name string
		Tags []string
	}
	publisher    string // the user of the AMQP connection, which --amqp may name instead
	vhost        string // "" = all
	messagesOnly bool
	force        bool

	source, target *importConnection   // to the virtual host of the current queue
	journals       map[queueKey]bool   // the journals that may exist in this cluster
	reasons        map[queueKey]string // why ready messages of a queue were left on the source

	later       int // messages of the queues whose turn has not come
	moved       int
	known       int // messages that an interrupted attempt had copied
	lostUserID  int // moved messages whose user_id this login may not set
	deadLetters int // moved messages that are dead letters
	progress    *progress
}

func importFrom(in *Invocation) error {
	fs := in.Flags()
	target, m := in.amqpFlags(fs), &migration{in: in, journals: map[queueKey]bool{}, reasons: map[queueKey]string{}}
	fs.StringVar(&m.vhost, "vhost", "", "`name` of a virtual host; without it all")
	management := fs.String("management", "", "`http://host:port` of the source broker's management API; by default its host, port 15672")
	fs.BoolVar(&m.messagesOnly, "messages-only", false, "leave definitions alone: the queues are here")
	fs.BoolVar(&m.force, "force", false, "also move messages that have reached the source's delivery limit, or that would expire sooner in this cluster")
	dry := fs.Bool("dry-run", false, "say what would be moved, and change nothing")
	words, err := in.Parse(fs, 1, 1)
	if err != nil {
		return err
	}
	if err := m.from.parse(words[0], *management); err != nil {
		return err
	}
	if m.to, err = target.http.Open(); err != nil {
		return err
	}
	if m.here, err = target.endpoints(in.Context, m.to); err != nil {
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
	m.progress = newProgress(in.Stderr)
	if err := m.readTarget(ctx); err != nil {
		return err
	}
	if *dry {
		return m.plan(ctx)
	}
	return m.run(ctx)
}

// readTarget asks this cluster for the login's tags and for the journals of earlier runs.
func (m *migration) readTarget(ctx context.Context) error {
	var queues []queueKey
	if err := m.to.Get(ctx, "/api/queues?disable_stats=true&columns=vhost,name", &queues); err != nil {
		return err
	}
	for _, q := range queues {
		if strings.HasPrefix(q.Name, journalPrefix) {
			m.journals[q] = true
		}
	}
	return m.to.Get(ctx, "/api/whoami", &m.login)
}

func (m *migration) run(ctx context.Context) error {
	queues, err := m.from.queues(ctx, m.vhost)
	if err != nil {
		return err
	}
	var errs []error
	if !m.messagesOnly {
		if err := m.define(ctx); err != nil {
			var answer *AnswerError
			if !errors.As(err, &answer) {
				return err
			}
			errs = append(errs, fmt.Errorf("definitions that were not imported: %w", err)) // the others were
		}
	}
	errs = append(errs, m.moveQueues(ctx, slices.DeleteFunc(queues, func(q originQueue) bool { return q.unmovable() != "" }))...)
	m.printSummary()
	if ctx.Err() != nil {
		return errors.Join(append(errs, errors.New("interrupted: run the same command again to continue"))...)
	}
	left := m.reportLeftovers(ctx)
	if len(errs) > 0 && left != nil {
		left = errors.New(left.Error()) // the failures decide the exit code
	}
	return errors.Join(append(errs, left)...)
}

func (m *migration) moveQueues(ctx context.Context, queues []originQueue) (errs []error) {
	defer m.disconnect()
	for _, q := range queues {
		m.later += q.Ready
	}
	unreachable := map[string]bool{} // virtual hosts, so that each of their queues does not wait again
	for _, q := range queues {
		m.later -= q.Ready
		if ctx.Err() != nil || unreachable[q.VHost] {
			m.reasons[q.queueKey] = "the import failed before it came to this queue"
			continue
		}
		err := m.retry(ctx, func() error {
			err := m.connectSource(ctx, q.VHost)
			if err == nil {
				err = m.moveQueue(ctx, &q)
			}
			if err != nil && !isFinal(err) {
				m.disconnect()
			}
			return err
		})
		if err != nil {
			errs = append(errs, fmt.Errorf("queue %s: %w", oneLine(q.Name, 255), err))
			m.reasons[q.queueKey] = err.Error()
			unreachable[q.VHost] = errors.Is(err, errGaveUp) && !(m.source.serves(q.VHost) && m.target.serves(q.VHost))
		}
	}
	return errs
}

// attempts is how often in a row a step may fail without any message being moved.
const attempts = 20

var errGaveUp = fmt.Errorf("gave up after %d attempts", attempts)

// retry repeats a step until it succeeds. Every error that it returns is final, so that a failure
// of the target does not make an outer retry take the batch from the source again.
func (m *migration) retry(ctx context.Context, step func() error) error {
	for failures := 0; ; {
		before := m.moved
		err := step()
		if err == nil || isFinal(err) {
			return err
		}
		if m.moved > before {
			failures = 0
		}
		if failures++; failures == attempts {
			return finalError{fmt.Errorf("%w: %w", errGaveUp, err)}
		}
		if ctx.Err() == nil {
			m.warn("trying again: %v", err)
		}
		if pause(ctx, min(time.Duration(failures)*250*time.Millisecond, 5*time.Second)); ctx.Err() != nil {
			return finalError{err}
		}
	}
}

// hasTag reports whether the user who publishes to this cluster is known to have a tag.
func (m *migration) hasTag(tag string) bool {
	return m.login.Name == m.publisher && slices.Contains(m.login.Tags, tag)
}

func (m *migration) republishing(to *targetQueue) republishing {
	return republishing{user: m.publisher, impersonates: m.hasTag("impersonator"), deduplicates: to.deduplicates()}
}

func (m *migration) countMoved(d *amqp.Delivery) {
	m.moved++
	if d.UserId != "" && d.UserId != m.publisher && !m.hasTag("impersonator") {
		m.lostUserID++
	}
	if isDeadLetter(d) {
		m.deadLetters++
	}
}

func (m *migration) printSummary() {
	m.progress.clear()
	fmt.Fprintf(m.in.Stdout, "Moved %s in %s.\n", messages(m.moved), age(time.Since(m.progress.began)))
	if m.known > 0 {
		fmt.Fprintf(m.in.Stdout, "Skipped %s that had been copied before an interruption.\n", messages(m.known))
	}
	if m.lostUserID > 0 {
		m.warn("The user_id of %s is only in the header %s, because the user %s lacks the tag impersonator.", messages(m.lostUserID), headerImported, m.publisher)
	}
	if m.deadLetters > 0 && m.login.Name == m.publisher && !m.hasTag("administrator") {
		m.warn("Replay will ignore the x-death header of %s, because the user %s lacks the tag administrator.", messages(m.deadLetters), m.publisher)
	}
}

// warn prints a line to standard error.
func (m *migration) warn(format string, args ...any) {
	m.progress.clear()
	fmt.Fprintf(m.in.Stderr, format+"\n", args...)
}

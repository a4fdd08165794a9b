package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// statisticsLag is how old RabbitMQ's counts can be by default: a queue reports them every five
// seconds, and the management plugin collects the reports every five seconds.
const statisticsLag = 11 * time.Second

// importMessageBytesMax is the largest message body that a node with enough memory accepts.
const importMessageBytesMax = 16 << 20

// leftover is a group of messages that stay on the source broker.
type leftover struct {
	kind   string // queue or exchange
	where  queueKey
	count  int // 0 if it is not known
	reason string
}

// survey is what the source holds at one moment.
type survey struct {
	queues []originQueue // those that the import can read, with current counts of ready messages
	left   []leftover    // everything except the ready messages of these queues
}

func (s *survey) leave(q *originQueue, count int, reason string) {
	s.left = append(s.left, leftover{"queue", q.queueKey, count, reason})
}

// survey counts the messages on the source. The import must not be connected to it.
func (m *migration) survey(ctx context.Context) (s survey, err error) {
	shared, err := m.awaitStatistics(ctx)
	if err != nil {
		return s, err
	}
	// Exchanges come first, so that a message that becomes due meanwhile is counted in its queue.
	if s.left, err = m.delayedExchanges(ctx); err != nil {
		return s, err
	}
	queues, err := m.from.queues(ctx, m.vhost)
	if err != nil {
		return s, err
	}
	defer m.disconnect()
	dialErrs := map[string]error{} // by virtual host
	for i := range queues {
		q := &queues[i]
		if !shared {
			q.Unacked = 0 // nobody is connected, so the count is from before
		}
		if why := q.unmovable(); q.Exclusive || q.Type == "stream" {
			if n := q.Ready + q.notReady(); n > 0 || m.from.noStats || q.Type == "stream" {
				s.leave(q, n, why)
			}
			continue
		}
		if !m.source.serves(q.VHost) && dialErrs[q.VHost] == nil {
			m.source.close()
			m.source, dialErrs[q.VHost] = dialForImport(ctx, m.from.amqp, q.VHost, 0)
		}
		if err := dialErrs[q.VHost]; err != nil {
			s.leave(q, q.Ready+q.notReady(), "the import cannot connect to the source: "+err.Error())
			continue
		}
		m.surveyQueue(ctx, &s, q)
	}
	return s, ctx.Err()
}

func (m *migration) surveyQueue(ctx context.Context, s *survey, q *originQueue) {
	state, err := m.source.inspect(q.Name)
	if replyCode(err) == amqp.NotFound && CodeOf(m.from.Get(ctx, apiPath("queues", q.VHost, q.Name), nil)) == Refused {
		return // it was deleted a moment ago
	}
	if err != nil {
		s.leave(q, q.Ready+q.notReady(), "the source does not report its state: "+err.Error())
		return
	}
	if q.Ready != state.Messages {
		q.Bytes = 0 // it belongs to an older count
	}
	q.Ready, q.Consumers = state.Messages, state.Consumers
	if why := q.unmovable(); why != "" {
		if n := q.Ready + q.notReady(); n > 0 {
			s.leave(q, n, why)
		}
		return
	}
	s.queues = append(s.queues, *q)
	if q.Unacked > 0 {
		s.leave(q, q.Unacked, "consumers have not acknowledged them: stop the consumers")
	}
	if m.from.noStats && q.Consumers > 0 {
		s.leave(q, 0, "it has consumers, and the source does not report what they hold: stop the consumers")
	}
	if q.Delayed > 0 {
		s.leave(q, q.Delayed, "they are waiting for a retry")
	}
	if q.DeadLetters > 0 {
		s.leave(q, q.DeadLetters, "they are dead letters that no dead-letter queue has accepted yet")
	}
}

// awaitStatistics reports whether other clients are connected to the source. If so, they may hold
// unacknowledged messages, which only the statistics show, and it waits until those are current.
func (m *migration) awaitStatistics(ctx context.Context) (shared bool, err error) {
	if m.from.isTriageMQ {
		return true, nil // its counts are always current
	}
	var connections []struct{ VHost string }
	if err := m.from.Get(ctx, "/api/connections?disable_stats=true&columns=vhost", &connections); err != nil {
		return false, err
	}
	shared = slices.ContainsFunc(connections, func(c struct{ VHost string }) bool { return m.vhost == "" || c.VHost == m.vhost })
	if shared && !m.from.noStats {
		m.warn("Other clients are connected to the source. Waiting %v for its statistics to show what they hold.", statisticsLag)
		pause(ctx, statisticsLag)
	}
	return shared, nil
}

// delayedExchanges returns the exchanges that hold delayed messages, or do not say that they hold
// none.
func (m *migration) delayedExchanges(ctx context.Context) (left []leftover, err error) {
	var exchanges []struct {
		queueKey
		Type    string
		Delayed *int `json:"messages_delayed"`
	}
	if err := m.from.Get(ctx, listPath("exchanges", m.vhost)+"?columns=vhost,name,type,messages_delayed", &exchanges); err != nil {
		return nil, err
	}
	for _, x := range exchanges {
		switch {
		case x.Delayed != nil && *x.Delayed > 0:
			left = append(left, leftover{"exchange", x.queueKey, *x.Delayed, "they are delayed: import again when they are due"})
		case x.Delayed == nil && x.Type == "x-delayed-message":
			left = append(left, leftover{"exchange", x.queueKey, 0, "it delays messages, and the source does not report how many"})
		}
	}
	return left, nil
}

// reportLeftovers names what the source still holds after the import.
func (m *migration) reportLeftovers(ctx context.Context) error {
	s, err := m.survey(ctx)
	if err != nil {
		return fmt.Errorf("checking what is left on the source: %w", err)
	}
	for _, q := range s.queues {
		if q.Ready > 0 {
			s.leave(&q, q.Ready, cmp.Or(m.reasons[q.queueKey], "they arrived during the import: run it again"))
		}
	}
	return m.printLeftovers("These messages are still on the source:", s.left)
}

// printLeftovers prints a table, and returns the error that ends the command if it has rows.
func (m *migration) printLeftovers(heading string, left []leftover) error {
	if len(left) == 0 {
		return nil
	}
	t := NewTable("KIND", "NAME", "VHOST", "MESSAGES", "REASON")
	for _, l := range left {
		count := "unknown"
		if l.count > 0 {
			count = fmt.Sprint(l.count)
		}
		t.Row(l.kind, oneLine(l.where.Name, 255), oneLine(l.where.VHost, 255), count, oneLine(l.reason, 500))
	}
	fmt.Fprintf(m.in.Stdout, "\n%s\n", heading)
	t.Print(m.in.Stdout)
	return &Error{Unhealthy, errors.New("not all messages can be moved now: keep the source broker running")}
}

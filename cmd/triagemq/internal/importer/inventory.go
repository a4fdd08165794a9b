package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/cmd/internal/exit"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/api"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/sleep"
)

// statisticsLag is how old RabbitMQ's counts can be by default: a queue reports them every five
// seconds, and the management plugin collects the reports every five seconds.
const statisticsLag = 11 * time.Second

// messageBytesMax is the largest message body that a node with enough memory accepts.
const messageBytesMax = 16 << 20

// delayedReason says why the delayed messages of a queue stay on the source.
const delayedReason = "they are waiting for a retry or for their due time"

// leftover is a group of messages that stay on the source broker.
type leftover struct {
	kind   string // "queue" or "exchange"
	key    queueKey
	count  int // 0 if it is not known
	reason string
}

// inventory lists the messages that the source holds at one moment.
type inventory struct {
	queues    []sourceQueue // the queues that the import can read, with current counts
	leftovers []leftover    // all messages except the ready messages of those queues
}

func (s *inventory) addLeftover(q *sourceQueue, count int, reason string) {
	s.leftovers = append(s.leftovers, leftover{"queue", q.queueKey, count, reason})
}

// takeInventory counts the messages on the source. The import must have no open AMQP connection to
// the source.
func (imp *importer) takeInventory(ctx context.Context) (s inventory, err error) {
	shared, err := imp.awaitStatistics(ctx)
	if err != nil {
		return s, err
	}
	// Exchanges come first, so that a message that becomes due meanwhile is counted in its queue.
	if s.leftovers, err = imp.delayedExchanges(ctx); err != nil {
		return s, err
	}
	queues, err := imp.src.queues(ctx, imp.vhost)
	if err != nil {
		return s, err
	}
	defer imp.disconnect()
	dialErrs := map[string]error{} // by virtual host
	for i := range queues {
		q := &queues[i]
		if !shared {
			q.Unacked = 0 // no client is connected, so the count is stale
		}
		if why := q.skipReason(); q.Exclusive {
			if n := q.Ready + q.notReady(); n > 0 || imp.src.noStats {
				s.addLeftover(q, n, why)
			}
			continue
		}
		if q.isPartitioned() {
			if q.records() > 0 {
				s.addLeftover(q, q.records(), q.skipReason())
			}
			continue
		}
		if !imp.sourceConn.serves(q.VHost) && dialErrs[q.VHost] == nil {
			imp.sourceConn.close()
			imp.sourceConn, dialErrs[q.VHost] = dial(ctx, imp.src.AMQPURL, q.VHost, 0)
		}
		if err := dialErrs[q.VHost]; err != nil {
			s.addLeftover(q, q.Ready+q.notReady(), "the import cannot connect to the source: "+err.Error())
			continue
		}
		imp.inventoryQueue(ctx, &s, q)
	}
	return s, ctx.Err()
}

// inventoryHidden reports the messages of a stream that no consumer can read yet.
func (imp *importer) inventoryHidden(ctx context.Context, s *inventory, q *sourceQueue) {
	n, err := imp.streamSource(q).hidden(ctx)
	if err != nil {
		s.addLeftover(q, 0, "the import cannot read the end of the stream: "+err.Error())
	} else if n > 0 {
		s.addLeftover(q, n, "a Kafka transaction is open on the source: import again when it has ended")
	}
}

func (imp *importer) inventoryQueue(ctx context.Context, s *inventory, q *sourceQueue) {
	state, err := imp.sourceConn.inspect(q.Name)
	if replyCode(err) == amqp.NotFound && exit.CodeOf(imp.src.Get(ctx, api.Path("queues", q.VHost, q.Name), nil)) == exit.Refused {
		return // it was deleted a moment ago
	}
	if err != nil {
		s.addLeftover(q, q.Ready+q.notReady(), "the source does not report its state: "+err.Error())
		return
	}
	if q.isStream() && q.skipReason() == "" {
		// What its consumers hold does not matter, because they remove nothing.
		q.queueStatistics = queueStatistics{}
		imp.inventoryHidden(ctx, s, q) // A transaction that ends after this call is in the count.
		if q.Ready, err = imp.countUncopied(ctx, q, state.Messages); err != nil {
			s.addLeftover(q, 0, "the import cannot read the stream: "+err.Error())
		}
		s.queues = append(s.queues, *q)
		return
	}
	if q.Ready != state.Messages {
		q.Bytes = 0 // the size belongs to an older count
	}
	q.Ready, q.Consumers = state.Messages, state.Consumers
	if why := q.skipReason(); why != "" {
		if n := q.Ready + q.notReady(); n > 0 {
			s.addLeftover(q, n, why)
		}
		return
	}
	s.queues = append(s.queues, *q)
	if q.Unacked > 0 {
		s.addLeftover(q, q.Unacked, "consumers have not acknowledged them: stop the consumers")
	}
	if imp.src.noStats && q.Consumers > 0 {
		s.addLeftover(q, 0, "it has consumers, and the source does not report what they hold: stop the consumers")
	}
	if q.Delayed > 0 {
		s.addLeftover(q, q.Delayed, delayedReason)
	}
	if q.DeadLetters > 0 {
		s.addLeftover(q, q.DeadLetters, "they are dead letters that no dead-letter queue has accepted yet")
	}
}

// awaitStatistics reports whether other clients are connected to the source. If so, they may have
// unacked messages, which only the statistics show, so it waits until the statistics are current.
func (imp *importer) awaitStatistics(ctx context.Context) (shared bool, err error) {
	if imp.src.isTriageMQ {
		return true, nil // its counts are always current
	}
	var connections []struct{ VHost string }
	if err := imp.src.Get(ctx, "/api/connections?disable_stats=true&columns=vhost", &connections); err != nil {
		return false, err
	}
	shared = slices.ContainsFunc(connections, func(c struct{ VHost string }) bool { return imp.vhost == "" || c.VHost == imp.vhost })
	if shared && !imp.src.noStats {
		imp.warn("Other clients are connected to the source. Waiting %v for its statistics to show what they hold.", statisticsLag)
		sleep.For(ctx, statisticsLag)
	}
	return shared, nil
}

// delayedExchanges returns the exchanges that hold delayed messages, and the delayed exchanges that
// report no count.
func (imp *importer) delayedExchanges(ctx context.Context) (left []leftover, err error) {
	var exchanges []struct {
		queueKey
		Type    string
		Delayed *int `json:"messages_delayed"`
	}
	if err := imp.src.Get(ctx, api.ListPath("exchanges", imp.vhost)+"?columns=vhost,name,type,messages_delayed", &exchanges); err != nil {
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

// reportLeftovers prints the messages that the source still holds after the import.
func (imp *importer) reportLeftovers(ctx context.Context) error {
	s, err := imp.takeInventory(ctx)
	if err != nil {
		return fmt.Errorf("checking what is left on the source: %w", err)
	}
	for _, q := range s.queues {
		if q.Ready > 0 {
			s.addLeftover(&q, q.Ready, cmp.Or(imp.reasons[q.queueKey], "they arrived during the import: run it again"))
		}
	}
	return imp.printLeftovers("These messages are still on the source:", s.leftovers)
}

// printLeftovers prints the leftovers as a table. If there are any, it returns an error with the
// exit code exit.Unhealthy.
func (imp *importer) printLeftovers(heading string, left []leftover) error {
	if len(left) == 0 {
		return nil
	}
	output.Printf(imp.stdout, "\n%s\n", heading)
	leftoverTable(left).Print(imp.stdout)
	return &exit.Error{Code: exit.Unhealthy, Err: errors.New("not all messages can be moved now: keep the source broker running")}
}

func leftoverTable(left []leftover) *output.Table {
	t := output.NewTable("KIND", "NAME", "VHOST", "MESSAGES", "REASON")
	for _, l := range left {
		count := "unknown"
		if l.count > 0 {
			count = fmt.Sprint(l.count)
		}
		t.Row(l.kind, output.OneLine(l.key.Name, 255), output.OneLine(l.key.VHost, 255), count, output.OneLine(l.reason, 500))
	}
	return t
}

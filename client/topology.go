package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/transport/wire"
)

// Topology lists the exchanges, queues, streams and bindings that a program needs. Pass it to
// [Client.Declare]. Everything in it is durable and replicated.
type Topology struct {
	Exchanges []Exchange
	Queues    []Queue
	Streams   []Stream
	Bindings  []Binding
}

// Kind is an exchange type, which determines how the exchange routes messages.
type Kind string

// The standard exchange types.
const (
	Direct  Kind = "direct"  // routes to bindings whose key equals the routing key
	Fanout  Kind = "fanout"  // routes to all bindings
	Topic   Kind = "topic"   // routes by pattern, such as "invoice.*.paid" or "audit.#"
	Matched Kind = "headers" // routes by comparing headers with Binding.Arguments
)

// Exchange describes an exchange, which routes messages to the queues that are bound to it. Name
// and Kind are required.
type Exchange struct {
	Name string
	Kind Kind

	// Alternate names the exchange that receives the messages that match no binding.
	Alternate string

	// Once, if set, makes the exchange drop messages that repeat a Message.DeduplicationID.
	Once *Deduplication

	// Arguments holds additional exchange arguments. They override the fields above.
	Arguments Headers
}

// Queue describes a queue. Only Name is required. The client declares it as a quorum queue.
//
// The arguments of a queue cannot change after it is declared. Use "triagemq queue set" for
// settings that you expect to adjust.
type Queue struct {
	Name string

	// DeadLetterExchange receives the messages that are rejected, expire or exceed the delivery
	// limit. If neither this field nor DeadLetterKey is set, and no policy sets a dead-letter
	// exchange, TriageMQ moves failed messages to the queue "triagemq.dead" and drops expired ones.
	DeadLetterExchange string

	// DeadLetterKey replaces the routing key of dead letters. If DeadLetterExchange is empty, it is
	// the name of the dead-letter queue.
	DeadLetterKey string

	// DeliveryLimit is the number of times that a failed message is retried before it is
	// dead-lettered. The default is 20, and -1 means no limit.
	DeliveryLimit int

	// Retry is a back-off that the broker applies for every consumer of the queue. The delay is Min
	// multiplied by the number of failures, up to Max. It replaces ConsumerConfig.Retry.
	Retry Backoff

	// RetryMultiplier makes the back-off exponential: each failure multiplies the delay by this
	// number, which is at most 100. RetryJitterPercent shortens each delay by up to that
	// percentage. If either is zero, the queue's policy or retry defaults apply. If both are zero,
	// those cannot shorten the delay of Retry. Both fields need TriageMQ 0.6.0 or newer, and other
	// brokers ignore them.
	RetryMultiplier, RetryJitterPercent int

	// Expiry is the message TTL. Zero means no limit.
	Expiry time.Duration

	// Unused is the queue TTL (x-expires). The broker deletes the queue and its messages if nobody
	// has consumed from it or declared it for this long. Zero means never.
	Unused time.Duration

	// LengthMax is the maximum number of ready messages. The broker refuses publishes to a full
	// queue. Messages that are waiting for a retry do not count. Zero means no limit.
	LengthMax int

	// SingleActive delivers to only one consumer at a time. The other consumers are standbys.
	SingleActive bool

	// JobRecords keeps the status and the result of finished jobs, by default for a day.
	// [Client.WaitForJob] needs these records. [Job.Enqueue] and [Client.Work] turn them on in the
	// queues that they create.
	JobRecords bool

	// Keys, if set, shares the workers fairly between keys, with an optional order and limits per
	// key.
	Keys *Keys

	// Concurrency is the maximum number of unacknowledged messages, across all consumers. Zero
	// means no limit.
	Concurrency int

	// Rate limits the queue's deliveries, across all consumers.
	Rate Rate

	// Once, if set, makes the queue drop messages that repeat a Message.DeduplicationID.
	Once *Deduplication

	// Arguments holds additional queue arguments ("x-..."). They override the fields above.
	Arguments Headers
}

// Binding routes messages from an exchange to a queue or to another exchange. Set either Queue or
// Exchange.
type Binding struct {
	From      string  // source exchange
	Queue     string  // destination queue or stream
	Exchange  string  // destination exchange
	Key       string  // binding key, or the pattern for a Topic exchange
	Arguments Headers // headers to match, for a Matched exchange
}

// Deduplication configures how a queue or exchange remembers values of Message.DeduplicationID. The
// broker confirms a duplicate and then drops it.
type Deduplication struct {
	// Window is how long an ID is remembered. It is required for an exchange. For a queue, zero
	// means as long as the message with that ID is in the queue.
	Window time.Duration

	// Size is the maximum number of remembered IDs. At this limit, the broker refuses messages with
	// new IDs. The default is 100,000.
	Size int
}

// Declare creates the objects in t that do not exist yet. The client declares them again whenever
// it reconnects.
//
// If an object already exists with different settings, or the broker refuses it for another reason,
// Declare returns a [*Refusal] that names the object. Other objects in t may already have been
// created.
//
// Declare also returns an error if a queue has keys or limits that the broker does not support.
func (c *Client) Declare(ctx context.Context, t Topology) error {
	list, err := t.declarations()
	if err != nil {
		return err
	}
	err = c.consumeConn.do(ctx, func(conn *connection) error {
		_, err := declare(ctx, conn, list)
		return err
	})
	if err != nil {
		return err
	}
	for _, q := range t.Queues {
		// The queue may have been recreated without its binding for delayed messages.
		c.existence.invalidate(delayTarget{queue: q.Name}.String())
	}
	for _, s := range t.Streams {
		c.existence.invalidate(delayTarget{queue: s.Name}.String())
	}
	for _, x := range t.Exchanges {
		c.existence.invalidate(delayTarget{exchange: x.Name}.String())
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, d := range list {
		c.topology[d.description] = d
	}
	return nil
}

// declaration is one method that declares part of a topology. Declarations depend on those with a
// lower rank.
type declaration struct {
	description string // used in errors and as the key in Client.topology
	rank        int
	request     wire.Method
	reply       wire.MethodID
	queueSpec   Queue // set if it declares a queue
}

// queueName returns the queue that d declares or binds, or "" if there is none.
func (d declaration) queueName() string {
	switch m := d.request.(type) {
	case *wire.QueueDeclare:
		return m.Queue
	case *wire.QueueBind:
		return m.Queue
	}
	return ""
}

func (t Topology) declarations() ([]declaration, error) {
	var list []declaration
	var errs []error
	add := func(rank int, description string, names []string, arguments Headers, make func(arguments []byte) (request, answer wire.Method)) {
		table, err := arguments.table()
		if err == nil {
			err = cmp.Or(table.Validate(), checkNames(names...))
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("client: %s: %w", description, err))
			return
		}
		request, answer := make(table.Append(nil))
		list = append(list, declaration{description: description, rank: rank, request: request, reply: answer.ID()})
	}
	for _, x := range t.Exchanges {
		if x.Name == "" || x.Kind == "" {
			errs = append(errs, fmt.Errorf("client: exchange %q of kind %q: Name and Kind are required", x.Name, x.Kind))
		}
		add(0, fmt.Sprintf("exchange %q", x.Name), []string{x.Name, string(x.Kind)}, x.arguments(), func(arguments []byte) (wire.Method, wire.Method) {
			return &wire.ExchangeDeclare{Exchange: x.Name, Type: string(x.Kind), Durable: true, Arguments: arguments}, &wire.ExchangeDeclareOk{}
		})
	}
	for _, q := range t.Queues {
		if q.Name == "" {
			errs = append(errs, errors.New("client: Queue.Name is required; for a temporary queue, use ConsumerConfig.Subscribe"))
		}
		if err := q.checkScheduling(); err != nil {
			errs = append(errs, fmt.Errorf("client: %s: %w", describeQueue(q.Name), err))
		}
		add(1, describeQueue(q.Name), []string{q.Name}, q.arguments(), declareQueue(q.Name))
		if len(list) > 0 {
			list[len(list)-1].queueSpec = q
		}
	}
	for _, s := range t.Streams {
		if s.Name == "" || s.AgeMax < 0 || s.BytesMax < 0 {
			errs = append(errs, fmt.Errorf("client: %s: Name is required, and AgeMax and BytesMax must not be negative", describeStream(s.Name)))
		}
		add(1, describeStream(s.Name), []string{s.Name}, s.arguments(), declareQueue(s.Name))
	}
	for _, b := range t.Bindings {
		if b.From == "" || (b.Queue == "") == (b.Exchange == "") {
			errs = append(errs, fmt.Errorf("client: %v: set From and exactly one of Queue and Exchange", b))
		}
		add(2, b.String(), []string{b.From, b.Queue, b.Exchange, b.Key}, b.Arguments, b.methods)
	}
	return list, errors.Join(errs...)
}

// declareQueue returns a function that builds the methods that declare a queue or a stream.
func declareQueue(name string) func(arguments []byte) (request, answer wire.Method) {
	return func(arguments []byte) (wire.Method, wire.Method) {
		return &wire.QueueDeclare{Queue: name, Durable: true, Arguments: arguments}, &wire.QueueDeclareOk{}
	}
}

func describeQueue(name string) string { return fmt.Sprintf("queue %q", name) }

// declaredQueue returns the settings with which this client declared a queue. Another client may
// have recreated the queue with other settings since.
func (c *Client) declaredQueue(queue string) (q Queue, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, ok := c.topology[describeQueue(queue)]
	return d.queueSpec, ok
}

// retryDelay returns the delay that Queue.Retry specifies after the given number of failures. With
// a multiplier or jitter, it returns a lower bound, so that the broker's own delay applies.
func (q *Queue) retryDelay(failures int) time.Duration {
	retry := q.Retry.withDefaults(defaultRetry)
	if q.RetryMultiplier != 0 || q.RetryJitterPercent != 0 {
		return retry.Min / 100 * time.Duration(100-q.RetryJitterPercent)
	}
	if retry.Min > retry.Max/time.Duration(max(failures, 1)) {
		return retry.Max
	}
	return retry.Min * time.Duration(failures)
}

// deliveryLimit returns the queue's effective delivery limit, or -1 if it has none.
func (q *Queue) deliveryLimit() int64 {
	if v, err := fieldValue(q.Arguments["x-delivery-limit"]); err == nil {
		if n, ok := content.Integer(v); ok {
			return n
		}
	}
	return int64(cmp.Or(q.DeliveryLimit, defaultDeliveryLimit))
}

const defaultDeliveryLimit = 20 // the broker's default

// String describes the binding, for use in error messages.
func (b Binding) String() string {
	if b.Queue != "" {
		return fmt.Sprintf("binding of queue %q to exchange %q with key %q", b.Queue, b.From, b.Key)
	}
	return fmt.Sprintf("binding of exchange %q to exchange %q with key %q", b.Exchange, b.From, b.Key)
}

func (b Binding) methods(arguments []byte) (request, answer wire.Method) {
	if b.Queue != "" {
		return &wire.QueueBind{Queue: b.Queue, Exchange: b.From, RoutingKey: b.Key, Arguments: arguments}, &wire.QueueBindOk{}
	}
	return &wire.ExchangeBind{Destination: b.Exchange, Source: b.From, RoutingKey: b.Key, Arguments: arguments}, &wire.ExchangeBindOk{}
}

func (x Exchange) arguments() Headers {
	h := Headers{}
	h.setIf("alternate-exchange", x.Alternate, x.Alternate != "")
	x.Once.arguments(h)
	maps.Copy(h, x.Arguments)
	return h
}

func (q Queue) arguments() Headers {
	h := Headers{"x-queue-type": "quorum"}
	h.setIf("x-dead-letter-exchange", q.DeadLetterExchange, q.DeadLetterExchange != "" || q.DeadLetterKey != "")
	h.setIf("x-dead-letter-routing-key", q.DeadLetterKey, q.DeadLetterKey != "")
	h.setIf("x-delivery-limit", q.DeliveryLimit, q.DeliveryLimit != 0)
	// Either Min or Max may be zero.
	hasBackoff, retry := q.Retry != (Backoff{}), q.Retry.withDefaults(defaultRetry)
	h.setIf("x-delayed-retry-type", "failed", hasBackoff)
	h.setIf("x-delayed-retry-min", retry.Min.Milliseconds(), hasBackoff)
	h.setIf("x-delayed-retry-max", retry.Max.Milliseconds(), hasBackoff)
	h.setIf("x-delayed-retry-multiplier", q.RetryMultiplier, q.RetryMultiplier != 0)
	h.setIf("x-delayed-retry-jitter", q.RetryJitterPercent, q.RetryJitterPercent != 0)
	h.setIf("x-message-ttl", q.Expiry.Milliseconds(), q.Expiry > 0)
	h.setIf("x-expires", q.Unused.Milliseconds(), q.Unused > 0)
	h.setIf("x-max-length", q.LengthMax, q.LengthMax > 0)
	h.setIf("x-overflow", "reject-publish", q.LengthMax > 0)
	h.setIf("x-single-active-consumer", true, q.SingleActive)
	h.setIf("x-job-records", true, q.JobRecords)
	q.schedulingArguments(h)
	q.Once.arguments(h)
	maps.Copy(h, q.Arguments)
	return h
}

func (d *Deduplication) arguments(h Headers) {
	if d == nil {
		return
	}
	h.setIf("x-message-deduplication", true, true)
	h.setIf("x-cache-ttl", d.Window.Milliseconds(), d.Window > 0)
	h.setIf("x-cache-size", d.Size, d.Size > 0)
}

func (h Headers) setIf(name string, value any, ok bool) {
	if ok {
		h[name] = value
	}
}

// declare sends the declarations on a new channel, because a refusal closes the channel. done is
// the number that succeeded.
func declare(ctx context.Context, conn *connection, list []declaration) (done int, err error) {
	ch, err := conn.Start(noEvents{})
	if err != nil {
		return 0, err
	}
	defer ch.Abandon()
	for i, d := range list {
		if d.queueSpec.schedules() && !conn.Server.Has(capabilityKeys) {
			return i, fmt.Errorf("client: %s: %w", d.description, errNoScheduling())
		}
		// Allocate the reply here, because all connections restore the same declarations
		// concurrently.
		answer := wire.NewMethod(d.reply)
		if err := ch.Call(ctx, d.request, answer); err != nil {
			return i, fmt.Errorf("client: %s: %w", d.description, asRefusal(err))
		}
	}
	return len(list), nil
}

// restoreTopology redeclares the topology on a new connection. It logs and skips declarations that
// are now refused, so that they do not keep the client from working.
func (c *Client) restoreTopology(ctx context.Context, conn *connection) error {
	c.mu.Lock()
	list := slices.SortedFunc(maps.Values(c.topology), func(a, b declaration) int { return a.rank - b.rank })
	c.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, c.conf.DialTimeout)
	defer cancel()
	for len(list) > 0 {
		done, err := declare(ctx, conn, list)
		switch {
		case err == nil:
			return nil
		case !errors.Is(err, ErrRefused):
			return err
		}
		c.conf.Logger.Error("client: broker refused to redeclare part of the topology", "error", err)
		list = list[done+1:]
	}
	return nil
}

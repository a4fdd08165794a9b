package client

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/fsm/content"
)

// Message is a message to publish, or the content of a [Delivery]. The simplest message has a Key
// and a Body, and goes to the queue that Key names. All messages are published as persistent.
type Message struct {
	// Exchange is the exchange to publish to. If it is empty, the message goes directly to the
	// queue that Key names.
	Exchange string

	// Key is the routing key.
	Key string

	// Body is the payload. Do not modify it until the publish has completed.
	Body []byte

	// Value is an alternative to Body. The client encodes it with Config.Codec, which is JSON by
	// default. It is always nil in a Delivery; use [Typed] or [Delivery.Decode] there.
	Value any

	// Headers holds application headers. Their encoded size is limited to about 120 KiB.
	Headers Headers

	// Priority ranges from 0 to 255. Messages with a higher priority are delivered first.
	Priority uint8

	// KeyWeight sets the share of the workers that the message's key gets in a queue with [Keys].
	// It ranges from 1 to 1,000, and the default is 1. The key's latest message counts. In a
	// Delivery, the weight is in the header x-key-weight instead.
	KeyWeight int

	// Expiry is the message TTL. A message that waits in a queue for longer is dropped or
	// dead-lettered. Zero means no limit.
	Expiry time.Duration

	// Delay postpones the routing of the message by up to 49 days, so Expiry starts only when the
	// message is due. The client declares exchanges and a queue for this purpose. Their names start
	// with "delayed", and the user needs permissions for them.
	//
	// If the destination queue no longer exists when the message is due, the message waits in the
	// queue "delayed.undelivered". When the destination exists again, any running Go client that
	// has published a delayed message forwards it.
	//
	// Delay and At are refused if Batch or AfterBatch is set. If the broker supports batches, they
	// are also refused with the header x-batch or x-after-batch. Use RunIn or RunAt for the jobs of
	// a batch.
	Delay time.Duration

	// At postpones the routing of the message until the given time. A time in the past has no
	// effect. If Delay is also set, the later of the two applies.
	At time.Time

	// RunIn makes the message wait in its queue for this long, up to ten years. Unlike Delay, it
	// needs no exchange and no further permission, and Expiry runs while the message waits. If the
	// broker does not support it, publishing fails. See docs/jobs/run-later.md.
	RunIn time.Duration

	// RunAt is like RunIn, but takes an absolute time. A time in the past has no effect. If RunIn
	// is also set, the later of the two applies. In a Delivery, read the time from the header
	// x-run-at instead.
	RunAt time.Time

	// Batch makes the message a member of the batch with this name. The first member creates the
	// batch. Use a new name for each batch. If the broker does not support batches, publishing
	// fails. See docs/jobs/batches.md.
	Batch string

	// AfterBatch makes the message the completion job of the batch with this name. It waits in its
	// queue until no member is pending, and its handler can read [Delivery.BatchResult]. Publish it
	// after the members. The client first waits for the members that it has in flight.
	//
	// That wait covers the unconfirmed members of all the client's publishers. It includes a member
	// that waits for room within the in-flight limits, and one whose Publish has timed out after
	// sending it. Members that are resent after a failover are counted once.
	//
	// Two kinds of members can still arrive after the completion job. One is a member that another
	// goroutine is only starting to publish. The other is a member that has failed with
	// [ErrUnknownOutcome], if its channel or its publisher closes before the broker responds.
	//
	// All of this also applies to messages that have the header x-batch or x-after-batch, from
	// Headers or from an OnPublish hook. The client checks the broker's support only for the
	// fields.
	AfterBatch string

	// BatchTimeout is how long a completion job waits for the members at most. The default is 7
	// days, and the maximum is 30 days.
	BatchTimeout time.Duration

	// BatchAwaitReplay makes a completion job also wait until the dead letters of its batch have
	// been replayed or deleted.
	BatchAwaitReplay bool

	// DebounceID makes the message wait for a quiet period, and replace a waiting message with the
	// same DebounceID. It has an effect only with DebounceFor, or in a queue with the policy
	// debounce. If the broker does not support that, publishing fails. See docs/jobs/unique.md.
	DebounceID string

	// DebounceFor is the quiet period for DebounceID, and works in any queue. DebounceMax, if it is
	// set, limits the total wait from the first message of a burst.
	DebounceFor, DebounceMax time.Duration

	// IdempotencyKey makes it harmless to repeat a publish, even from another process. For 24
	// hours, the broker confirms and drops further messages with this key and the same destination.
	// The key has at most 255 bytes. If the broker does not support it, publishing fails.
	IdempotencyKey string

	// UniqueKey makes the broker confirm and drop the message while its queue has a waiting,
	// running or retrying job with the same key. The key has at most 255 bytes, and cannot be used
	// with DebounceID. If the broker does not support it, publishing fails.
	UniqueKey string

	// Optional allows the message to reach no queue, which suits events that may have no
	// subscribers. Otherwise, publishing such a message returns [ErrUnroutable].
	Optional bool

	// ID identifies the message in logs, in the web UI and for idempotent handlers. If it is empty,
	// the client generates one.
	ID string

	// The following fields are the standard AMQP properties of the same names.
	CorrelationID   string
	ReplyTo         string
	Type            string
	ContentType     string
	ContentEncoding string
	AppID           string

	// Time is the AMQP timestamp property. It is truncated to whole seconds.
	Time time.Time

	// DeduplicationID lets a queue or exchange with [Deduplication] drop repeated messages. Use it
	// when the publisher cannot assign sequence numbers.
	DeduplicationID string

	// FilterValue is what the readers of a stream can select with ReaderConfig.Filter, such as a
	// region or an event type. It is sent in the header x-stream-filter-value.
	FilterValue string

	// Sequence is the message's sequence number, starting at 1. It is required if
	// PublisherConfig.Producer is set, and must be zero otherwise.
	Sequence uint64
}

// Headers holds message headers or declaration arguments. A value can be a string, an integer, a
// float, a bool, a [time.Time], a []byte, a []string, a []any, a nested Headers or map[string]any,
// or nil. In a received message, integers are int64 and floats are float64.
type Headers map[string]any

const (
	headerDeduplication = "x-deduplication-header"
	headerDelay         = "x-delay"
	headerProducer      = "x-producer-id"
	headerEpoch         = "x-producer-epoch"
	headerSequence      = "x-producer-seq"
	headerFilterValue   = "x-stream-filter-value"
	headerStreamOffset  = "x-stream-offset"

	persistent = 2 // the AMQP delivery mode
)

var errNegative = errors.New("client: Message.Expiry and Message.Delay must not be negative")

// AllHeaders validates the message, and returns Headers together with the headers that stand for
// its other fields, such as RunIn. It leaves out those of Sequence, Delay and At.
func (m *Message) AllHeaders() (Headers, error) {
	p, err := m.properties()
	if err != nil {
		return nil, err
	}
	return headersOf(p.Headers), nil
}

// properties validates the message and returns its AMQP properties, without the sequence and delay
// headers.
func (m *Message) properties() (content.Properties, error) {
	p := content.Properties{
		Has: content.HasDeliveryMode, DeliveryMode: persistent,
		ContentType: m.ContentType, ContentEncoding: m.ContentEncoding, CorrelationID: m.CorrelationID, ReplyTo: m.ReplyTo, MessageID: m.ID, Type: m.Type, AppID: m.AppID,
	}
	has := func(bit uint16, ok bool) {
		if ok {
			p.Has |= bit
		}
	}
	has(content.HasContentType, m.ContentType != "")
	has(content.HasContentEncoding, m.ContentEncoding != "")
	has(content.HasCorrelationID, m.CorrelationID != "")
	has(content.HasReplyTo, m.ReplyTo != "")
	has(content.HasMessageID, m.ID != "")
	has(content.HasType, m.Type != "")
	has(content.HasAppID, m.AppID != "")
	if m.Expiry < 0 || m.Delay < 0 {
		return p, errNegative
	}
	if err := checkNames(m.Exchange, m.Key); err != nil {
		return p, err
	}
	if err := m.checkBatchFields(); err != nil {
		return p, err
	}
	if err := m.checkJobKeys(); err != nil {
		return p, err
	}
	if m.Priority > 0 {
		p.Has, p.Priority = p.Has|content.HasPriority, m.Priority
	}
	if m.Expiry > 0 {
		p.Has, p.Expiration = p.Has|content.HasExpiration, strconv.FormatInt(max(m.Expiry.Milliseconds(), 1), 10)
	}
	if !m.Time.IsZero() {
		p.Has, p.Timestamp = p.Has|content.HasTimestamp, content.Timestamp(m.Time.Unix())
	}
	var err error
	if p.Headers, err = m.Headers.table(); err != nil {
		return p, err
	}
	if m.DeduplicationID != "" {
		p.Headers = append(p.Headers, content.Field{Name: headerDeduplication, Value: m.DeduplicationID})
	}
	if m.KeyWeight < 0 || m.KeyWeight > keyWeightMax {
		return p, fmt.Errorf("client: Message.KeyWeight is %d, but must be between 1 and %d", m.KeyWeight, keyWeightMax)
	}
	if m.KeyWeight > 0 {
		p.Headers = withField(p.Headers, headerKeyWeight, int64(m.KeyWeight))
	}
	if m.FilterValue != "" {
		p.Headers = withField(p.Headers, headerFilterValue, m.FilterValue)
	}
	p.Headers = m.withRunHeaders(p.Headers)
	p.Headers = m.withBatchHeaders(p.Headers)
	p.Headers = m.withJobKeyHeaders(p.Headers)
	has(content.HasHeaders, len(p.Headers) > 0)
	if n := encodedSize(p.Headers); n > headersBytesMax {
		return p, fmt.Errorf("client: the headers are %d bytes, but the limit is %d; put large values in the body", n, headersBytesMax)
	}
	if err := p.Validate(); err != nil {
		return p, fmt.Errorf("client: %w", err)
	}
	return p, nil
}

// withField sets a field of a table, and replaces any field of the same name.
func withField(t content.Table, name string, value any) content.Table {
	return append(slices.DeleteFunc(t, func(f content.Field) bool { return f.Name == name }), content.Field{Name: name, Value: value})
}

const nameBytesMax = 255

// checkNames rejects names that AMQP cannot carry. A name that is too long would be truncated and
// refer to something else. Invalid UTF-8 would make the broker close the shared connection.
func checkNames(names ...string) error {
	for _, name := range names {
		if len(name) > nameBytesMax || !utf8.ValidString(name) {
			return fmt.Errorf("client: the name or routing key %.40q… must be valid UTF-8 and at most %d bytes long", name, nameBytesMax)
		}
	}
	return nil
}

// due returns the time at which the message should be routed, or the zero time if it is not
// delayed.
func (m *Message) due() time.Time {
	if !m.isDelayed() {
		return time.Time{}
	}
	now := time.Now()
	due := m.At
	if later := now.Add(m.Delay); m.Delay > 0 && later.After(due) {
		due = later
	}
	if !due.After(now) {
		return time.Time{}
	}
	return due
}

// readMessage decodes a received message. It is the inverse of Message.properties.
func readMessage(exchange, key string, properties, body []byte) (Message, error) {
	p, err := content.DecodeProperties(properties)
	if err != nil {
		return Message{}, fmt.Errorf("client: cannot decode the message properties: %w", err)
	}
	m := Message{
		Exchange: exchange, Key: key, Body: body, Headers: receivedHeaders(p.Headers), Priority: p.Priority,
		ID: p.MessageID, CorrelationID: p.CorrelationID, ReplyTo: p.ReplyTo, Type: p.Type, ContentType: p.ContentType, ContentEncoding: p.ContentEncoding, AppID: p.AppID,
	}
	if p.Has&content.HasExpiration != 0 {
		m.Expiry = parseMillis(p.Expiration)
	}
	if p.Has&content.HasTimestamp != 0 {
		m.Time = time.Unix(int64(p.Timestamp), 0)
	}
	return m, nil
}

// parseMillis returns 0 for a text that is not a number of milliseconds.
func parseMillis(text string) time.Duration {
	millis, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(millis) * time.Millisecond
}

// receivedHeaders converts the headers of a message, apart from those that number the publishes of
// its producer. The result is nil only if the message has no headers at all. It modifies t.
func receivedHeaders(t content.Table) Headers {
	if len(t) == 0 {
		return nil
	}
	t = slices.DeleteFunc(t, func(f content.Field) bool {
		return f.Name == headerProducer || f.Name == headerEpoch || f.Name == headerSequence
	})
	if len(t) == 0 {
		return Headers{}
	}
	return headersOf(t)
}

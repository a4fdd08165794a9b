package fsm

import (
	"bytes"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// A publish that is refused or unroutable leaves nothing in the state. Apply only reports it to the
// node, which counts it for the findings (see package broker/loss).

// LossWatcher receives the publishes that did not get in. Apply calls Lost, which must not block or
// call the State. A LossWatcher never influences a result.
type LossWatcher interface {
	Lost(l Loss)
}

// LossCause is the reason why a publish did not get in. Nodes exchange its values, so they are only
// ever added.
type LossCause string

// These are the causes for which a publish is refused. Each comment says what Loss.Target is.
const (
	LossQueueFull    LossCause = "queue_full"    // the queue
	LossQuota        LossCause = "quota"         // the name of the quota
	LossLimit        LossCause = "limit"         // empty; another limit of the virtual host
	LossInvalidBatch LossCause = "invalid_batch" // the Kafka topic
)

// These are the causes for which a publish is unroutable. Only LossNoBinding has a Loss.Target,
// because a client can make up any number of names that do not exist.
const (
	LossNoQueue    LossCause = "no_queue"    // Loss.RoutingKey names no queue
	LossNoTopic    LossCause = "no_topic"    // Loss.RoutingKey names no Kafka topic
	LossNoExchange LossCause = "no_exchange" // Loss.Exchange does not exist
	LossNoBinding  LossCause = "no_binding"  // the exchange, which routed it to no queue
	// LossNoReplyQueue replaces LossNoQueue for a generated name, as that of a reply queue is.
	LossNoReplyQueue LossCause = "no_reply_queue"
)

// QueueLimitKind is a kind of limit with which a queue refuses messages. Nodes exchange it.
type QueueLimitKind string

// These are the kinds of limits.
const (
	QueueLimitLength    QueueLimitKind = "length"     // max-length or max-length-bytes
	QueueLimitKeyLength QueueLimitKind = "key_length" // key-max-length
	QueueLimitIDs       QueueLimitKind = "ids"        // the number of deduplication IDs
)

// QueueLimit is the limit with which a queue has refused a message. The zero value means unknown.
type QueueLimit struct {
	Kind            QueueLimitKind
	Messages, Bytes int64 // the values of a length limit; -1 means none
}

// Loss describes publishes that did not get in. Its slices are valid only during the call.
type Loss struct {
	Cause       LossCause
	VHost       string
	VHostSerial uint64
	Target      string // see LossCause
	Messages    int
	AtMillis    int64
	Reason      string // the text of the refusal, or ""
	// Limit is set for LossQueueFull, unless Reason is empty.
	Limit QueueLimit

	Exchange, RoutingKey []byte
	Properties           []byte // of one of the messages; nil if its loss has been reported before

	// IsBacklogged is set if a queue has refused because its backlog has reached its length limit.
	// The limit of a key, a full ID cache and an oversized message say nothing about the backlog.
	IsBacklogged bool

	// Published is a counter of the messages that have gone the same way. The difference between
	// two losses gives the share of those that were lost. It includes lost messages only for
	// LossNoBinding. It is valid if HasPublished is set.
	Published    uint64
	HasPublished bool

	// IsOwn is set if the command came from this node since it last registered with the cluster.
	IsOwn bool
}

func lossOf(cause LossCause, c *store.Content) Loss {
	return Loss{Cause: cause, Messages: 1, Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties}
}

// addressOf returns the parts of a publish that a Loss needs.
func addressOf(c *command.Publish) *store.Content {
	return &store.Content{Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties}
}

func (s *State) reportLoss(v *vhost, l Loss) {
	if s.options.Losses == nil {
		return
	}
	l.VHost, l.VHostSerial, l.AtMillis = v.name, v.serial, s.env.NowMillis
	l.IsOwn = s.current.batch != nil && s.current.batch.Origin == s.localName
	s.options.Losses.Lost(l)
}

// reportFull reports a message that queues have refused, and returns the reason of the first. Only
// that queue gets the message's properties and looks for its key, because nothing charges for
// reading the headers once per queue.
func (s *State) reportFull(queues []*queue, c *store.Content) (firstReason string) {
	address := store.Content{Exchange: c.Exchange, RoutingKey: c.RoutingKey, Properties: c.Properties}
	for i, q := range queues {
		reason := ""
		if i == 0 || !q.rejectsByKey() || q.rejectsPublish(len(c.Body)) {
			reason = fullQueueReason(q, c)
		}
		if i == 0 {
			firstReason = reason
		}
		s.reportRefusalBy(q, &address, 1, reason, q.backlogExcludes(1, int64(len(c.Body))))
		address.Properties = nil
	}
	return firstReason
}

// backlogExcludes reports whether the queue's length limit refuses messages that it would take if
// it were empty.
func (q *queue) backlogExcludes(messages, bodyBytes int64) bool {
	return q.args.Overflow != arguments.DropHead && !q.args.Exceeds(messages, bodyBytes) &&
		q.args.Exceeds(int64(q.ready())+messages, q.bytes()+bodyBytes)
}

func (s *State) reportRefusalBy(q *queue, c *store.Content, messages int, reason string, isBacklogged bool) {
	l := lossOf(LossQueueFull, c)
	l.Target, l.Messages, l.Reason, l.IsBacklogged = q.name, messages, reason, isBacklogged
	l.Limit = q.limitBehind(reason)
	l.Published, l.HasPublished = q.counters.counts[PublishCount], true
	s.reportLoss(q.vhost, l)
}

// limitBehind returns the limit that caused the refusal with the given reason. It compares the
// reason with the texts that the queue's limits produce, so it does not depend on their wording.
func (q *queue) limitBehind(reason string) QueueLimit {
	switch reason {
	case "":
		return QueueLimit{}
	case lengthLimitReason(q):
		return QueueLimit{Kind: QueueLimitLength, Messages: q.args.MaxLength, Bytes: q.args.MaxLengthBytes}
	case keyLengthReason(q):
		return QueueLimit{Kind: QueueLimitKeyLength, Messages: int64(q.args.Scheduling.KeyMaxLength), Bytes: -1}
	}
	return QueueLimit{Kind: QueueLimitIDs}
}

// reportLimit reports messages that a quota or another limit of their virtual host has refused.
func (s *State) reportLimit(v *vhost, c *store.Content, messages int, r *refusal) {
	l := lossOf(LossLimit, c)
	l.Messages, l.Reason = messages, r.Text
	l.Published, l.HasPublished = v.counters.counts[PublishCount], true
	if r.Quota != "" {
		l.Cause, l.Target = LossQuota, r.Quota
	}
	s.reportLoss(v, l)
}

// reportUnroutable reports a message for which an exchange has no queue. A nil x is the default
// exchange.
func (s *State) reportUnroutable(v *vhost, x *exchange, c *store.Content) {
	s.reportLoss(v, unroutableLoss(v, x, c, 1))
}

func unroutableLoss(v *vhost, x *exchange, c *store.Content, messages int) Loss {
	l := lossOf(LossNoQueue, c)
	l.Messages = messages
	l.Published, l.HasPublished = v.counters.counts[PublishOutCount], true
	switch {
	case x != nil:
		l.Cause, l.Target, l.Exchange = LossNoBinding, x.name, []byte(x.name)
		l.Published = x.counters.counts[PublishInCount]
	case isGeneratedName(c.RoutingKey):
		l.Cause, l.HasPublished = LossNoReplyQueue, false
	}
	return l
}

// reportUnroutableLater is reportUnroutable for a message that the exchange does not count now: one
// that has come due, or the job of a feed.
func (s *State) reportUnroutableLater(x *exchange, c *store.Content) {
	l := lossOf(LossNoBinding, c)
	l.Target, l.Exchange = x.name, []byte(x.name)
	s.reportLoss(x.vhost, l)
}

// reportMissing reports messages whose exchange, queue or topic does not exist, if that is why they
// were refused.
func (s *State) reportMissing(v *vhost, cause LossCause, c *store.Content, messages int, r *refusal) {
	if r.Code == NotFound {
		l := lossOf(cause, c)
		l.Messages = messages
		s.reportLoss(v, l)
	}
}

// reportRestOfTx reports the other messages of a transaction, if a publish has refused it because
// its exchange does not exist. planPublish has reported that publish.
func (o *txOverlay) reportRestOfTx(c *command.Publish, plan *publishPlan, r *refusal) {
	if plan.exchange == nil && len(c.Exchange) > 0 && o.publishes > 1 {
		address := &store.Content{Exchange: c.Exchange, RoutingKey: c.RoutingKey}
		o.state.reportMissing(o.channel.session.vhost, LossNoExchange, address, o.publishes-1, r)
	}
}

// reportRefusedSend reports a Send that was refused as a whole.
func (s *State) reportRefusedSend(v *vhost, c *command.Send, r *refusal) {
	if c.Topic {
		s.reportMissing(v, LossNoExchange, &store.Content{Exchange: []byte(c.Name)}, len(c.Entries), r)
		return
	}
	s.reportMissing(v, LossNoQueue, &store.Content{RoutingKey: []byte(c.Name)}, len(c.Entries), r)
}

// reportNoPartition reports a Kafka batch whose topic or partition does not exist, if that is why
// it was refused.
func (s *State) reportNoPartition(v *vhost, b *command.TopicBatch, r *refusal) {
	if t := v.topic(b.Topic); t != nil && r.Topic == TopicUnknown {
		s.reportInvalidBatch(t, b, lostRecords(b), r)
		return
	}
	s.reportMissing(v, LossNoTopic, &store.Content{RoutingKey: []byte(b.Topic)}, lostRecords(b), r)
}

// lostRecords returns the number of messages that a refused batch counts as.
func lostRecords(b *command.TopicBatch) int {
	if b.ValidateOnly {
		return UnverifiedRecords(int(b.Count), len(b.Data))
	}
	return int(b.Count)
}

// UnverifiedRecords returns the number of lost messages for a Kafka batch whose header could claim
// any number of records. It allows one for each byte that follows the header.
func UnverifiedRecords(claimed, sizeBytes int) int {
	return max(min(claimed, sizeBytes-stream.BatchHeadBytes), 1)
}

// reportInvalidBatch reports a Kafka batch that does not fit the settings or the partitions of its
// topic.
func (s *State) reportInvalidBatch(p *partition, b *command.TopicBatch, messages int, r *refusal) {
	s.reportLoss(p.queue.vhost, Loss{
		Cause: LossInvalidBatch, Target: b.Topic, Messages: messages, Reason: r.Text,
		Published: p.topic().queue.counters.counts[PublishCount], HasPublished: true,
	})
}

// IsFull reports whether a queue's length limit refuses even a message of one byte.
func (s *State) IsFull(vhost, name string) bool {
	q := s.findQueue(ObjectName{VHost: vhost, Name: name})
	return q != nil && q.rejectsPublish(1)
}

// isGeneratedName reports whether a queue's name was chosen by the broker or a library, as the
// names of reply queues are. Such a name has a known prefix, a UUID or 32 hexadecimal digits.
func isGeneratedName(name []byte) bool {
	const uuid, digits = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx", "xxxxxxxxxxxxxxxxxxxxxxxxxxxxxxxx"
	if bytes.HasPrefix(name, []byte("amq.")) || bytes.HasPrefix(name, []byte("spring.gen-")) {
		return true
	}
	shape := make([]byte, 0, command.ShortStringBytesMax)
	for _, b := range name {
		switch {
		case '0' <= b && b <= '9', 'a' <= b && b <= 'f', 'A' <= b && b <= 'F':
			b = 'x'
		case b != '-':
			b = ' '
		}
		shape = append(shape, b)
	}
	return bytes.Contains(shape, []byte(uuid)) || bytes.Contains(shape, []byte(digits))
}

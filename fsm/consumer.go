package fsm

import (
	"math"
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// consumer takes messages of one queue for one channel.
type consumer struct {
	cold
	serial        uint64
	channel       *channel
	queue         *queue
	tag           string
	noAck         bool
	priority      int64  // x-priority: higher ones are served first while they can take
	limit         uint16 // qos; 0 = none
	grantMessages int64  // what the socket still has room for
	grantBytes    int64  // may be below 0 by one message
	timeoutMillis int64  // how long it may hold a message; 0 = for ever
	ownTimeout    bool   // by its own argument; otherwise it is the queue's and changes with it
	held          int    // derived
	standsBy      bool   // another one of its queue is the only one served, or is to be (derived)

	// In the queue's ring while waiting.
	waiting    bool
	next, prev *consumer
}

// canTake reports whether a message may be delivered now. Limits may have been lowered below what is held: credit is then negative.
func (c *consumer) canTake() bool {
	if c.standsBy || c.grantMessages <= 0 || c.grantBytes <= 0 || c.channel.session.solo.on() {
		return false
	}
	// A channel at its shared limit is served nothing more, what needs no ack included, as in RabbitMQ; that only does not count itself.
	if ch := c.channel; ch.limitShared != 0 && ch.held >= int(ch.limitShared) {
		return false
	}
	return c.noAck || c.limit == 0 || c.held < int(c.limit)
}

// offer puts a consumer that may have gained room into its queue's ring.
func (s *State) offer(c *consumer) {
	if !c.canTake() {
		return
	}
	if !c.waiting {
		c.queue.waiting.push(c)
		s.touch(c.queue)
		s.wake(c.queue)
	}
	if s.store.HasSuspects() && s.offerRequestsSearch(c.channel.session) {
		s.requestSearch(c.queue)
	}
}

// consuming is what was decided of a basic.consume.
type consuming struct {
	queue                   *queue
	timeoutMillis, priority int64
}

func (s *State) decideConsume(ch *channel, c *command.Consume) (d consuming, r *refusal) {
	if d.queue, d.timeoutMillis, d.priority, r = ch.checkConsume(c); r == nil {
		r = s.crowded(len(ch.consumers)+1, ch.limitShared)
	}
	return d, r
}

func (s *State) consume(ch *channel, c *command.Consume, d consuming) {
	q := d.queue
	n := &consumer{
		serial: s.nextSerial(), channel: ch, queue: q, tag: c.Tag, noAck: c.NoAck, priority: d.priority, limit: ch.limitEach,
		grantMessages: int64(c.GrantMessages), grantBytes: int64(c.GrantBytes), timeoutMillis: d.timeoutMillis,
	}
	if _, n.ownTimeout = tableOf(c.Arguments).Get(argConsumerTimeout); n.ownTimeout && s.level >= feature.Level3 {
		n.timeoutMillis = q.boundTimeout(n.timeoutMillis)
	}
	n.attach()
	q.hadConsumer = true
	if c.Exclusive {
		q.exclusive = n
	}
	s.touch(n)
	s.touch(q)
	ch.reply(s, command.KindConsume, c.NoWait, Effect{Consumer: c.Tag})
	s.chooseActive(q)
	s.offer(n)
}

// attach makes a consumer known to its channel and its queue.
func (c *consumer) attach() {
	ch, q := c.channel, c.queue
	if ch.byTag == nil {
		ch.byTag = make(map[string]*consumer)
	}
	ch.byTag[c.tag] = c
	ch.consumers = append(ch.consumers, c)
	q.consumers = append(q.consumers, c)
	q.standInLine(c)
	q.vhost.consumers++
}

func (ch *channel) checkConsume(c *command.Consume) (q *queue, timeoutMillis, priority int64, r *refusal) {
	if q, r = ch.session.queueFor(read, c.Queue); r != nil {
		return nil, 0, 0, r
	}
	label := queueLabel(q.name, q.vhost)
	switch {
	case c.Tag == "":
		return nil, 0, 0, refuse(PreconditionFailed, "a consumer needs a tag")
	case ch.byTag[c.Tag] != nil:
		return nil, 0, 0, refuseSession(NotAllowed, "attempt to reuse consumer tag '%s'", c.Tag)
	case q.exclusive != nil, c.Exclusive && (len(q.consumers) > 0 || q.args.singleActive):
		return nil, 0, 0, refuse(AccessRefused, "%s in exclusive use", label)
	}
	timeoutMillis, priority, r = parseConsumeArguments(tableOf(c.Arguments), q, label)
	return q, timeoutMillis, priority, r
}

func parseConsumeArguments(t content.Table, q *queue, label string) (timeoutMillis, priority int64, r *refusal) {
	p := argumentParser{table: t, label: label}
	timeoutMillis = p.integer(argConsumerTimeout, 0, maxMillis, q.args.consumerTimeout)
	priority = p.integer(argPriority, math.MinInt64, math.MaxInt64, 0)
	return timeoutMillis, priority, p.refusal
}

// cancel is the client's. Deliveries that apply ordered before it are in the channel's output before its reply.
func (s *State) cancel(ch *channel, c *command.Cancel, _ struct{}) {
	if consumer := ch.byTag[c.Tag]; consumer != nil {
		s.removeConsumer(consumer)
		s.deleteIfUnused(consumer.queue)
	}
	ch.reply(s, command.KindCancel, c.NoWait, Effect{Consumer: c.Tag})
}

// serverCancel is the broker's: a client that did not ask to be told is not.
func (s *State) serverCancel(c *consumer) {
	ch := c.channel
	if ch.session.cancelNotify {
		s.emit(ch.session, Effect{Kind: ConsumerCancelled, Ref: ch.ref(), Consumer: c.tag, Queue: c.queue.name})
	}
	s.removeConsumer(c)
}

// removeConsumers removes all of a channel, and the auto-delete queues of which they were the last ones.
func (s *State) removeConsumers(ch *channel) {
	for _, c := range slices.Backward(slices.Clone(ch.consumers)) {
		s.removeConsumer(c)
		s.deleteIfUnused(c.queue)
	}
}

// removeConsumer takes a consumer away. What it holds stays its channel's.
func (s *State) removeConsumer(c *consumer) {
	ch, q := c.channel, c.queue
	if c.waiting {
		q.waiting.remove(c)
	}
	if q.exclusive == c {
		q.exclusive = nil
	}
	q.consumers = withoutSerial(q.consumers, c)
	ch.consumers = withoutSerial(ch.consumers, c)
	delete(ch.byTag, c.tag)
	q.vhost.consumers--
	s.touch(q)
	s.forget(c)
	s.leaveLine(c)
	if len(q.consumers) == 0 {
		s.use(q)
	}
	if span := q.args.consumerTimeout; c.held > 0 && span > 0 && (c.timeoutMillis == 0 || c.timeoutMillis > span) {
		ch.expectTimeout(span)
		s.arm(ch, s.nowMillis) // from here on the queue's shorter time-out counts for what it held
	}
}

func (s *State) deleteIfUnused(q *queue) {
	if q.autoDelete && q.hadConsumer && len(q.consumers) == 0 && !s.isGone(q) {
		s.dropQueue(q, dropQueueAutoDeleted)
	}
}

func (s *State) decideSetQos(ch *channel, c *command.SetQos) (_ struct{}, r *refusal) {
	if c.Global {
		r = s.crowded(len(ch.consumers), c.Count)
	}
	return struct{}{}, r
}

func (s *State) setQos(ch *channel, c *command.SetQos, _ struct{}) {
	s.touch(ch)
	if c.Global {
		ch.limitShared = c.Count
	} else {
		ch.limitEach = c.Count
		for _, consumer := range ch.consumers {
			consumer.limit = c.Count
			s.touch(consumer)
		}
	}
	s.offerAll(ch)
	ch.reply(s, command.KindSetQos, false, Effect{})
}

// offerAll offers the consumers of a channel after its shared limit gave way, beginning behind the one served last: in a fixed order the first one would
// starve the others.
func (s *State) offerAll(ch *channel) {
	first, _ := slices.BinarySearchFunc(ch.consumers, ch.turn+1, compareSerial)
	for i := range ch.consumers {
		s.offer(ch.consumers[(first+i)%len(ch.consumers)])
	}
}

// grantMax keeps sums of grants far from overflow.
const grantMax = 1 << 40

func (s *State) grant(ch *channel, c *command.Grant, _ struct{}) {
	consumer := ch.byTag[c.Tag]
	if consumer == nil {
		return // cancelled meanwhile
	}
	consumer.grantMessages = min(consumer.grantMessages+int64(c.Messages), grantMax)
	consumer.grantBytes = min(consumer.grantBytes+int64(c.Bytes), grantMax)
	s.touch(consumer)
	s.offer(consumer)
}

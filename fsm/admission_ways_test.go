package fsm

import (
	"fmt"
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// admissionWay is one way in which a message reaches its destinations in TestAdmission. The fanout
// exchange "x" routes to all destinations, and the first of them is named "d0". A message that is
// already stored starts in the queue or the delayed exchange "source".
type admissionWay struct {
	name      string
	functions []string // see TestEveryWayInHasARow
	causes    []arrivalCause
	prepare   func(c *admissionCell) // runs before the destinations exist; may be nil
	hold      func(c *admissionCell) // runs while the destinations are still empty; may be nil
	send      func(c *admissionCell)
	count     func(q *queue) int // what has arrived in a destination; nil counts its messages
}

var admissionWays = []admissionWay{
	{name: "publish", causes: []arrivalCause{causePublish}, send: func(c *admissionCell) {
		p := c.message("x", "")
		p.Confirm = 1
		c.apply(p)
	}},
	{name: "publish without confirms", send: func(c *admissionCell) { c.apply(c.message("x", "")) }},
	{
		name: "transaction", functions: []string{"validate", "executeTxCommands", "rerouteTxPublish"},
		causes: []arrivalCause{causeTransaction, causeCommit},
		send:   func(c *admissionCell) { c.apply(&command.Tx{Ref: driverChannel, Commands: txOf(c.message("x", ""))}) },
	},
	{name: "schedule", functions: []string{"PublishRun"}, send: func(c *admissionCell) {
		definition := command.ScheduleDefinition{Cron: "@daily", Zone: "UTC", Exchange: "x", Properties: c.message("", "").Properties}
		c.apply(&command.PutUser{Name: "ann"}, &command.PutPermission{VHost: "/", User: "ann", Configure: ".*", Write: ".*", Read: ".*"},
			&command.PutSchedule{VHost: "/", Name: "s", Actor: "ann", Owner: "ann", ScheduleDefinition: definition},
			&command.RunSchedule{VHost: "/", Name: "s", Actor: "ann"})
	}},
	{
		name: "feed", functions: []string{"Enqueue"}, causes: []arrivalCause{causeFeed},
		prepare: func(c *admissionCell) {
			c.declare("t", streamTable())
			c.publishMany("t", 1)
		},
		send: func(c *admissionCell) {
			c.apply(annsFeed(feedToExchange))
			c.apply(c.feedStep(c.message("", "").Properties))
		},
	},
	{name: "SQS send", functions: []string{"sendEntry"}, causes: []arrivalCause{causeSend}, send: func(c *admissionCell) {
		c.apply(&command.Send{Ref: driverSession, Name: "d0", Entries: c.sendEntries()})
	}},
	{name: "SNS publish", functions: []string{"sendToTopic"}, send: func(c *admissionCell) {
		c.apply(&command.Send{Ref: driverSession, Topic: true, Name: "x", Entries: c.sendEntries(c.names()...)})
	}},
	{name: "Kafka batch", functions: []string{"placeBatch"}, causes: []arrivalCause{causeAppend}, send: func(c *admissionCell) {
		b := batchOf(0, 1)
		b.Topic = "d0"
		c.apply(appendOf(b))
	}},
	{
		name: "Kafka marker", functions: []string{"AppendMarker"}, causes: []arrivalCause{causeMarker},
		hold: func(c *admissionCell) {
			c.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
			b := c.newTransactor("id").batch(0)
			b.Topic = "d0"
			c.apply(appendOf(b))
		},
		send: func(c *admissionCell) { c.apply(c.currentTransactor("id").ending(true)) },
		count: func(q *queue) int {
			if q.stream == nil {
				return 0
			}
			return int(q.stream.log.View().Vacant)
		},
	},
	{name: "trace", functions: []string{"tracePublish", "traceDelivery"}, causes: []arrivalCause{causeTrace}, send: func(c *admissionCell) {
		c.apply(&command.Bind{Ref: driverChannel, Source: TraceExchange, Destination: "x", ToExchange: true, Key: "#"},
			&command.PutParameter{VHost: "/", Component: TraceComponent, Name: TraceParameter, Value: []byte("true")},
			c.message("", "nowhere"))
	}},
	{
		name: "rejection", functions: []string{"settle"}, causes: []arrivalCause{causeRejection},
		prepare: storedWith(), send: func(c *admissionCell) { c.reject("source") },
	},
	{name: "delivery limit", prepare: storedWith(argDeliveryLimit, int32(0)), send: func(c *admissionCell) {
		c.apply(&command.Get{Ref: driverChannel, Queue: "source"}, &command.Nack{Ref: driverChannel, Multiple: true, Requeue: true})
	}},
	{
		name: "expiry", functions: []string{"processDue"}, causes: []arrivalCause{causeTimer},
		prepare: storedWith("x-message-ttl", int32(1000)), send: func(c *admissionCell) { c.advance(1000) },
	},
	{name: "retention", functions: []string{"expireOldest"}, prepare: storedWith(), send: func(c *admissionCell) {
		c.apply(attributeChange("source", AttributeRetention, "60"))
		c.advance(70_000)
	}},
	{name: "overflow", functions: []string{"dropExcess"}, prepare: storedWith(), send: func(c *admissionCell) {
		c.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^source$", Definition: table("max-length", int32(0)).Append(nil)})
	}},
	{name: "due message", prepare: storedInExchange, send: func(c *admissionCell) { c.advance(delayOfCell) }},
	{
		name: "dead letter of a refused publish",
		prepare: func(c *admissionCell) {
			c.declare("source", table("x-dead-letter-exchange", "x", "x-max-length", int32(0), "x-overflow", "reject-publish-dlx"))
		},
		send: func(c *admissionCell) {
			p := c.message("", "source")
			p.Confirm = 1
			c.apply(p)
		},
	},
	{
		name: "early release from a delayed exchange", functions: []string{"endDelay"}, causes: []arrivalCause{causeEarlyRelease},
		prepare: storedInExchange, send: func(c *admissionCell) { c.moveFirst(DelayedPrefix+"source", command.WayNow, "") },
	},
	{
		name: "early release from a delay queue", functions: []string{"expireEarly"},
		prepare: storedWith("x-message-ttl", int32(1000)), send: func(c *admissionCell) { c.moveFirst("source", command.WayNow, "") },
	},
	{name: "redrive", functions: []string{"leaseNext"}, prepare: storedWith(), send: func(c *admissionCell) {
		receive := &command.Receive{Ref: driverSession, Queue: "source", Messages: 1}
		c.apply(attributeChange("source", AttributeDeadLetterQueue, "d0", AttributeMaxReceives, "1"), receive, receive)
	}},
	{
		name: "move", functions: []string{"moveOne", "mayArrive"}, causes: []arrivalCause{causeMove},
		prepare: storedWith(), send: func(c *admissionCell) { c.moveFirst("source", command.WayTo, "d0") },
	},
	{name: "replay", prepare: failedInDestination, send: func(c *admissionCell) { c.moveFirst("source", command.WayHome, "") }},
	{name: "undo", prepare: movedFromDestination, send: func(c *admissionCell) { c.moveFirst("source", command.WayBack, "") }},
	{
		name: "edit", functions: []string{"validateReplayEdited", "replayEdited"}, causes: []arrivalCause{causeEdit},
		prepare: storedWith(), send: func(c *admissionCell) {
			m := c.messages("source")[0]
			c.apply(&command.ReplayEdited{
				Ref: driverChannel, Queue: "source", Index: m.ID.Index, Ordinal: m.ID.Ordinal, To: "d0", Name: "e", Properties: m.Properties,
			})
		},
	},
	{
		name: "deletion", causes: []arrivalCause{causeDeletion},
		prepare: storedWith(), send: func(c *admissionCell) { c.moveFirst("source", command.WayTrash, "") },
	},
	{
		name: "end of a batch", functions: []string{"release"}, causes: []arrivalCause{causeRelease},
		hold: func(c *admissionCell) {
			c.applyItems(command.AppendFeatureLevel(nil, feature.Level6))
			c.declare("source", nil)
			c.apply(publishWithHeaders("source", table(content.HeaderBatch, "b")), publishWithHeaders("d0", table(content.HeaderAfterBatch, "b")))
		},
		send: func(c *admissionCell) { c.apply(&command.Get{Ref: driverChannel, Queue: "source", NoAck: true}) },
	},
	{name: "purge in a recovery", functions: []string{"keepInDeadQueue"}, prepare: storedWith(), send: func(c *admissionCell) {
		c.state.Diverge()
		c.apply(&command.PurgeQueue{Ref: driverChannel, Name: "source"})
	}},
}

// storedWith puts a message into a queue that dead-letters to "x" and has further arguments.
func storedWith(arguments ...any) func(*admissionCell) {
	return func(c *admissionCell) {
		c.declare("source", table(append(arguments, "x-dead-letter-exchange", "x")...))
		c.apply(c.message("", "source"))
	}
}

func storedInExchange(c *admissionCell) {
	c.declareDelayed("source")
	c.apply(&command.Bind{Ref: driverChannel, Source: "source", Destination: "x", ToExchange: true}, c.message("source", ""))
}

// failedInDestination makes a dead letter that failed in an earlier queue named "d0".
func failedInDestination(c *admissionCell) {
	c.declare("source", nil)
	c.declare("d0", deadLettersTo("source"))
	c.apply(c.message("", "d0"))
	c.reject("d0")
	c.apply(&command.DeleteQueue{Ref: driverChannel, Name: "d0"})
}

// movedFromDestination moves a message out of an earlier queue or exchange named "d0".
func movedFromDestination(c *admissionCell) {
	c.declare("source", nil)
	if c.places[0] == placeDelayed {
		c.declareDelayed("d0")
		c.apply(c.message("d0", ""))
		c.moveFirst(DelayedPrefix+"d0", command.WayTo, "source")
		return
	}
	c.declare("d0", nil)
	c.apply(c.message("", "d0"))
	c.moveFirst("d0", command.WayTo, "source")
	c.apply(&command.DeleteQueue{Ref: driverChannel, Name: "d0"})
}

// admissionCell is the state for one cell of admissionTable.
type admissionCell struct {
	*driver
	way    admissionWay
	places []placeKind
	lastID int
	before []int // messages in each destination before the way in sends its own
}

// delayOfCell is the x-delay of every message, in milliseconds.
const delayOfCell = 3_600_000

func newAdmissionCell(t *testing.T, way admissionWay, places []placeKind, condition admissionCondition) *admissionCell {
	c := &admissionCell{driver: newLevel5Driver(t), way: way, places: places}
	c.apply(&command.DeclareExchange{Ref: driverChannel, Name: "x", Type: "fanout", Durable: true})
	if way.prepare != nil {
		way.prepare(c)
	}
	arguments := condition.arguments
	for i, name := range c.names() {
		switch places[i] {
		case placeQueue:
			c.declare(name, table(arguments...))
		case placeStream:
			c.declare(name, streamTable())
		case placeDelayed:
			c.declareDelayed(name)
		}
		c.apply(&command.Bind{Ref: driverChannel, Source: "x", Destination: name, ToExchange: places[i] == placeDelayed})
		arguments = nil
	}
	if way.hold != nil {
		way.hold(c)
	}
	c.fill(condition.backlog)
	if condition.impose != nil {
		condition.impose(c)
	}
	c.before = c.counts()
	return c
}

func (c *admissionCell) names() []string { return []string{"d0", "d1"}[:len(c.places)] }

// fill publishes messages to the first destination.
func (c *admissionCell) fill(messages int) {
	exchange := ""
	if c.places[0] == placeDelayed {
		exchange = "d0"
	}
	var batch []command.Command
	for range messages {
		batch = append(batch, c.message(exchange, "d0"))
	}
	c.apply(batch...)
}

// message returns a publish with a new deduplication ID, which every delayed exchange delays.
func (c *admissionCell) message(exchange, key string) *command.Publish {
	c.lastID++
	p := publishWithHeaders(key, table(headerDelay, int32(delayOfCell), content.HeaderDeduplication, fmt.Sprint(c.lastID)))
	p.Exchange = []byte(exchange)
	return p
}

func (c *admissionCell) sendEntries(queues ...string) []command.SendEntry {
	one := command.SendCopy{Queues: queues, Properties: c.message("", "").Properties}
	return []command.SendEntry{{DelayMillis: command.QueueDelay, Copies: []command.SendCopy{one}}}
}

func (c *admissionCell) fillMessageQuota() { c.setQuota(command.QuotaMessages, c.usage().Messages) }
func (c *admissionCell) fillByteQuota()    { c.setQuota(command.QuotaBytes, c.usage().Bytes) }

// counts returns the number of messages in each destination. A completion job counts only once it
// is ready.
func (c *admissionCell) counts() (counts []int) {
	for i, name := range c.names() {
		if c.places[i] == placeDelayed {
			x, _ := c.state.Exchange("/", name)
			counts = append(counts, x.Delayed)
		} else if c.way.count != nil {
			counts = append(counts, c.way.count(c.state.vhosts["/"].queues[name]))
		} else if c.way.hold != nil {
			counts = append(counts, c.queue(name).Ready)
		} else {
			counts = append(counts, c.state.vhosts["/"].queues[name].stored())
		}
	}
	return counts
}

// reached returns the number of destinations that have received the message.
func (c *admissionCell) reached() (n int) {
	for i, count := range c.counts() {
		n += count - c.before[i]
	}
	return n
}

// run sends the message and returns the outcome.
func (c *admissionCell) run() byte {
	c.way.send(c)
	c.check()
	quota, _ := c.state.Quota("/")
	code := c.errorCode()
	switch reached := c.reached(); {
	case reached == len(c.places):
		return outcomeStored
	case reached > 0:
		return outcomePartial
	case quota.Postponed > 0:
		return outcomePostponed
	case code == QuotaExceeded:
		return outcomeQuota
	case code != OK:
		return outcomeRefused
	case len(c.messages("source"))+len(c.messages(DelayedPrefix+"source")) > 0:
		return outcomeStays
	case len(c.messages(DeletedQueue)) > 0:
		return outcomeDeleted
	case len(c.messages(DeadQueue)) > 0:
		return outcomeSetAside
	}
	return outcomeDropped
}

// errorCode returns the error that the last entry has reported to a client, or in a schedule or a
// feed.
func (c *admissionCell) errorCode() Code {
	switch sc, _ := c.state.Schedule("/", "s"); {
	case sc.Last.Outcome == RunQuotaExceeded || c.feed().Hold.Cause == FeedQuota:
		return QuotaExceeded
	case sc.Last.Outcome.Failed() || c.feed().Hold.Cause != FeedRunning:
		return ResourceError
	}
	if i := slices.IndexFunc(c.effects, func(e Effect) bool { return e.Code != OK }); i >= 0 {
		return c.effects[i].Code
	}
	for _, e := range c.effects {
		if e.Topic != nil && len(e.Topic.Results) > 0 {
			return e.Topic.Results[0].Code
		}
	}
	return OK
}

// arrivesAfterRelief reports whether a postponed message waits for as long as its condition lasts,
// and then reaches every destination once.
func (c *admissionCell) arrivesAfterRelief() bool {
	c.advance(postponedRetryMillis)
	waited := c.reached() == 0
	c.setResources(command.Resources{})
	c.setQuota(command.QuotaMessages, command.NoLimit)
	c.setQuota(command.QuotaBytes, command.NoLimit)
	c.advance(postponedRetryMillis)
	c.check()
	quota, _ := c.state.Quota("/")
	return waited && c.reached() == len(c.places) && quota.Postponed == 0
}

// newLevel5Driver returns a driver at feature level 5.
func newLevel5Driver(t testing.TB) *driver {
	d := newDriver(t)
	d.applyItems(command.AppendFeatureLevel(nil, feature.Level5))
	return d
}

func (d *driver) setResources(r command.Resources) { d.applyItems(command.AppendResources(nil, r)) }

func (d *driver) setQuota(name string, value int64) {
	d.apply(&command.PutQuota{VHost: "/", Name: name, Value: value})
}

func (d *driver) usage() Usage {
	quota, _ := d.state.Quota("/")
	return quota.Used
}

// declareDelayed declares a delayed fanout exchange.
func (d *driver) declareDelayed(name string) {
	arguments := table(argDelayedType, "fanout").Append(nil)
	d.apply(&command.DeclareExchange{Ref: driverChannel, Name: name, Type: DelayedExchangeType, Arguments: arguments})
}

// moveFirst moves the first message of a queue or a delayed exchange.
func (d *driver) moveFirst(from string, way command.Way, to string) {
	id := d.messages(from)[0].ID
	places := command.AppendPlace(nil, command.Place{Index: id.Index, Ordinal: id.Ordinal})
	d.apply(&command.MoveMessages{Ref: driverChannel, Queue: from, Way: way, To: to, Name: "m", Places: places})
}

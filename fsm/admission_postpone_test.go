package fsm

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newPostponingDriver returns a replicated driver with a disk alarm. Its queue "q" has further
// arguments, and dead-letters through amq.fanout to the stream "history" and the queue "dead".
func newPostponingDriver(t *testing.T, arguments ...any) *driver {
	d := newReplicatedDriver(t, feature.Level5)
	d.declare("q", table(append(arguments, "x-dead-letter-exchange", "amq.fanout")...))
	d.declare("history", streamTable())
	d.declare("dead", nil)
	d.bindToFanout("history", "dead")
	d.setResources(command.Resources{DiskAlarm: true})
	return d
}

func (d *driver) bindToFanout(queues ...string) {
	for _, name := range queues {
		d.apply(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: name})
	}
}

func (d *driver) wantPostponed(queue string, want int) {
	d.t.Helper()
	if got := d.queue(queue).Postponed; got != want {
		d.t.Fatalf("queue %s has %d postponed messages, want %d", queue, got, want)
	}
}

func (d *driver) wantBodies(queue, want string) {
	d.t.Helper()
	if got := d.bodies(queue); got != want {
		d.t.Fatalf("queue %s has %q, want %q", queue, got, want)
	}
}

func (d *driver) endAlarm() {
	d.setResources(command.Resources{})
	d.advance(postponedRetryMillis)
}

func TestPostponedDeadLetterKeepsItsCauseAndReason(t *testing.T) {
	d := newPostponingDriver(t)
	d.apply(publishTo("q", 0, "job"), &command.Get{Ref: driverChannel, Queue: "q"})
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "no such user"})
	d.wantPostponed("q", 1)
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	if d.count(Delivered) != 0 {
		t.Fatal("a postponed message was delivered")
	}
	d.endAlarm()
	d.wantBodies("dead", "job")
	headers := headersOf(d.messages("dead")[0].Properties)
	if got := findText(headers, headerFailureReason); got != "no such user" {
		t.Errorf("%s = %q, want the consumer's reason", headerFailureReason, got)
	}
	if got := findText(headers, headerFirstDeathReason); got != reasonRejected {
		t.Errorf("%s = %q, want %q", headerFirstDeathReason, got, reasonRejected)
	}
}

func TestPostponedDeadLetterWithoutRoomForAReasonStaysReadable(t *testing.T) {
	var headers content.Table
	for i := range content.EntriesMax {
		headers = append(headers, content.Field{Name: fmt.Sprint("h", i), Value: true})
	}
	d := newPostponingDriver(t)
	job := publishWithHeaders("q", headers)
	d.apply(job, &command.Get{Ref: driverChannel, Queue: "q"})
	d.apply(&command.NackBecause{Ref: driverChannel, Tag: 1, Reason: "no such user"})
	d.wantPostponed("q", 1)
	if !bytes.Equal(d.messages("q")[0].Properties, job.Properties) {
		t.Error("the properties of the postponed message have changed")
	}
	d.endAlarm()
	d.wantBodies("dead", "job")
}

func TestPostponedDeadLetterTakesNoRoomFromATransaction(t *testing.T) {
	d := newPostponingDriver(t)
	limit := table("max-length", int32(1), "overflow", "reject-publish")
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "^dead$", Definition: limit.Append(nil)})
	d.apply(publishTo("q", 0, "rejected"), &command.Get{Ref: driverChannel, Queue: "q"})
	d.apply(&command.Tx{Ref: driverChannel, Commands: txOf(&command.Nack{Ref: driverChannel, Tag: 1}, publishTo("dead", 0, "published"))})
	d.wantPostponed("q", 1)
	d.wantBodies("dead", "published")
}

func TestPostponedMessagesDoNotBlockTheirQueue(t *testing.T) {
	d := newPostponingDriver(t, "x-message-ttl", int32(500))
	d.apply(publishTo("q", 0, "old"))
	d.advance(500)
	d.apply(publishTo("q", 0, "new"), &command.Get{Ref: driverChannel, Queue: "q", NoAck: true})
	if d.count(Delivered) != 1 {
		t.Error("the message behind a postponed one was not delivered")
	}
	d.wantBodies("q", "old")
}

func TestNewDeadLetterDoesNotOvertakePostponedOnesIntoAStream(t *testing.T) {
	d := newPostponingDriver(t)
	d.apply(publishTo("q", 0, "first"), publishTo("q", 0, "second"))
	d.reject("q")
	d.setResources(command.Resources{})
	d.reject("q")
	d.advance(postponedRetryMillis)
	d.wantBodies("dead", "first second")
}

func TestOperatorCanFreePostponedMessages(t *testing.T) {
	for name, free := range map[string]func(d *driver){
		"purge":  func(d *driver) { d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"}) },
		"delete": func(d *driver) { d.moveFirst("q", command.WayGone, "") },
		"move":   func(d *driver) { d.moveFirst("q", command.WayTo, "dead") },
		"unbind the stream": func(d *driver) {
			d.apply(&command.Unbind{Ref: driverChannel, Source: "amq.fanout", Destination: "history"})
			d.advance(postponedRetryMillis)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := newPostponingDriver(t)
			d.apply(publishTo("q", 0, "job"))
			d.reject("q")
			d.moveFirst("q", command.WayNow, "") // must not make it ready again
			d.wantPostponed("q", 1)
			free(d)
			d.wantBodies("q", "")
		})
	}
}

func TestQueueWithPostponedMessagesDoesNotExpire(t *testing.T) {
	d := newPostponingDriver(t, "x-message-ttl", int32(100), "x-expires", int32(200))
	d.apply(publishTo("q", 0, "job"))
	for range 5 {
		d.advance(300)
	}
	d.endAlarm()
	d.wantBodies("dead", "job")
	d.advance(200)
	if _, exists := d.state.Queue("/", "q"); exists {
		t.Error("the queue did not expire after its dead letters had left")
	}
}

func TestRetryOfAPostponedMessageIsNoDuplicate(t *testing.T) {
	d := newPostponingDriver(t, argDeduplication, true)
	job := publishWithHeaders("q", table(content.HeaderDeduplication, "1"))
	d.apply(job)
	d.reject("q")
	d.apply(job)
	d.endAlarm()
	d.apply(job)
	d.wantBodies("q", "job")
}

// TestRetryLoopDrainsDuringAnAlarm checks that a work queue and its delay queue do not wait for
// each other, although both have a backlog.
func TestRetryLoopDrainsDuringAnAlarm(t *testing.T) {
	const jobs = 3 * alarmBacklogMax
	d := newLevel5Driver(t)
	d.declare("work", deadLettersTo("wait"))
	d.declare("wait", deadLettersTo("work", "x-message-ttl", int32(100)))
	d.publishMany("wait", jobs)
	d.setResources(command.Resources{MemoryAlarm: true})
	d.advance(100)
	d.wantPostponed("wait", jobs-alarmBacklogMax)
	c := consumeAll("work")
	c.NoAck = true
	d.apply(c)
	d.advance(postponedRetryMillis)
	d.advance(postponedRetrySoonMillis)
	if got := d.usage().Messages; got != 0 {
		t.Errorf("%d messages are left, want none", got)
	}
}

func TestPostponedMessagesLeaveInBoundedSteps(t *testing.T) {
	d := newPostponingDriver(t, "x-message-ttl", int32(0))
	d.publishMany("q", 5)
	d.wantPostponed("q", 5)
	d.state.limits.bulkBudget = 1
	d.setResources(command.Resources{})
	d.nowMillis += postponedRetryMillis
	d.tick()
	d.wantPostponed("q", 4)
	d.tickAll()
	d.wantPostponed("q", 0)
}

func TestDeletingAQueueRemovesItsPostponedMessages(t *testing.T) {
	d := newPostponingDriver(t, "x-message-ttl", int32(0))
	d.publishMany("q", 5)
	d.state.limits.bulkBudget = 1
	d.apply(&command.DeleteQueue{Ref: driverChannel, Name: "q"})
	d.check()
	d.endAlarm()
	d.wantUsage("after the deletion", 0)
}

func TestWaitingWritesOneTickPerSecond(t *testing.T) {
	d := newPostponingDriver(t, "x-message-ttl", int32(0))
	d.publishMany("q", 20)
	d.advance(postponedRetryMillis)
	if due, _ := d.state.NextDeadline(); due != d.nowMillis+postponedRetryMillis {
		t.Errorf("the next Tick is due in %d ms, want %d", due-d.nowMillis, postponedRetryMillis)
	}
}

func TestStreamCeilingStopsABacklogOfDeadLetters(t *testing.T) {
	const ceiling = 10_000
	d := newPostponingDriver(t, "x-message-ttl", int32(100))
	d.setResources(command.Resources{StreamCeilingBytes: ceiling})
	for range 20 {
		d.apply(publishTo("q", 0, strings.Repeat("x", 1000)))
	}
	d.advance(100)
	d.tickAll()
	if written := d.state.StreamBytesWritten(); written < ceiling/2 || written > ceiling+100 {
		t.Errorf("%d bytes were written, want just about %d", written, ceiling)
	}
}

// newManyStreamsDriver returns a driver whose amq.fanout routes to 300 streams.
func newManyStreamsDriver(t *testing.T, level uint32) (d *driver, streams []string) {
	d = newDriverAtLevel(t, level)
	for i := range 300 {
		streams = append(streams, fmt.Sprint("s", i))
		d.declare(streams[i], streamTable())
	}
	d.bindToFanout(streams...)
	return d, streams
}

func TestTooManyStreamCopiesGoToTheDeadQueue(t *testing.T) {
	large := publishWithHeaders("source", table(headerDelay, int32(100)))
	large.Body = make([]byte, 1<<20)
	for name, send := range map[string]func(d *driver){
		"dead letter": func(d *driver) {
			d.declare("source", table("x-dead-letter-exchange", "amq.fanout", "x-message-ttl", int32(100)))
			d.apply(large)
		},
		"due message": func(d *driver) {
			d.declareDelayed("later")
			delayed := *large
			delayed.Exchange = []byte("later")
			d.apply(&command.Bind{Ref: driverChannel, Source: "later", Destination: "amq.fanout", ToExchange: true}, &delayed)
		},
	} {
		t.Run(name, func(t *testing.T) {
			d, _ := newManyStreamsDriver(t, feature.Level5)
			send(d)
			d.advance(100)
			d.check()
			dead := d.messages(DeadQueue)
			if len(dead) != 1 || d.usage().Messages != 1 {
				t.Fatalf("%s has %d of the %d messages, want the only one", DeadQueue, len(dead), d.usage().Messages)
			}
			if got := findText(headersOf(dead[0].Properties), headerFailureReason); got != tooManyStreamCopies {
				t.Errorf("%s = %q, want %q", headerFailureReason, got, tooManyStreamCopies)
			}
		})
	}
}

// Version 0.4.0 has no limit for the copies of a dead letter, and applies the same log.
func TestDeadLetterReachesAnyNumberOfStreamsAtLevel4(t *testing.T) {
	d, streams := newManyStreamsDriver(t, feature.Level4)
	d.declare("source", table("x-dead-letter-exchange", "amq.fanout"))
	d.apply(publishTo("source", 0, strings.Repeat("x", 900<<10)))
	d.reject("source")
	d.wantUsage("after the rejection", int64(len(streams)))
}

func TestTraceWithTooManyStreamCopiesIsSkipped(t *testing.T) {
	d, streams := newManyStreamsDriver(t, feature.Level5)
	d.apply(&command.Bind{Ref: driverChannel, Source: TraceExchange, Destination: "amq.fanout", ToExchange: true, Key: "#"})
	d.trace(true)
	d.apply(publishTo("nowhere", 0, strings.Repeat("x", 1<<20)))
	d.wantUsage("after a large publish", 0)
	d.apply(publishTo("nowhere", 0, "small"))
	d.wantUsage("after a small publish", int64(len(streams)))
}

func TestStreamCopiesOfASendAddUp(t *testing.T) {
	d, streams := newManyStreamsDriver(t, feature.Level5)
	entry := func(sizeBytes int) command.SendEntry {
		one := command.SendCopy{Queues: streams, Properties: []byte{0, 0}, Body: make([]byte, sizeBytes)}
		return command.SendEntry{DelayMillis: command.QueueDelay, Copies: []command.SendCopy{one}}
	}
	entries := []command.SendEntry{entry(1 << 20), entry(10 << 10), entry(870 << 10), entry(1)}
	d.apply(&command.Send{Ref: driverSession, Topic: true, Name: "amq.fanout", Entries: entries})
	for i, want := range []Code{ResourceError, OK, ResourceError, OK} {
		if got := d.effects[i].Code; got != want {
			t.Errorf("entry %d has the code %d, want %d", i, got, want)
		}
	}
}

func TestReindexingWaitsForAnAlarm(t *testing.T) {
	policy := &command.PutPolicy{VHost: "/", Name: "keys", Pattern: "q", Definition: table("key-from", "routing-key").Append(nil)}
	for name, relieve := range map[string]func(d *driver){
		"the alarm ends":        func(d *driver) { d.setResources(command.Resources{}) },
		"the policy is deleted": func(d *driver) { d.apply(&command.DeletePolicy{VHost: "/", Name: "keys"}) },
	} {
		t.Run(name, func(t *testing.T) {
			d := newLevel5Driver(t)
			d.declare("q", nil)
			d.publishMany("q", many)
			d.apply(policy)
			d.setResources(command.Resources{MemoryAlarm: true})
			messages := d.state.vhosts["/"].queues["q"].newest().messages
			unkeyed := messages.Unkeyed()
			d.tick()
			if unkeyed == 0 || messages.Unkeyed() != unkeyed {
				t.Fatalf("%d messages had no key before the Tick and %d after it, want the same", unkeyed, messages.Unkeyed())
			}
			if _, due := d.state.NextDeadline(); due {
				t.Error("a Tick is due although it has nothing to do")
			}
			relieve(d)
			d.tickAll()
			d.check()
			d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
			if d.count(Delivered) != 1 {
				t.Error("the queue delivers nothing")
			}
		})
	}
}

package fsm

import (
	"fmt"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// batchDriver tests batches and debouncing. By convention, the batch is named "b", its members go
// to the queue "q", and its completion job goes to the queue "done".
type batchDriver struct{ *leaseDriver }

// longWaitMillis is a delay that ends only if a test waits for it.
const longWaitMillis = 3_600_000

// newBatchDriver returns a driver that restores a replica after every entry. The arguments are
// those of "q".
func newBatchDriver(t *testing.T, arguments ...any) *batchDriver {
	return withBatchQueues(newReplicatedDriver(t, feature.Level6), arguments...)
}

// newNewestBatchDriver is like newBatchDriver, at the newest feature level.
func newNewestBatchDriver(t *testing.T, arguments ...any) *batchDriver {
	return withBatchQueues(newReplicatedDriver(t, feature.LevelMax), arguments...)
}

// newSingleBatchDriver returns a driver with one replica, which a test may change directly.
func newSingleBatchDriver(t *testing.T, arguments ...any) *batchDriver {
	d := newLevel6Driver(t)
	d.state.options.Check = true
	return withBatchQueues(d, arguments...)
}

func withBatchQueues(d *driver, arguments ...any) *batchDriver {
	d.declare("q", table(arguments...))
	d.declare("done", nil)
	return &batchDriver{&leaseDriver{d, map[string]Lease{}}}
}

// batchMember returns a member of "b". Its body is its ID.
func batchMember(queue, id string, headers ...any) *command.Publish {
	return jobWithHeaders(queue, id, append(headers, content.HeaderBatch, "b")...)
}

// batchSeal returns the completion job of "b".
func batchSeal(headers ...any) *command.Publish {
	return jobWithHeaders("done", "end", append(headers, content.HeaderAfterBatch, "b")...)
}

func throughExchange(exchange string, p *command.Publish) *command.Publish {
	p.Exchange = []byte(exchange)
	return p
}

func askingForConfirm(p *command.Publish) *command.Publish {
	p.Confirm = 1
	return p
}

func committing(commands ...command.Command) *command.Tx {
	return &command.Tx{Ref: driverChannel, Commands: txOf(commands...)}
}

func purging(queue string) *command.PurgeQueue {
	return &command.PurgeQueue{Ref: driverChannel, Name: queue}
}

// work acknowledges the first message of a queue.
func (d *batchDriver) work(queue string) { d.apply(getFrom(queue), ackAll()) }

// delayTo declares the delayed exchange "later", which routes to the queues.
func (d *batchDriver) delayTo(queues ...string) {
	d.declareDelayed("later")
	for _, queue := range queues {
		d.apply(&command.Bind{Ref: driverChannel, Source: "later", Destination: queue})
	}
}

func (d *batchDriver) setQueuePolicy(queue string, definition ...any) {
	d.t.Helper()
	policy := &command.PutPolicy{VHost: "/", Name: queue, Pattern: "^" + queue + "$", Definition: table(definition...).Append(nil)}
	d.expectCode(policy, OK, "")
}

// editFirst edits the first message of a queue. The edit has the name that moveFirst undoes.
func (d *batchDriver) editFirst(from, to string) {
	d.t.Helper()
	d.expectCode(editTo(&d.messages(from)[0], to, "m", "edited"), OK, "")
}

func editTo(m *MessageView, to, name, body string) *command.ReplayEdited {
	return &command.ReplayEdited{
		Ref: driverChannel, Queue: m.Queue, Index: m.ID.Index, Ordinal: m.ID.Ordinal, To: to, Name: name,
		Properties: m.Properties, Body: []byte(body),
	}
}

// runSchedule publishes a message to "q" from a schedule.
func (d *batchDriver) runSchedule(p *command.Publish) {
	definition := command.ScheduleDefinition{Cron: "@daily", Zone: "UTC", RoutingKey: "q", Properties: p.Properties, Body: p.Body}
	d.addUser("ann", ".*")
	d.apply(&command.PutSchedule{VHost: "/", Name: "s", Actor: "ann", Owner: "ann", ScheduleDefinition: definition},
		&command.RunSchedule{VHost: "/", Name: "s", Actor: "ann"})
}

// runFeed publishes a message to "q" from a feed.
func (d *batchDriver) runFeed(p *command.Publish) {
	d.declare("t", streamTable())
	d.publishMany("t", 1)
	d.addUser("ann", ".*")
	d.apply(annsFeed())
	d.apply(d.feedStep(p.Properties))
}

func (d *batchDriver) addUser(name, read string, tags ...string) {
	d.apply(&command.PutUser{Name: name, Tags: tags}, &command.PutPermission{VHost: "/", User: name, Configure: ".*", Write: ".*", Read: read})
}

// setBudget sets the budget of an entry on the replicas of newBatchDriver.
func (d *batchDriver) setBudget(budget int) {
	for _, r := range d.replicas.replicas {
		r.state.limits.bulkBudget = budget
	}
}

// view returns a batch regardless of permissions, or nil.
func (d *batchDriver) view(name string) *BatchView {
	if b := d.state.batches.Named("/", []byte(name)); b != nil {
		return &b.Info
	}
	return nil
}

// summarizeBatch returns the outcome of a batch, if it has one, and the numbers that are not zero.
func summarizeBatch(b *BatchView) string {
	if b == nil {
		return "unknown"
	}
	text := b.Outcome.String()
	for _, count := range []struct {
		name string
		n    int64
	}{
		{"pending", b.Pending}, {"succeeded", b.Succeeded}, {"failed", b.Failed}, {"canceled", b.Canceled},
		{"dead", b.Dead}, {"late", b.Late}, {"repeated", b.Repeated},
	} {
		if count.n != 0 {
			text += fmt.Sprintf(" %s=%d", count.name, count.n)
		}
	}
	return strings.TrimSpace(text)
}

func (d *batchDriver) wantBatch(name, want string) {
	d.t.Helper()
	if got := summarizeBatch(d.view(name)); got != want {
		d.t.Fatalf("batch %s is %q, want %q", name, got, want)
	}
}

// outcomeHeaders returns the name of the batch that a completion job reports, its outcome, and the
// numbers of members that have succeeded, failed, were canceled and are pending.
func outcomeHeaders(m *MessageView) string {
	p, _ := content.DecodeProperties(m.Properties)
	var values []any
	for _, suffix := range []string{"done", "outcome", "succeeded", "failed", "canceled", "pending"} {
		value, _ := p.Headers.Get("x-batch-" + suffix)
		values = append(values, value)
	}
	if values[0] == nil {
		return ""
	}
	return fmt.Sprintf("%s %s %d/%d/%d/%d", values...)
}

// wantQueue compares the messages of a queue. Each is described by its body, by the word "waits" if
// it is delayed, and by its outcomeHeaders.
func (d *batchDriver) wantQueue(queue, want string) {
	d.t.Helper()
	var got []string
	for _, m := range messagesByID(d.state, queue) {
		got = append(got, strings.TrimSpace(string(m.Body)+flagNames("waits", m.Delayed)+" "+outcomeHeaders(&m)))
	}
	if got := strings.Join(got, ", "); got != want {
		d.t.Fatalf("queue %s has %q, want %q", queue, got, want)
	}
}

// expectedHeaders returns the outcomeHeaders of the completion job of a batch.
func expectedHeaders(name, outcome string, c BatchCounts) string {
	return fmt.Sprintf("%s %s %d/%d/%d/%d", name, outcome, c.Succeeded, c.Failed, c.Canceled, c.Pending)
}

func orderedByRoutingKey() []any { return []any{"x-key-from", "routing-key", "x-key-ordered", true} }

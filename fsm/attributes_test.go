package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// attributeDriver applies the requests for attributes and sends.
type attributeDriver struct{ *driver }

func newAttributeDriver(t *testing.T) attributeDriver {
	return attributeDriver{newReplicatedDriver(t, feature.Level4)}
}

// expect applies a request and checks the code of its reply.
func (d attributeDriver) expect(c command.Command, want Code) {
	d.t.Helper()
	d.apply(c)
	if i := slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == Replied }); i < 0 || d.effects[i].Code != want {
		d.t.Fatalf("the effects of %+v are %+v, want a reply with the code %d", c, d.effects, want)
	}
}

func creation(name string, pairs ...string) *command.CreateObject {
	return &command.CreateObject{Ref: driverSession, Name: name, Attributes: stringTable(pairs...)}
}

func attributeChange(name string, pairs ...any) *command.SetAttributes {
	return &command.SetAttributes{Ref: driverSession, Name: name, Attributes: table(pairs...).Append(nil)}
}

func (d attributeDriver) view(name string) AttributesView {
	view, _ := d.state.QueueAttributes("/", name)
	return view
}

func (d attributeDriver) expectCounts(name string, visible, delayed int) {
	d.t.Helper()
	if view := d.view(name); view.Visible != visible || view.Delayed != delayed {
		d.t.Fatalf("%s has %d visible and %d delayed messages, want %d and %d", name, view.Visible, view.Delayed, visible, delayed)
	}
}

func TestCreateObjectComparesGivenAttributes(t *testing.T) {
	d := newAttributeDriver(t)
	withDefault := func(c *command.CreateObject) *command.CreateObject {
		c.Defaults = stringTable("VisibilityTimeout", "30")
		return c
	}
	d.expect(withDefault(creation("q", "VisibilityTimeout", "60")), OK)
	d.expect(withDefault(creation("q", "VisibilityTimeout", "60")), OK)
	d.expect(withDefault(creation("q")), OK)
	d.expect(withDefault(creation("q", "VisibilityTimeout", "30")), Conflict)
	d.declare("q", nil) // AMQP clients can declare the same queue
	d.declare("amqp", nil)
	d.expect(withDefault(creation("amqp", "VisibilityTimeout", "30")), OK)
	d.expect(creation("amqp", AttributeFIFOQueue, "true"), Conflict)
	d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "transient"})
	d.expect(creation("transient"), Conflict)
	d.expect(&command.DeleteObject{Ref: driverSession, Name: "transient"}, NotFound)
	d.expect(&command.DeleteObject{Ref: driverSession, Name: "amq.fanout", Exchange: true}, AccessRefused)
	d.expect(&command.DeleteObject{Ref: driverSession, Name: "q"}, OK)
	d.expect(creation("q", AttributeRetention, "59"), PreconditionFailed)
	if names := d.state.DurableQueues("/"); !slices.Equal(names, []string{"amqp"}) {
		t.Errorf("DurableQueues() = %q, want only amqp", names)
	}
}

func TestAttributeChangesAreMerged(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(creation("q", "a", "1", "b", "2"), OK)
	created := d.view("q")
	d.nowMillis += 5000
	d.expect(attributeChange("q", "a", nil), OK)
	d.expect(attributeChange("q", AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "3"), OK)
	var tooMany []any
	for i := range AttributesMax {
		tooMany = append(tooMany, fmt.Sprint(i), "v")
	}
	for _, invalid := range [][]any{
		{AttributeFIFOQueue, "true"}, {AttributeMaxReceives, nil}, {AttributeDeadLetterQueue, "q"}, {AttributeDelay, "x"},
		{"c", int32(1)}, {"c", strings.Repeat("v", AttributesBytesMax)}, tooMany,
	} {
		d.expect(attributeChange("q", append(invalid, "b", "3")...), PreconditionFailed)
	}
	view, want := d.view("q"), map[string]string{"b": "2", AttributeDeadLetterQueue: "dlq", AttributeMaxReceives: "3"}
	if !maps.Equal(view.Attributes, want) || view.CreatedMillis != created.CreatedMillis || view.ModifiedMillis != d.nowMillis {
		t.Errorf("got %+v, want the attributes %v and a new modification time", view, want)
	}
	if sources := d.state.DeadLetterSources("/", "dlq"); !slices.Equal(sources, []string{"q"}) {
		t.Errorf("DeadLetterSources() = %q, want q", sources)
	}
	stale := sendOf("q", "a")
	stale.Version = created.Version
	d.expect(stale, Conflict)
}

func TestAttributeRequestsCheckPermissions(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(creation("theirs"), OK)
	d.apply(&command.InitUsers{Name: "admin"}, &command.PutUser{Name: "ann"},
		&command.PutPermission{VHost: "/", User: "ann", Configure: "^ann", Write: "^ann", Read: "^ann"},
		&command.OpenSession{Ref: sessionRef(2), VHost: "/", User: "ann"})
	ref, entries := sessionRef(2), sendOf("", "a").Entries
	d.expect(&command.CreateObject{Ref: ref, Name: "anns"}, OK)
	d.expect(&command.Send{Ref: ref, Name: "anns", Entries: entries}, OK)
	for _, c := range []command.Command{
		&command.CreateObject{Ref: ref, Name: "theirs"},
		&command.SetAttributes{Ref: ref, Name: "theirs"},
		&command.DeleteObject{Ref: ref, Name: "theirs"},
		&command.SetAttributes{Ref: ref, Name: "anns", Attributes: stringTable(AttributeDeadLetterQueue, "theirs", AttributeMaxReceives, "1")},
		&command.Send{Ref: ref, Name: "theirs", Entries: entries},
		&command.Send{Ref: ref, Name: "amq.fanout", Topic: true},
	} {
		d.expect(c, AccessRefused)
	}
}

func TestFIFOOverridesTheKeysOfPolicies(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(creation("fifo", AttributeFIFOQueue, "true"), OK)
	d.expect(creation("fair", AttributeGroups, "true"), OK)
	expect := func(name, header string, ordered bool) {
		t.Helper()
		if got := d.state.vhosts["/"].queues[name].args.Scheduling; got.KeyFrom.Header != header || got.KeyOrdered != ordered {
			t.Errorf("%s has the settings %+v, want keys from %s and order %t", name, got, header, ordered)
		}
	}
	expect("fair", HeaderGroup, false)
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Definition: table("key-from", "header:tenant").Append(nil)})
	expect("fair", "tenant", false)
	expect("fifo", HeaderGroup, true)
}

func TestRetentionAppliesToWaitingMessages(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(creation("q", AttributeRetention, "3600"), OK)
	d.expect(sendOf("q", "unacked", "old"), OK)
	d.apply(&command.Get{Ref: driverChannel, Queue: "q"})
	d.advance(30_000)
	d.expect(sendOf("q", "new"), OK)
	d.expect(attributeChange("q", AttributeRetention, "60"), OK)
	d.advance(29_999)
	d.expectCounts("q", 2, 0)
	d.advance(2_000)
	d.apply(&command.Nack{Ref: driverChannel, Multiple: true, Requeue: true})
	if got := d.bodies("q"); got != "new" || d.state.removals[dropExpired] != 2 {
		t.Errorf("the queue has %q after %d expiries, want new and 2", got, d.state.removals[dropExpired])
	}
	d.expect(attributeChange("q", AttributeRetention, "120"), OK)
	d.advance(80_000)
	d.expectCounts("q", 1, 0)
	d.advance(15_000)
	d.expectCounts("q", 0, 0)
}

func TestRetentionWorkIsBounded(t *testing.T) {
	d := attributeDriver{newLevel4Driver(t)}
	d.expect(creation("q"), OK)
	d.publishMany("q", many)
	d.nowMillis += 70_000
	d.expect(attributeChange("q", AttributeRetention, "60"), OK)
	d.expectCounts("q", many-d.state.limits.bulkBudget, 0)
	d.tickAll()
	d.expectCounts("q", 0, 0)
	d.check()
}

func TestRetentionProgressesWhenMoreQueuesAreDueThanTheBudget(t *testing.T) {
	d := newAttributeDriver(t)
	names := []string{"a", "b", "c"}
	for _, name := range names {
		d.expect(creation(name, AttributeRetention, "60"), OK)
		d.expect(sendOf(name, "old"), OK)
	}
	d.state.limits.bulkBudget = 2
	d.advance(70_000)
	for _, name := range names {
		d.expectCounts(name, 0, 0)
	}
}

// TestThinnedTimeIndexNeverExpiresEarly compares the bound that retention uses with the true times.
func TestThinnedTimeIndexNeverExpiresEarly(t *testing.T) {
	const entries, stepMillis = 20_000, 700
	var x timeIndex
	for i := range int64(entries) {
		x.record(uint64(i), i*stepMillis)
	}
	for i := range int64(entries) {
		ageMillis := (entries - i) * stepMillis
		if late := x.latestTimeOf(uint64(i), ageMillis) - i*stepMillis; late < 0 || late > max(timeSampleStepMillis, ageMillis/timeSampleGrain) {
			t.Fatalf("the bound for entry %d, which is %d ms old, is off by %d ms", i, ageMillis, late)
		}
	}
}

// sendOf returns a Send with an entry for each body. A body is also its deduplication ID, up to a
// slash after which the group follows.
func sendOf(name string, bodies ...string) *command.Send {
	c := &command.Send{Ref: driverSession, Name: name}
	for i, body := range bodies {
		id, group, _ := strings.Cut(body, "/")
		p := content.Properties{Has: content.HasHeaders, Headers: table(HeaderGroup, group, content.HeaderDeduplication, id)}
		c.Entries = append(c.Entries, command.SendEntry{
			MessageID: [16]byte{byte(i + 1)}, DelayMillis: command.QueueDelay, GroupID: group, DeduplicationID: id,
			Copies: []command.SendCopy{{Properties: p.Append(nil), Body: []byte(body)}},
		})
	}
	return c
}

func TestDelays(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(creation("q", AttributeDelay, "10"), OK)
	c := sendOf("q", "queue", "none", "own")
	c.Entries[1].DelayMillis, c.Entries[2].DelayMillis = 0, 20_000
	d.expect(c, OK)
	d.apply(publishTo("q", 0, "amqp"))
	d.advance(9_999)
	d.expectCounts("q", 1, 3)
	d.advance(1)
	d.expectCounts("q", 3, 1)
	if q, _ := d.state.QueueDetail(ObjectName{VHost: "/", Name: "q"}); q.Jobs.Scheduled != 1 || q.Jobs.Retrying != 0 {
		t.Errorf("the jobs are %+v, want the delayed one to be scheduled", q.Jobs)
	}
}

func TestFIFODeduplication(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(creation("q", AttributeFIFOQueue, "true"), OK)
	d.expect(sendOf("q", "x/g", "a/g"), OK)
	original := d.effects[1].Receipt
	if got := SequenceOfMessage(d.messages("q")[1].ID); got != SequenceOfMessage(original.Sequence) || len(got) != SequenceDigits {
		t.Errorf("the queued message has the sequence number %s, and its receipt is %+v", got, original)
	}
	get := &command.Get{Ref: driverChannel, Queue: "q", NoAck: true}
	d.apply(get, get)
	d.advance(299_999)
	if d.expect(sendOf("q", "a/h"), OK); d.effects[0].Receipt != original {
		t.Errorf("a duplicate got the receipt %+v, want %+v", d.effects[0].Receipt, original)
	}
	d.expectCounts("q", 0, 0)
	d.advance(1)
	d.expect(sendOf("q", "a/g", "a/h"), OK)
	d.expectCounts("q", 1, 0)
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "q"})
	d.expect(sendOf("q", "a/g"), OK)
	d.expectCounts("q", 1, 0)
	d.expect(attributeChange("q", AttributeQueueScope, "messageGroup"), OK)
	d.expect(sendOf("q", "b/g", "b/h", "b/g"), OK)
	d.apply(publishWithHeaders("q", table(HeaderGroup, "h", content.HeaderDeduplication, "b")))
	d.expectCounts("q", 3, 0)
}

func TestTopicSendReachesAllQueuesOrNone(t *testing.T) {
	d := newAttributeDriver(t)
	d.expect(&command.CreateObject{Ref: driverSession, Exchange: true, Name: "t", Type: "fanout", Attributes: stringTable(AttributeFIFOTopic, "true")}, OK)
	before, _ := d.state.ExchangeAttributes("/", "t")
	d.declare("small", table(argMaxLength, int32(1), argOverflow, "reject-publish"))
	d.declare("large", nil)
	d.declare("unbound", nil)
	d.apply(&command.Bind{Ref: driverChannel, Source: "t", Destination: "small"}, &command.Bind{Ref: driverChannel, Source: "t", Destination: "large"})
	publish := func(version uint64, second string, bodies ...string) *command.Send {
		c := sendOf("t", bodies...)
		c.Topic, c.Version = true, version
		for i := range c.Entries {
			raw := c.Entries[i].Copies[0]
			raw.Queues = []string{second}
			envelope := command.SendCopy{Queues: []string{"large"}, Properties: []byte{0, 0}, SequenceOffset: 1, Body: []byte("<" + strings.Repeat("0", SequenceDigits) + ">")}
			c.Entries[i].Copies = []command.SendCopy{envelope, raw}
		}
		return c
	}
	d.expect(publish(before.Version, "small", "a"), Conflict)
	d.expect(publish(0, "unbound", "a"), PreconditionFailed)
	d.expect(publish(0, "large", "a"), PreconditionFailed)
	current, _ := d.state.ExchangeAttributes("/", "t")
	d.expect(publish(current.Version, "small", "a", "b", "a"), OK)
	first, full, duplicate := d.effects[0], d.effects[1], d.effects[2]
	if first.Code != OK || full.Code != ResourceError || duplicate.Receipt != first.Receipt {
		t.Errorf("got %+v, want a success, a full queue and a duplicate", d.effects)
	}
	if got, want := d.bodies("small")+d.bodies("large"), "a<"+SequenceOfMessage(first.Receipt.Sequence)+">"; got != want {
		t.Errorf("the queues have %q, want %q", got, want)
	}
	// The ID of a refused message is not remembered.
	d.apply(&command.PurgeQueue{Ref: driverChannel, Name: "small"})
	d.expect(publish(0, "small", "b"), OK)
	d.expectCounts("large", 2, 0)
}

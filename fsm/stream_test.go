package fsm

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// streamDriver is a driver that also keeps the segments of its first replica in memory.
type streamDriver struct {
	*driver
	files       map[stream.SegmentID][]byte
	views       map[uint64]stream.View // as last published
	incarnation uint32
}

// newStreamDriver returns a driver with a stream "s" and a prefetch limit.
func newStreamDriver(t *testing.T, arguments ...any) *streamDriver {
	d := &streamDriver{driver: newReplicatedDriver(t, feature.Level4), files: map[stream.SegmentID][]byte{}, views: map[uint64]stream.View{}, incarnation: 1}
	d.state.options.Streams, d.state.streams.writer.Sink = d, d
	d.declare("s", streamTable(arguments...))
	d.apply(&command.SetQos{Ref: driverChannel, Count: 10})
	return d
}

func streamTable(arguments ...any) content.Table {
	return table(append(arguments, argQueueType, queueTypeStream)...)
}

// Write implements stream.Sink.
func (d *streamDriver) Write(id stream.SegmentID, position uint32, data []byte) {
	d.files[id] = append(d.files[id][:position], data...)
}

// Publish implements stream.Sink.
func (d *streamDriver) Publish(v stream.View) { d.views[v.Serial] = v }

// Remove implements stream.Sink.
func (d *streamDriver) Remove(serial uint64) { delete(d.views, serial) }

// records returns the messages that a reader of a stream would see.
func (d *streamDriver) records(name string) (records []stream.Record) {
	d.t.Helper()
	v := d.views[d.queue(name).Serial]
	for s := range v.Segments() {
		for b := d.files[s.SegmentID][len(stream.SegmentHead):s.RecordsEnd]; len(b) > 0; b = b[stream.RecordBytes(b):] {
			r, err := stream.ParseRecord(b[:stream.RecordBytes(b)])
			if err != nil {
				d.t.Fatal(err)
			}
			records = append(records, r)
		}
	}
	return records
}

// want fails the test unless a stream has these messages, written as offset:body.
func (d *streamDriver) want(name, want string) {
	d.t.Helper()
	var got []string
	for _, r := range d.records(name) {
		got = append(got, fmt.Sprintf("%d:%s", r.Offset, strings.TrimRight(string(r.Body), " ")))
	}
	if strings.Join(got, " ") != want {
		d.t.Errorf("stream %s has %v, want [%s]", name, got, want)
	}
}

// publish publishes each body to "s", padded to sizeBytes.
func (d *streamDriver) publish(sizeBytes int, bodies ...string) {
	for _, body := range bodies {
		d.apply(publishTo("s", 0, fmt.Sprintf("%-*s", sizeBytes, body)))
	}
}

// refusal applies commands on a new connection, and returns the text of its first error.
func (d *streamDriver) refusal(commands ...func(command.Ref) command.Command) string {
	d.incarnation++
	ref := command.Ref{Conn: d.incarnation, Channel: 1, Incarnation: 1}
	all := []command.Command{&command.OpenSession{Ref: command.Ref{Conn: ref.Conn}, VHost: "/"}, &command.OpenChannel{Ref: ref}}
	for _, c := range commands {
		all = append(all, c(ref))
	}
	d.apply(all...)
	for _, e := range d.effects {
		if e.Code != OK {
			return fmt.Sprintf("%v: %s", e.Code, e.Text)
		}
	}
	return ""
}

// wantStarts fails the test unless the last entry started exactly these consumers, as tag@offset.
func (d *streamDriver) wantStarts(want ...string) {
	d.t.Helper()
	var got []string
	for _, e := range d.effects {
		if e.Kind == StreamStarted {
			got = append(got, fmt.Sprintf("%s@%d", e.Consumer, e.Start.Position.Offset))
		}
	}
	if !slices.Equal(got, want) {
		d.t.Errorf("started %v, want %v; effects: %+v", got, want, d.effects)
	}
}

// lastStart returns the Start of the last entry's last StreamStarted.
func (d *streamDriver) lastStart() (start StreamStart) {
	for _, e := range d.effects {
		if e.Kind == StreamStarted {
			start = e.Start
		}
	}
	return start
}

func (d *streamDriver) stored() []StoredOffsetView {
	return d.state.StoredOffsets(ObjectName{VHost: "/", Name: "s"})
}

func consumeStream(tag string, arguments ...any) *command.Consume {
	return &command.Consume{Ref: driverChannel, Queue: "s", Tag: tag, Arguments: table(arguments...).Append(nil), GrantMessages: 100, GrantBytes: 1 << 20}
}

func TestStreamIsPartOfAFanOut(t *testing.T) {
	d := newStreamDriver(t)
	d.declare("q", table(argMaxLength, int64(2), argOverflow, "reject-publish"))
	for _, name := range []string{"s", "q"} {
		d.apply(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: name})
	}
	publish := func(body string, sequence int64) command.Command {
		c := publishWithHeaders("key", table("x-producer-id", "p", "x-producer-seq", sequence, headerBCC, content.Array{"hidden"}))
		c.Exchange, c.Body, c.Confirm = []byte("amq.fanout"), []byte(body), 1
		return c
	}
	d.apply(publish("a", 1), publish("again", 1), publish("b", 2), publish("nacked", 3))
	d.want("s", "0:a 1:b")
	r := d.records("s")[0]
	p, _ := content.DecodeProperties(r.Properties)
	if string(r.Exchange) != "amq.fanout" || string(r.RoutingKey) != "key" || r.TimeMillis != d.nowMillis || len(p.Headers) != 0 {
		t.Errorf("the first record is %+v with the headers %v, want its route, its time and no headers", r, p.Headers)
	}
	if got := d.bodies("q"); got != "a b" || d.state.Stats().Entries != 2 {
		t.Errorf("the queue has %q and the store %d messages, want a b and 2", got, d.state.Stats().Entries)
	}

	tx := &command.Tx{Ref: driverChannel, Commands: publishTo("s", 0, "c").Append(nil)}
	d.apply(tx)
	tx.Commands = publishTo("q", 0, "full").Append(tx.Commands)
	d.apply(tx)
	d.want("s", "0:a 1:b 2:c")
}

func TestStreamTakesDeadLetters(t *testing.T) {
	d := newStreamDriver(t)
	d.declare("q", deadLettersTo("s"))
	d.apply(publishTo("q", 0, "failed"))
	d.reject("q")
	d.want("s", "0:failed")
}

func TestStreamCopiesAreLimited(t *testing.T) {
	d := newLevel4Driver(t)
	const streams, bodyBytes = 257, 1 << 20
	for i := range streams {
		d.declare(fmt.Sprint(i), streamTable())
		d.apply(&command.Bind{Ref: driverChannel, Source: "amq.fanout", Destination: fmt.Sprint(i)})
	}
	publish := func(sizeBytes int, confirm uint64) *command.Publish {
		return &command.Publish{Ref: driverChannel, Exchange: []byte("amq.fanout"), Properties: []byte{0, 0}, Body: make([]byte, sizeBytes), Confirm: confirm}
	}
	half := publish(bodyBytes/2, 0).Append(nil)
	for _, c := range []command.Command{publish(bodyBytes, 1), &command.TryTx{Ref: driverChannel, Commands: slices.Concat(half, half)}} {
		if d.apply(c); d.effects[0].Text != tooManyStreamCopies || d.queue("0").Stream.Next != 0 {
			t.Errorf("%T was answered with %q, want a refusal and no message", c, d.effects[0].Text)
		}
	}
}

func TestStreamRetentionBySize(t *testing.T) {
	d := newStreamDriver(t, argMaxLengthBytes, int64(16_000))
	d.apply(consumeStream("c", stream.ArgConsumerName, "slow"))
	d.publish(5000, "a", "b", "c", "d", "e")
	d.want("s", "2:c 3:d 4:e")
	if o := d.stored()[0]; o.Offset != 2 || o.Lag != 3 || o.Missed != 2 {
		t.Errorf("the stored offset is %+v, want offset 2, lag 3 and 2 missed", o)
	}
	d.publish(20_000, "large")
	d.want("s", "5:large")
	d.publish(1, "small")
	d.want("s", "5:large 6:small")
}

func TestLoweredSizeLimitKeepsRecentMessages(t *testing.T) {
	d := newStreamDriver(t)
	d.publish(5000, "a", "b", "c", "d")
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "s", ApplyTo: "streams", Definition: table("max-length-bytes", int64(16_000)).Append(nil)})
	d.publish(5000, "e", "f")
	d.want("s", "0:a 1:b 2:c 3:d 4:e 5:f")
	d.publish(5000, "g")
	d.want("s", "4:e 5:f 6:g")
}

func TestStreamRetentionByAge(t *testing.T) {
	d := newStreamDriver(t, argMaxAge, "80s")
	d.publish(1, "a")
	d.advance(10_000)
	d.publish(1, "b")
	d.advance(69_999)
	d.want("s", "0:a 1:b")
	d.advance(1)
	d.want("s", "1:b")
	d.advance(10_000)
	d.want("s", "")
	if _, due := d.state.NextDeadline(); due {
		t.Error("an empty stream has a deadline")
	}
	d.publish(1, "c")
	d.want("s", "2:c")
}

func TestStreamPolicies(t *testing.T) {
	for _, c := range []struct {
		applyTo    string
		operator   bool
		definition content.Table
		want       stream.Retention
	}{
		{"streams", false, table("max-age", "2h", "max-length-bytes", int64(9000), "stream-max-segment-size-bytes", int64(7)), stream.Retention{AgeMillis: 7200_000, Bytes: 9000, SegmentBytes: 7}},
		{"all", false, table("max-length-bytes", int64(0), "stream-filter-size-bytes", int64(32)), stream.Retention{AgeMillis: 3600_000, Bytes: 1}},
		{"queues", false, table("max-length-bytes", int64(10), "message-ttl", int64(1)), stream.Retention{AgeMillis: 3600_000, Bytes: 8000}},
		{"classic_queues", false, table("max-length-bytes", int64(10)), stream.Retention{AgeMillis: 3600_000, Bytes: 8000}},
		{"queues", true, table("max-length-bytes", int64(9000)), stream.Retention{AgeMillis: 3600_000, Bytes: 8000}},
		{"queues", true, table("max-length-bytes", int64(7000)), stream.Retention{AgeMillis: 3600_000, Bytes: 7000}},
		{"streams", false, table("max-age", "7d", "max-length-bytes", int64(10)), stream.Retention{AgeMillis: 3600_000, Bytes: 8000}}, // refused
	} {
		d := newStreamDriver(t, argMaxAge, "1h", argMaxLengthBytes, int64(8000))
		d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: ".*", ApplyTo: c.applyTo, Operator: c.operator, Definition: c.definition.Append(nil)})
		if got := d.queue("s").Stream.Retention; got != c.want {
			t.Errorf("with the policy %v for %s, the retention is %+v, want %+v", c.definition, c.applyTo, got, c.want)
		}
	}

	d := newStreamDriver(t, argSegmentBytes, int64(1))
	d.publish(5000, "a", "b", "c")
	d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: "s", ApplyTo: "streams", Definition: table("max-length-bytes", int64(6000)).Append(nil)})
	d.want("s", "2:c")
}

func TestStreamStart(t *testing.T) {
	d := newStreamDriver(t, argMaxLengthBytes, int64(16_000))
	for _, body := range []string{"0", "1", "2", "3", "4"} {
		d.advance(10_000)
		d.publish(5000, body)
	}
	now := content.Timestamp(d.nowMillis / 1000)
	for i, c := range []struct {
		start any
		want  uint64
	}{
		{"first", 2}, {"last", 4}, {"next", 5}, {int64(3), 3}, {int8(-1), 2}, {int64(99), 5},
		{"15s", 3}, {"1Y", 2}, {now, 4}, {now + 1, 5}, {content.Timestamp(1<<64 - 1), 5}, {content.Timestamp(0), 2},
	} {
		d.apply(consumeStream(fmt.Sprint(i), stream.ArgOffset, c.start))
		if got := d.lastStart().Position; got != (stream.Position{Offset: c.want}) {
			t.Errorf("%s %v starts at %+v, want offset %d", stream.ArgOffset, c.start, got, c.want)
		}
	}
	d.apply(consumeStream("default"), publishTo("s", 0, "not through the log"))
	if d.wantStarts("default@5"); d.count(Delivered) > 0 {
		t.Error("the state machine delivered from a stream")
	}
}

func TestStoredOffset(t *testing.T) {
	d := newStreamDriver(t)
	d.publish(1, "a", "b", "c", "d")
	d.apply(consumeStream("one", stream.ArgConsumerName, "n", stream.ArgOffset, "first"), consumeStream("two", stream.ArgConsumerName, "n"), consumeStream("three", stream.ArgConsumerName, "n"))
	d.wantStarts("one@0")
	epoch := d.lastStart().Epoch
	commit := func(offset uint64) command.Command {
		return &command.CommitOffset{Ref: driverChannel, Queue: "s", Name: "n", Epoch: epoch, Offset: offset}
	}
	d.apply(commit(2), commit(1), commit(5), &command.Cancel{Ref: driverChannel, Tag: "three"})
	d.wantStarts()
	d.apply(&command.Cancel{Ref: driverChannel, Tag: "one"})
	d.wantStarts("two@2")
	epoch = d.lastStart().Epoch

	// A refused transaction commits nothing.
	unknownTag := (&command.Ack{Ref: driverChannel, Tag: 9}).Append(nil)
	d.apply(&command.Tx{Ref: driverChannel, Commands: commit(3).Append(nil)}, &command.TryTx{Ref: driverChannel, Commands: commit(4).Append(unknownTag)})
	if o := d.stored()[0]; o.Offset != 3 || o.Lag != 1 || o.Consumers != 1 {
		t.Errorf("the stored offset is %+v, want offset 3, lag 1 and one consumer", o)
	}

	// A commit that was on its way does not undo a reset.
	d.apply(&command.ResetOffset{Ref: driverChannel, Queue: "s", Name: "n", Offset: 1}, commit(4))
	d.wantStarts("two@1")
	d.apply(&command.Cancel{Ref: driverChannel, Tag: "two"}, consumeStream("four", stream.ArgConsumerName, "n", stream.ArgOffset, "next"))
	d.wantStarts("four@1")

	d.apply(&command.Cancel{Ref: driverChannel, Tag: "four"}, &command.ResetOffset{Ref: driverChannel, Queue: "s", Name: "n", Delete: true})
	if got := d.stored(); len(got) != 0 {
		t.Errorf("the stored offsets are %+v after the deletion, want none", got)
	}
}

// A consumer's commit can be on its way while its stream is deleted or replaced.
func TestCommitForADeletedStreamChangesNothing(t *testing.T) {
	for name, replace := range map[string]func(*driver){
		"nothing":                        func(*driver) {},
		"a queue":                        func(d *driver) { d.declare("t", nil) },
		"a stream with fewer partitions": func(d *driver) { d.declare("t", streamTable()) },
		"a topic without the name":       func(d *driver) { d.expectTopic(topicCreation("t", 2), 0) },
	} {
		d := newKafkaDriver(t, 2)
		epoch := d.consumeTopic("c", stream.ArgPartition, int64(1), stream.ArgConsumerName, "n").Start.Epoch
		d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
		replace(d)
		commit := &command.CommitOffset{Ref: driverChannel, Queue: "t", Name: "n", Epoch: epoch}
		d.apply(commit, &command.Tx{Ref: driverChannel, Commands: commit.Append(nil)})
		if d.count(ChannelFailed) > 0 {
			t.Errorf("with %s in its place, the commit has failed: %+v", name, d.effects)
		}
	}
}

// TestStandbyTakesOverFromAnotherNode ends the active consumer of a name, which is on another node,
// in each way that a node can lose a consumer.
func TestStandbyTakesOverFromAnotherNode(t *testing.T) {
	other := command.Origin{Node: "n2", Boot: 1}
	second := func(c command.Command) []byte { return command.AppendBatch(nil, other, 2, c.Append(nil)) }
	for name, item := range map[string][]byte{
		"the node goes down":    command.AppendOriginDown(nil, other),
		"the node restarts":     command.AppendOriginOpen(nil, command.Origin{Node: other.Node, Boot: 2}),
		"the connection closes": second(&command.CloseSession{Ref: sessionRef(driverChannel.Conn)}),
		"an operator closes it": second(&command.EndSession{Node: other.Node, Boot: other.Boot, Conn: driverChannel.Conn}),
		"the channel closes":    second(&command.CloseChannel{Ref: driverChannel}),
		"the channel fails":     second(&command.Ack{Ref: driverChannel, Tag: 9}),
		"the consumer cancels":  second(&command.Cancel{Ref: driverChannel, Tag: "active"}),
	} {
		t.Run(name, func(t *testing.T) {
			d := newStreamDriver(t)
			d.publish(1, "a", "b")
			var commands []byte
			for _, c := range []command.Command{
				&command.OpenSession{Ref: sessionRef(driverChannel.Conn), VHost: "/"}, &command.OpenChannel{Ref: driverChannel},
				&command.SetQos{Ref: driverChannel, Count: 10}, consumeStream("active", stream.ArgConsumerName, "n", stream.ArgOffset, "last"),
			} {
				commands = c.Append(commands)
			}
			d.applyItems(command.AppendOriginOpen(nil, other), command.AppendBatch(nil, other, 1, commands))
			d.apply(consumeStream("standby", stream.ArgConsumerName, "n"))
			d.wantStarts()
			d.applyItems(item)
			d.wantStarts("standby@1")
		})
	}
}

// TestTransactionAfterATakeoverIsRefused checks that a canceled consumer cannot publish its results
// for messages that its successor receives too.
func TestTransactionAfterATakeoverIsRefused(t *testing.T) {
	d := newStreamDriver(t)
	d.declare("out", nil)
	d.publish(1, "a", "b", "c")
	d.apply(consumeStream("one", stream.ArgConsumerName, "n", stream.ArgOffset, "first"))
	epoch := d.lastStart().Epoch
	commit := func(offset uint64) *command.CommitOffset {
		return &command.CommitOffset{Ref: driverChannel, Queue: "s", Name: "n", Epoch: epoch, Offset: offset}
	}
	process := func(offset uint64) []byte { return commit(offset + 1).Append(publishTo("out", 0, "x").Append(nil)) }
	want := func(when string, offset uint64, published int) {
		t.Helper()
		if o, q := d.stored()[0], d.queue("out"); o.Offset != offset || q.Ready != published {
			t.Fatalf("%s, the offset is %d and %d messages are published, want %d and %d", when, o.Offset, q.Ready, offset, published)
		}
	}
	d.apply(&command.Cancel{Ref: driverChannel, Tag: "one"}, &command.Tx{Ref: driverChannel, Commands: process(0)})
	want("without a successor", 1, 1)

	d.apply(consumeStream("two", stream.ArgConsumerName, "n"))
	successor := d.lastStart().Epoch
	d.apply(commit(2), &command.TryTx{Ref: driverChannel, Commands: process(1)})
	want("with a successor", 1, 1)
	if e := d.effects[0]; e.Code != PreconditionFailed || !strings.Contains(e.Text, "another consumer has taken over the name 'n'") {
		t.Errorf("the reply is %+v, want a refusal that names the takeover", e)
	}
	d.apply(&command.Cancel{Ref: driverChannel, Tag: "two"}, &command.TryTx{Ref: driverChannel, Commands: process(1)})
	want("after the successor has left", 1, 1)

	// A reset is not a takeover. It only keeps the offset from moving.
	epoch = successor
	d.apply(&command.ResetOffset{Ref: driverChannel, Queue: "s", Name: "n"}, &command.Tx{Ref: driverChannel, Commands: process(1)})
	want("after a reset", 0, 2)
}

func TestDeleteStream(t *testing.T) {
	d := newStreamDriver(t)
	d.publish(1, "a")
	d.apply(consumeStream("one", stream.ArgConsumerName, "n"), consumeStream("two", stream.ArgConsumerName, "n"))
	d.apply(publishTo("s", 0, "b"), &command.DeleteQueue{Ref: driverChannel, Name: "s"})
	if d.wantStarts(); d.count(ConsumerCancelled) != 2 || len(d.views) != 0 || len(d.state.Streams()) != 0 {
		t.Errorf("the deletion left the views %v and had the effects %+v, want no views and two cancellations", d.views, d.effects)
	}
	if got := d.state.Dropped()["queue_deleted"]; got != 2 {
		t.Errorf("the deletion counted %d dropped messages, want 2", got)
	}
	d.declare("s", streamTable())
	d.publish(1, "c")
	if d.want("s", "0:c"); len(d.stored()) != 0 {
		t.Error("a new stream has the stored offsets of the old one")
	}
}

func TestSettleUpTo(t *testing.T) {
	for _, inTx := range []bool{false, true} {
		d := newReplicatedDriver(t, feature.Level4)
		d.declare("q", nil)
		d.publishMany("q", 4)
		d.apply(consumeAll("q"), &command.Ack{Ref: driverChannel, Tag: 3})
		for tag, want := range []int{0: 3, 1: 2, 2: 1, 3: 1, 4: 0, 5: 0} {
			var c command.Command = &command.SettleUpTo{Ref: driverChannel, Tag: uint64(tag)}
			if inTx {
				c = &command.Tx{Ref: driverChannel, Commands: c.Append(nil)}
			}
			if d.apply(c); d.count(ChannelFailed) > 0 || d.queue("q").Held != want {
				t.Fatalf("settling up to %d left %d messages unacked and had the effects %+v, want %d", tag, d.queue("q").Held, d.effects, want)
			}
		}
	}
}

func TestStreamRefusals(t *testing.T) {
	type step = func(command.Ref) command.Command
	declare := func(name string, arguments ...any) step {
		return func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: name, Durable: true, Arguments: streamTable(arguments...).Append(nil)}
		}
	}
	qos := func(ref command.Ref) command.Command { return &command.SetQos{Ref: ref, Count: 1} }
	consume := func(arguments ...any) step {
		return func(ref command.Ref) command.Command { c := consumeStream("c", arguments...); c.Ref = ref; return c }
	}
	reset := func(queue, name string, create, remove bool) step {
		return func(ref command.Ref) command.Command {
			return &command.ResetOffset{Ref: ref, Queue: queue, Name: name, Create: create, Delete: remove}
		}
	}
	move := func(from, to string) step {
		return func(ref command.Ref) command.Command {
			return &command.MoveMessages{Ref: ref, Queue: from, Way: command.WayTo, To: to}
		}
	}
	d := newStreamDriver(t)
	d.declare("q", nil)
	d.publish(1, "kept")
	for _, c := range []struct {
		want  string
		steps []step
	}{
		{"invalid_max_age", []step{declare("t", argMaxAge, "7d")}},
		{"invalid arg 'x-message-ttl'", []step{declare("t", argMessageTTL, int64(1))}},
		{"invalid arg 'x-key-from'", []step{declare("t", "x-key-from", "routing-key")}},
		{"inequivalent arg 'x-max-age'", []step{declare("s", argMaxAge, "1h")}},
		{"inequivalent arg 'x-queue-type'", []step{declare("q")}},
		{"invalid property 'non-durable'", []step{func(ref command.Ref) command.Command {
			return &command.DeclareQueue{Ref: ref, Name: "t", Arguments: streamTable().Append(nil)}
		}}},
		{"did you mean 'x-max-age'", []step{declare("t", "x-max-agee", "1h")}},
		{"did you mean 'x-max-length-bytes'", []step{declare("t", "max-length-bytes", int64(1))}},
		{"did you mean 'x-stream-offset'", []step{qos, consume("x-stream-ofset", "first")}},
		{"did you mean 'x-stream-consumer-name'", []step{qos, consume("x_stream_consumer_name", "n")}},
		{"did you mean 'x-stream-filter'", []step{qos, consume("x-stream-filters", "a")}},
		{"prefetch count is not set", []step{consume()}},
		{"did you mean 'x-stream-offset'", []step{qos, consume("x-offset", "first")}},
		{"the supported stream arguments are x-stream-offset, x-stream-consumer-name,", []step{qos, consume("x-stream-consumer", "n")}},
		{"the supported stream arguments are", []step{qos, consume("x-stream-filter-value", "eu")}},
		{"did you mean 'x-stream-consumer-name'", []step{qos, consume("x-consumer-name", "n")}},
		{"invalid_stream_offset_arg", []step{qos, consume(stream.ArgOffset, "3")}},
		{"invalid arg 'x-stream-filter'", []step{qos, consume(stream.ArgFilter, int64(1))}},
		{"name must not be empty", []step{qos, consume(stream.ArgConsumerName, "")}},
		{"in use", []step{qos, consume(stream.ArgConsumerName, "n"), reset("s", "n", false, true)}},
		{"no consumer name 'misspelt'", []step{reset("s", "misspelt", false, false)}},
		{"is not a stream", []step{reset("q", "n", true, false)}},
		{"is a stream", []step{move("s", "q")}},
		{"is a stream", []step{move("q", "s")}},
		{"basic.get not supported", []step{func(ref command.Ref) command.Command { return &command.Get{Ref: ref, Queue: "s"} }}},
		{"queue.purge not supported", []step{func(ref command.Ref) command.Command { return &command.PurgeQueue{Ref: ref, Name: "s"} }}},
		{"not empty", []step{func(ref command.Ref) command.Command { return &command.DeleteQueue{Ref: ref, Name: "s", IfEmpty: true} }}},
	} {
		if got := d.refusal(c.steps...); !strings.Contains(got, c.want) {
			t.Errorf("the refusal is %q, want one with %q", got, c.want)
		}
	}
	d.want("s", "0:kept")
}

func TestConsumerMayRepeatTheArgumentsOfItsStream(t *testing.T) {
	d := newStreamDriver(t)
	d.apply(consumeStream("c", argQueueType, queueTypeStream, argSegmentBytes, int64(1<<20), argFilterBytes, int64(32), "x-other", true))
	d.wantStarts("c@0")
}

func TestStreamNamesAreLimited(t *testing.T) {
	d := newLevel4Driver(t)
	d.declare("s", streamTable())
	for i := range StreamNamesMax + 1 {
		d.apply(&command.ResetOffset{Ref: driverChannel, Queue: "s", Name: fmt.Sprint(i), Create: true})
	}
	if got := d.queue("s").Stream.Names; got != StreamNamesMax || d.count(ChannelFailed) != 1 {
		t.Errorf("the stream has %d names, want %d and a refusal", got, StreamNamesMax)
	}
}

func TestStreamsNeedLevel4(t *testing.T) {
	d := newLevel3Driver(t)
	d.apply(&command.PutVHost{Name: "v", DefaultQueueType: queueTypeStream}, &command.DeclareQueue{Ref: driverChannel, Name: "s", Durable: true, Arguments: streamTable().Append(nil)})
	if d.effects[0].Code != PreconditionFailed || d.count(ChannelFailed) != 1 {
		t.Errorf("the effects are %+v, want two refusals", d.effects)
	}
}

func TestStreamEarlyRefusesOnlyStreamsBeforeLevel4(t *testing.T) {
	for _, c := range []struct {
		queueType string
		level     uint32
		refused   bool
	}{
		{queueTypeStream, feature.Level3, true}, {queueTypeStream, feature.Level4, false}, {"quorum", feature.Level3, false},
	} {
		if why := StreamEarly(c.queueType, c.level); (why != "") != c.refused {
			t.Errorf("StreamEarly(%s, %d) = %q, want a refusal = %v", c.queueType, c.level, why, c.refused)
		}
	}
}

// Nodes of the release before streams accept such a policy, so newer ones must accept it too.
func TestPolicyMayHaveAnInvalidAgeBeforeLevel4(t *testing.T) {
	for level, want := range map[uint32]Code{feature.Level3: OK, feature.Level4: PreconditionFailed} {
		d := newReplicatedDriver(t, level)
		d.apply(&command.PutPolicy{VHost: "/", Name: "p", Pattern: ".*", ApplyTo: "all", Definition: table("max-age", "7d").Append(nil)})
		if got := d.effects[0]; got.Code != want {
			t.Errorf("at level %d, the code is %v (%s), want %v", level, got.Code, got.Text, want)
		}
	}
}

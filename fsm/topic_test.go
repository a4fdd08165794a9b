package fsm

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/internal/record"
	"github.com/triagemq/triagemq/fsm/stream"
)

// newKafkaDriver returns a replicated driver with the topic "t".
func newKafkaDriver(t *testing.T, partitions uint32, config ...any) *driver {
	d := newReplicatedDriver(t, feature.Level5)
	d.expectTopic(topicCreation("t", partitions, config...), 0)
	return d
}

func topicCreation(name string, partitions uint32, config ...any) *command.CreateTopic {
	return &command.CreateTopic{Ref: driverSession, Name: name, Partitions: partitions, Config: table(config...).Append(nil)}
}

func topicChange(config ...any) *command.ConfigureTopic {
	return &command.ConfigureTopic{Ref: driverSession, Name: "t", Config: table(config...).Append(nil)}
}

// batchOf returns a batch for a partition of "t" from a producer that is not idempotent.
func batchOf(partition, count uint32) command.TopicBatch {
	return command.TopicBatch{
		Topic: "t", Partition: partition, Count: count, ProducerID: command.NoProducer, Data: make([]byte, 100),
	}
}

func appendOf(batches ...command.TopicBatch) *command.AppendBatches {
	return &command.AppendBatches{Ref: driverSession, Batches: batches}
}

// expectTopic applies a request, checks its Kafka error and returns the rest of its reply.
func (d *driver) expectTopic(c command.Command, want TopicError) *TopicReply {
	d.t.Helper()
	d.apply(c)
	e := d.effects[slices.IndexFunc(d.effects, func(e Effect) bool { return e.Kind == Replied })]
	if e.TopicError != want || (e.Code == OK) != (want == 0) {
		d.t.Fatalf("%T: code %d, Kafka error %d (%s), want Kafka error %d", c, e.Code, e.TopicError, e.Text, want)
	}
	return e.Topic
}

// expectBatch appends a batch, and checks its error and its offset.
func (d *driver) expectBatch(b command.TopicBatch, want TopicError, wantOffset int64) PartitionResult {
	d.t.Helper()
	got := d.expectTopic(appendOf(b), 0).Results[0]
	if got.Error != want {
		d.t.Fatalf("error of the batch = %d (%s), want %d", got.Error, got.Text, want)
	}
	if got.BaseOffset != wantOffset {
		d.t.Fatalf("offset of the batch = %d, want %d", got.BaseOffset, wantOffset)
	}
	return got
}

func (d *driver) topicView() TopicView {
	d.t.Helper()
	v, err := d.state.Topic(Principal{VHost: "/"}, "t")
	if err != 0 {
		d.t.Fatalf("Topic() fails with %d", err)
	}
	return v
}

// expectRanges checks the first and the next offset of each partition of "t".
func (d *driver) expectRanges(want string) {
	d.t.Helper()
	var got [][2]uint64
	for _, p := range d.topicView().Partitions {
		got = append(got, [2]uint64{p.First(), p.Next})
	}
	if fmt.Sprint(got) != want {
		d.t.Fatalf("offsets of the partitions = %v, want %s", got, want)
	}
}

// expectInvalidReference checks that the snapshot of a state that a test has damaged is refused.
func (d *driver) expectInvalidReference() {
	d.t.Helper()
	_, err := Restore(Options{}, bytes.NewReader(snapshotBytes(d.t, d.state)))
	if !errors.Is(err, record.ErrReference) {
		d.t.Errorf("Restore() error = %v, want %v", err, record.ErrReference)
	}
}

func TestTopicNamesFollowKafkasRules(t *testing.T) {
	longest := strings.Repeat("a", 249)
	for name, want := range map[string]bool{
		"a.B_c-1": true, "...": true, longest: true,
		"": false, ".": false, "..": false, "a b": false, "é": false, longest + "a": false,
	} {
		if got := IsTopicName(name); got != want {
			t.Errorf("IsTopicName(%q) = %v, want %v", name, got, want)
		}
	}
}

func TestEachBatchHasItsOwnResult(t *testing.T) {
	d := newKafkaDriver(t, 3, "max.message.bytes", "100", "cleanup.policy", "compact", "message.timestamp.after.max.ms", "10")
	cases := []struct {
		change func(b *command.TopicBatch)
		err    TopicError
		offset int64
	}{
		{func(b *command.TopicBatch) {}, 0, 0},
		{func(b *command.TopicBatch) { b.Serial = d.topicView().Serial }, 0, 5},
		{func(b *command.TopicBatch) { b.Partition = 0 }, 0, 0},
		{func(b *command.TopicBatch) { b.Partition = 3 }, TopicUnknown, -1},
		{func(b *command.TopicBatch) { b.Topic = "other" }, TopicUnknown, -1},
		{func(b *command.TopicBatch) { b.Serial = 1 }, TopicUnknownID, -1},
		{func(b *command.TopicBatch) { b.Topic, b.Serial = "other", 1 }, TopicUnknownID, -1},
		{func(b *command.TopicBatch) { b.Data = make([]byte, 101) }, TopicBatchTooLarge, -1},
		{func(b *command.TopicBatch) { b.Data = nil }, TopicCorruptBatch, -1},
		{func(b *command.TopicBatch) { b.Count = 0 }, TopicInvalidRecord, -1},
		{func(b *command.TopicBatch) { b.Keyless = true }, TopicInvalidRecord, -1},
		{func(b *command.TopicBatch) { b.MaxTimestampMillis = d.nowMillis + 11 }, TopicInvalidTimestamp, -1},
		{func(b *command.TopicBatch) { b.MaxTimestampMillis = d.nowMillis + 10 }, 0, 10},
	}
	c := appendOf()
	for _, one := range cases {
		b := batchOf(2, 5)
		one.change(&b)
		c.Batches = append(c.Batches, b)
	}
	for i, got := range d.expectTopic(c, 0).Results {
		if want := cases[i]; got.Error != want.err || got.BaseOffset != want.offset {
			t.Errorf("result %d = %+v, want error %d and offset %d", i, got, want.err, want.offset)
		}
	}
	d.expectRanges("[[0 5] [0 0] [0 15]]")
	if got := d.queue("t").Stream.Messages(); got != 20 {
		t.Errorf("the queue's view has %d messages, want 20", got)
	}
}

func TestTopicRequestsAreValidated(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.declare("queue", nil)
	d.expectTopic(topicCreation("t", 1), TopicExists)
	for _, name := range []string{"", "..", "a b", "queue", "amq.t", "triagemq.t"} {
		d.expectTopic(topicCreation(name, 1), TopicInvalidName)
	}
	d.expectTopic(topicCreation("u", 0), TopicInvalidPartitions)
	d.expectTopic(topicCreation("u", PartitionsMax+1), TopicInvalidPartitions)
	for _, config := range [][]any{
		{"retention.m", "1"}, {"retention.ms", "-2"}, {"retention.ms", int32(1)}, {"cleanup.policy", "compact,"},
		{"default.retention.ms", "1"}, {"remote.storage.enable", "true"}, {"message.timestamp.before.max.ms", "5"},
	} {
		d.expectTopic(topicCreation("u", 1, config...), TopicInvalidConfig)
		d.expectTopic(topicChange(config...), TopicInvalidConfig)
	}
	d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 2}, TopicInvalidPartitions)
	d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "queue", Total: 2}, TopicUnknown)
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "queue"}, TopicUnknown)
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t", Serial: 1}, TopicUnknownID)
	d.declare("a stream", streamTable())
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "a stream"}, TopicUnknown)
	deletion := &command.DeleteRecords{Ref: driverSession, Partitions: []command.RecordsBefore{{Topic: "t", Partition: 2}}}
	if got := d.expectTopic(deletion, 0).Results[0].Error; got != TopicUnknown {
		t.Errorf("deleting the records of a missing partition fails with %d, want %d", got, TopicUnknown)
	}
}

func TestValidatingTopicRequestsChangesNothing(t *testing.T) {
	d := newKafkaDriver(t, 2)
	creation, change := topicCreation("u", 4), topicChange("retention.ms", "5")
	creation.ValidateOnly, change.ValidateOnly = true, true
	before := d.state.env.LastSerial
	if got := len(d.expectTopic(creation, 0).View.Partitions); got != 4 {
		t.Errorf("the validated topic has %d partitions, want 4", got)
	}
	d.expectTopic(change, 0)
	d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 3, ValidateOnly: true}, 0)
	if d.state.env.LastSerial != before {
		t.Error("a validation has created or changed an object")
	}
}

// Tools that reconcile topics send the same settings again and again.
func TestRepeatingTheSettingsOfATopicChangesNothing(t *testing.T) {
	d := newKafkaDriver(t, 1, "retention.ms", "5000")
	before := d.state.env.LastSerial
	d.expectTopic(topicChange("retention.ms", "5000"), 0)
	if d.state.env.LastSerial != before {
		t.Error("the topic's settings have a new version")
	}
}

func TestRefusedSettingsDoNotReplaceThoseOfATopic(t *testing.T) {
	d := newKafkaDriver(t, 1, "retention.ms", "-1")
	replacement := topicChange("retention.m", "-1")
	replacement.Replace = true
	d.expectTopic(replacement, TopicInvalidConfig)
	if got := d.topicView().Retention; got != (stream.Retention{}) {
		t.Errorf("retention = %+v, want none as before", got)
	}
}

func TestPartitionsOfAClusterAreLimited(t *testing.T) {
	d := newLevel5Driver(t)
	d.state.limits.partitions = 5
	d.expectTopic(topicCreation("t", 3), 0)
	d.expectTopic(topicCreation("u", 3), TopicPolicyViolation)
	d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 6}, TopicPolicyViolation)
	d.expectTopic(&command.AddPartitions{Ref: driverSession, Name: "t", Total: 5}, 0)
}

func TestOneVirtualHostCannotTakeAllPartitions(t *testing.T) {
	d := newLevel5Driver(t)
	d.state.limits.vhostPartitions = 3
	d.expectTopic(topicCreation("t", 3), 0)
	d.expectTopic(topicCreation("u", 1), TopicPolicyViolation)
	ref := command.Ref{Conn: 2}
	d.apply(&command.PutVHost{Name: "shop"}, &command.OpenSession{Ref: ref, VHost: "shop"})
	d.expectTopic(&command.CreateTopic{Ref: ref, Name: "u", Partitions: 3}, 0)
}

func TestTopicRequestsNeedPermissions(t *testing.T) {
	d := newKafkaDriver(t, 1)
	d.apply(&command.InitUsers{Name: "admin"}, &command.PutUser{Name: "ann"},
		&command.PutPermission{VHost: "/", User: "ann", Configure: "^own$", Write: "^own$", Read: "^own$"})
	ref := command.Ref{Conn: 2}
	d.apply(&command.OpenSession{Ref: ref, VHost: "/", User: "ann"})
	d.expectTopic(&command.CreateTopic{Ref: ref, Name: "own", Partitions: 1}, 0)
	for _, name := range []string{"t", "missing"} {
		d.expectTopic(&command.CreateTopic{Ref: ref, Name: name, Partitions: 1}, TopicAccessRefused)
		d.expectTopic(&command.AddPartitions{Ref: ref, Name: name, Total: 2}, TopicAccessRefused)
		d.expectTopic(&command.ConfigureTopic{Ref: ref, Name: name}, TopicAccessRefused)
		d.expectTopic(&command.DeleteTopic{Ref: ref, Name: name}, TopicAccessRefused)
		for _, c := range []command.Command{
			&command.DeleteRecords{Ref: ref, Partitions: []command.RecordsBefore{{Topic: name}}},
			&command.AppendBatches{Ref: ref, Batches: []command.TopicBatch{{Topic: name}}},
		} {
			if got := d.expectTopic(c, 0).Results[0].Error; got != TopicAccessRefused {
				t.Errorf("%T for %s fails with %d, want %d", c, name, got, TopicAccessRefused)
			}
		}
	}
	if got := d.state.TopicNames(Principal{VHost: "/", User: "ann"}); !slices.Equal(got, []string{"own"}) {
		t.Errorf("TopicNames() = %v, want only the user's own topic", got)
	}
}

func TestRetentionOfATopic(t *testing.T) {
	policy := func(operator bool, pairs ...any) command.Command {
		return &command.PutPolicy{VHost: "/", Name: "p", Operator: operator, Pattern: "t", Definition: table(pairs...).Append(nil)}
	}
	replacement := topicChange("segment.bytes", "5000")
	replacement.Replace = true
	d := newKafkaDriver(t, 2)
	for i, step := range []struct {
		change command.Command
		want   stream.Retention
	}{
		{topicChange(), stream.Retention{AgeMillis: 7 * dayMillis}},
		{topicChange("retention.ms", "-1", "retention.bytes", "900"), stream.Retention{Bytes: 900}},
		{replacement, stream.Retention{AgeMillis: 7 * dayMillis, SegmentBytes: 5000}},
		{topicChange("segment.bytes", nil), stream.Retention{AgeMillis: 7 * dayMillis}},
		{policy(false, "max-age", "30D"), stream.Retention{AgeMillis: 30 * dayMillis}},
		{topicChange("retention.ms", "0", "retention.bytes", "900"), stream.Retention{AgeMillis: 1, Bytes: 900}},
		{topicChange("cleanup.policy", "compact"), stream.Retention{}},
		{topicChange("cleanup.policy", "compact, delete"), stream.Retention{AgeMillis: 1, Bytes: 900}},
		{policy(true, "max-length-bytes", int32(500)), stream.Retention{AgeMillis: 1, Bytes: 500}},
		{topicChange("cleanup.policy", "compact"), stream.Retention{Bytes: 500}},
	} {
		d.expectTopic(step.change, 0)
		if got := d.topicView().Retention; got != step.want {
			t.Errorf("retention after step %d = %+v, want %+v", i, got, step.want)
		}
	}
}

func TestConfiguringAStreamGivesItNoDefaultRetention(t *testing.T) {
	d := newReplicatedDriver(t, feature.Level5)
	d.declare("t", table(argQueueType, queueTypeStream))
	d.expectTopic(topicChange("max.message.bytes", "500"), 0)
	if got := d.topicView().Retention; got != (stream.Retention{}) {
		t.Errorf("retention = %+v, want none", got)
	}
}

func TestRetentionAppliesToEveryPartition(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.expectTopic(appendOf(batchOf(0, 2), batchOf(1, 3)), 0)
	d.expectTopic(topicChange("retention.ms", "1000"), 0)
	d.advance(999)
	d.expectRanges("[[0 2] [0 3]]")
	d.advance(1)
	d.expectRanges("[[2 2] [3 3]]")
}

func TestDeleteRecords(t *testing.T) {
	d := newKafkaDriver(t, 2, "segment.bytes", "4096")
	for i := range 3 {
		b := batchOf(1, 10)
		b.Data = make([]byte, 5000)
		d.expectBatch(b, 0, int64(10*i))
	}
	for _, step := range []struct {
		offset, start int64
		err           TopicError
		segments      int
	}{
		{15, 15, 0, 2}, {3, 15, 0, 2}, {31, -1, TopicOffsetOutOfRange, 2}, {-2, -1, TopicOffsetOutOfRange, 2},
		{command.EndOffset, 30, 0, 0},
	} {
		c := &command.DeleteRecords{Ref: driverSession, Partitions: []command.RecordsBefore{{Topic: "t", Partition: 1, Offset: step.offset}}}
		got := d.expectTopic(c, 0).Results[0]
		if got.Error != step.err || got.StartOffset != step.start {
			t.Errorf("deleting before %d: %+v, want error %d and start %d", step.offset, got, step.err, step.start)
		}
		if got := d.topicView().Partitions[1].Len(); got != step.segments {
			t.Errorf("deleting before %d leaves %d segments, want %d", step.offset, got, step.segments)
		}
	}
	if got := d.state.removals[dropDeleted]; got != 30 {
		t.Errorf("%d records count as deleted, want 30", got)
	}
	d.expectBatch(batchOf(1, 1), 0, 30)
}

func TestQuotasCountEveryRecordOfEveryPartition(t *testing.T) {
	d := newKafkaDriver(t, 2)
	d.setQuota(command.QuotaMessages, 10)
	d.expectBatch(batchOf(1, 6), 0, 0)
	d.expectBatch(batchOf(0, 5), TopicPolicyViolation, -1)
	d.expectBatch(batchOf(0, 4), 0, 0)
	d.expectTopic(&command.DeleteTopic{Ref: driverSession, Name: "t"}, 0)
	if got := d.state.vhosts["/"].usage; got != (Usage{}) {
		t.Errorf("usage after the deletion = %+v, want none", got)
	}
	if got := len(d.state.Streams()); got != 0 {
		t.Errorf("%d partitions outlive their topic", got)
	}
}

func TestRoutedMessagesGoToThePartitionOfTheirKey(t *testing.T) {
	const partitions = 16
	d := newKafkaDriver(t, partitions)
	for _, c := range []struct{ key, group string }{{"a", "b"}, {"", "c"}, {"", ""}} {
		headers := table()
		if c.key != "" {
			headers = headers.With(stream.HeaderKafkaKey, c.key)
		}
		if c.group != "" {
			headers = headers.With(HeaderGroup, c.group)
		}
		want := stream.PartitionOf([]byte(cmp.Or(c.key, c.group, "t")), partitions)
		before := d.topicView().Partitions[want].Next
		d.apply(publishWithHeaders("t", headers))
		if d.topicView().Partitions[want].Next != before+1 {
			t.Errorf("a message with %+v is not in partition %d", c, want)
		}
	}
}

func TestHeaderChoosesThePartition(t *testing.T) {
	const partitions = 16
	d := newKafkaDriver(t, partitions)
	ofKey := stream.PartitionOf([]byte("t"), partitions)
	for header, want := range map[string]int{"t:3": 3, "t:15": 15, "t:16": ofKey, "t:-1": ofKey, "other:3": ofKey, "t:": ofKey} {
		before := d.topicView().Partitions[want].Next
		d.apply(publishWithHeaders("t", table(stream.HeaderPartition, header)))
		if d.topicView().Partitions[want].Next != before+1 {
			t.Errorf("a message with the header %q is not in partition %d", header, want)
		}
	}
}

func TestAppendTimeIsReported(t *testing.T) {
	d := newKafkaDriver(t, 1)
	if got := d.expectBatch(batchOf(0, 1), 0, 0).AppendMillis; got != -1 {
		t.Errorf("append time with CreateTime = %d, want -1", got)
	}
	d.expectTopic(topicChange("message.timestamp.type", "LogAppendTime"), 0)
	if got := d.expectBatch(batchOf(0, 1), 0, 1).AppendMillis; got != d.nowMillis {
		t.Errorf("append time = %d, want %d", got, d.nowMillis)
	}
}

func TestSettingsOfATopicAreNotShownAsSQSAttributes(t *testing.T) {
	d := newKafkaDriver(t, 1, "retention.ms", "5")
	detail, _ := d.state.QueueDetail(ObjectName{VHost: "/", Name: "t"})
	if detail.Attributes != nil {
		t.Errorf("attributes = %v, want none", StringsOf(detail.Attributes))
	}
	if got := StringsOf(detail.Stream.Config)["retention.ms"]; got != "5" {
		t.Errorf("retention.ms = %q, want 5", got)
	}
}

func TestOutlineHasPartitionsAndSettings(t *testing.T) {
	d := newKafkaDriver(t, 3, "retention.ms", "5")
	d.expectTopic(topicCreation("u", 2), 0)
	scope := NewOutlineScope()
	scope.AddVHost("/")
	restored, err := d.state.Outline(scope).restore()
	if err != nil {
		t.Fatal(err)
	}
	if err := restored.Check(); err != nil {
		t.Fatal(err)
	}
	d.state = restored
	d.expectRanges("[[0 0] [0 0] [0 0]]")
	if got := d.topicView().Retention.AgeMillis; got != 5 {
		t.Errorf("retention = %d ms, want 5", got)
	}
}

func TestRestoreRefusesInvalidPartitions(t *testing.T) {
	for name, damage := range map[string]func(s *State, topic *queue){
		"unknown topic": func(_ *State, topic *queue) { topic.stream.partition(1).queue.name = "other" },
		"listed twice": func(_ *State, topic *queue) {
			topic.stream.partition(2).queue.serial = topic.stream.partition(1).queue.serial
		},
		"too many": func(s *State, topic *queue) { s.growTopic(topic.stream, PartitionsMax+1) },
	} {
		t.Run(name, func(t *testing.T) {
			d := newLevel5Driver(t)
			d.expectTopic(topicCreation("t", 3), 0)
			damage(d.state, d.state.vhosts["/"].topic("t").queue)
			d.expectInvalidReference()
		})
	}
}

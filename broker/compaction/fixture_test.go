package compaction

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.uber.org/goleak"

	"github.com/triagemq/triagemq/broker/cursor"
	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// leader is a Node with a real state and real files, which applies commands at once. Tests use it
// from one goroutine, under simulated time.
type leader struct {
	t       *testing.T
	dir     string
	streams *segment.Store
	state   *fsm.State
	index   uint64
	refusal error // of the last entry
	runner  *Runner

	// intercept, if set, replaces the application of a proposed command.
	intercept     func(c command.Command) error
	beforeRead    func() // if set, is called whenever a reader is opened
	proposed      []command.Command
	isBusy        bool
	isMemoryShort bool
	diskRoomBytes int64
	reply         *fsm.TopicReply // the last one
}

var (
	origin  = command.Origin{Node: "n1", Boot: 1}
	session = command.Ref{Conn: 1}
	channel = command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
)

// onLeader runs a test with the compacted topic "t". Its newest segment is sealed after a second,
// and any uncleaned record starts a pass, unless the settings say otherwise.
func onLeader(t *testing.T, settings []string, test func(*testing.T, *leader)) {
	faketime.Test(t, func(t *testing.T) {
		l := &leader{t: t, dir: t.TempDir(), index: 1, diskRoomBytes: 1 << 40}
		l.streams = segment.New(segment.Config{
			Dir: l.dir, ReadBytes: 64 << 20, Logger: hclog.NewNullLogger(), Peers: noPeers{},
			NameOf: func(uint64) (string, string) { return "/", "t" },
		})
		t.Cleanup(l.streams.Close)
		l.state = fsm.New(fsm.Options{Streams: l.streams, Sink: l, Check: true})
		l.state.SetLocal(origin)
		l.state.Apply(l.index, command.AppendEntry(nil, 1, [][]byte{
			command.AppendFeatureLevel(nil, feature.Level6), command.AppendOriginOpen(nil, origin),
		}))
		l.mustApply(
			&command.InitUsers{Name: "root"},
			&command.OpenSession{Ref: session, VHost: "/", User: "root"},
			&command.OpenChannel{Ref: channel},
		)
		l.createTopic(session, "t", settings...)
		l.elect()
		test(t, l)
	})
}

type noPeers struct{}

func (noPeers) Nodes() []string                                                { return nil }
func (noPeers) ReadPart(context.Context, string, segment.Part) ([]byte, error) { return nil, nil }

func (l *leader) createTopic(ref command.Ref, name string, settings ...string) {
	l.mustApply(&command.CreateTopic{Ref: ref, Name: name, Partitions: 1,
		Config: configOf("cleanup.policy", "compact", "max.compaction.lag.ms", "1")})
	l.mustApply(&command.ConfigureTopic{Ref: ref, Name: name, Config: configOf(settings...)})
}

func configOf(settings ...string) []byte {
	var table content.Table
	for i := 0; i < len(settings); i += 2 {
		table = append(table, content.Field{Name: settings[i], Value: settings[i+1]})
	}
	return table.Append(nil)
}

// elect starts a new term, with the limits of the previous one.
func (l *leader) elect() {
	previous := l.runner
	l.runner = NewRunner(l, 0, hclog.NewNullLogger())
	if previous != nil {
		l.runner.limits = previous.limits
	}
}

// Emit implements fsm.Sink.
func (l *leader) Emit(e *fsm.Effect) {
	if e.Code != fsm.OK {
		l.refusal = errors.New(e.Text)
	}
	if e.Topic == nil {
		return
	}
	l.reply = e.Topic
	for _, result := range e.Topic.Results {
		if result.Error != 0 {
			l.refusal = errors.New(result.Text)
		}
	}
}

// apply applies commands as one entry, and returns the last refusal.
func (l *leader) apply(commands ...command.Command) error {
	var encoded []byte
	for _, c := range commands {
		encoded = c.Append(encoded)
	}
	batch := command.AppendBatch(nil, origin, l.index, encoded)
	l.index++
	l.refusal = nil
	l.state.Apply(l.index, command.AppendEntry(nil, l.NowMillis(), [][]byte{batch}))
	return l.refusal
}

func (l *leader) mustApply(commands ...command.Command) {
	l.t.Helper()
	l.check(l.apply(commands...))
}

func (l *leader) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// These methods implement Node.

func (l *leader) View(f func(*fsm.State)) { f(l.state) }
func (l *leader) NowMillis() int64        { return time.Now().UnixMilli() }
func (l *leader) IsBusy() bool            { return l.isBusy }
func (l *leader) DiskRoomBytes() int64    { return l.diskRoomBytes }
func (l *leader) MemoryShort() bool       { return l.isMemoryShort }

func (l *leader) ReadStream(serial uint64, from stream.Position) (*segment.Reader, error) {
	if l.beforeRead != nil {
		l.beforeRead()
	}
	return l.streams.Read(serial, from)
}

func (l *leader) ReadStaging(ctx context.Context, serial uint64, want stream.Rewritten, visit func(*stream.Record) error) error {
	return l.streams.ReadStaging(ctx, serial, want, visit)
}

func (l *leader) Propose(_ context.Context, build func(command.Ref) command.Command) error {
	c := build(command.Ref{Incarnation: 1})
	l.proposed = append(l.proposed, c)
	if l.intercept != nil {
		return l.intercept(c)
	}
	return l.apply(c)
}

// takeTurn lets the runner take one turn, and reports whether any was due.
func (l *leader) takeTurn() bool {
	l.runner.scan()
	if len(l.runner.tenants) == 0 {
		return false
	}
	l.runner.serveNext(l.t.Context())
	return true
}

// compact waits until the newest segment can be sealed, and takes turns until none is due.
func (l *leader) compact() {
	l.t.Helper()
	time.Sleep(time.Second)
	for turns := 0; l.takeTurn(); turns++ {
		if turns == 10_000 {
			l.t.Fatalf("compaction does not end: %+v", l.view().Compaction)
		}
	}
}

func (l *leader) view() *fsm.CompactionView {
	return &l.state.TopicCompaction("/", "t", l.NowMillis())[0]
}

// put returns a record, which is a tombstone if its value is empty.
func put(key, value string) kafkabatch.Entry {
	e := kafkabatch.Entry{Key: []byte(key), TimestampMillis: time.Now().UnixMilli()}
	if value != "" {
		e.Value = []byte(value)
	}
	return e
}

// encodeBatch returns a batch with some records.
func encodeBatch(codec kafkabatch.Codec, entries []kafkabatch.Entry) kafkabatch.Batch {
	var builder kafkabatch.Builder
	var plain []byte
	for i := range entries {
		plain = builder.Add(plain, int64(i), &entries[i])
	}
	builder.Finish(plain)
	if codec == kafkabatch.Uncompressed {
		return plain
	}
	const codecAt = 22
	header := bytes.Clone(plain[:kafkabatch.HeaderBytes])
	header[codecAt] = byte(codec)
	var merger kafkabatch.Merger
	var record kafkabatch.Record
	records, _ := kafkabatch.NewDecoder(1).Open(context.Background(), plain)
	for records.More() && records.Next(&record) == nil {
		merger.Add(header, int64(record.OffsetDelta), &record)
	}
	batch, _, _ := merger.Finish()
	return batch
}

func topicBatch(topic string, data kafkabatch.Batch) command.TopicBatch {
	return command.TopicBatch{
		Topic: topic, Count: uint32(data.Count()), ProducerID: command.NoProducer, Data: data,
		MaxTimestampMillis: data.MaxTimestamp(),
	}
}

func (l *leader) produce(codec kafkabatch.Codec, entries ...kafkabatch.Entry) {
	l.t.Helper()
	batch := topicBatch("t", encodeBatch(codec, entries))
	l.mustApply(&command.AppendBatches{Ref: session, Batches: []command.TopicBatch{batch}})
}

// publish appends an AMQP message through the default exchange.
func (l *leader) publish(body string, headers ...content.Field) {
	l.t.Helper()
	p := content.Properties{Has: content.HasHeaders, Headers: headers}
	l.mustApply(&command.Publish{Ref: channel, RoutingKey: []byte("t"), Properties: p.Append(nil), Body: []byte(body)})
}

// seen is a record as a Kafka consumer sees it.
type seen struct {
	offset      uint64
	key, value  string
	isTombstone bool
	rest        string // the timestamp, its type and the headers
}

// consume returns the committed records of "t" from an offset on, and the stored batches.
func (l *leader) consume(from uint64) (all []seen, batches []kafkabatch.Batch) {
	l.t.Helper()
	c := cursor.At(l.ReadStream, l.view().Log.Serial, stream.Position{Offset: from}, cursor.Options{Stored: true})
	defer c.Release()
	for {
		e, err := c.Next(l.t.Context())
		l.check(err)
		if e == nil {
			return all, batches
		}
		if e.Gap != cursor.NoGap {
			continue
		}
		batch := kafkabatch.Batch(bytes.Clone(e.Body))
		if e.IsBatch() {
			batches = append(batches, batch)
		} else {
			var entry kafkabatch.Entry
			entry.SetMessage(&e.Message, e.TimeMillis)
			batch = encodeBatch(kafkabatch.Uncompressed, []kafkabatch.Entry{entry})
		}
		for _, s := range l.decode(batch, e.Offset) {
			if s.offset >= max(from, l.view().Log.DeletedBefore) {
				all = append(all, s)
			}
		}
	}
}

func (l *leader) decode(batch kafkabatch.Batch, base uint64) (all []seen) {
	records, err := l.runner.batches.Open(l.t.Context(), batch)
	l.check(err)
	defer records.Release()
	for records.More() {
		var r kafkabatch.Record
		l.check(records.Next(&r))
		rest := fmt.Sprint(r.TimestampMillis, batch.HasAppendTime())
		for h := range r.Headers() {
			rest += fmt.Sprintf(" %s=%#v", h.Name, h.Value)
		}
		all = append(all, seen{base + uint64(r.OffsetDelta), string(r.Key), string(r.Value), r.Value == nil, rest})
	}
	return all
}

// want checks the records of "t", which are written as offset:key=value.
func (l *leader) want(want string) {
	l.t.Helper()
	all, _ := l.consume(0)
	var got []byte
	for _, s := range all {
		got = fmt.Appendf(got, " %d:%s=%s", s.offset, s.key, s.value)
	}
	if string(bytes.TrimSpace(got)) != want {
		l.t.Fatalf("the topic has%s, want %s; the failure is %q", got, want, l.view().Failure)
	}
}

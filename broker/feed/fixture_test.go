package feed

import (
	"context"
	"fmt"
	"math"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/kafkabatch"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
	"github.com/triagemq/triagemq/testing/faketime"
)

// leader is a Node with a real state and real files, which applies commands at once. It has the
// topic "t" with two partitions, and the queue "q", which is bound to amq.fanout.
type leader struct {
	t       *testing.T
	dir     string
	streams *segment.Store
	applied chan struct{}

	mu      sync.Mutex // guards the following fields
	state   *fsm.State
	index   uint64
	readErr error               // replaces the result of ReadStream
	onRead  func(serial uint64) // is called first by ReadStream, without the lock
	tokens  int                 // left of the publish rate in the virtual host "/"
	rounds  [][]*command.StepFeed
	reads   int
	steps   int
	views   int
}

var (
	origin  = command.Origin{Node: "n1", Boot: 1}
	channel = command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
)

// onLeader runs a test under simulated time.
func onLeader(t *testing.T, queueArguments content.Table, test func(*testing.T, *leader)) {
	faketime.Test(t, func(t *testing.T) {
		l := &leader{t: t, dir: t.TempDir(), applied: make(chan struct{}, 1), index: 1, tokens: math.MaxInt32}
		l.streams = segment.New(segment.Config{Dir: l.dir, ReadBytes: 64 << 20, Logger: hclog.NewNullLogger()})
		t.Cleanup(l.streams.Close)
		l.state = fsm.New(fsm.Options{Streams: l.streams})
		l.state.Apply(l.index, command.AppendEntry(nil, 1, [][]byte{
			command.AppendFeatureLevel(nil, feature.Level6), command.AppendOriginOpen(nil, origin),
		}))
		session := command.Ref{Conn: channel.Conn}
		l.apply(
			&command.InitUsers{Name: "root"},
			&command.OpenSession{Ref: session, VHost: "/", User: "root"},
			&command.OpenChannel{Ref: channel},
			&command.CreateTopic{Ref: session, Name: "t", Partitions: 2},
			&command.DeclareQueue{Ref: channel, Name: "q", Durable: true, Arguments: queueArguments.Append(nil)},
			&command.Bind{Ref: channel, Source: "amq.fanout", Destination: "q"},
		)
		test(t, l)
	})
}

// apply applies commands as one entry.
func (l *leader) apply(commands ...command.Command) {
	var encoded []byte
	for _, c := range commands {
		encoded = c.Append(encoded)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	batch := command.AppendBatch(nil, origin, l.index, encoded)
	l.index++
	l.state.Apply(l.index, command.AppendEntry(nil, time.Now().UnixMilli(), [][]byte{batch}))
	select {
	case l.applied <- struct{}{}:
	default:
	}
}

// change changes the leader's fields.
func (l *leader) change(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

// View implements Node.
func (l *leader) View(f func(*fsm.State)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.views++
	f(l.state)
}

// ReadStream implements Node.
func (l *leader) ReadStream(serial uint64, from stream.Position) (*segment.Reader, error) {
	if l.onRead != nil {
		l.onRead(serial)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reads++
	if l.readErr != nil {
		return nil, l.readErr
	}
	return l.streams.Read(serial, from)
}

// TakeTokens implements Node.
func (l *leader) TakeTokens(vhost string, wanted int) (taken int, retryAfter time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if vhost != "/" {
		return wanted, 0
	}
	taken = min(wanted, l.tokens)
	l.tokens -= taken
	return taken, time.Hour
}

// ReturnTokens implements Node.
func (l *leader) ReturnTokens(vhost string, unused int) {
	if vhost == "/" {
		l.change(func() { l.tokens += unused })
	}
}

// grant lets the publish rate allow some jobs, and waits until the Runner has noticed.
func (l *leader) grant(tokens int) {
	l.change(func() { l.tokens = tokens })
	time.Sleep(recheckDelay)
	synctest.Wait()
}

// MemoryLow implements Node.
func (*leader) MemoryLow(int) bool { return false }

// Propose implements Node.
func (l *leader) Propose(_ context.Context, steps []*command.StepFeed) error {
	if len(steps) == 0 {
		l.t.Error("a round without steps is proposed")
	}
	for _, step := range steps {
		l.apply(step)
	}
	l.change(func() { l.steps, l.rounds = l.steps+len(steps), append(l.rounds, steps) })
	return nil
}

// run starts a Runner, and returns when it has nothing to do without time passing.
func (l *leader) run() {
	var running sync.WaitGroup
	running.Go(func() { NewRunner(l, hclog.NewNullLogger()).Run(l.t.Context(), l.applied) })
	l.t.Cleanup(running.Wait)
	synctest.Wait()
}

// addFeed adds a feed from the start of the topic to the queue, which routes by key.
func (l *leader) addFeed(name string) {
	definition := command.FeedDefinition{Topic: "t", Exchange: "amq.fanout", RouteByKey: true}
	l.apply(&command.PutFeed{VHost: "/", Name: name, Actor: "root", Owner: "root", FeedDefinition: definition})
}

// produce appends a record to a partition.
func (l *leader) produce(partition int, key string, bodyBytes int) {
	p := content.Properties{Has: content.HasHeaders, Headers: content.Table{
		{Name: stream.HeaderPartition, Value: fmt.Sprint("t:", partition)}, {Name: HeaderKey, Value: key},
	}}
	body := make([]byte, bodyBytes)
	l.apply(&command.Publish{Ref: channel, RoutingKey: []byte("t"), Properties: p.Append(nil), Body: body})
}

// produceBatch appends a Kafka batch to a partition.
func (l *leader) produceBatch(partition, records, valueBytes int) {
	l.produceEntries(partition, records, &kafkabatch.Entry{Key: []byte("k"), Value: make([]byte, valueBytes)})
}

// produceEntries appends a Kafka batch with copies of one record.
func (l *leader) produceEntries(partition, records int, entry *kafkabatch.Entry) {
	var builder kafkabatch.Builder
	var data []byte
	for i := range records {
		data = builder.Add(data, int64(i), entry)
	}
	builder.Finish(data)
	l.apply(&command.AppendBatches{Ref: command.Ref{Conn: channel.Conn}, Batches: []command.TopicBatch{{
		Topic: "t", Partition: uint32(partition), Count: uint32(records), ProducerID: command.NoProducer, Data: data,
	}}})
}

// expect checks the jobs that a feed has made and what holds it, once the Runner is idle.
func (l *leader) expect(name string, jobs uint64, cause fsm.FeedCause) (f fsm.FeedView) {
	l.t.Helper()
	synctest.Wait()
	l.View(func(s *fsm.State) { f, _ = s.Feed("/", name) })
	if f.Jobs != jobs || f.Hold.Cause != cause {
		l.t.Fatalf("feed %s has made %d jobs and has the hold %+v, want %d and %v", name, f.Jobs, f.Hold, jobs, cause)
	}
	return f
}

// busyMinute applies an unrelated entry ten times per second, and returns the number of reads and
// steps that the Runner has made meanwhile.
func (l *leader) busyMinute() (reads, steps int) {
	l.change(func() { l.reads, l.steps, l.views = 0, 0, 0 })
	for range 600 {
		l.apply(&command.SetQos{Ref: channel})
		time.Sleep(100 * time.Millisecond)
		synctest.Wait() // A timer of the Runner may have fired at the same instant.
	}
	l.change(func() { reads, steps = l.reads, l.steps })
	return reads, steps
}

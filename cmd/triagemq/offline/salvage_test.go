package offline

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

var testChannel = command.Ref{Conn: 1, Channel: 1, Incarnation: 1}

// fixture is a replica that saves snapshots as a node does, and keeps the log entries since the
// last one.
type fixture struct {
	*testing.T
	r        *replica
	dir      string
	seq      uint64
	snapshot []byte
	log      [][]byte
}

// newFixture creates the queues a and b with 1,500 numbered messages each, in data files 1 and 2.
func newFixture(t *testing.T, arguments ...content.Field) *fixture {
	s := &fixture{T: t, r: newReplica(t.TempDir()), dir: t.TempDir()}
	s.entry(command.AppendOriginOpen(nil, node1), command.AppendFeatureLevel(nil, feature.LevelMax))
	s.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: testChannel})
	for _, queue := range []string{"a", "b"} {
		s.apply(&command.DeclareQueue{Ref: testChannel, Name: queue, Durable: true, Arguments: content.Table(arguments).Append(nil)})
		s.publish(queue, 0, backlogLength)
		s.save()
	}
	return s
}

// backlogLength is the number of messages in each queue of a new fixture.
const backlogLength = 1500

// bodyOf returns the 1 KiB body of message i, which identifies the message and its queue.
func bodyOf(queue string, i int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%s%06d;", queue, i), 128)
}

// entry appends a log entry with the given items and applies it.
func (f *fixture) entry(items ...[]byte) {
	f.log = append(f.log, command.AppendEntry(nil, 1000, items))
	f.r.state.Apply(f.r.state.Applied()+1, f.log[len(f.log)-1])
}

// apply applies the commands as one batch from node1.
func (f *fixture) apply(commands ...command.Command) {
	var b []byte
	for _, c := range commands {
		b = c.Append(b)
	}
	f.seq++
	f.entry(command.AppendBatch(nil, node1, f.seq, b))
}

// message returns the command that publishes persistent message i to a queue.
func message(queue string, i int) *command.Publish {
	return &command.Publish{Ref: testChannel, RoutingKey: []byte(queue), Properties: []byte{0x10, 0, 2}, Body: bodyOf(queue, i)}
}

// publish publishes the messages with the numbers in [from, to).
func (f *fixture) publish(queue string, from, to int) {
	var batch []command.Command
	for i := from; i < to; i++ {
		batch = append(batch, message(queue, i))
	}
	f.apply(batch...)
}

// writer returns a writer for the data files of a new snapshot directory.
func (f *fixture) writer() *datafile.Writer {
	dir, err := os.MkdirTemp(f.dir, "")
	f.check(err)
	return datafile.NewWriter(dir, func(path string) (io.WriteCloser, error) { return os.Create(path) })
}

// save takes a snapshot and discards the log entries that it covers.
func (f *fixture) save() {
	var state bytes.Buffer
	w, frozen := f.writer(), f.r.state.Freeze()
	_, err := f.r.files.Save(frozen, &state, w, 0)
	f.check(err)
	f.check(f.r.files.Follow(w.Folder(), func(files store.Files) { f.r.state.Offload(frozen, files) }))
	f.r.state.Thaw(frozen)
	f.snapshot, f.log = state.Bytes(), nil
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// path returns the path of a data file in the newest snapshot.
func (f *fixture) path(number uint32) string {
	return f.r.files.Folder().PathOf(datafile.File{Number: number})
}

// remove deletes the files that match pattern from every snapshot.
func (f *fixture) remove(pattern string) {
	paths, _ := filepath.Glob(filepath.Join(f.dir, "*", pattern))
	for _, path := range paths {
		f.check(os.Remove(path))
	}
}

// resize truncates or extends a data file. size maps the old size to the new one.
func (f *fixture) resize(number uint32, size func(int64) int64) {
	info, err := os.Stat(f.path(number))
	f.check(err)
	f.check(os.Truncate(f.path(number), size(info.Size())))
}

// flip corrupts count bytes in a page of records, which hold the metadata in a data file. Pages 0
// to 2 describe messages, and pages 3 to 5 describe queue entries.
func (f *fixture) flip(page, count int) {
	pages, err := fsm.RecordBlocks(bytes.NewReader(f.snapshot))
	f.check(err)
	data, err := os.ReadFile(f.path(pages[page].File))
	f.check(err)
	for i := range count {
		data[int(pages[page].Offset)+200+i] ^= 0x55
	}
	f.check(os.WriteFile(f.path(pages[page].File), data, 0o600))
}

// deliveredNumbers collects the numbers of the delivered messages, keyed by consumer tag and
// original queue.
type deliveredNumbers map[string][]int

func (n deliveredNumbers) Emit(e *fsm.Effect) {
	if e.Kind == fsm.Delivered {
		queue, i := string(e.Body[:1]), -1
		if _, err := fmt.Sscanf(string(e.Body[1:7]), "%d", &i); err != nil || !bytes.Equal(e.Body, bodyOf(queue, i)) {
			queue = "garbled"
		}
		n[e.Consumer+":"+queue] = append(n[e.Consumer+":"+queue], i)
	}
}

// recover runs a recovery, and returns its report and the messages that the new cluster delivers.
func (f *fixture) recover() (lossReport, deliveredNumbers) {
	m := newSalvager(f.TempDir(), skip.Plan{}, io.Discard)
	f.check(m.Restore(bytes.NewReader(f.snapshot), f.r.files.Folder()))
	for _, entry := range f.log {
		f.check(m.Apply(m.state.Applied()+1, 1, entry))
	}
	f.check(m.Refound(m.state.Applied() + 1))
	var snapshot bytes.Buffer
	w := f.writer()
	f.check(m.Save(&snapshot, w))
	if damaged, err := w.Folder().Damaged(); len(damaged) > 0 || err != nil {
		f.Fatalf("the new snapshot has the damaged files %v: %v", damaged, err)
	}
	files := store.Files{}
	for _, file := range w.Folder().Files {
		files[file.Number], _ = os.ReadFile(w.Folder().PathOf(file))
	}
	got := deliveredNumbers{}
	state, err := fsm.Load(fsm.Options{Sink: got, Check: true}, files, &snapshot)
	f.check(err)
	state.SetLocal(node1)
	next := &fixture{T: f.T, r: &replica{state: state}}
	next.entry(command.AppendOriginOpen(nil, node1))
	next.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: testChannel})
	for _, q := range state.Queues("/") {
		next.apply(consumer(q.Name))
	}
	return m.losses, got
}

// consumer returns the command that starts a consumer with enough credit for the whole queue. Its
// tag is the name of the queue.
func consumer(queue string) *command.Consume {
	return &command.Consume{Ref: testChannel, Queue: queue, Tag: queue, GrantMessages: 1 << 20, GrantBytes: 1 << 30}
}

// span returns the numbers in [from, to).
func span(from, to int) (list []int) {
	for i := from; i < to; i++ {
		list = append(list, i)
	}
	return list
}

// total returns the number of lost messages in all queues.
func (l *lossReport) total() (n int) {
	for _, c := range l.Lost {
		n += c.Messages
	}
	return n
}

// TestSalvageLosesOnlyDamagedContents covers corruption that leaves every record recoverable. The
// surviving messages must be in order, and the report must list all others.
func TestSalvageLosesOnlyDamagedContents(t *testing.T) {
	withoutCopies := func(damage func(*fixture)) func(*fixture) {
		return func(s *fixture) { s.remove("records-*"); damage(s) }
	}
	half := func(size int64) int64 { return size / 2 }
	for name, c := range map[string]struct {
		damage      func(*fixture)
		least, most int // bounds on the number of lost messages
	}{
		"too long":                     {func(s *fixture) { s.resize(1, func(size int64) int64 { return size + 5 }) }, 0, 0},
		"cut in its records":           {func(s *fixture) { s.resize(2, func(size int64) int64 { return size - 4096 }) }, 0, 0},
		"cut in half":                  {func(s *fixture) { s.resize(1, half) }, 450, 750},
		"two files cut":                {func(s *fixture) { s.resize(1, half); s.resize(2, half) }, 1200, 1700},
		"empty":                        {func(s *fixture) { s.resize(1, func(int64) int64 { return 0 }) }, 1250, 1500},
		"missing":                      {func(s *fixture) { s.remove("data-00000002") }, 1500, 1750},
		"all missing":                  {func(s *fixture) { s.remove("data-*") }, 3000, 3000},
		"missing from one snapshot":    {func(s *fixture) { s.check(os.Remove(s.path(1))) }, 0, 0},
		"changed records":              {func(s *fixture) { s.flip(0, 9); s.flip(4, 9) }, 0, 0},
		"no copies, one wrong byte":    {withoutCopies(func(s *fixture) { s.flip(1, 1); s.flip(3, 1) }), 0, 0},
		"no copies, message page lost": {withoutCopies(func(s *fixture) { s.flip(1, 9) }), 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t)
			s.apply(&command.Get{Ref: testChannel, Queue: "b"}, &command.Ack{Ref: testChannel, Tag: 1}, message("b", backlogLength))
			c.damage(s)
			report, got := s.recover()
			a, b, lost := got["a:a"], got["b:b"], report.total()
			// The acknowledged message does not count as lost even if it is corrupt, and the new
			// one is intact.
			if len(a)+len(b)+lost != 2*backlogLength || lost < c.least-1 || lost > c.most || slices.Contains(b, 0) || !slices.Contains(b, backlogLength) {
				t.Errorf("recovery kept %d messages of a and %d of b, and reported %d lost; want %d in total with about %d to %d lost, the acknowledged message gone and the new one kept", len(a), len(b), lost, 2*backlogLength, c.least, c.most)
			}
			if !slices.IsSorted(a) || !slices.IsSorted(b) || report.Redelivers || report.RecordPages > 0 {
				t.Errorf("the messages are out of order, or the report has unexpected warnings: %d pages, %v", report.RecordPages, report.Redelivers)
			}
		})
	}
}

// TestSalvageWithoutRecords corrupts a page of queue entries in a data directory of version 0.3,
// which has no copies of its records. The log then acknowledges messages that the state no longer
// has.
func TestSalvageWithoutRecords(t *testing.T) {
	for name, pages := range map[string][]int{"entries": {3}, "entries and messages": {0, 3}} {
		t.Run(name, func(t *testing.T) {
			s := newFixture(t, content.Field{Name: "x-max-length", Value: int32(backlogLength)}, content.Field{Name: "x-overflow", Value: "reject-publish"})
			// This unacked message is in a page that survives.
			s.apply(&command.Get{Ref: testChannel, Queue: "b"})
			s.save()
			s.apply(&command.SetQos{Ref: testChannel, Count: 10}, consumer("a"), &command.Ack{Ref: testChannel, Tag: 10, Multiple: true})
			tx := message("a", backlogLength+1).Append((&command.Ack{Ref: testChannel, Tag: 11}).Append(nil))
			s.apply(message("a", backlogLength), &command.Tx{Ref: testChannel, Commands: tx})
			s.remove("records-*")
			for _, page := range pages {
				s.flip(page, 9)
			}
			report, got := s.recover()
			slices.Sort(got["a:a"])
			if len(got) != 2 || !slices.Equal(got["a:a"], span(0, backlogLength+2)) || !slices.Equal(got["b:b"], span(1, backlogLength)) {
				t.Errorf("recovery kept %d messages of a and %d of b in %d groups, want %d and %d, each in its own queue", len(got["a:a"]), len(got["b:b"]), len(got), backlogLength+2, backlogLength-1)
			}
			if report.RecordPages != 1 || !report.Redelivers || !slices.Equal(report.Requeued, []queueCount{{"/", "a", store.PageRecords - 1}}) {
				t.Errorf("report = %+v, want one lost page of records, a redelivery warning and the page's messages requeued to a", report)
			}
		})
	}
}

func TestSalvageNeverGuessesAVirtualHost(t *testing.T) {
	s := newFixture(t)
	other := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	s.apply(&command.PutVHost{Name: "other"}, &command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "other"}, &command.OpenChannel{Ref: other},
		&command.DeclareQueue{Ref: other, Name: "a", Durable: true})
	s.save()
	s.remove("records-*")
	s.flip(3, 9)
	if report, got := s.recover(); report.Unplaced != store.PageRecords-1 || len(report.Requeued) > 0 || len(got["a:a"])+report.Unplaced != backlogLength {
		t.Errorf("recovery kept %d messages of a and reported %+v, want the lost page's messages reported as unplaced and all others kept", len(got["a:a"]), report)
	}
}

// TestSalvageOfDeadLetters removes the data file with the bodies of dead letters, which share their
// bodies with the original messages.
func TestSalvageOfDeadLetters(t *testing.T) {
	for _, saved := range []bool{true, false} {
		s := newFixture(t, content.Field{Name: "x-dead-letter-exchange", Value: ""}, content.Field{Name: "x-dead-letter-routing-key", Value: "failed"})
		s.apply(&command.DeclareQueue{Ref: testChannel, Name: "failed", Durable: true},
			&command.Get{Ref: testChannel, Queue: "a"}, &command.Get{Ref: testChannel, Queue: "b"}, &command.Nack{Ref: testChannel, Tag: 2, Multiple: true})
		if saved {
			s.save()
		}
		s.remove("data-00000001")
		report, got := s.recover()
		var text strings.Builder
		report.print(&text)
		if len(got["failed:a"]) > 0 || len(got["failed:b"]) != 1 || len(got["a:a"])+report.total() != backlogLength ||
			strings.Count(text.String(), "LOST: a message") != report.total() {
			t.Errorf("snapshot saved = %v: recovery kept %d dead letters of a and %d of b, and reported %v lost; want 0 and 1, and every lost message listed", saved, len(got["failed:a"]), len(got["failed:b"]), report.Lost)
		}
	}
}

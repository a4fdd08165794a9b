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
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

var testChannel = command.Ref{Conn: 1, Channel: 1, Incarnation: 1}

// site is a replica that saves snapshots as a node does, and keeps the log behind the last one.
type site struct {
	*testing.T
	r        *replica
	dir      string
	seq      uint64
	snapshot []byte
	log      [][]byte
}

// newSite has the queues a and b, in files 1 and 2, with a backlog of 1,500 numbered messages each.
func newSite(t *testing.T, arguments ...content.Field) *site {
	s := &site{T: t, r: newReplica(), dir: t.TempDir()}
	s.entry(command.AppendOriginOpen(nil, node1), command.AppendFeatureLevel(nil, feature.LevelMax))
	s.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: testChannel})
	for _, queue := range []string{"a", "b"} {
		s.apply(&command.DeclareQueue{Ref: testChannel, Name: queue, Durable: true, Arguments: content.Table(arguments).Append(nil)})
		s.publish(queue, 0, backlogLength)
		s.save()
	}
	return s
}

const backlogLength = 1500

func bodyOf(queue string, i int) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%s%06d;", queue, i), 128)
}

func (s *site) entry(items ...[]byte) {
	s.log = append(s.log, command.AppendEntry(nil, 1000, items))
	s.r.state.Apply(s.r.state.Applied()+1, s.log[len(s.log)-1])
}

func (s *site) apply(commands ...command.Command) {
	var b []byte
	for _, c := range commands {
		b = c.Append(b)
	}
	s.seq++
	s.entry(command.AppendBatch(nil, node1, s.seq, b))
}

func message(queue string, i int) *command.Publish {
	return &command.Publish{Ref: testChannel, RoutingKey: []byte(queue), Properties: []byte{0x10, 0, 2}, Body: bodyOf(queue, i)}
}

func (s *site) publish(queue string, from, to int) {
	var batch []command.Command
	for i := from; i < to; i++ {
		batch = append(batch, message(queue, i))
	}
	s.apply(batch...)
}

func (s *site) writer() *datafile.Writer {
	dir, err := os.MkdirTemp(s.dir, "")
	s.check(err)
	return datafile.NewWriter(dir, func(path string) (io.WriteCloser, error) { return os.Create(path) })
}

func (s *site) save() {
	var state bytes.Buffer
	w, frozen := s.writer(), s.r.state.Freeze()
	_, err := s.r.files.Save(frozen, &state, w, 0)
	s.check(err)
	s.check(s.r.files.Follow(w.Folder(), func(files store.Files) { s.r.state.Offload(frozen, files) }))
	s.r.state.Thaw(frozen)
	s.snapshot, s.log = state.Bytes(), nil
}

func (s *site) check(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// path is that of a data file in the newest snapshot.
func (s *site) path(number uint32) string {
	return s.r.files.Folder().PathOf(datafile.File{Number: number})
}

func (s *site) remove(pattern string) {
	paths, _ := filepath.Glob(filepath.Join(s.dir, "*", pattern))
	for _, path := range paths {
		s.check(os.Remove(path))
	}
}

func (s *site) resize(number uint32, size func(int64) int64) {
	info, err := os.Stat(s.path(number))
	s.check(err)
	s.check(os.Truncate(s.path(number), size(info.Size())))
}

// flip changes some bytes of one of the pages of records, which are three of messages and then
// three of entries.
func (s *site) flip(page, count int) {
	pages, err := fsm.RecordBlocks(bytes.NewReader(s.snapshot))
	s.check(err)
	data, err := os.ReadFile(s.path(pages[page].File))
	s.check(err)
	for i := range count {
		data[int(pages[page].Offset)+200+i] ^= 0x55
	}
	s.check(os.WriteFile(s.path(pages[page].File), data, 0o600))
}

// numbers collects the numbers of the messages that are delivered, by queue.
type numbers map[string][]int

func (n numbers) Emit(e *fsm.Effect) {
	if e.Kind == fsm.Delivered {
		queue, i := string(e.Body[:1]), -1
		if _, err := fmt.Sscanf(string(e.Body[1:7]), "%d", &i); err != nil || !bytes.Equal(e.Body, bodyOf(queue, i)) {
			queue = "garbled"
		}
		n[e.Consumer+":"+queue] = append(n[e.Consumer+":"+queue], i)
	}
}

// recover runs a recovery, and returns its report and what the new cluster delivers.
func (s *site) recover() (losses, numbers) {
	m := newSalvager(s.TempDir(), io.Discard)
	s.check(m.Restore(bytes.NewReader(s.snapshot), s.r.files.Folder()))
	for _, entry := range s.log {
		s.check(m.Apply(m.state.Applied()+1, 1, entry))
	}
	s.check(m.Refound(m.state.Applied() + 1))
	var snapshot bytes.Buffer
	w := s.writer()
	s.check(m.Save(&snapshot, w))
	if damaged, err := w.Folder().Damaged(); len(damaged) > 0 || err != nil {
		s.Fatalf("the new snapshot has the damaged files %v: %v", damaged, err)
	}
	files := store.Files{}
	for _, f := range w.Folder().Files {
		files[f.Number], _ = os.ReadFile(w.Folder().PathOf(f))
	}
	got := numbers{}
	state, err := fsm.Load(fsm.Options{Sink: got, Check: true}, files, &snapshot)
	s.check(err)
	state.SetLocal(node1)
	next := &site{T: s.T, r: &replica{state: state}}
	next.entry(command.AppendOriginOpen(nil, node1))
	next.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: testChannel})
	for _, q := range state.Queues("/") {
		next.apply(consumer(q.Name))
	}
	return m.losses, got
}

func consumer(queue string) *command.Consume {
	return &command.Consume{Ref: testChannel, Queue: queue, Tag: queue, GrantMessages: 1 << 20, GrantBytes: 1 << 30}
}

func span(from, to int) (list []int) {
	for i := from; i < to; i++ {
		list = append(list, i)
	}
	return list
}

func (l *losses) total() (n int) {
	for _, c := range l.Lost {
		n += c.Messages
	}
	return n
}

// TestSalvageLosesOnlyDamagedContents covers the damage after which every record is known. The
// kept messages are in order, and the report names all others.
func TestSalvageLosesOnlyDamagedContents(t *testing.T) {
	withoutCopies := func(damage func(*site)) func(*site) {
		return func(s *site) { s.remove("records-*"); damage(s) }
	}
	half := func(size int64) int64 { return size / 2 }
	for name, c := range map[string]struct {
		damage      func(*site)
		least, most int // lost messages
	}{
		"too long":                     {func(s *site) { s.resize(1, func(size int64) int64 { return size + 5 }) }, 0, 0},
		"cut in its records":           {func(s *site) { s.resize(2, func(size int64) int64 { return size - 4096 }) }, 0, 0},
		"cut in half":                  {func(s *site) { s.resize(1, half) }, 450, 750},
		"two files cut":                {func(s *site) { s.resize(1, half); s.resize(2, half) }, 1200, 1700},
		"empty":                        {func(s *site) { s.resize(1, func(int64) int64 { return 0 }) }, 1250, 1500},
		"missing":                      {func(s *site) { s.remove("data-00000002") }, 1500, 1750},
		"all missing":                  {func(s *site) { s.remove("data-*") }, 3000, 3000},
		"missing from one snapshot":    {func(s *site) { s.check(os.Remove(s.path(1))) }, 0, 0},
		"changed records":              {func(s *site) { s.flip(0, 9); s.flip(4, 9) }, 0, 0},
		"no copies, one wrong byte":    {withoutCopies(func(s *site) { s.flip(1, 1); s.flip(3, 1) }), 0, 0},
		"no copies, message page lost": {withoutCopies(func(s *site) { s.flip(1, 9) }), 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.apply(&command.Get{Ref: testChannel, Queue: "b"}, &command.Ack{Ref: testChannel, Tag: 1}, message("b", backlogLength))
			c.damage(s)
			report, got := s.recover()
			a, b, lost := got["a:a"], got["b:b"], report.total()
			// The acknowledged message is not lost even if it is damaged, and the new one is intact.
			if len(a)+len(b)+lost != 2*backlogLength || lost < c.least-1 || lost > c.most || slices.Contains(b, 0) || !slices.Contains(b, backlogLength) {
				t.Errorf("%d and %d messages are kept, and %d reported lost", len(a), len(b), lost)
			}
			if !slices.IsSorted(a) || !slices.IsSorted(b) || report.Redelivers || report.RecordPages > 0 {
				t.Errorf("the messages are out of order, or the report has doubts: %d pages, %v", report.RecordPages, report.Redelivers)
			}
		})
	}
}

// TestSalvageWithoutRecords loses a page of entries in a directory of version 0.3, which has no
// copies. The log then acknowledges messages that the state no longer has.
func TestSalvageWithoutRecords(t *testing.T) {
	for name, pages := range map[string][]int{"entries": {3}, "entries and messages": {0, 3}} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, content.Field{Name: "x-max-length", Value: int32(backlogLength)}, content.Field{Name: "x-overflow", Value: "reject-publish"})
			s.apply(&command.Get{Ref: testChannel, Queue: "b"}) // It is held in a page that survives.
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
				t.Errorf("%d and %d messages are kept, in %d places", len(got["a:a"]), len(got["b:b"]), len(got))
			}
			if report.RecordPages != 1 || !report.Redelivers || !slices.Equal(report.Requeued, []queueCount{{"/", "a", store.PageRecords - 1}}) {
				t.Errorf("report: %+v", report)
			}
		})
	}
}

func TestSalvageNeverGuessesAVirtualHost(t *testing.T) {
	s := newSite(t)
	other := command.Ref{Conn: 2, Channel: 1, Incarnation: 1}
	s.apply(&command.PutVHost{Name: "other"}, &command.OpenSession{Ref: command.Ref{Conn: 2}, VHost: "other"}, &command.OpenChannel{Ref: other},
		&command.DeclareQueue{Ref: other, Name: "a", Durable: true})
	s.save()
	s.remove("records-*")
	s.flip(3, 9)
	if report, got := s.recover(); report.Unplaced != store.PageRecords-1 || len(report.Requeued) > 0 || len(got["a:a"])+report.Unplaced != backlogLength {
		t.Errorf("%d messages are kept, report: %+v", len(got["a:a"]), report)
	}
}

// TestSalvageOfDeadLetters loses the bodies of dead letters, which share them with the original.
func TestSalvageOfDeadLetters(t *testing.T) {
	for _, saved := range []bool{true, false} {
		s := newSite(t, content.Field{Name: "x-dead-letter-exchange", Value: ""}, content.Field{Name: "x-dead-letter-routing-key", Value: "failed"})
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
			t.Errorf("saved %v: %d dead letters of a and %d of b are kept, lost: %v", saved, len(got["failed:a"]), len(got["failed:b"]), report.Lost)
		}
	}
}

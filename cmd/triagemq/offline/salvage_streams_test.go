package offline

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backup"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/datadir"
	"github.com/triagemq/triagemq/cluster/inspect"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/stream"
)

// streamLength is the number of messages in the stream of a new fixture. A segment holds four, so
// the last of the four segments is half full.
const streamLength = 14

// newStreamFixture creates the stream s, with a stored offset.
func newStreamFixture(t *testing.T) *fixture {
	f := &fixture{T: t, r: newReplica(t.TempDir()), dir: t.TempDir()}
	f.entry(command.AppendOriginOpen(nil, node1), command.AppendFeatureLevel(nil, feature.LevelMax))
	f.apply(&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: testChannel})
	f.declareStream()
	f.publish("s", 0, streamLength)
	f.apply(&command.ResetOffset{Ref: testChannel, Queue: "s", Name: "indexer", Offset: 5, Create: true})
	return f
}

func (f *fixture) declareStream() {
	arguments := content.Table{{Name: "x-queue-type", Value: "stream"}, {Name: "x-stream-max-segment-size-bytes", Value: int64(4096)}}
	f.apply(&command.DeclareQueue{Ref: testChannel, Name: "s", Durable: true, Arguments: arguments.Append(nil)})
}

// saveReplica saves a replica to a new directory, and starts a new log.
func (f *fixture) saveReplica(r refound.Replica) datafile.Folder {
	var state bytes.Buffer
	w := f.writer()
	f.check(cmp.Or(f.r.segments.closeAll(), r.Save(&state, w)))
	f.snapshot, f.log = state.Bytes(), nil
	return w.Folder()
}

// backup returns a backup of the fixture's state with the given files.
func (f *fixture) backup(folder datafile.Folder) []byte {
	files, err := folder.Open()
	f.check(err)
	defer files.Close()
	var file bytes.Buffer
	w, err := backup.NewWriter(&file, backup.Header{Cluster: "old", Index: f.r.state.Applied(), Term: 1})
	f.check(err)
	packed, _ := files.Pack(bytes.NewReader(f.snapshot), int64(len(f.snapshot)))
	_, err = io.Copy(w, packed)
	f.check(cmp.Or(err, w.Close()))
	return file.Bytes()
}

// restored restores a backup of the fixture, and links the segments as a node does when it starts.
func (f *fixture) restored() (dir string, snapshot datafile.Folder) {
	dir = filepath.Join(f.TempDir(), "n1")
	code, out, errs := run(f.T, f.backup(f.saveReplica(f.r)), "restore", "--from", "-", "--data-dir", dir, "--node-id", "n1")
	if code != 0 || !strings.Contains(out, "in 0 queues") || !strings.Contains(out, "It also holds 1 stream with") {
		f.Fatalf("restore: exit code %d, stdout %q, stderr %q; want one stream", code, out, errs)
	}
	_, snapshot = f.load(dir)
	f.check(os.Mkdir(filepath.Join(dir, datadir.Streams), 0o700))
	for _, s := range snapshot.Segments {
		f.check(os.Link(snapshot.SegmentPath(s.Name), filepath.Join(dir, datadir.Streams, s.Name)))
	}
	return dir, snapshot
}

// load loads and verifies the newest snapshot of a data directory.
func (f *fixture) load(dir string) (*fsm.State, datafile.Folder) {
	state, info, err := inspect.OpenState(dir)
	f.check(err)
	defer state.Close()
	r := newReplica("")
	f.check(r.Restore(state, info.Files))
	return r.state, info.Files
}

// offsetsIn returns the offsets of the messages of the only stream, and checks their bodies.
func (f *fixture) offsetsIn(state *fsm.State, folder datafile.Folder) (offsets []int) {
	f.check(state.Check())
	for s := range state.Streams()[0].Segments() {
		b, err := os.ReadFile(folder.SegmentPath(s.Name()))
		f.check(err)
		for b = b[len(stream.SegmentHead):s.RecordsEnd]; len(b) > 0; b = b[stream.RecordBytes(b):] {
			r, err := stream.ParseRecord(b[:stream.RecordBytes(b)])
			if f.check(err); r.Lost > 0 {
				continue
			}
			if offsets = append(offsets, int(r.Offset)); !bytes.Equal(r.Body[1:7], bodyOf("s", int(r.Offset))[1:7]) {
				f.Errorf("offset %d has the body %.20q", r.Offset, r.Body)
			}
		}
	}
	return offsets
}

// corrupt changes the body of a message in a file.
func (f *fixture) corrupt(path, queue string, i int) {
	b, err := os.ReadFile(path)
	f.check(err)
	b[bytes.Index(b, bodyOf(queue, i))+100] ^= 1
	f.check(os.WriteFile(path, b, 0o600))
}

// segmentsBelow returns the contents of all segments below a directory, by relative path.
func (f *fixture) segmentsBelow(dir string) map[string]string {
	files := map[string]string{}
	f.check(fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && datafile.IsSegmentName(e.Name()) {
			var b []byte
			b, err = os.ReadFile(filepath.Join(dir, path))
			files[path] = string(b)
		}
		return err
	}))
	return files
}

func TestBackupHasStreamsAndOffsets(t *testing.T) {
	f := newStreamFixture(t)
	dir, _ := f.restored()
	if got := f.offsetsIn(f.load(dir)); !slices.Equal(got, span(0, streamLength)) {
		t.Errorf("the restored stream has the offsets %v, want all", got)
	}
	expect(t, 0, "indexer         5        9", "inspect", "snapshot", dir)
	expect(t, 0, "verified", "inspect", "folder", "--verify", dir)

	folder := f.saveReplica(f.r)
	var info stateInfo
	_, out, errs := run(t, f.backup(folder), "inspect", "backup", "-", "--json")
	want := &streamInfo{NextOffset: streamLength, Bytes: folder.SegmentBytes(), Segments: 4, Offsets: []offsetInfo{{"indexer", 5, 9}}}
	if err := json.Unmarshal([]byte(out), &info); err != nil || !reflect.DeepEqual(info.VHosts[0].Queues[0].Stream, want) {
		t.Errorf("inspect backup printed %s%s, want the stream %+v", out, errs, want)
	}
	folder.Segments = folder.Segments[1:]
	if code, _, errs := run(t, f.backup(folder), "inspect", "backup", "-"); code != 4 {
		t.Errorf("inspect backup without a segment: exit code %d, stderr %q; want 4", code, errs)
	}
}

func TestRecoverReportsLostOffsets(t *testing.T) {
	f := newStreamFixture(t)
	dir, old := f.restored()
	path := func(i int) string { return old.SegmentPath(old.Segments[i].Name) }
	f.check(os.Remove(path(0))) // The working directory still has this one.
	f.corrupt(path(1), "s", 5)
	f.check(os.Truncate(path(1), int64(old.Segments[1].Bytes)-500))
	f.check(cmp.Or(os.Remove(path(2)), os.Remove(filepath.Join(dir, datadir.Streams, old.Segments[2].Name))))
	before := f.segmentsBelow(dir)
	expect(t, 4, "FAULT", "inspect", "folder", "--verify", dir)
	expect(t, 4, "corrupt", "inspect", "snapshot", dir)
	expect(t, 2, "will be LOST", "recover", "--data-dir", dir)

	code, out, errs := run(t, nil, "recover", "--data-dir", dir, "--"+confirmation, "--json")
	var result recoverResult
	want := []streamLoss{{VHost: "/", Stream: "s", Messages: 6, Offsets: []offsetRange{{5, 5}, {7, 11}}}}
	if err := json.Unmarshal([]byte(out), &result); code != 0 || err != nil || !reflect.DeepEqual(result.Streams, want) || !strings.Contains(errs, `offsets 7 to 11 of stream "s"`) {
		t.Fatalf("recover: exit code %d, stdout %s, stderr %s; want the losses %v", code, out, errs, want)
	}
	state, folder := f.load(dir)
	if got := f.offsetsIn(state, folder); !slices.Equal(got, []int{0, 1, 2, 3, 4, 6, 12, 13}) {
		t.Errorf("the recovered stream has the offsets %v, want all that were not reported", got)
	}
	expect(t, 0, "indexer         5        9", "inspect", "snapshot", dir)
	f.check(os.WriteFile(folder.SegmentPath(folder.Segments[3].Name), []byte("the new node appends here"), 0o600))
	if !maps.Equal(f.segmentsBelow(result.Aside), before) || datadir.Exists(filepath.Join(dir, datadir.Streams)) {
		t.Error("the old segments were changed, or were not moved aside")
	}
}

func TestInterruptedRecoveryKeepsStreams(t *testing.T) {
	f := newStreamFixture(t)
	original, old := f.restored()
	f.corrupt(old.SegmentPath(old.Segments[0].Name), "s", 0)
	before, interrupted := f.segmentsBelow(original), errors.New("interrupted")
	for _, last := range []string{"planned", "built", "aside snapshots", "aside streams", "new snapshots", "in place"} {
		dir := t.TempDir()
		f.check(os.CopyFS(dir, os.DirFS(original)))
		cfg := refound.Config{DataDir: dir, EvenAlone: true, Logger: hclog.NewNullLogger(), AfterStep: func(step string) error {
			return map[string]error{last: interrupted}[step]
		}}
		if _, err := refound.Recover(cfg, newSalvager(dir, skip.Plan{}, io.Discard)); !errors.Is(err, interrupted) {
			t.Fatalf("a recovery that stops after %q = %v, want the interruption", last, err)
		}
		cfg.AfterStep = nil
		done, err := refound.Recover(cfg, newSalvager(dir, skip.Plan{}, io.Discard))
		f.check(err)
		if got := f.offsetsIn(f.load(dir)); !slices.Equal(got, span(1, streamLength)) || !maps.Equal(f.segmentsBelow(done.Aside), before) {
			t.Errorf("interrupted after %q: the stream has the offsets %v; want all but 0, and unchanged old files", last, got)
		}
	}
}

// replay recovers the fixture's last snapshot, which has the given files, and the log after it.
func (f *fixture) replay(folder datafile.Folder) (offsets []int, losses []streamLoss) {
	m := newSalvager(f.TempDir(), skip.Plan{}, io.Discard)
	f.check(m.Restore(bytes.NewReader(f.snapshot), folder))
	for _, entry := range f.log {
		f.check(m.Apply(m.state.Applied()+1, 1, entry))
	}
	f.check(m.Refound(m.state.Applied() + 1))
	return f.offsetsIn(m.state, f.saveReplica(m)), m.losses.Streams
}

func TestRecoveryReplaysTheLogIntoCopies(t *testing.T) {
	for _, missing := range []bool{false, true} {
		f := newStreamFixture(t)
		old := f.saveReplica(f.r)
		copied := datafile.Folder{Path: t.TempDir(), Segments: old.Segments}
		f.check(os.CopyFS(copied.Path, os.DirFS(old.Path)))
		f.publish("s", streamLength, 30)
		want, wantLosses := span(0, 30), []streamLoss(nil)
		if missing {
			f.check(os.Remove(copied.SegmentPath(old.Segments[3].Name)))
			want, wantLosses = append(span(0, 12), span(14, 30)...), []streamLoss{{VHost: "/", Stream: "s", Messages: 2, Offsets: []offsetRange{{12, 13}}}}
		}
		before := f.segmentsBelow(copied.Path)
		if got, losses := f.replay(copied); !slices.Equal(got, want) || !reflect.DeepEqual(losses, wantLosses) || !maps.Equal(f.segmentsBelow(copied.Path), before) {
			t.Errorf("newest segment missing=%t: got the offsets %v and the losses %v; want %v, %v and unchanged old files", missing, got, losses, want, wantLosses)
		}
	}
}

// TestCorruptDeadLetterIsLostFromItsStream checks that no placeholder remains in a stream.
func TestCorruptDeadLetterIsLostFromItsStream(t *testing.T) {
	f := newFixture(t, content.Field{Name: "x-dead-letter-exchange", Value: ""}, content.Field{Name: "x-dead-letter-routing-key", Value: "s"})
	f.declareStream()
	for tag := range uint64(3) {
		f.apply(&command.Get{Ref: testChannel, Queue: "a"}, &command.Nack{Ref: testChannel, Tag: tag + 1})
	}
	f.corrupt(f.path(1), "a", 1)
	want := []streamLoss{{VHost: "/", Stream: "s", Messages: 1, Offsets: []offsetRange{{1, 1}}}}
	if got, losses := f.replay(f.r.files.Folder()); !slices.Equal(got, []int{0, 2}) || !reflect.DeepEqual(losses, want) {
		t.Errorf("got the offsets %v and the losses %v, want [0 2] and %v", got, losses, want)
	}
}

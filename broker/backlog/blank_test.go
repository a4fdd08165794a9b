package backlog

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

const keptWord, removedWord = "kept....", "removed."

// node is a state with data files.
type node struct {
	t      *testing.T
	state  *fsm.State
	files  Files
	seq    uint64
	saved  []byte // the state of the last snapshot
	folder datafile.Folder
}

var (
	origin  = command.Origin{Node: "n1", Boot: 1}
	channel = command.Ref{Conn: 1, Channel: 1, Incarnation: 1}
)

// newNode returns a node whose queues "kept" and "removed" have alternating messages of various
// sizes. The messages of "kept" have keys.
func newNode(t *testing.T) *node {
	n := &node{t: t, state: fsm.New(fsm.Options{})}
	t.Cleanup(n.files.Close)
	n.applyItems(command.AppendFeatureLevel(nil, feature.Level6), command.AppendOriginOpen(nil, origin))
	keys := content.Table{{Name: "key-from", Value: "routing-key"}}
	n.apply(
		&command.OpenSession{Ref: command.Ref{Conn: 1}, VHost: "/"}, &command.OpenChannel{Ref: channel},
		&command.DeclareQueue{Ref: channel, Name: "kept", Durable: true},
		&command.DeclareQueue{Ref: channel, Name: "removed", Durable: true},
		&command.PutPolicy{VHost: "/", Name: "p", Pattern: "kept", Definition: keys.Append(nil)},
	)
	sizes := []int{1000, 8, 30_000, 1000, 600_000, 16}
	for i := range 30 {
		n.publish("kept", keptWord, sizes[i%len(sizes)])
		n.publish("removed", removedWord, sizes[i%len(sizes)])
	}
	return n
}

func (n *node) applyItems(items ...[]byte) {
	n.state.Apply(n.state.Applied()+1, command.AppendEntry(nil, 1, items))
}

func (n *node) apply(commands ...command.Command) {
	var batch []byte
	for _, c := range commands {
		batch = c.Append(batch)
	}
	n.seq++
	n.applyItems(command.AppendBatch(nil, origin, n.seq, batch))
}

func (n *node) publish(queue, word string, sizeBytes int) {
	n.apply(&command.Publish{
		Ref: channel, RoutingKey: []byte(queue), Properties: new(content.Properties).Append(nil),
		Body: bytes.Repeat([]byte(word), sizeBytes/len(word)),
	})
}

func (n *node) purge() { n.apply(&command.PurgeQueue{Ref: channel, Name: "removed"}) }

func (n *node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) newWriter() *datafile.Writer {
	return datafile.NewWriter(n.t.TempDir(), func(path string) (io.WriteCloser, error) { return os.Create(path) })
}

func (n *node) snapshot() {
	snapshot, to := n.state.Freeze(), n.newWriter()
	defer n.state.Thaw(snapshot)
	var state bytes.Buffer
	_, err := n.files.Save(snapshot, &state, to, 0)
	n.check(err)
	n.saved, n.folder = state.Bytes(), to.Folder()
	n.check(n.files.Follow(n.folder, func(files store.Files) { n.state.Offload(snapshot, files) }))
}

// packed returns the last snapshot as one stream.
func (n *node) packed() io.Reader {
	opened, err := n.folder.Open()
	n.check(err)
	n.t.Cleanup(func() { opened.Close() })
	stream, _ := opened.Pack(bytes.NewReader(n.saved), int64(len(n.saved)))
	return stream
}

func (n *node) read(r io.Reader) []byte {
	n.t.Helper()
	data, err := io.ReadAll(r)
	n.check(err)
	return data
}

// checkRestores checks that a packed snapshot has the node's state, with valid checksums.
func (n *node) checkRestores(packed []byte) {
	n.t.Helper()
	var state bytes.Buffer
	to := n.newWriter()
	unpacker := datafile.NewUnpacker(&state, to)
	_, err := unpacker.Write(packed)
	n.check(errors.Join(err, unpacker.End(), to.Close()))
	restored, files, err := LoadVerified(fsm.Options{Check: true}, &state, to.Folder())
	n.check(err)
	defer files.Close()
	if !bytes.Equal(n.canonical(restored), n.canonical(n.state)) {
		n.t.Error("the restored state differs from the original")
	}
}

func (n *node) canonical(s *fsm.State) []byte {
	snapshot := s.Freeze()
	defer s.Thaw(snapshot)
	var encoded bytes.Buffer
	_, err := snapshot.WriteTo(&encoded)
	n.check(err)
	return encoded.Bytes()
}

func TestBlankRemnants(t *testing.T) {
	n := newNode(t)
	n.snapshot()
	n.purge()
	n.snapshot()
	original := n.read(n.packed())
	if !bytes.Contains(original, []byte(removedWord)) {
		t.Fatal("the snapshot has no remnants")
	}
	r, err := BlankRemnants(n.packed(), bytes.NewReader(n.saved), n.folder)
	n.check(err)
	blanked := n.read(r)
	if bytes.Contains(blanked, []byte(removedWord)) {
		t.Error("the result contains a removed message")
	}
	if len(blanked) != len(original) {
		t.Errorf("the result has %d bytes, want %d", len(blanked), len(original))
	}
	n.checkRestores(blanked)
}

func TestBlankRemnantsReportsCorruption(t *testing.T) {
	for _, inRecords := range []bool{false, true} {
		t.Run(fmt.Sprint("in records: ", inRecords), func(t *testing.T) {
			n := newNode(t)
			n.snapshot()
			file := n.folder.Files[0]
			offset := int64(4) // the length of the first content
			if inRecords {
				offset = int64(file.Bytes) - 4
			}
			n.damage(n.folder.PathOf(file), offset)
			r, err := BlankRemnants(n.packed(), bytes.NewReader(n.saved), n.folder)
			if err == nil {
				_, err = io.ReadAll(r)
			}
			if !errors.Is(err, datafile.ErrDamaged) {
				t.Errorf("error = %v, want ErrDamaged", err)
			}
			if !n.folder.Suspected() {
				t.Error("the scrubber was not told of the corruption")
			}
		})
	}
}

func (n *node) damage(path string, offset int64) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	n.check(err)
	_, err = f.WriteAt([]byte("XXXX"), offset)
	n.check(errors.Join(err, f.Close()))
}

func TestNewFilesHaveNoRemnants(t *testing.T) {
	n := newNode(t)
	n.purge()
	n.snapshot()
	packed := n.read(n.packed())
	if bytes.Contains(packed, []byte(removedWord)) {
		t.Error("the snapshot contains a removed message")
	}
	n.checkRestores(packed)
}

func TestReplaceSomeOf(t *testing.T) {
	n := newNode(t)
	n.snapshot()
	n.purge()
	old := n.files.Folder()
	n.snapshot()
	if left := n.files.BytesLeftOf(old); left != old.Bytes() {
		t.Fatalf("an ordinary snapshot leaves %d bytes of the old files, want all %d", left, old.Bytes())
	}
	n.files.ReplaceSomeOf(old)
	n.snapshot()
	if left := n.files.BytesLeftOf(old); left != 0 {
		t.Errorf("%d bytes of the old files are left", left)
	}
	packed := n.read(n.packed())
	if bytes.Contains(packed, []byte(removedWord)) {
		t.Error("the snapshot contains a removed message")
	}
	n.checkRestores(packed)
}

func TestReplaceSomeOfIsBounded(t *testing.T) {
	var f Files
	for number := range uint32(5) {
		f.folder.Files = append(f.folder.Files, datafile.File{Number: number + 1, Bytes: datafile.FileBytes / 2})
	}
	if left := f.BytesLeftOf(datafile.Folder{}); left != 0 {
		t.Errorf("%d bytes are left of a snapshot without files", left)
	}
	f.markCorrupt(f.folder.Files[4])
	f.ReplaceSomeOf(f.folder)
	for _, want := range []int{2, 4} {
		if linked := f.takeLinkable(); len(linked) != want {
			t.Errorf("a snapshot may link %d files, want %d", len(linked), want)
		}
	}
}

package broker

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/replicated"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/testing/faketime"
)

// logWithOnePeer is the part of a log through which a node fetches messages from its only peer.
type logWithOnePeer struct {
	replicated.Log
	peer   *Node
	onCall func() // may be nil
}

func (logWithOnePeer) Self() string                 { return "self" }
func (logWithOnePeer) Members() []replicated.Member { return []replicated.Member{{Node: "peer"}} }

func (logWithOnePeer) Leadership() (replicated.Leadership, <-chan struct{}) {
	return replicated.Leadership{}, nil
}

func (l logWithOnePeer) Call(ctx context.Context, _ string, request []byte) ([]byte, error) {
	if l.onCall != nil {
		l.onCall()
	}
	return l.peer.Answer(ctx, "self", request)
}

// restartWithCorruptMessage returns a node that has loaded its snapshot and does not run yet. The
// only message of its queue "q" is corrupt in the data file, and is intact on peer. entry is the
// next one in the log, and dead-letters that message.
func restartWithCorruptMessage(t *testing.T, fatal func(error)) (n, peer *Node, entry []byte) {
	cfg := memConfig(0)
	cfg.Backlog, cfg.CheckState, cfg.Fatal = backlog.Policy{After: time.Hour}, false, fatal
	newNode := func() *Node {
		n, err := New(cfg)
		must(t, err)
		t.Cleanup(n.Close)
		return n
	}
	n, peer = newNode(), newNode()
	body := []byte("the body of the message")
	deadLetters := content.Table{{Name: "x-dead-letter-exchange", Value: ""}, {Name: "x-dead-letter-routing-key", Value: "dead"}}
	must(t, peer.Apply(1, 1, firstEntry(
		&command.DeclareQueue{Ref: firstChannel, Name: "dead", Durable: true},
		&command.DeclareQueue{Ref: firstChannel, Name: "q", Durable: true, Arguments: deadLetters.Append(nil)},
		&command.Publish{Ref: firstChannel, RoutingKey: []byte("q"), Properties: []byte{0, 0}, Body: body},
	)))
	peer.attach(logWithOnePeer{})

	var state bytes.Buffer
	dir := filepath.Join(t.TempDir(), "snapshot")
	must(t, os.Mkdir(dir, 0o700))
	files := datafile.NewWriter(dir, func(path string) (io.WriteCloser, error) { return os.Create(path) })
	frozen, err := peer.Freeze()
	must(t, err)
	must(t, frozen.Save(&state, files))
	must(t, files.Close())
	frozen.Release(nil)
	folder := files.Folder()
	path := folder.PathOf(folder.Files[0])
	stored, err := os.ReadFile(path)
	must(t, err)
	must(t, os.WriteFile(path, bytes.Replace(stored, body, bytes.ToUpper(body), 1), 0o600))
	must(t, n.Restore(&state, folder, false))

	reject := (&command.Get{Ref: firstChannel, Queue: "q"}).Append(nil)
	reject = (&command.Nack{Ref: firstChannel, Multiple: true}).Append(reject)
	return n, peer, command.AppendEntry(nil, 2000, [][]byte{command.AppendBatch(nil, firstOrigin, 2, reject)})
}

func TestReplayWaitsForThePeersToRepairAMessage(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n, peer, entry := restartWithCorruptMessage(t, func(err error) { t.Error(err) })
		const opening = 2 * time.Second
		time.AfterFunc(opening, func() { n.attach(logWithOnePeer{peer: peer}) })
		began := time.Now()
		must(t, n.Apply(2, 1, entry))
		if waited := time.Since(began); waited != opening {
			t.Errorf("the entry waited %v for a log that opened after %v", waited, opening)
		}
		must(t, peer.Apply(2, 1, entry))
		if n.replica.state.Digest() != peer.replica.state.Digest() {
			t.Error("the state differs from that of a replica with an intact message")
		}
	})
}

func TestReplayReportsACorruptMessageIfTheLogDoesNotOpen(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		var fatal error
		n, _, entry := restartWithCorruptMessage(t, func(err error) { fatal = err })
		defer func() {
			_ = recover() // The node panics if Config.Fatal returns.
			if fatal == nil || !strings.Contains(fatal.Error(), "is corrupt") {
				t.Errorf("the node exits with %v, want the report of a corrupt message", fatal)
			}
		}()
		_ = n.Apply(2, 1, entry)
	})
}

// The log does not open until the restore at startup has finished.
func TestRestoreAtStartupDoesNotWaitForThePeers(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		n, err := New(memConfig(0))
		must(t, err)
		defer n.Close()
		began := time.Now()
		if n.canAskPeers() {
			t.Error("a node without a log would ask its peers")
		}
		if waited := time.Since(began); waited > 0 {
			t.Errorf("the node waited %v for its log", waited)
		}
	})
}

package offline

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// salvager is the replica of a recovery, which goes on without the damaged messages.
//
// They cannot be dropped before the log is replayed: other messages would get their delivery tags
// and be acknowledged in their place. So they take part with a marked body, and are dropped at the
// end, together with the dead letters and other copies that were made of them.
type salvager struct {
	*replica
	options fsm.Options
	scratch string    // directory for reconstructed data files
	report  io.Writer // receives the losses before the data directory changes

	mark     []byte // begins the body of every stand-in
	reported []byte // begins it if the message is already in losses
	loading  bool
	diverged bool // a stand-in lacks the exchange, routing key or properties of its message
	losses   losses
}

// contentBytesMax bounds the memory for message contents. A recovery may replay much more of the
// log than a node would, so the rest goes to temporary files.
const contentBytesMax = 128 << 20

func newSalvager(dataDir string, report io.Writer) *salvager {
	mark := rand.Text()
	s := &salvager{scratch: filepath.Join(dataDir, refound.Scratch), report: report, mark: []byte(mark), reported: []byte(mark + "!")}
	chunks := arena.NewSpill(dataDir, func(err error) { fmt.Fprintf(report, "WARNING: keeping all messages in memory: %v\n", err) })
	chunks.SetHeadroom(contentBytesMax)
	s.options = fsm.Options{Chunks: chunks, Damaged: s.standIn}
	s.replica = &replica{state: fsm.New(s.options), files: new(backlog.Files)}
	return s
}

// Restore implements refound.Replica.
func (s *salvager) Restore(from io.Reader, folder datafile.Folder) error {
	s.loading = true
	state, files, salvaged, err := backlog.Salvage(s.options, from, folder, s.scratch)
	if s.loading = false; err != nil {
		return err
	}
	if s.diverged {
		state.Diverge()
	}
	s.replace(state, files)
	s.losses = lossesOf(salvaged)
	return nil
}

// standIn is fsm.Options.Damaged.
func (s *salvager) standIn(m store.Stranded, found store.Content) (store.Content, bool) {
	mark := s.mark
	if _, err := content.Scan(found.Properties); err != nil || slices.Contains(found.RoutingKey, 0) || slices.Contains(found.Exchange, 0) {
		// The stand-in will not be routed or deduplicated as the message was, and may vanish.
		found.Properties, s.diverged = []byte{0, 0}, true
		if !s.loading {
			s.state.Diverge()
			s.losses.add(fsm.LostMessage{Home: s.state.HomeOf(m), ID: m.ID})
			mark = s.reported
		}
	}
	found.Body = append(bytes.Clone(mark), make([]byte, max(len(found.Body)-len(mark), 0))...)
	return found, true
}

// Refound implements refound.Replica.
func (s *salvager) Refound(index uint64) error {
	s.losses.Redelivers = s.state.Diverged()
	if err := s.replica.Refound(index); err != nil {
		return err
	}
	if err := backlog.Reading(s.dropDamaged); err != nil {
		return err
	}
	s.losses.print(s.report)
	return nil
}

// dropDamaged drops the damaged messages, and takes their neighbours out of the damaged files.
func (s *salvager) dropDamaged() error {
	s.state.DropDamaged(s.mark, func(m fsm.LostMessage, body []byte) {
		if !bytes.HasPrefix(body, s.reported) {
			s.losses.add(m)
		}
	})
	damaged, err := s.files.Folder().Damaged()
	for _, file := range damaged {
		if _, _, err := s.files.Repair(context.Background(), file, s); err != nil {
			return err
		}
	}
	return err
}

// With implements backlog.Replica.
func (s *salvager) With(f func(fsm.Contents)) { f(s.state.Contents()) }

// Fetch implements backlog.Replica: there are no other nodes.
func (s *salvager) Fetch(context.Context, store.Stranded) []byte { return nil }

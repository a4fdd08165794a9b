package offline

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"path/filepath"
	"slices"

	"github.com/triagemq/triagemq/broker/arena"
	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/cluster/refound"
	"github.com/triagemq/triagemq/cmd/internal/output"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// salvager is the replica (a state machine outside a node) that a recovery uses. It tolerates
// corrupt messages and drops them.
//
// Corrupt messages cannot be dropped before the log is replayed, because other messages would get
// their delivery tags and be acknowledged instead. Each is therefore replaced by a placeholder with
// a marked body. The placeholders are dropped at the end, together with any dead letters and other
// copies of them.
type salvager struct {
	*replica
	options fsm.Options
	dataDir string
	scratch string    // directory for reconstructed data files
	report  io.Writer // receives the losses before the data directory changes

	marker         []byte // the body prefix of every placeholder
	reportedMarker []byte // the longer prefix of a placeholder that is already in losses
	loading        bool
	diverged       bool // a placeholder lacks its message's exchange, routing key or properties
	losses         lossReport
}

// contentBytesMax limits the memory for message contents, and the rest goes to temporary files. A
// recovery may replay much more of the log than a node would.
const contentBytesMax = 128 << 20

func newSalvager(dataDir string, skips skip.Plan, report io.Writer) *salvager {
	marker := rand.Text()
	s := &salvager{dataDir: dataDir, scratch: filepath.Join(dataDir, refound.Scratch), report: report, marker: []byte(marker), reportedMarker: []byte(marker + "!")}
	chunks := arena.NewSpill(dataDir, func(err error) { output.Printf(report, "WARNING: keeping all messages in memory: %v\n", err) })
	chunks.SetHeadroom(contentBytesMax)
	segments := newSegmentFiles(dataDir)
	s.options = fsm.Options{Chunks: chunks, Damaged: s.placeholder, Streams: placeholderSink{segments, s.marker}, Skips: skips.Skips()}
	s.replica = &replica{state: fsm.New(s.options), files: new(backlog.Files), segments: segments, skips: skips}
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
	s.replace(state, files, folder)
	s.losses = newLossReport(salvaged)
	return nil
}

// placeholder returns the replacement for a corrupt message. It implements fsm.Options.Damaged.
func (s *salvager) placeholder(m store.Stranded, found store.Content) (store.Content, bool) {
	marker := s.marker
	if _, err := content.Scan(found.Properties); err != nil || slices.Contains(found.RoutingKey, 0) || slices.Contains(found.Exchange, 0) {
		// The placeholder will not be routed or deduplicated as the message was, and may vanish.
		found.Properties, s.diverged = []byte{0, 0}, true
		if !s.loading {
			s.state.Diverge()
			s.losses.add(fsm.LostMessage{Home: s.state.HomeOf(m), ID: m.ID})
			marker = s.reportedMarker
		}
	}
	found.Body = append(bytes.Clone(marker), make([]byte, max(len(found.Body)-len(marker), 0))...)
	return found, true
}

// Refound implements refound.Replica. It turns the state into the initial state of a new cluster,
// drops the corrupt messages and prints the losses.
func (s *salvager) Refound(index uint64) error {
	s.losses.Redelivers = s.state.Diverged()
	if err := s.replica.Refound(index); err != nil {
		return err
	}
	if err := backlog.Reading(s.dropCorrupt); err != nil {
		return err
	}
	if err := s.salvageStreams(); err != nil {
		return err
	}
	s.losses.print(s.report)
	return nil
}

// dropCorrupt drops the placeholders, and moves the intact messages out of the corrupt files.
func (s *salvager) dropCorrupt() error {
	s.state.DropDamaged(s.marker, func(m fsm.LostMessage, body []byte) {
		if !bytes.HasPrefix(body, s.reportedMarker) {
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

// Fetch implements backlog.Replica. It returns nil, because there are no peers to fetch from.
func (s *salvager) Fetch(context.Context, store.Stranded) []byte { return nil }

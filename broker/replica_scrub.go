package broker

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
)

// A backlog can stay in its data files for days without being read. The scrubber verifies the files
// in the background, so that corrupt messages are repaired while other nodes still have a copy.
const (
	scrubInterval       = time.Second
	scrubBytesPerSecond = 8 << 20
	scrubPauseMin       = 30 * time.Second // between two passes, and between two repair attempts
	// The pause is at least this many times as long as a pass.
	scrubPauseFactor = 9
)

// corruption records the corruption that has been found in this node's data files.
type corruption struct {
	foundInFile atomic.Uint32 // number of the file in which Apply found corruption, or 0
	unrepaired  atomic.Int64  // number of messages that could not be repaired
}

// scrubber holds the state of scrubLoop for one set of data files.
type scrubber struct {
	*Node
	files      *backlog.Files
	remaining  []datafile.File       // files still to be checked in this pass
	nextAt     time.Time             // when the next file is due
	unrepaired map[datafile.File]int // number of unrepaired messages in each file
	retryAt    time.Time             // when to try to repair them again
}

// scrubLoop verifies the data files one after another, beginning when the process starts. It checks
// a file immediately if corruption has been reported.
func (n *Node) scrubLoop(ctx context.Context) {
	tick := time.NewTicker(scrubInterval)
	defer tick.Stop()
	var s scrubber
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if files := n.replica.dataFiles(); files != s.files {
			s = scrubber{Node: n, files: files, unrepaired: map[datafile.File]int{}}
		}
		// Before the node is live, the other nodes may not answer. Without hard links, the mapped
		// files may have been deleted with their snapshot, and cannot be opened.
		if n.phase() != phaseLive {
			continue
		}
		if suspected := s.takeSuspicion(); s.files.NoLinks() == nil {
			s.checkUrgent(ctx, suspected)
			s.checkNext(ctx)
		}
	}
}

// takeSuspicion reports whether corruption has been seen somewhere in the snapshots, and passes
// that on to the scrubber of the streams' segments. Both kinds of file share one marker.
func (s *scrubber) takeSuspicion() bool {
	for _, folder := range []datafile.Folder{s.files.Folder(), s.replica.streams.Folder()} {
		if folder.Suspected() {
			folder.Acquit()
			s.segmentScrubber.Suspect()
			return true
		}
	}
	return false
}

// checkUrgent checks the files in which corruption is suspected, and those whose repair is due for
// a retry.
func (s *scrubber) checkUrgent(ctx context.Context, all bool) {
	folder := s.files.Folder()
	reported, retryDue := s.corruption.foundInFile.Swap(0), time.Now().After(s.retryAt)
	unrepaired := 0
	for _, file := range folder.Files {
		if all || file.Number == reported || retryDue && s.unrepaired[file] > 0 {
			s.check(ctx, file)
		}
		unrepaired += s.unrepaired[file]
	}
	s.corruption.unrepaired.Store(int64(unrepaired))
}

// checkNext checks about one second's worth of the current pass, which is one large file or many
// small ones.
func (s *scrubber) checkNext(ctx context.Context) {
	folder := s.files.Folder()
	if len(folder.Files) == 0 || time.Now().Before(s.nextAt) {
		return
	}
	if len(s.remaining) == 0 {
		s.remaining = folder.Files
	}
	var due datafile.Folder
	due.Files, s.remaining = nextToScrub(s.remaining, folder.Files)
	// Subtract half an interval, or the tick on which the next file is due would come just too
	// early.
	pause := scrubTime(due.Bytes()) - scrubInterval/2
	if len(s.remaining) == 0 {
		pause = max(scrubPauseMin, scrubPauseFactor*scrubTime(folder.Bytes()))
	}
	s.nextAt = time.Now().Add(pause)
	for _, file := range due.Files {
		s.check(ctx, file)
	}
}

// nextToScrub takes one second's worth of files from a pass. It skips files that have been deleted
// since the pass began.
func nextToScrub(round, present []datafile.File) (due, rest []datafile.File) {
	for sizeBytes := 0; len(round) > 0 && sizeBytes < scrubBytesPerSecond; round = round[1:] {
		if slices.Contains(present, round[0]) {
			due, sizeBytes = append(due, round[0]), sizeBytes+int(round[0].Bytes)
		}
	}
	return due, round
}

func scrubTime(sizeBytes int64) time.Duration {
	return time.Duration(sizeBytes/scrubBytesPerSecond) * time.Second
}

// check verifies a data file and repairs it if it is corrupt.
func (s *scrubber) check(ctx context.Context, file datafile.File) {
	n, files := s.Node, s.files
	delete(s.unrepaired, file)
	folder := files.Folder()
	if ctx.Err() != nil || !slices.Contains(folder.Files, file) {
		return
	}
	verifyErr := folder.Verify(file)
	if verifyErr == nil || !slices.Contains(files.Folder().Files, file) {
		return
	}
	fetched, unrepaired, err := files.Repair(ctx, file, &repairer{node: n, files: files})
	switch {
	case err != nil:
		n.logger.Warn("cannot check or repair a data file; will retry", "error", errors.Join(verifyErr, err))
	case len(unrepaired) > 0:
		s.unrepaired[file], s.retryAt = len(unrepaired), time.Now().Add(scrubPauseMin)
		var queue fsm.ObjectName
		n.View(func(state *fsm.State) { queue = state.HomeOf(unrepaired[0]) })
		n.logger.Error("found corrupt messages, and no reachable node has a copy; this node will exit if it has to deliver one, so start the other nodes or delete the messages permanently",
			"damage", verifyErr, "messages", len(unrepaired), "vhost", queue.VHost, "queue", queue.Name, "first", unrepaired[0].ID.Text())
	default:
		n.logger.Error("repaired a corrupt data file without losing messages; check the disk", "damage", verifyErr, "messages_from_others", fetched)
	}
}

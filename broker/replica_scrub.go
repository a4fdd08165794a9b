package broker

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/broker/internal/scrub"
	"github.com/triagemq/triagemq/broker/segment"
	"github.com/triagemq/triagemq/fsm"
)

// scrubber verifies the data files in the background, and runs the scrubber of the streams'
// segments. A backlog can stay in its data files for days without being read, and corrupt messages
// must be repaired while other nodes still have a copy.
type scrubber struct {
	replica  *replica
	link     *attachment
	logger   hclog.Logger
	segments *segment.Scrubber

	foundInFile     atomic.Uint32 // number of the file in which Apply found corruption, or 0
	unrepairedTotal atomic.Int64  // number of messages that could not be repaired

	scrubProgress // used only by the goroutine that calls step
}

// scrubProgress is the scrubber's state for one set of data files.
type scrubProgress struct {
	files      *backlog.Files
	remaining  []datafile.File // files still to be checked in this pass
	schedule   scrub.Schedule
	unrepaired map[datafile.File]int // number of unrepaired messages in each file
	retryAt    time.Time             // when to try to repair them again
}

func newScrubber(r *replica, link *attachment, logger hclog.Logger) *scrubber {
	return &scrubber{replica: r, link: link, logger: logger, segments: r.streams.NewScrubber()}
}

// run scrubs both kinds of file until ctx ends. It waits while the node is not live, because the
// other nodes may not answer then.
func (s *scrubber) run(ctx context.Context, phase func() phase) {
	scrub.Run(ctx, func() bool { return phase() == phaseLive }, s.step, s.segments.Step)
}

// step checks the data files in which corruption has been reported, and continues the current pass.
func (s *scrubber) step(ctx context.Context) {
	if files := s.replica.dataFiles(); files != s.files {
		s.scrubProgress = scrubProgress{files: files, unrepaired: map[datafile.File]int{}}
	}
	suspected := s.takeSuspicion()
	// Without hard links, the mapped files may have been deleted with their snapshot, and cannot be
	// opened.
	if s.files.NoLinks() == nil {
		s.checkUrgent(ctx, suspected)
		s.checkNext(ctx)
	}
}

// takeSuspicion reports whether corruption has been seen somewhere in the snapshots, and passes
// that on to the scrubber of the streams' segments. Both kinds of file share one marker.
func (s *scrubber) takeSuspicion() bool {
	for _, folder := range []datafile.Folder{s.files.Folder(), s.replica.streams.Folder()} {
		if folder.Suspected() {
			folder.Acquit()
			s.segments.Suspect()
			return true
		}
	}
	return false
}

// checkUrgent checks the files in which corruption is suspected, and those whose repair is due for
// a retry.
func (s *scrubber) checkUrgent(ctx context.Context, all bool) {
	folder := s.files.Folder()
	reported, retryDue := s.foundInFile.Swap(0), time.Now().After(s.retryAt)
	unrepaired := 0
	for _, file := range folder.Files {
		if all || file.Number == reported || retryDue && s.unrepaired[file] > 0 {
			s.check(ctx, file)
		}
		unrepaired += s.unrepaired[file]
	}
	s.unrepairedTotal.Store(int64(unrepaired))
}

// checkNext checks about one second's worth of the current pass, which is one large file or many
// small ones.
func (s *scrubber) checkNext(ctx context.Context) {
	folder := s.files.Folder()
	if len(folder.Files) == 0 || !s.schedule.Due() {
		return
	}
	if len(s.remaining) == 0 {
		s.remaining = folder.Files
	}
	var due datafile.Folder
	due.Files, s.remaining = nextToScrub(s.remaining, folder.Files)
	if len(s.remaining) > 0 {
		s.schedule.Pace(due.Bytes())
	} else {
		s.schedule.EndPass(scrub.Duration(folder.Bytes()))
	}
	for _, file := range due.Files {
		s.check(ctx, file)
	}
}

// nextToScrub takes one second's worth of files from a pass. It skips files that have been deleted
// since the pass began.
func nextToScrub(round, present []datafile.File) (due, rest []datafile.File) {
	for sizeBytes := 0; len(round) > 0 && sizeBytes < scrub.BytesPerSecond; round = round[1:] {
		if slices.Contains(present, round[0]) {
			due, sizeBytes = append(due, round[0]), sizeBytes+int(round[0].Bytes)
		}
	}
	return due, round
}

// check verifies a data file and repairs it if it is corrupt.
func (s *scrubber) check(ctx context.Context, file datafile.File) {
	files := s.files
	delete(s.unrepaired, file)
	folder := files.Folder()
	if ctx.Err() != nil || !slices.Contains(folder.Files, file) {
		return
	}
	verifyErr := folder.Verify(file)
	if verifyErr == nil || !slices.Contains(files.Folder().Files, file) {
		return
	}
	fetched, unrepaired, err := files.Repair(ctx, file, &repairer{link: s.link, replica: s.replica, files: files})
	switch {
	case err != nil:
		s.logger.Warn("cannot check or repair a data file; will retry", "error", errors.Join(verifyErr, err))
	case len(unrepaired) > 0:
		s.unrepaired[file], s.retryAt = len(unrepaired), time.Now().Add(scrub.PauseMin)
		var queue fsm.ObjectName
		s.replica.view(func(state *fsm.State) { queue = state.HomeOf(unrepaired[0]) })
		s.logger.Error("found corrupt messages, and no reachable node has a copy; this node will exit if it has to deliver one, so start the other nodes or delete the messages permanently",
			"damage", verifyErr, "messages", len(unrepaired), "vhost", queue.VHost, "queue", queue.Name, "first", unrepaired[0].ID.Text())
	default:
		s.logger.Error("repaired a corrupt data file without losing messages; check the disk", "damage", verifyErr, "messages_from_others", fetched)
	}
}

package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
)

// A backlog may lie in its files for days, unread. So they are read in the background, and what a disk has damaged is replaced while other nodes still have it.
const (
	scrubLook         = time.Second
	scrubBytesASecond = 8 << 20
	scrubRestMin      = 30 * time.Second // between two rounds, and two attempts at a repair
	scrubRestPart     = 9                // times what a round takes, likewise
)

// damage is what is known of it.
type damage struct {
	metIn    atomic.Uint32 // the file in which apply has met some; 0 = none
	messages atomic.Int64  // that could not be repaired
}

// scrubber is scrub's memory.
type scrubber struct {
	*Node
	files *backlog.Files
	round []datafile.File       // still to be checked
	next  time.Time             // of the round's next file
	left  map[datafile.File]int // messages that could not be repaired
	retry time.Time             // of those
}

// scrub checks one file after the other, from the start of the process on; at once where somebody has met damage.
func (n *Node) scrub(ctx context.Context) {
	tick := time.NewTicker(scrubLook)
	defer tick.Stop()
	var s scrubber
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if files := n.replica.dataFiles(); files != s.files {
			s = scrubber{Node: n, files: files, left: map[datafile.File]int{}}
		}
		if n.phase() == phaseLive && s.files.NoLinks() == nil { // else the others may not answer yet, or the files have no names
			s.checkUrgent(ctx)
			s.checkNext(ctx)
		}
	}
}

func (s *scrubber) checkUrgent(ctx context.Context) {
	folder := s.files.Folder()
	all, met, again := folder.Suspected(), s.damage.metIn.Swap(0), time.Now().After(s.retry)
	if all {
		folder.Acquit()
	}
	left := 0
	for _, file := range folder.Files {
		if all || file.Number == met || again && s.left[file] > 0 {
			s.check(ctx, file)
		}
		left += s.left[file]
	}
	s.damage.messages.Store(int64(left))
}

// checkNext reads what is due in a second: one file, or many small ones.
func (s *scrubber) checkNext(ctx context.Context) {
	folder := s.files.Folder()
	if len(folder.Files) == 0 || time.Now().Before(s.next) {
		return
	}
	if len(s.round) == 0 {
		s.round = folder.Files
	}
	var due datafile.Folder
	due.Files, s.round = nextToScrub(s.round, folder.Files)
	pause := scrubTime(due.Bytes()) - scrubLook/2 // or the look that is due comes a moment too soon
	if len(s.round) == 0 {
		pause = max(scrubRestMin, scrubRestPart*scrubTime(folder.Bytes()))
	}
	s.next = time.Now().Add(pause)
	for _, file := range due.Files {
		s.check(ctx, file)
	}
}

// nextToScrub takes a second's worth of files from a round, and passes over those that have gone since it began.
func nextToScrub(round, present []datafile.File) (due, rest []datafile.File) {
	for sizeBytes := 0; len(round) > 0 && sizeBytes < scrubBytesASecond; round = round[1:] {
		if slices.Contains(present, round[0]) {
			due, sizeBytes = append(due, round[0]), sizeBytes+int(round[0].Bytes)
		}
	}
	return due, round
}

func scrubTime(sizeBytes int64) time.Duration {
	return time.Duration(sizeBytes/scrubBytesASecond) * time.Second
}

// check repairs a file that is damaged.
func (s *scrubber) check(ctx context.Context, file datafile.File) {
	n, files := s.Node, s.files
	delete(s.left, file)
	folder := files.Folder()
	if ctx.Err() != nil || !slices.Contains(folder.Files, file) {
		return
	}
	damage := folder.Verify(file)
	if damage == nil || !slices.Contains(files.Folder().Files, file) {
		return
	}
	fetched, left, err := files.Repair(ctx, file, &repairing{node: n, files: files})
	switch {
	case err != nil:
		n.logger.Warn("a file of waiting messages cannot be checked now", "error", errors.Join(damage, err))
	case len(left) > 0:
		s.left[file], s.retry = len(left), time.Now().Add(scrubRestMin)
		var home fsm.ObjectName
		n.View(func(state *fsm.State) { home = state.HomeOf(left[0]) })
		n.logger.Error("waiting messages are damaged, and no other node that answers has them: this node ends if it has to deliver one; start the others, or delete the messages for good",
			"damage", damage, "messages", len(left), "vhost", home.VHost, "queue", home.Name, "first", fmt.Sprintf("%d-%d", left[0].ID.Index, left[0].ID.Ordinal))
	default:
		n.logger.Error("a file of waiting messages was damaged, and is replaced; nothing is lost: find out what is wrong with the disk", "damage", damage, "messages_from_others", fetched)
	}
}

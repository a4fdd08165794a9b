package broker

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/broker/datafile"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// A backlog may lie in its files for days, unread. So they are read in the background, and what a disk has damaged is replaced while other nodes still have it.
const (
	scrubLook         = time.Second
	scrubBytesASecond = 8 << 20
	scrubRestMin      = 30 * time.Second // between two rounds
	scrubRestPart     = 9                // times what a round takes, likewise
)

// scrub checks one file after the other, from the start of the process on; all at once where somebody has met damage.
func (n *Node) scrub(ctx context.Context) {
	tick := time.NewTicker(scrubLook)
	defer tick.Stop()
	var last uint32 // number of the file that was checked last in this round
	var next time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if n.phase() != phaseLive { // the others may not answer yet
			continue
		}
		files := n.replica.dataFiles()
		folder := files.Folder()
		if folder.Suspected() {
			folder.Acquit()
			for _, file := range folder.Files {
				n.check(ctx, files, file)
			}
		}
		if len(folder.Files) == 0 || time.Now().Before(next) {
			continue
		}
		i := slices.IndexFunc(folder.Files, func(f datafile.File) bool { return f.Number > last })
		if i >= 0 {
			n.check(ctx, files, folder.Files[i])
			last, next = folder.Files[i].Number, time.Now().Add(scrubTime(int64(folder.Files[i].Bytes)))
		}
		if i < 0 || i == len(folder.Files)-1 {
			last, next = 0, time.Now().Add(max(scrubRestMin, scrubRestPart*scrubTime(folder.Bytes())))
		}
	}
}

func scrubTime(sizeBytes int64) time.Duration {
	return time.Duration(sizeBytes/scrubBytesASecond) * time.Second
}

// check repairs a file that is damaged.
func (n *Node) check(ctx context.Context, files *backlog.Files, file datafile.File) {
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
		var home fsm.ObjectName
		n.View(func(s *fsm.State) { home = s.HomeOf(left[0]) })
		n.logger.Error("waiting messages are damaged, and no other node that answers has them: this node ends if it has to deliver one; start the others, or delete the messages for good",
			"damage", damage, "messages", len(left), "vhost", home.VHost, "queue", home.Name, "first", fmt.Sprintf("%d-%d", left[0].ID.Index, left[0].ID.Ordinal))
	default:
		n.logger.Error("a file of waiting messages was damaged, and is replaced; nothing is lost: find out what is wrong with the disk", "damage", damage, "messages_from_others", fetched)
	}
}

// askContent, followed by a contentPart, is answered with its bytes; with none where the message is not there.
const askContent = "content "

type contentPart struct {
	Queue  uint64
	ID     store.ID
	Offset uint32
}

const (
	contentPartBytes = 512 << 10
	contentBound     = 5 * time.Second
)

func (n *Node) answerContent(request []byte) (content []byte, err error) {
	var p contentPart
	if _, err := binary.Decode(request, binary.BigEndian, &p); err != nil {
		return nil, err
	}
	n.replica.change(func(s *fsm.State) { content = s.Contents().Copy(p.Queue, p.ID, p.Offset, contentPartBytes) })
	return content, nil
}

// repairing is a backlog.Replica.
type repairing struct {
	node   *Node
	files  *backlog.Files
	silent []string // nodes that are not asked again
}

func (r *repairing) With(f func(fsm.Contents)) {
	r.node.replica.change(func(s *fsm.State) {
		if r.node.replica.files == r.files {
			f(s.Contents())
		}
	})
}

func (r *repairing) Fetch(ctx context.Context, m store.Stranded) []byte {
	for _, member := range r.node.log.Members() {
		if member.Node == r.node.self || slices.Contains(r.silent, member.Node) {
			continue
		}
		if content, err := r.fetchFrom(ctx, member.Node, m); err != nil {
			r.silent = append(r.silent, member.Node)
		} else if m.Block.Matches(content) {
			return content
		}
	}
	return nil
}

func (r *repairing) fetchFrom(ctx context.Context, node string, m store.Stranded) (content []byte, err error) {
	for len(content) < int(m.Block.Bytes) {
		request, _ := binary.Append([]byte(askContent), binary.BigEndian, contentPart{m.Queue, m.ID, uint32(len(content))}) // its size is fixed
		call, cancel := context.WithTimeout(ctx, contentBound)
		part, err := r.node.log.Call(call, node, request)
		cancel()
		if len(part) == 0 {
			return nil, err
		}
		content = append(content, part...)
	}
	return content, nil
}

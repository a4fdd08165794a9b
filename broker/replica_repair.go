package broker

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/piecewise"
	"github.com/triagemq/triagemq/fsm/store"
)

// fetchCorrupt implements fsm.Options.Damaged. It blocks Apply while it fetches a corrupt message
// from the other nodes. They still have the message, either in its queue or among the contents that
// they keep for this purpose after applying the same entry.
func (n *Node) fetchCorrupt(m store.Stranded, _ store.Content) (store.Content, bool) {
	if !n.canAskPeers() {
		return store.Content{}, false
	}
	n.scrubber.foundInFile.Store(m.Block.File)
	var content []byte
	source := &repairer{link: &n.attachment}
	n.replica.whileServingContents(func() { content = source.Fetch(context.Background(), m) })
	return m.Split(content)
}

// attachTimeout is how long Apply waits for Run. Opening the log takes up to two seconds longer
// than it takes to apply the first entry.
const attachTimeout = 5 * time.Second

// canAskPeers reports whether the log is attached. A node begins to replay its log just before
// that, so an entry waits for it. A restore at startup cannot, because the log waits for the
// restore.
func (n *Node) canAskPeers() bool {
	if n.replica.applying {
		select {
		case <-n.attached:
		case <-time.After(attachTimeout):
		}
	}
	return n.isAttached()
}

// requestContent, followed by an encoded contentPart, asks a node for part of a message's content.
// The answer is empty if the node does not have the message.
const requestContent = "content "

type contentPart struct {
	Queue  uint64
	ID     store.ID
	Offset uint32
}

const (
	contentPartBytes = 512 << 10
	contentTimeout   = 2 * time.Second
)

func (n *Node) answerContent(request []byte) (content []byte, err error) {
	var p contentPart
	if _, err := binary.Decode(request, binary.BigEndian, &p); err != nil {
		return nil, err
	}
	n.replica.readContents(func(c fsm.Contents) {
		err = backlog.Reading(func() error { // this node's copy may be corrupt too
			content = c.Copy(p.Queue, p.ID, p.Offset, contentPartBytes)
			return nil
		})
	})
	return content, err
}

// repairer implements backlog.Replica by fetching message contents from other nodes.
type repairer struct {
	link         *attachment
	replica      *replica // needed only by With, as is files
	files        *backlog.Files
	unresponsive []string // nodes that failed to answer and are not asked again
}

func (r *repairer) With(f func(fsm.Contents)) {
	r.replica.update(func(s *fsm.State) {
		if r.replica.files == r.files {
			f(s.Contents())
		}
	})
}

func (r *repairer) Fetch(ctx context.Context, m store.Stranded) []byte {
	for _, node := range r.peers() {
		if content, err := r.fetchFrom(ctx, node, m); err != nil {
			r.unresponsive = append(r.unresponsive, node)
		} else if _, intact := m.Split(content); intact {
			return content
		}
	}
	return nil
}

// peers lists the nodes to ask. The leader is first, because it is the most likely to answer. The
// nodes of other sites are last, and are skipped while they are silent.
func (r *repairer) peers() []string {
	var nodes, distant []string
	leadership, _ := r.link.log.Leadership()
	for _, member := range r.link.log.Members() {
		switch {
		case member.Node == r.link.self || slices.Contains(r.unresponsive, member.Node):
		case r.link.isDistant(member.Node):
			if !r.link.distant.get(member.Node).isSilent() {
				distant = append(distant, member.Node)
			}
		case member.Node == leadership.Node:
			nodes = slices.Insert(nodes, 0, member.Node)
		default:
			nodes = append(nodes, member.Node)
		}
	}
	return append(nodes, distant...)
}

func (r *repairer) fetchFrom(ctx context.Context, node string, m store.Stranded) (content []byte, err error) {
	for len(content) < m.ContentBytes() {
		// Cannot fail: the size is fixed.
		request, _ := binary.Append([]byte(requestContent), binary.BigEndian, contentPart{m.Queue, m.ID, uint32(len(content))})
		call, cancel := context.WithTimeout(ctx, contentTimeout)
		part, err := r.link.log.Call(call, node, request)
		cancel()
		if len(part) == 0 {
			return nil, err
		}
		content = piecewise.Append(content, part)
	}
	return content, nil
}

package broker

import (
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/triagemq/triagemq/broker/backlog"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// fetchDamaged is fsm.Options.Damaged: apply waits while other nodes are asked for the message. They
// still have it, either in its queue or among the contents that they keep for this purpose after
// applying the same entry.
func (n *Node) fetchDamaged(m store.Stranded, _ store.Content) (store.Content, bool) {
	if !n.isAttached() {
		return store.Content{}, false
	}
	n.damage.metIn.Store(m.Block.File)
	var content []byte
	n.replica.whileServingContents(func() { content = (&repairing{node: n}).Fetch(context.Background(), m) })
	return m.Split(content)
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
	contentBound     = 2 * time.Second
)

func (n *Node) answerContent(request []byte) (content []byte, err error) {
	var p contentPart
	if _, err := binary.Decode(request, binary.BigEndian, &p); err != nil {
		return nil, err
	}
	n.replica.readContents(func(c fsm.Contents) {
		err = backlog.Reading(func() error { // this disk may be damaged too
			content = c.Copy(p.Queue, p.ID, p.Offset, contentPartBytes)
			return nil
		})
	})
	return content, err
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
	for _, node := range r.peers() {
		if content, err := r.fetchFrom(ctx, node, m); err != nil {
			r.silent = append(r.silent, node)
		} else if _, whole := m.Split(content); whole {
			return content
		}
	}
	return nil
}

// peers lists the nodes to ask. The leader is first, because it is the most likely to answer.
func (r *repairing) peers() (nodes []string) {
	leadership, _ := r.node.log.Leadership()
	for _, member := range r.node.log.Members() {
		switch {
		case member.Node == r.node.self || slices.Contains(r.silent, member.Node):
		case member.Node == leadership.Node:
			nodes = slices.Insert(nodes, 0, member.Node)
		default:
			nodes = append(nodes, member.Node)
		}
	}
	return nodes
}

func (r *repairing) fetchFrom(ctx context.Context, node string, m store.Stranded) (content []byte, err error) {
	for len(content) < m.ContentBytes() {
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

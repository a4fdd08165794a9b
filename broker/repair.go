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

// fetchDamaged is fsm.Options.Damaged: apply waits while another node is asked. That has the message still where it is being delivered, since only this node can
// bring its acknowledgement; where the entry takes it out of its queue, perhaps not.
func (n *Node) fetchDamaged(m store.Stranded, _ store.Content) (store.Content, bool) {
	if !n.isAttached() {
		return store.Content{}, false
	}
	n.damage.metIn.Store(m.Block.File)
	return m.Split((&repairing{node: n}).Fetch(context.Background(), m))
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
	n.replica.change(func(s *fsm.State) {
		err = backlog.Reading(func() error { // this disk may be damaged too
			content = s.Contents().Copy(p.Queue, p.ID, p.Offset, contentPartBytes)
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

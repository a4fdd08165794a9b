package offline

import (
	"bytes"
	"context"
	"crypto/rand"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// A recovery goes on without the messages that the disk has damaged. They cannot go before the log is replayed: other messages would get their delivery tags, and be
// acknowledged in their place. So they take part with a marked body, and go at the end, with the dead letters and other copies that were made of them.

// newSalvagingReplica is one for a recovery.
func newSalvagingReplica() *replica {
	r := newReplica()
	r.mark = []byte(rand.Text())
	return r
}

// standIn is fsm.Options.Damaged.
func (r *replica) standIn(_ store.Stranded, found store.Content) (store.Content, bool) {
	if _, err := content.Scan(found.Properties); err != nil {
		found.Properties = []byte{0, 0}
	}
	found.Body = append(bytes.Clone(r.mark), make([]byte, max(len(found.Body)-len(r.mark), 0))...)
	return found, true
}

// salvage drops them, and takes their neighbours out of the damaged files.
func (r *replica) salvage() error {
	r.dropped = r.state.DropDamaged(r.mark)
	folder := r.files.Folder()
	for _, file := range folder.Files {
		if folder.Verify(file) == nil {
			continue
		}
		if _, _, err := r.files.Repair(context.Background(), file, r); err != nil {
			return err
		}
	}
	return nil
}

// With implements backlog.Replica.
func (r *replica) With(f func(fsm.Contents)) { f(r.state.Contents()) }

// Fetch implements backlog.Replica: there are no other nodes.
func (r *replica) Fetch(context.Context, store.Stranded) []byte { return nil }

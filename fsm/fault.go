package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/store"
)

// An entry that cannot be applied ends every node, and again at each start: to pass over it on one replica alone would be divergence. Its panic says which command it was, and the two ways on: a version that can apply
// it, on the same folder, or Options.SkipEntry on all nodes. That closes the origins whose batches the entry has, as if their nodes had been lost: their clients are disconnected, and know that what was not
// confirmed may not have happened.

// doing is the command that is being applied.
type doing struct {
	batch  *command.Item // nil: none
	number int           // from 0 within the batch
	kind   command.Kind
}

// explain is deferred by Apply.
func (s *State) explain(index uint64) {
	fault := recover()
	if fault == nil {
		return
	}
	if store.AsChanged(fault) != nil {
		panic(fault) // this node's disk is at fault, not the entry
	}
	at := ""
	if d := &s.doing; d.batch != nil {
		at = fmt.Sprintf(" at command %d (%v) of batch %d of %s, boot %d", d.number, d.kind, d.batch.Seq, d.batch.Origin.Node, d.batch.Origin.Boot)
	}
	panic(fmt.Sprintf("%v\n\nEntry %d of the log cannot be applied%s. Nothing is lost. `triagemq inspect log DIR --from %d --to %d` shows it. "+
		"Start a newer version on the same data folders, or see docs/operations/failover.md for --skip-entry.", fault, index, at, index, index))
}

package node

import (
	"context"
	"os"
	"runtime/debug"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/cmd/triagemq/internal/skip"
	"github.com/triagemq/triagemq/fsm"
)

// skippingMachine is the broker as the log sees it. It records the entries that are skipped, and
// turns a panic in an entry into an error. The node then exits with advice as its last line. After
// a panic, that line would be followed by the stacks of all goroutines.
type skippingMachine struct {
	*broker.Node
	node *Node
}

// Apply implements replicated.Machine.
func (m skippingMachine) Apply(index, term uint64, entry []byte) error {
	defer m.node.exitOnEntryError()
	skips := &m.node.skips
	if !skips.Has(index) {
		return m.Node.Apply(index, term, entry)
	}
	if err := skips.Check(index, m.FeatureLevel()); err != nil {
		return err
	}
	if err := m.Node.Apply(index, term, entry); err != nil {
		return err
	}
	m.node.log.Warn("skipped a log entry; every node of the cluster must skip it too", "index", index)
	if err := skips.RecordSkip(index); err != nil {
		m.node.log.Error("cannot record the skipped entry in the data directory; keep --skip-entry", "error", err)
	}
	m.node.noteSkip()
	return nil
}

// exitOnEntryError must be deferred. It does not return if an entry has failed, because the state
// is then half changed.
func (n *Node) exitOnEntryError() {
	recovered := recover()
	if recovered == nil {
		return
	}
	failure, ok := recovered.(*fsm.EntryError)
	if !ok {
		panic(recovered)
	}
	n.exiting.Do(func() {
		n.log.SetLevel(hclog.Off) // Other goroutines must not log after the advice.
		shutDownSockets()
		time.AfterFunc(adviceTimeout, func() { os.Exit(fatalExitCode) }) // The disk may hang.
		log := n.cfg.directLogger(os.Stderr)
		log.Error("cannot apply a log entry; please report this bug with the stack",
			"index", failure.Skip.Index, "stack", string(debug.Stack()))
		if err := n.skips.RecordFailure(failure); err != nil {
			log.Warn("cannot record the failed entry in the data directory", "error", err)
		}
		n.exit(skip.NodeError(failure))
	})
}

// noteSkip wakes snapshotAfterSkips. It does not block.
func (n *Node) noteSkip() {
	select {
	case n.skipped <- struct{}{}:
	default:
	}
}

// snapshotAfterSkips asks for a snapshot once the node has skipped an entry and has then caught up
// with its cluster. Later starts, even of an older version, do not reach that entry again.
func (n *Node) snapshotAfterSkips(ctx context.Context) {
	select {
	case <-n.skipped:
	case <-ctx.Done():
		return
	}
	_, connected := n.broker.Connected()
	select {
	case <-connected:
		n.group.AskSnapshot()
	case <-ctx.Done():
	}
}

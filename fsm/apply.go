package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
)

// Apply applies the log entry at index. Indexes must increase, and may skip Raft's own entries.
// Apply does not retain entry.
//
// It panics if the entry does not decode. Entries are checked before they are proposed, so either
// the log is corrupt or the code has a bug, and continuing would cause divergence.
func (s *State) Apply(index uint64, entry []byte) {
	if index <= s.applied {
		panic(fmt.Sprintf("fsm: entry %d applied after %d", index, s.applied))
	}
	defer s.annotatePanic(index)
	timeMillis, items, err := command.OpenEntry(entry)
	mustDecode(index, err)
	s.env.NowMillis = max(s.env.NowMillis, timeMillis)
	s.store.SetTime(s.env.NowMillis)
	s.index, s.ordinal, s.env.Budget = index, 0, s.limits.bulkBudget
	clear(s.router.charged)
	s.startWatch()
	s.processDueMessages()
	for {
		it, ok, err := items.Next()
		mustDecode(index, err)
		if !ok {
			break
		}
		s.applyItem(&it)
	}
	s.applied = index
	s.finishWatch()
	s.publishStreams()
	if s.ordinal > 0 && s.env.Level >= feature.LevelExactlyOnce {
		s.timeIndex.record(index, s.env.NowMillis)
	}
	if s.checkpointPending {
		s.checkpointPending = false
		s.takeCheckpoint()
	}
	if (s.options.Check || invariants) && !s.diverged {
		if err := s.Check(); err != nil {
			panic(fmt.Sprintf("fsm: after entry %d: %v", index, err))
		}
	}
}

func (s *State) applyItem(it *command.Item) {
	switch it.Kind {
	case command.ItemBatch:
		if s.index == s.options.SkipEntry {
			s.downOrigin(it.Origin)
			break
		}
		s.applyBatch(it)
	case command.ItemOriginOpen:
		s.openOrigin(it.Origin)
	case command.ItemOriginDown:
		s.downOrigin(it.Origin)
	case command.ItemTick:
		s.tick()
	case command.ItemMark:
		s.checkpointPending = true
	case command.ItemVerify:
		s.verifyCheckpoint(it)
	case command.ItemFeatureLevel:
		s.raiseLevel(it.Level)
	case command.ItemClockLag:
		s.clockLag = it.Lag
	case command.ItemResources:
		s.setResources(it.Resources)
	case command.ItemLayout:
		s.setLayout(*it.Layout)
	case command.ItemSeed:
		s.setSeed(it.Seed)
	case command.ItemClockStep:
		s.stepClock(it.Step)
	}
	s.dispatchScheduled()
	s.processDueMessages()
}

// applyBatch applies a batch of commands if and only if it is the next batch of its origin. The
// origin is the node that sent the batch, and its boot is the incarnation number of that node's
// process.
func (s *State) applyBatch(it *command.Item) {
	o := s.origins[it.Origin.Node]
	if o == nil || !o.open || o.boot != it.Origin.Boot || it.Seq <= o.lastBatch {
		return
	}
	if it.Seq != o.lastBatch+1 {
		if s.localOrigin == o {
			s.emitNode(Effect{Kind: BatchGap, Seq: o.lastBatch + 1})
		}
		return
	}
	s.env.MarkDirty(o)
	e := Effect{Kind: BatchApplied, Seq: it.Seq}
	if sizeBytes, done := s.applyCommands(o, it); done {
		o.lastBatch, o.partialCommands = it.Seq, 0
	} else {
		e.Kind, e.Count = BatchBegun, uint32(sizeBytes)
	}
	if s.localOrigin == o {
		s.emitNode(e)
	}
}

// applyCommands applies the commands of a batch that earlier entries have not applied, until the
// origin reaches its work limit for this entry. It returns the size of the commands that it
// applied, and whether the batch is complete.
func (s *State) applyCommands(o *origin, it *command.Item) (sizeBytes int, done bool) {
	if o.workIndex != s.index {
		o.work, o.workIndex = 0, s.index
	}
	s.env.Work = o.work
	rest := it.Commands
	for number := 0; len(rest) > 0; number++ {
		s.current = currentCommand{batch: it, number: number}
		kind, ref, payload, next, err := command.DecodeHead(rest)
		mustDecode(s.index, err)
		size := len(rest) - len(next)
		if rest = next; number < o.partialCommands {
			continue
		}
		sizeBytes += size
		s.current.kind = kind
		s.applyCommand(o, kind, ref, payload)
		s.dispatchScheduled()
		s.processDueMessages()
		// A diverged state may count more work than the cluster did. It must finish the batch,
		// because the log then has no resend that would continue it.
		if s.env.Work >= s.limits.work && s.env.Level >= feature.Level3 && !s.diverged {
			o.partialCommands = number + 1
			break
		}
	}
	o.work, s.current = s.env.Work, currentCommand{}
	return sizeBytes, len(rest) == 0
}

// applyCommand applies one command of an open origin, using its handler in the commands table.
func (s *State) applyCommand(o *origin, kind command.Kind, ref command.Ref, payload []byte) {
	// Skipping an unknown command would diverge from the replicas that can apply it.
	if kind.Level() == 0 {
		s.checkDecoded(fmt.Errorf("fsm: there is no %v", kind))
	}
	switch apply := commands[kind].applyOrigin; {
	case apply != nil:
		apply(s, o, s.decode(kind, ref, payload))
	case ref.Conn == 0:
		s.replyToAdmin(o, kind, ref, s.applyAdminCommand(kind, ref, payload))
	case commands[kind].applyRequest != nil:
		s.applyRequest(o, kind, ref, payload)
	default:
		// A command for an unknown, replaced or failed channel was sent before its node learned
		// that the channel was gone. Such a command must have no effect.
		if ch := o.cachedChannel(ref); ch != nil {
			s.env.Work += ch.session.CheckWork()
			if s.isMetered(ch.session) {
				s.meterCommand(ch.session, kind, ref, payload)
			}
			s.raiseException(ch, kind, s.applyOnChannel(ch, kind, ref, payload))
		}
	}
}

func (s *State) applyOnChannel(ch *channel, kind command.Kind, ref command.Ref, payload []byte) *refusal {
	if r := s.checkCommandLevel(command.NewestKind(kind, payload)); r != nil {
		return r
	}
	if apply := commands[kind].applyChannel; apply != nil {
		return apply(s, ch, s.decode(kind, ref, payload))
	}
	return nil
}

// applyAdminCommand applies an administrative command, which belongs to no connection.
func (s *State) applyAdminCommand(kind command.Kind, ref command.Ref, payload []byte) *refusal {
	if r := s.checkCommandLevel(kind); r != nil {
		return r
	}
	apply := commands[kind].applyAdmin
	if apply == nil {
		return refuse(NotImplemented, "%v is not an administrative command", kind)
	}
	c := s.decode(kind, ref, payload)
	if r := s.checkNotLocked(c); r != nil {
		return r
	}
	return apply(s, c)
}

// replyToAdmin emits the reply to an administrative command. The reply carries any error, because
// there is no channel on which to raise an exception.
func (s *State) replyToAdmin(o *origin, kind command.Kind, ref command.Ref, r *refusal) {
	if s.localOrigin != o {
		return
	}
	e := Effect{Kind: Replied, Ref: ref, Command: kind}
	if r != nil {
		e.Code, e.Text = r.Code, r.Text
	}
	s.emitNode(e)
}

// decode decodes a command. It reuses one struct per kind, so the result is valid only until the
// next command of the same kind is decoded.
func (s *State) decode(kind command.Kind, ref command.Ref, payload []byte) command.Command {
	c := s.commands[kind]
	if c == nil {
		c = commands[kind].newCommand()
		s.commands[kind] = c
	}
	s.checkDecoded(c.Decode(ref, payload))
	return c
}

// checkDecoded panics if a command fails to decode although it passed command.CheckItem.
func (s *State) checkDecoded(err error) {
	if err != nil {
		mustDecode(s.index, err)
	}
}

func mustDecode(index uint64, err error) {
	if err != nil {
		panic(fmt.Sprintf("fsm: entry %d does not decode: %v", index, err))
	}
}

// An entry that cannot be applied stops every node, and does so again after each restart, because
// skipping it on only one replica would cause divergence. The panic message names the command and
// the two ways out. One is to run a version that can apply the entry on the same data directories.
// The other is to set Options.SkipEntry on all nodes.
//
// Skipping an entry closes the origins whose batches it contains, as if their nodes had been lost.
// Their clients are disconnected, and must treat unconfirmed publishes as having an unknown
// outcome.

// currentCommand identifies the command that is being applied, for panic messages.
type currentCommand struct {
	batch  *command.Item // nil outside a batch
	number int           // position in the batch, from 0
	kind   command.Kind
}

// annotatePanic adds the position of the failed command and advice for the operator to a panic.
// Apply defers it.
func (s *State) annotatePanic(index uint64) {
	recovered := recover()
	if recovered == nil {
		return
	}
	if store.AsChanged(recovered) != nil {
		panic(recovered) // caused by this node's disk, not by the entry
	}
	at := ""
	if d := &s.current; d.batch != nil {
		at = fmt.Sprintf(" at command %d (%v) of batch %d of %s, boot %d", d.number, d.kind, d.batch.Seq, d.batch.Origin.Node, d.batch.Origin.Boot)
	}
	panic(fmt.Sprintf("%v\n\nEntry %d of the log cannot be applied%s. No data has been lost. To see the entry, run `triagemq inspect log DIR --from %d --to %d`. "+
		"Start a newer version on the same data directories, or see docs/operations/repair.md#skip-a-log-entry-that-cannot-be-applied for --skip-entry.", recovered, index, at, index, index))
}

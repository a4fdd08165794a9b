package fsm

import (
	"fmt"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// Apply applies the log entry at index. Indexes must increase, and may skip Raft's own entries.
// Apply does not retain entry.
//
// It panics with an *EntryError if the entry does not decode or runs into a bug. Entries are
// checked before they are proposed, so either the log is corrupt or the code is wrong, and
// continuing would cause divergence.
func (s *State) Apply(index uint64, entry []byte) {
	if index <= s.applied {
		panic(fmt.Sprintf("fsm: entry %d applied after %d", index, s.applied))
	}
	defer s.annotatePanic(index)
	s.progress = s.startProgress(index)
	timeMillis, items, err := command.OpenEntry(entry)
	mustDecode(index, err)
	s.env.NowMillis = max(s.env.NowMillis, timeMillis)
	s.store.SetTime(s.env.NowMillis)
	s.index, s.ordinal, s.env.Budget = index, 0, s.limits.bulkBudget
	clear(s.router.charged)
	s.startWatch()
	s.applyItems(items)
	if s.progress.isCutShort() {
		s.finishSkip()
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
	s.progress = entryProgress{}
}

// applyItems processes the due messages and then the items, until a Skip cuts the entry short.
func (s *State) applyItems(items command.ItemReader) {
	for first := true; !s.progress.isCutShort(); first = false {
		it, ok, err := items.Next()
		mustDecode(s.index, err)
		if first && !pausesTimers(&it) {
			s.processDueMessages()
		}
		if !ok {
			return
		}
		s.applyItem(&it)
	}
}

func (s *State) applyItem(it *command.Item) {
	switch it.Kind {
	case command.ItemBatch:
		if s.progress.dropsBatches {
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
		s.current.kind, s.current.conn = kind, ref.Conn
		s.applyCommand(o, kind, ref, payload)
		s.dispatchScheduled()
		s.processDueMessages()
		s.progress.commands++
		if s.progress.isCutShort() {
			break
		}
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

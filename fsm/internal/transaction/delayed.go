package transaction

import (
	"hash/crc32"
	"slices"

	"github.com/triagemq/triagemq/fsm/internal/auth"
	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// In the old protocol, all transactions of a producer have the same epoch. This could happen:
//
//  1. The producer sends an EndTxn on connection A, where it gets stuck.
//  2. It gives up on A, repeats the request on connection B, and begins its next transaction.
//  3. The request from A arrives, and ends that transaction halfway.
//
// A request is therefore accepted only on the connection that carried the previous one, or on a
// connection that was opened after the previous one had been applied. In step 3, A is neither. The
// node closes a refused connection, so a client that was still using it tries again on a new one.
//
// Clients send offsets to the coordinator of their group, and the other requests to that of their
// transaction, so each group is tracked separately. For offsets, a connection also counts as opened
// when it last ended a transaction of the ID.

// lastRequest identifies the latest request of one kind. The zero value accepts any connection.
type lastRequest struct {
	session uint64 // the serial of its connection's session
	index   uint64 // the log entry that applied it
}

// advance makes a request the latest one, unless it may have been overtaken. connectedAt is that of
// its command.
func (l *lastRequest) advance(from Caller, connectedAt uint64) *kernel.Refusal {
	if from.Session != l.session && connectedAt < l.index {
		return kernel.Refuse(kernel.Conflict, "the request may be outdated, because its producer has used another connection since it opened this one")
	}
	*l = lastRequest{session: from.Session, index: from.Entry}
	return nil
}

// stagesMax is the number of groups for which an ID remembers the latest StageOffsets.
const stagesMax = 8

// lastStage is the latest StageOffsets for one group.
type lastStage struct {
	lastRequest
	groupHash uint32 // A collision costs only a reconnect.
	isAwaited bool   // the producer has announced another one with a JoinTransaction
}

// stageOf returns the entry of a group, and makes it the most recently used one.
func (id *ID) stageOf(groupName string) *lastStage {
	entry := lastStage{groupHash: crc32.ChecksumIEEE([]byte(groupName))}
	at := slices.IndexFunc(id.stages, func(s lastStage) bool { return s.groupHash == entry.groupHash })
	switch {
	case at >= 0:
		entry = id.stages[at]
		id.stages = slices.Delete(id.stages, at, at+1)
	case len(id.stages) == stagesMax:
		id.stages = slices.Delete(id.stages, 0, 1)
	}
	id.stages = append(id.stages, entry)
	return &id.stages[len(id.stages)-1]
}

func (s *lastStage) advance(from Caller, connectedAt uint64) *kernel.Refusal {
	r := s.lastRequest.advance(from, connectedAt)
	if r == nil {
		s.isAwaited = false
	}
	return r
}

// abandonAwaitedStages is called when the producer ends a transaction. Offsets that it has
// announced and that have not arrived may be stuck on any connection, even on the
// one that it used last.
func (id *ID) abandonAwaitedStages(from Caller) {
	for i := range id.stages {
		if s := &id.stages[i]; s.isAwaited {
			s.lastRequest, s.isAwaited = lastRequest{index: from.Entry}, false
		}
	}
}

// HasStageBefore reports whether a principal owns an ID that has changed since a time, and has a
// group whose latest StageOffsets was applied before an index or has not arrived.
func (t *Table) HasStageBefore(who auth.Principal, index uint64, sinceMillis int64) bool {
	owner := t.users.Resolve(who).Actor()
	isBefore := func(s lastStage) bool { return s.index < index || s.session == 0 }
	for _, id := range t.ids.In(who.VHost) {
		if id.owner == owner && id.changedMillis >= sinceMillis && slices.ContainsFunc(id.stages, isBefore) {
			return true
		}
	}
	return false
}

package transaction

import "github.com/triagemq/triagemq/fsm/internal/kernel"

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
// transaction, so the two kinds are tracked separately.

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

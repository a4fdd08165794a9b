package checker

// Kinds of anomalies.
const (
	Lost        = "lost"        // it was there for certain, and is neither acknowledged in the last queue that it came to nor left there
	Phantom     = "phantom"     // came from a queue, and nobody had put it there
	Aborted     = "aborted"     // refused, or moved by a transaction that had failed, and yet delivered
	Resurrected = "resurrected" // handed out after it had left the queue for good
	Duplicate   = "duplicate"   // more than one copy of it came to a queue
	Misplaced   = "misplaced"   // is in another queue than the one where the operations put it
	Corrupt     = "corrupt"     // has another body than the one that was published
	Refused     = "refused"     // a valid replay, move, deletion or undo was refused or failed
	Torn        = "torn"        // reached some of the queues that it was published to, and not others
	Reordered   = "reordered"   // handed out after a message that stood behind it
	Overtaken   = "overtaken"   // handed out after a message of lower priority, while both waited
	Both        = "both"        // acknowledged, and a dead letter too
	Neither     = "neither"     // left its queue without an acknowledgement, and is no dead letter
	Misreasoned = "misreasoned" // a dead letter for a reason that nobody gave
	Beside      = "beside"      // handed out to a second consumer where one alone may be active
	Unfenced    = "unfenced"    // came with a fencing token that is not higher than the one before
	Early       = "early"       // came before it was due
	Late        = "late"        // came long after it was due, with no fault or overload to explain it
	Nonlinear   = "nonlinear"   // no order of the operations explains what clients were told
	Diverged    = "diverged"    // two nodes have another state at the same place of the log
	Hang        = "hang"        // an operation was open for longer than a client can be asked to wait
	Slow        = "slow"        // the pace of publishing was not back long after all was healed
	Silent      = "silent"      // nothing was confirmed for too long, though a majority of the nodes was healthy
	Unhealed    = "unhealed"    // the cluster or its clients did not work again after all was healed
	Swollen     = "swollen"     // a node's process took more memory than it may
	Killed      = "killed"      // the kernel killed a node for memory
)

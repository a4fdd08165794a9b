package node

// memoryBudget holds the size limits of the node's buffers. They share the memory between the
// watermark, at which the memory alarm blocks publishers, and the memory limit. Data that is
// already in transit when the alarm is raised needs that room. With plenty of memory, each buffer
// has the size that performs best. A low limit shrinks the buffers.
type memoryBudget struct {
	limitBytes int64 // the memory limit from which the other fields are derived
	// messageBytesMax limits one message, of which the leader has about six copies at once.
	messageBytesMax  int
	logCacheBytes    int64 // the cache of recent log entries
	appendEntriesMax int   // entries read at once for a lagging follower
	// The following limits apply to all connections together.
	pendingBytes      int
	inboundBytes      int   // large messages that are being received
	transactionBytes  int   // uncommitted transactions
	httpBytes         int   // bodies of HTTP requests
	streamReadBytes   int64 // buffers of the readers of streams
	kafkaBytes        int   // each of the Kafka port's budgets (see kafka.Config.BudgetBytes)
	kafkaProduceBytes int   // one Produce request
	connectionsMax    int   // assumes connectionBytes per connection
}

const (
	// connectionBytes estimates the stacks, buffers and socket memory of a connection that is busy
	// with small messages.
	connectionBytes = 96 << 10
	// Connections may use 1/connectionsDivisor of the limit.
	connectionsDivisor = 2
	// The largest message, and all messages that are being received, may use 1/messageDivisor of
	// the limit.
	messageDivisor = 32
)

func newMemoryBudget(limitBytes int64) memoryBudget {
	share := func(divisor, lowest, highest int64) int64 { return min(max(limitBytes/divisor, lowest), highest) }
	return memoryBudget{
		limitBytes:        limitBytes,
		messageBytesMax:   int(share(messageDivisor, 1<<20, 16<<20)),
		appendEntriesMax:  int(share(256<<20, 2, 8)),
		logCacheBytes:     share(32, 4<<20, 8<<20),
		pendingBytes:      int(share(32, 4<<20, 256<<20)),
		inboundBytes:      int(share(messageDivisor, 1<<20, 256<<20)),
		transactionBytes:  int(share(16, 1<<20, 256<<20)),
		httpBytes:         int(share(16, 4<<20, 256<<20)),
		streamReadBytes:   share(8, 4<<20, 256<<20),
		kafkaBytes:        int(share(messageDivisor, 4<<20, 256<<20)),
		kafkaProduceBytes: int(share(16, 4<<20, 100<<20)),
		connectionsMax:    int(share(connectionBytes*connectionsDivisor, 256, 1<<20)),
	}
}

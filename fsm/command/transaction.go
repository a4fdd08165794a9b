package command

// These are the kinds of the commands for Kafka's transactions. They need feature level 6. A
// transaction's batches are in AppendBatches.
const (
	KindInitTransactions Kind = 137
	KindJoinTransaction  Kind = 138
	KindStageOffsets     Kind = 139
	KindEndTransaction   Kind = 140
	KindAbortTransaction Kind = 141
)

// TransactionPartitionsMax is the number of partitions that one transaction can write to. Callers
// must check it before they append a JoinTransaction.
const TransactionPartitionsMax = 1024

// ProducerEpoch identifies one incarnation of a transactional producer.
type ProducerEpoch struct {
	ProducerID int64 // or NoProducer
	Epoch      uint16
}

func (p *ProducerEpoch) fields(f *codec) {
	f.int64(&p.ProducerID)
	f.uint16(&p.Epoch)
}

// TransactionRequest is the common part of the requests that belong to a transaction.
type TransactionRequest struct {
	Ref             Ref
	Request         uint64
	TransactionalID string
	ProducerEpoch
	// ConnectedAt is the last log index that the sender had applied before it read the first
	// request of the client's connection. It exposes requests that the client has given up on.
	// For StageOffsets, the sender notes the index again when the ID ends a transaction on that
	// connection.
	ConnectedAt uint64
}

// RequestNumber implements Request.
func (c *TransactionRequest) RequestNumber() uint64 { return c.Request }

func (c *TransactionRequest) fields(f *codec) {
	f.uint64(&c.Request)
	f.short(&c.TransactionalID)
	c.ProducerEpoch.fields(f)
	f.uint64(&c.ConnectedAt)
}

// InitTransactions gives a producer the next epoch of a transactional ID, and aborts the ID's open
// transaction. A producer that has just started sends NoProducer, and any other its own epoch.
type InitTransactions struct {
	Ref             Ref
	Request         uint64
	TransactionalID string
	ProducerEpoch
	ConnectedAt   uint64 // see TransactionRequest
	TimeoutMillis int64  // of the producer's transactions
}

// RequestNumber implements Request.
func (c *InitTransactions) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *InitTransactions) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindInitTransactions, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *InitTransactions) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindInitTransactions)
}

func (c *InitTransactions) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.TransactionalID)
	c.ProducerEpoch.fields(&f)
	f.uint64(&c.ConnectedAt)
	f.int64(&c.TimeoutMillis)
	return f
}

// JoinTransaction adds partitions or a consumer group to a transaction, and begins it if necessary.
// It adds all of them or none.
type JoinTransaction struct {
	TransactionRequest
	Group      string // or ""
	Partitions []GroupPartition
}

// Append implements Command.
func (c *JoinTransaction) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindJoinTransaction, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *JoinTransaction) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindJoinTransaction)
}

func (c *JoinTransaction) fields(f codec) codec {
	c.TransactionRequest.fields(&f)
	f.short(&c.Group)
	listLength(&f, &c.Partitions, TransactionPartitionsMax)
	for i := range c.Partitions {
		c.Partitions[i].fields(&f)
	}
	return f
}

// StageOffsets adds offsets of a consumer group to a transaction, which stores them if it commits.
// Its reply is like that of CommitGroupOffsets.
type StageOffsets struct {
	TransactionRequest
	Joins bool // the group joins the transaction without a JoinTransaction, as in KIP-890
	Group string
	GroupMember
	Generation int64 // negative if the producer does not speak for a member
	Offsets    []GroupOffset
}

// Append implements Command.
func (c *StageOffsets) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindStageOffsets, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *StageOffsets) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindStageOffsets)
}

func (c *StageOffsets) fields(f codec) codec {
	f.flags(&c.Joins)
	c.TransactionRequest.fields(&f)
	f.short(&c.Group)
	c.GroupMember.fields(&f)
	f.int64(&c.Generation)
	f.groupOffsets(&c.Offsets)
	return f
}

// EndTransaction commits or aborts a transaction. A repeat with the same outcome succeeds.
type EndTransaction struct {
	TransactionRequest
	Commit      bool
	RaisesEpoch bool // the next transaction gets a new epoch, as in KIP-890
}

// Append implements Command.
func (c *EndTransaction) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindEndTransaction, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *EndTransaction) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindEndTransaction)
}

func (c *EndTransaction) fields(f codec) codec {
	f.flags(&c.Commit, &c.RaisesEpoch)
	c.TransactionRequest.fields(&f)
	return f
}

// AbortTransaction is an operator's command that aborts the open transaction of a transactional ID,
// with the same effects as its timeout.
type AbortTransaction struct {
	Ref             Ref
	VHost           string
	TransactionalID string
	StartMillis     int64 // unless it is 0, the transaction must have begun at this time
	// Forget also removes the ID, so that another user can take it. No transaction needs to be open
	// then.
	Forget bool
}

// Append implements Command.
func (c *AbortTransaction) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindAbortTransaction, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *AbortTransaction) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindAbortTransaction)
}

func (c *AbortTransaction) fields(f codec) codec {
	f.flags(&c.Forget)
	f.short(&c.VHost)
	f.short(&c.TransactionalID)
	f.int64(&c.StartMillis)
	return f
}

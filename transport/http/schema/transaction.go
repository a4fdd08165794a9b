package schema

import "time"

// TransactionOpen is the Transaction.State of an ID that has an open transaction.
const TransactionOpen = "open"

// Transaction is a Kafka transactional ID, with its open transaction if it has one.
type Transaction struct {
	Name  string `json:"name"`  // the transactional ID
	VHost string `json:"vhost"` // its virtual host
	User  string `json:"user"`  // the user who owns it
	// `open` during a transaction, and then `committed` or `aborted`. It is `empty` until the
	// producer begins its first one.
	State string `json:"state"`
	// The ID of its producer, as a string because it is too large for some JSON parsers. After a
	// restore, it is null until a producer starts again.
	ProducerID    string `json:"producer_id" api:"null"`
	Epoch         int    `json:"producer_epoch"` // the epoch of its producer
	TimeoutMillis int64  `json:"timeout_ms"`     // how long a transaction may stay open
	// When the open transaction began, or null. It identifies that transaction.
	Started *time.Time `json:"started_at" api:"millis"`
	// When its last transaction ended or its producer started, or null while one is open.
	Ended          *time.Time `json:"ended_at" api:"millis"`
	PartitionCount int        `json:"partition_count"` // the partitions in the open transaction
	OffsetCount    int        `json:"offset_count"`    // the offsets that it stores if it commits
	CanAbort       bool       `json:"can_abort"`       // whether you may abort it, and delete the ID
	// The partitions in the open transaction. Lists omit this field.
	Partitions []TransactionPartition `json:"partitions,omitempty"`
	// The offsets that the open transaction stores if it commits. Lists omit this field.
	Offsets []TransactionOffset `json:"offsets,omitempty"`
}

// TransactionPartition is a partition in an open transaction.
type TransactionPartition struct {
	Topic     string `json:"topic"`     // the topic
	Partition int    `json:"partition"` // the number of the partition
	// The offset of the transaction's first record, or -1 if it has written none there.
	First int64 `json:"first_offset"`
	// The number of offsets from there to the end of the partition. Readers of committed records
	// wait for all of them, including those of other producers.
	Hidden uint64 `json:"hidden_offsets"`
}

// TransactionOffset is an offset of a consumer group that an open transaction will store.
type TransactionOffset struct {
	Group     string `json:"group"`     // the consumer group
	Topic     string `json:"topic"`     // the topic
	Partition int    `json:"partition"` // the number of the partition
	Offset    int64  `json:"offset"`    // the offset
}

// OpenTransaction is the oldest open transaction of a partition, for which its readers wait.
type OpenTransaction struct {
	// Its transactional ID, or null if you may not see that.
	Name    string    `json:"name" api:"null"`
	User    string    `json:"user" api:"null"`         // its user, or null like `name`
	Started time.Time `json:"started_at" api:"millis"` // when it began
	Timeout time.Time `json:"timeout_at" api:"millis"` // when it is aborted, unless it ends first
}

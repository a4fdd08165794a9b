package fsm

// TopicError is the error code of Kafka's protocol for a refusal that concerns a topic. Clients
// branch on these numbers, and they are more specific than a Code. 0 means none.
type TopicError int16

// These are the errors that the state machine reports.
const (
	TopicOffsetOutOfRange   TopicError = 1
	TopicCorruptBatch       TopicError = 2
	TopicUnknown            TopicError = 3 // also for an unknown partition
	TopicBatchTooLarge      TopicError = 10
	TopicInvalidName        TopicError = 17
	TopicAccessRefused      TopicError = 29
	TopicInvalidTimestamp   TopicError = 32
	TopicExists             TopicError = 36
	TopicInvalidPartitions  TopicError = 37
	TopicInvalidConfig      TopicError = 40
	TopicPolicyViolation    TopicError = 44 // a quota or another limit
	TopicOutOfOrderSequence TopicError = 45
	TopicStaleProducerEpoch TopicError = 47
	TopicInvalidRecord      TopicError = 87
	TopicUnknownID          TopicError = 100
)

// as sets the Kafka error of a refusal, which may be nil.
func (r *refusal) as(e TopicError) *refusal {
	if r != nil {
		r.topic = e
	}
	return r
}

// TopicReply is the part of a reply that only the requests for topics have. Unlike the rest of an
// Effect, it belongs to the Sink.
type TopicReply struct {
	// Results has an element for each partition of an AppendBatches or a DeleteRecords, in order.
	Results []PartitionResult
	// View describes the topic of a CreateTopic. It has no serials if it was only validated.
	View TopicView
	// ProducerID is the result of an InitProducer.
	ProducerID int64
}

// PartitionResult is the outcome of a request for one partition.
type PartitionResult struct {
	Code  Code
	Error TopicError
	Text  string // explains Error

	BaseOffset   int64 // the offset of the batch's first record, or -1
	AppendMillis int64 // the records' timestamp if the topic uses the time of the append, or -1
	StartOffset  int64 // the partition's first offset, or -1
	Duplicate    bool  // the batch had been appended before
}

func refusedPartition(r *refusal) PartitionResult {
	return PartitionResult{
		Code: r.code, Error: r.topic, Text: r.text, BaseOffset: -1, AppendMillis: -1, StartOffset: -1,
	}
}

// Package record encodes and decodes the records of which snapshots consist, and from which digests
// are computed. A record describes one object. It starts with the object's kind. Integers are
// varints, and strings and lists are prefixed with their length.
//
// The Put functions append to a record, and a [Reader] reads what they wrote. The package knows
// nothing about the objects themselves.
package record

// These constants identify the kind of an encoded object. The numbers must never change.
const (
	KindHead uint8 = iota + 1
	KindOrigin
	KindVHost
	KindExchange
	KindQueue
	KindBinding
	KindSession
	KindChannel
	KindConsumer
	KindUser
	KindPermission
	KindTopicPermission
	KindPolicy
	KindParameter
	KindProducer
	KindIDWindow
	KindMove
	KindAuditEntry
	KindSignOut
	KindVHostDefaults
	KindSchedule
	KindScheduleProgress
	KindAccessKey
	KindReport
	KindBatchProducer
	KindFeed
	KindGroup
	KindGroupOffset
	KindRunningJob
	KindBatch
	KindDebouncedJob
	KindTransactionalID
	KindAttachment
	KindUniqueJob

	KindEnd // follows the last kind
)

package feed

import (
	"fmt"
	"math"

	"github.com/triagemq/triagemq/fsm/internal/kernel"
)

// Cause classifies what keeps a feed from continuing. The numbers are part of the log and snapshot
// formats.
type Cause uint8

// The causes from TopicMissing on need an operator. The earlier ones can end by themselves.
const (
	Running   Cause = iota
	QueueFull       // a destination is at a length limit
	Quota           // the virtual host is at a quota
	Alarm           // a memory or disk alarm is raised
	Memory          // the leader keeps the remaining memory for other publishers
	TopicMissing
	DestinationMissing
	UserDeleted
	PermissionLost
	Loop       // the jobs would return to the topic, or one has done so too often
	Unroutable // the exchange has no destination for the record
	TooLarge   // the record exceeds a limit all by itself
	Invalid    // the record cannot be published in this form
	Unreadable // the leader cannot read the record
	causeCount
)

// EarlierRecords is the cause of a partition that waits for other partitions (see order.go). It is
// derived for views, and is never in the log or in a snapshot.
const EarlierRecords Cause = math.MaxUint8

// Locked is the cause of a feed whose virtual host is locked. It is derived like EarlierRecords.
const Locked Cause = math.MaxUint8 - 1

var causeNames = [causeCount]string{
	"none", "queue_full", "quota_exceeded", "alarm", "memory_low", "topic_missing", "destination_missing",
	"user_deleted", "permission_lost", "loop", "unroutable", "too_large", "invalid_record", "unreadable",
}

// String returns the name of the cause in the management API.
func (c Cause) String() string {
	switch c {
	case EarlierRecords:
		return "earlier_records"
	case Locked:
		return "vhost_locked"
	}
	return causeNames[c]
}

// NeedsOperator reports whether the feed stays where it is until someone changes something.
func (c Cause) NeedsOperator() bool { return c >= TopicMissing && c < causeCount }

// Hold says why a feed or one of its partitions cannot continue. It is the zero value if nothing
// holds it.
type Hold struct {
	Cause Cause
	// Reason never has a record's key or headers, because users who may not read the topic see it.
	// It has no changing numbers either, because the leader logs a step when it changes.
	Reason string
}

// ReasonReturned is the reason for the cause Loop if the leader has found the loop in the headers
// of a record. Unlike other holds, this one does not end by itself when the route is fixed.
const ReasonReturned = "the record has come back to the topic too often, for example as a dead letter"

// Holdf returns a hold with a formatted reason.
func Holdf(cause Cause, format string, args ...any) Hold {
	return Hold{cause, fmt.Sprintf(format, args...)}
}

// refusal returns the error for saving a feed that would be held, or nil.
func (h Hold) refusal() *kernel.Refusal {
	switch h.Cause {
	case Running:
		return nil
	case TopicMissing, DestinationMissing, UserDeleted:
		return kernel.Refuse(kernel.NotFound, "%s", h.Reason)
	case PermissionLost:
		return kernel.Refuse(kernel.AccessRefused, "%s", h.Reason)
	}
	return kernel.Refuse(kernel.PreconditionFailed, "%s", h.Reason)
}

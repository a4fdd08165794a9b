package fsm

import "fmt"

// FeedCause classifies what keeps a feed from continuing. The numbers are part of the log and
// snapshot formats.
type FeedCause uint8

// The causes from FeedTopicMissing on need an operator. The earlier ones can end by themselves.
const (
	FeedRunning   FeedCause = iota
	FeedQueueFull           // a destination is at a length limit
	FeedQuota               // the virtual host is at a quota
	FeedAlarm               // a memory or disk alarm is raised
	FeedMemory              // the leader keeps the remaining memory for other publishers
	FeedTopicMissing
	FeedDestinationMissing
	FeedUserDeleted
	FeedPermissionLost
	FeedLoop       // the jobs would return to the topic
	FeedUnroutable // the exchange has no destination for the record
	FeedTooLarge   // the record exceeds a limit all by itself
	FeedInvalid    // the record cannot be published in this form
	FeedUnreadable // the leader cannot read the record
	feedCauseCount
)

var feedCauseNames = [feedCauseCount]string{
	"none", "queue_full", "quota_exceeded", "alarm", "memory_low", "topic_missing", "destination_missing",
	"user_deleted", "permission_lost", "loop", "unroutable", "too_large", "invalid_record", "unreadable",
}

// String returns the name of the cause in the management API.
func (c FeedCause) String() string { return feedCauseNames[c] }

// NeedsOperator reports whether the feed stays where it is until someone changes something.
func (c FeedCause) NeedsOperator() bool { return c >= FeedTopicMissing }

// FeedHold says why a feed or one of its partitions cannot continue. It is the zero value if
// nothing holds it.
type FeedHold struct {
	Cause FeedCause
	// Reason never has a record's key or headers, because users who may not read the topic see it.
	// It has no changing numbers either, because the leader logs a step when it changes.
	Reason string
}

func holdFeed(cause FeedCause, format string, args ...any) FeedHold {
	return FeedHold{cause, fmt.Sprintf(format, args...)}
}

// refusal returns the error for saving a feed that would be held, or nil.
func (h FeedHold) refusal() *refusal {
	switch h.Cause {
	case FeedRunning:
		return nil
	case FeedTopicMissing, FeedDestinationMissing, FeedUserDeleted:
		return refuse(NotFound, "%s", h.Reason)
	case FeedPermissionLost:
		return refuse(AccessRefused, "%s", h.Reason)
	}
	return refuse(PreconditionFailed, "%s", h.Reason)
}

package fsm

import (
	"math"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/store"
	"github.com/triagemq/triagemq/fsm/stream"
)

// Every message enters its queues, streams and delayed exchanges in two steps. State.admit decides
// whether it may, and State.enqueue stores it and cannot fail. The decision depends on the cause of
// the arrival and on the type of each destination (admission_destination.go):
//
//   - A publish, a send or a transaction is refused by a quota, and by a length limit with
//     reject-publish. During an alarm, the node blocks it before it reaches the log.
//   - A Kafka batch is treated like a publish. Each of its records counts as a message. Tombstones
//     for a compacted topic may exceed a quota by its allowance, because they free room.
//   - The marker of a Kafka transaction is always admitted, because readers wait for it.
//   - A trace is skipped during an alarm, from 80% of a quota on, and where it does not fit.
//   - An edited copy is refused unless it fits the quota, the length limits and the disk.
//   - A moved message stays where it is unless it fits the length limits and the disk. A quota
//     bounds only the headers that it gains.
//   - The job of a feed waits in its topic for every limit, quota and alarm (admission_feed.go).
//   - A deleted message is always admitted, but checkUndoSpace can refuse the deletion as a whole.
//   - A completion job is always admitted when its batch ends, as its copy only replaces it.
//   - A dead letter or a due message is postponed under the conditions in the type pressure. One
//     that an operator releases early must also fit the length limits.
//
// Quotas and alarms exist from feature level 5 on. Below it no quota can be set and no alarm is in
// the log, so most rules need no check of the level.

// arrivalCause is the reason why a message arrives. TestAdmission needs a row for each cause.
type arrivalCause uint8

const (
	causePublish      arrivalCause = iota + 1 // a client or a schedule publishes it
	causeSend                                 // an SQS or SNS client sends it
	causeTransaction                          // a transaction that is being validated publishes it
	causeCommit                               // that transaction is being executed
	causeTrace                                // it is the trace of a publish or a delivery
	causeFeed                                 // a feed makes it of a record
	causeEdit                                 // it is the edited copy of another message
	causeMove                                 // a move, a replay, an undo or a redrive takes it there
	causeDeletion                             // an operator deletes it, and may undo that later
	causeRejection                            // it is the dead letter of a failed delivery
	causeTimer                                // it has expired, has overflowed or is due
	causeEarlyRelease                         // an operator ends its wait in an exchange or a delay queue
	causeAppend                               // it is a batch of a Kafka producer
	causeRelease                              // it is a completion job whose batch has ended
	causeMarker                               // it ends a Kafka transaction in one partition
	causeCount
)

// verdict is the result of State.admit.
type verdict uint8

const (
	verdictAdmitted verdict = iota + 1
	verdictRefused          // see arrival.refusal
	verdictWait             // the same message may be admitted later
	verdictTooLarge         // its copies for streams exceed StreamCopyBytesMax
)

// arrival is a message on its way into destinations of one virtual host.
type arrival struct {
	cause   arrivalCause
	vhost   *vhost
	content store.Content
	enqueueOptions

	// The destinations are valid until the next message is routed. admit may remove some.
	queues []*queue // includes streams
	delay  delayPlan

	dedup dedupRequest
	// leavesNoID is set for an unroutable message from level 7 on. No window stores its ID.
	leavesNoID bool
	series     arrivalSeries
	arrivalKeys
	earlier   *admittedEarlier // nil unless the command has other messages
	overlay   *txOverlay       // set for causeTransaction
	overtakes bool             // admitting it would overtake postponed messages of its source
	place     *keptPlace       // the position that an undo or an edit reuses, or nil
	batch     *stream.Batch    // set for causeAppend, whose only destination is a partition
	marker    *stream.Marker   // the same for causeMarker
	links     arrivalLinks

	deletesKeys bool // the batch has only tombstones, and its topic is compacted

	// admit sets the following fields.
	verdict         verdict
	refusal         *refusal
	hold            FeedHold // why the job of a feed has to wait
	full            []*queue // queues that refuse a publish, which the others may still take
	duplicateID     bool     // the exchange already has the deduplication ID
	duplicateQueues int      // number of queues that already have it
	duplicateIn     []*queue // those queues
	heldIn          []*queue // queues in which another job holds the unique key

	first newPlace // set by enqueue
}

// arrivalKeys holds what an arrival's job keys ask for; see publish_keys.go.
type arrivalKeys struct {
	unique      *uniqueKey         // nil if it has none
	ownDebounce arguments.Debounce // takes the place of its queues' settings
	request     dedupID            // identifies its idempotency key; see noteRequest
	hasRequest  bool               // it has an idempotency key
	addsRequest bool               // that key needs room, because the message has a destination
}

// dedupRequest is the deduplication ID of a publish. It is the zero value if neither the exchange
// nor a queue deduplicates.
type dedupRequest struct {
	on       bool
	id       dedupID
	exchange *exchange // nil unless the exchange deduplicates
}

// admittedEarlier adds up the messages of a command that have been admitted, so that the limits
// apply to the command as a whole.
type admittedEarlier struct {
	usage            Usage // usage of the admitted messages that are not enqueued yet
	streamBytes      int64 // bytes that those messages add to streams
	extraStreamBytes int64 // see streamCopies; includes those that are enqueued
	keys             keyCounts
}

// admit decides whether a message may enter its destinations, and reports whether it may. Its
// only effect on the replicated state is to add to the entry's work count.
func (s *State) admit(a *arrival) bool {
	switch a.cause {
	case causePublish, causeSend:
		a.decide(s.admitPublish(a))
	case causeAppend:
		a.decide(s.admitAppend(a))
	case causeTransaction:
		a.decide(a.overlay.admit(a))
	case causeCommit:
		dropHeldKeys(s, a)
		s.dropDuplicates(a)
		a.verdict = verdictAdmitted
	case causeTrace:
		a.verdict = s.admitTrace(a)
	case causeFeed:
		a.verdict, a.hold = verdictAdmitted, s.admitFeed(a)
		if a.hold.Cause != FeedRunning {
			a.verdict = verdictWait
		}
	case causeEdit:
		a.decide(s.admitEdit(a))
	case causeMove:
		a.verdict = s.admitMove(a)
	case causeDeletion, causeRelease, causeMarker:
		a.verdict = verdictAdmitted
	case causeRejection, causeTimer, causeEarlyRelease:
		a.verdict = s.admitForwarded(a)
	default:
		panic("fsm: an arrival without a cause")
	}
	return a.verdict == verdictAdmitted
}

func (a *arrival) decide(r *refusal) {
	a.verdict, a.refusal = verdictAdmitted, r
	if r != nil {
		a.verdict = verdictRefused
	}
}

// admitPublish checks a client's message. It moves the queues that are full to a.full. The
// caller decides whether the other queues get the message.
func (s *State) admitPublish(a *arrival) *refusal {
	if a.cause == causePublish || s.env.Level >= feature.Level5 {
		if reason := s.checkStreamCopies(a); reason != "" {
			return refuse(ResourceError, "%s", reason)
		}
	}
	// Duplicates come first, because a full queue must confirm a message that it already has.
	if a.unique != nil {
		dropHeldKeys(s, a)
	}
	cacheFull, r := s.checkDuplicates(a)
	if r != nil || a.duplicateID {
		return r
	}
	if a.hasKeys() {
		if r := checkRoomForKeys(s, a); r != nil {
			return r
		}
	}
	if a.vhost.quotas.limitsStorage() {
		// A full queue counts too, because it may dead-letter what it refuses.
		if r := s.checkPublishQuota(a, a.copies()+len(cacheFull)); r != nil {
			return r
		}
	}
	a.queues, a.full = s.splitByCapacity(a.queues, &a.content)
	a.full = append(a.full, cacheFull...)
	return nil
}

func (s *State) checkPublishQuota(a *arrival, copies int) *refusal {
	change := a.usageOf(copies)
	change.Sub(replacedUsage(s, a))
	if a.earlier != nil {
		a.earlier.usage.Add(change)
		change = a.earlier.usage
	}
	return s.checkClientQuota(a.vhost, change)
}

// admitAppend checks a Kafka batch.
func (s *State) admitAppend(a *arrival) *refusal {
	change := batchUsage(a.batch.Count, a.batch.Data)
	if a.deletesKeys && s.env.Level >= feature.TombstonesAboveQuota && a.vhost.allows(change) {
		return nil
	}
	return s.checkClientQuota(a.vhost, change)
}

// checkClientQuota is like vhost.checkQuota, and counts a refusal. An offline recovery
// (State.diverged) keeps messages that were already consumed, so its usage is too high. It must not
// refuse a publish that the cluster confirmed.
func (s *State) checkClientQuota(v *vhost, change Usage) *refusal {
	r := v.checkQuota(change)
	if r == nil || s.diverged {
		return nil
	}
	v.quotaRefusals++
	return r
}

// checkStreamCopies returns the reason why a client's message has too many copies for streams, or
// "". A single copy is always allowed, because it is no larger than its log entry, and the disk
// alarm blocks its publisher in time.
func (s *State) checkStreamCopies(a *arrival) (reason string) {
	if len(s.streams.all) == 0 {
		return ""
	}
	sizeBytes, extraBytes := s.streamCopies(a.queues, &a.content)
	if e := a.earlier; e != nil {
		e.streamBytes += sizeBytes
		e.extraStreamBytes += extraBytes
		sizeBytes, extraBytes = e.streamBytes, e.extraStreamBytes
	}
	switch {
	case extraBytes > StreamCopyBytesMax:
		return tooManyStreamCopies
	case extraBytes > 0 && s.exceedsStreamCeiling(sizeBytes) && !s.diverged:
		return noDiskForStreamCopies
	}
	return ""
}

// traceBytesMax is the size at which a queue or a stream gets no more trace messages, so that an
// unread trace cannot cause an alarm.
const traceBytesMax = 128 << 20

// admitTrace removes the destinations that have no room for a trace message. Traces leave the last
// fifth of a quota to the messages that they describe.
func (s *State) admitTrace(a *arrival) verdict {
	var accepting []*queue
	for _, q := range a.queues {
		if q.destination().acceptsTrace(a.content, s.env.Level) {
			accepting = append(accepting, q)
		}
	}
	a.queues = accepting
	switch {
	case len(accepting) == 0 || s.resources.Alarm():
		return verdictRefused
	case s.env.Level < feature.Level5:
		return verdictAdmitted
	}
	sizeBytes, extraBytes := s.streamCopies(accepting, &a.content)
	if extraBytes > StreamCopyBytesMax || s.streamsLackDisk(sizeBytes) {
		return verdictRefused
	}
	change, quotas := a.usageOf(len(accepting)), &a.vhost.quotas
	change.Add(Usage{Messages: max(quotas.Messages, 0) / 5, Bytes: max(quotas.Bytes, 0) / 5})
	if a.vhost.checkQuota(change) != nil {
		return verdictRefused
	}
	return verdictAdmitted
}

// admitEdit checks an edited copy. It adds to the usage, because the original is kept for an undo.
func (s *State) admitEdit(a *arrival) *refusal {
	if r := s.checkClientQuota(a.vhost, a.usageOf(1)); r != nil {
		return r
	}
	if s.admitMove(a) == verdictAdmitted {
		return nil
	}
	label := queueLabel(a.queues[0].name, a.vhost)
	if a.queues[0].stream != nil {
		return refuse(PreconditionFailed, "a node does not have enough disk space for %s", label)
	}
	return refuse(PreconditionFailed, "%s is full", label)
}

// admitMove checks a message that only changes its place. It never displaces another message.
func (s *State) admitMove(a *arrival) verdict {
	sizeBytes, _ := s.streamCopies(a.queues, &a.content)
	fits := a.fits()
	if a.place != nil && a.place.occupant != 0 {
		fits = s.hasRoomInstead(a.queues[0], &a.content, a.place.occupant)
	}
	if !fits || s.streamsLackDisk(sizeBytes) || s.exceedsAllowance(a) {
		return verdictWait
	}
	return verdictAdmitted
}

// pressure lists the conditions that can postpone a dead letter or a due message. Such a message
// has no publisher to refuse or to block, so it waits where it is. It still moves on if consumers
// are keeping up, because they may need it in order to free the memory or the quota.
type pressure struct {
	alarm      bool // an alarm is raised; false for a rejected message with one destination
	diskFull   bool // its copies for streams must not be written
	overQuota  bool // see exceedsAllowance
	overtakes  bool // see arrival.overtakes
	multiplies bool // it has several destinations, which makes the other conditions stricter
}

func (p pressure) exists() bool { return p.alarm || p.diskFull || p.overQuota || p.overtakes }

// admitForwarded checks a dead letter or a due message. It enters all of its destinations or none.
func (s *State) admitForwarded(a *arrival) verdict {
	if a.cause == causeEarlyRelease && !a.fits() {
		return verdictWait
	}
	if s.env.Level < feature.Level5 {
		return verdictAdmitted
	}
	sizeBytes, extraBytes := s.streamCopies(a.queues, &a.content)
	if extraBytes > StreamCopyBytesMax {
		return verdictTooLarge
	}
	multiplies := a.copies() > 1
	p := pressure{
		alarm:      s.resources.Alarm() && (a.cause != causeRejection || multiplies),
		diskFull:   s.streamsLackDisk(sizeBytes),
		overQuota:  s.exceedsAllowance(a),
		overtakes:  a.overtakes,
		multiplies: multiplies,
	}
	if p.exists() && !a.all(func(d destination) bool { return d.acceptsUnder(p) }) {
		return verdictWait
	}
	return verdictAdmitted
}

// allowanceBytesMin is the allowance of a max-bytes quota that is smaller than this.
const allowanceBytesMin = 16 << 20

// exceedsAllowance reports whether forwarding a stored message would take the usage too far above a
// quota, through further copies or new headers. A tenant at its quota must be able to drain its
// queues, so the broker's own work may exceed each quota by an allowance of the same size.
func (s *State) exceedsAllowance(a *arrival) bool {
	v := a.vhost
	if !v.quotas.limitsStorage() {
		return false
	}
	leaving := a.content.Usage()
	if a.source != 0 {
		leaving = s.store.UsageOf(a.source)
	}
	arriving := a.usageOf(a.copies())
	return !v.allows(Usage{Messages: arriving.Messages - 1, Bytes: arriving.Bytes - leaving.Bytes})
}

// allows reports whether a change stays within the storage quotas plus their allowances.
func (v *vhost) allows(change Usage) bool {
	messagesMax := withAllowance(v.quotas.Messages, 0)
	bytesMax := withAllowance(v.quotas.Bytes, allowanceBytesMin)
	return !exceedsQuota(messagesMax, v.usage.Messages, change.Messages) &&
		!exceedsQuota(bytesMax, v.usage.Bytes, change.Bytes)
}

// withAllowance returns a quota plus its allowance, or NoLimit if the quota is not set or the sum
// would overflow.
func withAllowance(quota, allowanceMin int64) int64 {
	if quota < 0 || quota > math.MaxInt64/2 {
		return command.NoLimit
	}
	return quota + max(quota, allowanceMin)
}

// deletedInDiskAlarmMax bounds the messages that are kept for an undo during a disk alarm. Each
// gains a header of about 250 bytes, so deleting a large backlog could fill the disk.
const deletedInDiskAlarmMax = 100_000

// checkUndoSpace refuses a step of a deletion for which the disks have no room. It decides for the
// step as a whole, so that the operator gets an error instead of skipped messages.
func (s *State) checkUndoSpace(v *vhost, way command.Way) *refusal {
	deleted := v.queues[DeletedQueue]
	if way != command.WayTrash || !s.resources.DiskAlarm || deleted == nil || deleted.stored() < deletedInDiskAlarmMax {
		return nil
	}
	return refuse(PreconditionFailed, "a disk alarm is active, and a deletion that can be undone needs disk space; "+
		"delete the messages permanently with --forever (forever=true in the API)")
}

// copies returns the number of destinations.
func (a *arrival) copies() int { return len(a.queues) + len(a.delay.exchanges) }

// usageOf returns the usage of a number of copies of the message.
func (a *arrival) usageOf(copies int) Usage {
	return Usage{Messages: int64(copies), Bytes: int64(copies) * a.content.Usage().Bytes}
}

// fits reports whether every destination stays within its length limits with the message.
func (a *arrival) fits() bool {
	return a.all(func(d destination) bool { return d.hasRoomFor(a.content) })
}

// all reports whether a condition holds for every destination.
func (a *arrival) all(condition func(destination) bool) bool {
	for _, q := range a.queues {
		if !condition(q.destination()) {
			return false
		}
	}
	for _, x := range a.delay.exchanges {
		if !condition((*delayDestination)(x)) {
			return false
		}
	}
	return true
}

package command

import "github.com/triagemq/triagemq/fsm/content"

// These are the kinds of the commands for feeds. All of them are administrative commands and need
// feature level 5.
const (
	KindPutFeed    Kind = 113
	KindChangeFeed Kind = 114
	KindStepFeed   Kind = 115
)

// FeedJobsMax limits the jobs of one StepFeed.
const FeedJobsMax = 1000

// FeedFromNext is the value of FeedDefinition.FromMillis for a feed that starts at the end of its
// topic.
const FeedFromNext = -1

// FeedDefinition says what a feed reads and where its jobs go.
type FeedDefinition struct {
	Topic string
	// If Exchange is empty, RoutingKey is the name of a queue.
	Exchange, RoutingKey string
	RouteByKey           bool // the key of each record replaces RoutingKey
	SkipUnroutable       bool // otherwise the feed waits at a record that the exchange cannot route
	// FromMillis is the time of the first record that a new feed reads, 0 for the oldest record, or
	// FeedFromNext.
	FromMillis int64
}

// PutFeed creates or changes a feed. An existing feed keeps its offsets, and its topic cannot
// change. It fails with AccessRefused if Actor may not change the feed or Owner lacks a permission,
// with NotFound if an object does not exist, and otherwise with PreconditionFailed.
type PutFeed struct {
	Ref           Ref
	VHost, Name   string
	Actor, Scopes string // who asks for the change; see fsm.Principal
	Owner         string // the user whose permissions the feed has

	// If neither Pause nor Resume is set, a paused feed stays paused.
	Pause, Resume bool
	// Imported lets an administrator store a feed that cannot run at present, so that every export
	// can be imported.
	Imported bool

	FeedDefinition
}

// Append implements Command.
func (c *PutFeed) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutFeed, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutFeed) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutFeed)
}

func (c *PutFeed) fields(f codec) codec {
	f.flags(&c.Pause, &c.Resume, &c.Imported, &c.RouteByKey, &c.SkipUnroutable)
	f.short(&c.VHost)
	f.short(&c.Name)
	f.short(&c.Actor)
	f.scopes(&c.Scopes)
	f.short(&c.Owner)
	f.short(&c.Topic)
	f.short(&c.Exchange)
	f.short(&c.RoutingKey)
	f.int64(&c.FromMillis)
	return f
}

// These are the values of ChangeFeed.Action.
const (
	FeedPause uint8 = iota + 1
	FeedResume
	FeedDelete
	FeedSkip // passes over one record
)

// ChangeFeed pauses, resumes or deletes a feed, or makes it skip a record. It fails with NotFound
// if there is no such feed, and with AccessRefused unless Actor is its owner or an administrator.
type ChangeFeed struct {
	Ref           Ref
	VHost, Name   string
	Actor, Scopes string
	Action        uint8

	// For FeedSkip, these name the record. It must be the next one of its partition, so that a
	// repeated request cannot skip another.
	Partition uint16
	Offset    uint64
}

// Append implements Command.
func (c *ChangeFeed) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindChangeFeed, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ChangeFeed) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindChangeFeed)
}

func (c *ChangeFeed) fields(f codec) codec {
	f.short(&c.VHost)
	f.short(&c.Name)
	f.short(&c.Actor)
	f.scopes(&c.Scopes)
	f.uint8(&c.Action)
	f.uint16(&c.Partition)
	f.uint64(&c.Offset)
	return f
}

// FeedJob is the job that the leader has made of one record.
type FeedJob struct {
	Offset                       uint64
	RoutingKey, Properties, Body []byte // These alias the payload after Decode.
}

// StepFeed enqueues jobs in order until one does not fit, and moves the feed's offset in one
// partition past those that it has enqueued. The leader proposes it. It fails with
// PreconditionFailed, and has no effect, unless Version, Stream and From are still current.
type StepFeed struct {
	Ref         Ref
	VHost, Name string
	Version     uint64
	Partition   uint16
	Stream      uint64 // the serial of the partition
	From        uint64 // the offset at which the leader found the feed
	To          uint64 // the offset of the feed once all jobs have been enqueued
	Jobs        []FeedJob

	// Cause, which is an fsm.FeedCause, and Reason say why the leader does not send the record at
	// To. They are zero if nothing keeps it from doing so, or Cause is FeedVacant.
	Cause  uint8
	Reason string
}

// FeedVacant is a StepFeed.Cause that holds nothing. It says that the step's offsets without a job
// are markers, aborted or compacted, so the feed has not missed them. It needs feature level 6.
const FeedVacant uint8 = 128

// Append implements Command.
func (c *StepFeed) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindStepFeed, c.Ref)).finishEncode()
}

// Decode implements Command. It validates the properties of the jobs.
func (c *StepFeed) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindStepFeed)
}

// feedReasonBytesMax limits StepFeed.Reason, which can have the names of three objects.
const feedReasonBytesMax = 2 << 10

func (c *StepFeed) fields(f codec) codec {
	f.short(&c.VHost)
	f.short(&c.Name)
	f.uint64(&c.Version)
	f.uint16(&c.Partition)
	f.uint64(&c.Stream)
	f.uint64(&c.From)
	f.uint64(&c.To)
	f.uint8(&c.Cause)
	f.long(&c.Reason)
	f.limit(len(c.Reason), feedReasonBytesMax)
	listLength(&f, &c.Jobs, FeedJobsMax)
	for i := range c.Jobs {
		c.Jobs[i].fields(&f)
	}
	return f
}

func (j *FeedJob) fields(f *codec) {
	f.uint64(&j.Offset)
	f.shortBytes(&j.RoutingKey)
	f.longBytes(&j.Properties)
	f.longBytes(&j.Body)
	if !f.encoding && f.err == nil {
		_, f.err = content.Scan(j.Properties)
	}
}

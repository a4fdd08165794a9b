package command

// Kinds of the commands below. They require feature level 6.
const (
	KindCancelJobs Kind = 132
	KindRenewJobs  Kind = 133
)

// KindCancelBatch requires feature.LastingCancellation.
const KindCancelBatch Kind = 147

// CancelExchange is the name of the pseudo-exchange to which AMQP clients publish cancellations,
// and of the pseudo-queue to which SQS clients send them.
const CancelExchange = "triagemq.cancel"

// FoundJobs names the messages that a node's search for a job ID has found in one queue.
type FoundJobs struct {
	Ref     Ref
	Request uint64
	Queue   string // a queue, or a delayed exchange with its prefix
	Places  []byte // at most PlacesMax positions, encoded by AppendPlace
}

// RequestNumber implements Request.
func (c *FoundJobs) RequestNumber() uint64 { return c.Request }

// EachPlace calls f for each position in c.Places.
func (c *FoundJobs) EachPlace(f func(p Place)) { eachPlace(c.Places, f) }

func (c *FoundJobs) fields(f *codec) {
	f.uint64(&c.Request)
	f.short(&c.Queue)
	f.longBytes(&c.Places)
	f.limit(len(c.Places), PlacesMax*placeBytes)
}

// CancelJobs removes the jobs that are waiting, and marks those that are running. The body of its
// reply has one CancelOutcome for each place.
type CancelJobs struct {
	FoundJobs
	// BoundFor is set if the jobs wait in a delayed exchange or a delay queue, and will go only to
	// this queue. The user then needs permission for this queue instead.
	BoundFor string
}

// CancelOutcome says what CancelJobs did with a job.
type CancelOutcome uint8

// These are the outcomes.
const (
	CancelMissed  CancelOutcome = iota // the job has left the queue since the search
	CancelRemoved                      // the job was waiting
	CancelMarked                       // the job is running
)

// Append implements Command.
func (c *CancelJobs) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCancelJobs, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CancelJobs) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCancelJobs)
}

func (c *CancelJobs) fields(f codec) codec {
	c.FoundJobs.fields(&f)
	f.short(&c.BoundFor)
	return f
}

// RenewJobs is a progress report that named its job by an ID. It fails with NotFound if none of the
// jobs is running, and with Conflict if one has been canceled.
type RenewJobs struct {
	FoundJobs
	Progress string
}

// Append implements Command.
func (c *RenewJobs) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindRenewJobs, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *RenewJobs) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindRenewJobs)
}

func (c *RenewJobs) fields(f codec) codec {
	c.FoundJobs.fields(&f)
	f.long(&c.Progress)
	f.limit(len(c.Progress), ReportBytesMax)
	return f
}

// CancelBatch marks a batch as canceled, so that it cancels the members that are published later.
// CancelJobs removes those that are stored.
type CancelBatch struct {
	Ref     Ref
	Request uint64
	Serial  uint64
}

// RequestNumber implements Request.
func (c *CancelBatch) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *CancelBatch) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCancelBatch, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CancelBatch) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCancelBatch)
}

func (c *CancelBatch) fields(f codec) codec {
	f.uint64(&c.Request)
	f.uint64(&c.Serial)
	return f
}

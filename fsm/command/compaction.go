package command

// These are the kinds of the commands with which the leader compacts a partition. All of them are
// administrative commands and need feature level 6.
const (
	KindChangeCompaction Kind = 144
	KindStepCompaction   Kind = 145
	KindSwapCompaction   Kind = 146
)

// CompactionStepBytesMax limits StepCompaction.Data.
const CompactionStepBytesMax = 256 << 10

// CompactionTarget names a partition, and the version of its compaction for which a command was
// built. The command fails with PreconditionFailed, and has no effect, at any other version.
type CompactionTarget struct {
	Stream  uint64 // the serial of the partition
	Version uint64
}

func (t *CompactionTarget) fields(f *codec) {
	f.uint64(&t.Stream)
	f.uint64(&t.Version)
}

// These are the values of ChangeCompaction.Action. All but CompactionSeal raise the version, and
// drop any staging segment.
const (
	CompactionSeal         uint8 = iota + 1 // seals the newest segment, which starts at Offset
	CompactionBeginPass                     // begins a pass that ends at Offset
	CompactionBeginStaging                  // begins a staging segment for the segment at Offset
	CompactionAdvance                       // passes over the segments before Offset
	CompactionComplete                      // completes the pass
	CompactionDiscard                       // only drops the staging segment, and records Failure
)

// ChangeCompaction moves the compaction of a partition from one phase to the next.
type ChangeCompaction struct {
	Ref Ref
	CompactionTarget
	Action uint8
	Offset uint64
	// HasTombstones says that the pass that is being completed has met new tombstones.
	HasTombstones bool
	Failure       string
}

// Append implements Command.
func (c *ChangeCompaction) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindChangeCompaction, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ChangeCompaction) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindChangeCompaction)
}

func (c *ChangeCompaction) fields(f codec) codec {
	f.flags(&c.HasTombstones)
	c.CompactionTarget.fields(&f)
	f.uint8(&c.Action)
	f.uint64(&c.Offset)
	f.short(&c.Failure)
	return f
}

// StepCompaction appends bytes to a partition's staging segment, which must end at Position. They
// need not be whole records.
type StepCompaction struct {
	Ref Ref
	CompactionTarget
	Position uint32
	Data     []byte // aliases the payload after Decode
}

// Append implements Command.
func (c *StepCompaction) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindStepCompaction, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *StepCompaction) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindStepCompaction)
}

func (c *StepCompaction) fields(f codec) codec {
	c.CompactionTarget.fields(&f)
	f.uint32(&c.Position)
	f.longBytes(&c.Data)
	f.limit(len(c.Data), CompactionStepBytesMax)
	return f
}

// SwapCompaction replaces sealed segments of a partition with its staging segment, and raises the
// version. The other fields are those of stream.Rewritten.
type SwapCompaction struct {
	Ref Ref
	CompactionTarget
	Next                                         uint64
	RecordsEnd, Bytes, CRC, Messages, SourcesCRC uint32
}

// Append implements Command.
func (c *SwapCompaction) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSwapCompaction, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *SwapCompaction) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSwapCompaction)
}

func (c *SwapCompaction) fields(f codec) codec {
	c.CompactionTarget.fields(&f)
	f.uint64(&c.Next)
	f.uint32(&c.RecordsEnd)
	f.uint32(&c.Bytes)
	f.uint32(&c.CRC)
	f.uint32(&c.Messages)
	f.uint32(&c.SourcesCRC)
	return f
}

package command

// KindResetOffsets is the kind of ResetOffsets, which needs feature level 5.
const KindResetOffsets Kind = 107

// ResetPartitionsMax limits the list of a ResetOffsets.
const ResetPartitionsMax = 256

// PartitionOffset is an offset in one partition of a stream.
type PartitionOffset struct {
	Partition uint32
	Offset    uint64
}

// ResetOffsets is like ResetOffset for several partitions of a stream. It changes all of them or
// none. The name counts as existing if any partition of the stream has it.
type ResetOffsets struct {
	Ref         Ref
	Queue, Name string
	Create      bool // create the name if it does not exist
	Delete      bool // forget the name in the partitions instead
	Offsets     []PartitionOffset
}

// Append implements Command.
func (c *ResetOffsets) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindResetOffsets, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ResetOffsets) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindResetOffsets)
}

func (c *ResetOffsets) fields(f codec) codec {
	f.flags(&c.Create, &c.Delete)
	f.short(&c.Queue)
	f.short(&c.Name)
	listLength(&f, &c.Offsets, ResetPartitionsMax)
	for i := range c.Offsets {
		f.uint32(&c.Offsets[i].Partition)
		f.uint64(&c.Offsets[i].Offset)
	}
	return f
}

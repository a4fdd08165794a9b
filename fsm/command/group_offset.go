package command

// These are the kinds of the requests for the offsets of consumer groups. They need feature level
// 5. Their replies have one of Kafka's error codes for each partition.
const (
	KindCommitGroupOffsets Kind = 105
	KindDeleteGroupOffsets Kind = 106
)

// These constants limit the commands below. Callers must check them before Append.
const (
	GroupOffsetsMax             = 1000
	GroupOffsetMetadataBytesMax = 4096
)

// GroupPartition names a partition on which a group may have an offset.
type GroupPartition struct {
	Topic     string
	Partition uint32
}

func (p *GroupPartition) fields(f *codec) {
	f.short(&p.Topic)
	f.uint32(&p.Partition)
}

// GroupOffset is what a group commits for one partition.
type GroupOffset struct {
	GroupPartition
	Offset      int64 // the next record to read; it need not lie within the partition
	LeaderEpoch int64 // or -1
	Metadata    string
}

// CommitGroupOffsets stores offsets of a group, which may move backward. A negative Generation
// commits without a membership. That creates the group, and is refused while it has members.
type CommitGroupOffsets struct {
	Ref     Ref
	Request uint64
	Group   string
	GroupMember
	Generation int64
	Offsets    []GroupOffset
}

// RequestNumber implements Request.
func (c *CommitGroupOffsets) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *CommitGroupOffsets) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCommitGroupOffsets, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CommitGroupOffsets) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCommitGroupOffsets)
}

func (c *CommitGroupOffsets) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Group)
	c.GroupMember.fields(&f)
	f.int64(&c.Generation)
	f.groupOffsets(&c.Offsets)
	return f
}

func (f *codec) groupOffsets(offsets *[]GroupOffset) {
	listLength(f, offsets, GroupOffsetsMax)
	for i := range *offsets {
		o := &(*offsets)[i]
		o.GroupPartition.fields(f)
		f.int64(&o.Offset)
		f.int64(&o.LeaderEpoch)
		f.long(&o.Metadata)
		f.limit(len(o.Metadata), GroupOffsetMetadataBytesMax)
	}
}

// DeleteGroupOffsets deletes offsets of a group, except on topics to which a member subscribes.
type DeleteGroupOffsets struct {
	Ref        Ref
	Request    uint64
	Group      string
	Partitions []GroupPartition
}

// RequestNumber implements Request.
func (c *DeleteGroupOffsets) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *DeleteGroupOffsets) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteGroupOffsets, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteGroupOffsets) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteGroupOffsets)
}

func (c *DeleteGroupOffsets) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Group)
	listLength(&f, &c.Partitions, GroupOffsetsMax)
	for i := range c.Partitions {
		c.Partitions[i].fields(&f)
	}
	return f
}

package command

// These are the kinds of the requests that manage Kafka topics. They need feature level 5. A
// refusal has a Kafka error code besides its own, in fsm.Effect.TopicError.
const (
	KindCreateTopic    Kind = 89
	KindAddPartitions  Kind = 90
	KindConfigureTopic Kind = 91
	KindDeleteTopic    Kind = 92
	KindDeleteRecords  Kind = 93
)

// TopicPartitionsMax is the number of partitions that one AppendBatches or DeleteRecords can name.
const TopicPartitionsMax = 10_000

// CreateTopic creates a stream with partitions. The reply describes the topic.
type CreateTopic struct {
	Ref          Ref
	Request      uint64
	ValidateOnly bool
	Name         string
	Partitions   uint32
	Config       []byte // encoded table of strings, with Kafka's names
}

// RequestNumber returns the number that the reply echoes.
func (c *CreateTopic) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *CreateTopic) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCreateTopic, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CreateTopic) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCreateTopic)
}

func (c *CreateTopic) fields(f codec) codec {
	f.flags(&c.ValidateOnly)
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.uint32(&c.Partitions)
	f.table(&c.Config)
	return f
}

// AddPartitions raises the number of a topic's partitions.
type AddPartitions struct {
	Ref          Ref
	Request      uint64
	ValidateOnly bool
	Name         string
	Total        uint32 // the number of partitions afterward
}

// RequestNumber returns the number that the reply echoes.
func (c *AddPartitions) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *AddPartitions) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindAddPartitions, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *AddPartitions) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindAddPartitions)
}

func (c *AddPartitions) fields(f codec) codec {
	f.flags(&c.ValidateOnly)
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.uint32(&c.Total)
	return f
}

// ConfigureTopic changes the settings of a topic.
type ConfigureTopic struct {
	Ref          Ref
	Request      uint64
	ValidateOnly bool
	Replace      bool // the settings that Config does not name return to their defaults
	Name         string
	Config       []byte // encoded table of strings; a void value restores the default
}

// RequestNumber returns the number that the reply echoes.
func (c *ConfigureTopic) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *ConfigureTopic) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindConfigureTopic, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ConfigureTopic) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindConfigureTopic)
}

func (c *ConfigureTopic) fields(f codec) codec {
	f.flags(&c.ValidateOnly, &c.Replace)
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.table(&c.Config)
	return f
}

// DeleteTopic deletes a topic with all its partitions.
type DeleteTopic struct {
	Ref     Ref
	Request uint64
	Name    string
	Serial  uint64 // unless it is 0, the topic must have this serial
}

// RequestNumber returns the number that the reply echoes.
func (c *DeleteTopic) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *DeleteTopic) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteTopic, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteTopic) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteTopic)
}

func (c *DeleteTopic) fields(f codec) codec {
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.uint64(&c.Serial)
	return f
}

// DeleteRecords removes the oldest records of partitions. The reply has a result for each.
type DeleteRecords struct {
	Ref        Ref
	Request    uint64
	Partitions []RecordsBefore // at most TopicPartitionsMax
}

// RecordsBefore names the records of a partition that precede an offset.
type RecordsBefore struct {
	Topic     string
	Partition uint32
	Offset    int64 // or EndOffset
}

// EndOffset is the RecordsBefore.Offset that stands for the end of the partition.
const EndOffset = -1

// RequestNumber returns the number that the reply echoes.
func (c *DeleteRecords) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *DeleteRecords) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteRecords, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteRecords) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteRecords)
}

func (c *DeleteRecords) fields(f codec) codec {
	f.uint64(&c.Request)
	const partitionBytesMin = 13
	f.expectList(partitionBytesMin)
	listLength(&f, &c.Partitions, TopicPartitionsMax)
	for i := range c.Partitions {
		p := &c.Partitions[i]
		f.short(&p.Topic)
		f.uint32(&p.Partition)
		f.int64(&p.Offset)
	}
	return f
}

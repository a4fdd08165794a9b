package command

// Kinds of the commands below. They require feature level 5, or level 6 for ShortenJobs, and fail
// with NotFound if the virtual host does not exist.
const (
	KindKeepJobs    Kind = 84
	KindForgetJobs  Kind = 85
	KindShortenJobs Kind = 120
)

// JobKeeping says which records of its jobs a virtual host keeps. Policies can override ForMillis
// and Bodies for single queues.
type JobKeeping struct {
	ForMillis int64 // how long a record is kept, or 0 to keep none
	Bytes     int64 // limit for the records of all queues, or 0 for the default
	Bodies    bool  // a record includes the message
}

// KeepJobs replaces the JobKeeping of a virtual host. It fails with PreconditionFailed if a value
// is out of range.
type KeepJobs struct {
	Ref   Ref
	VHost string
	JobKeeping
}

// Append implements Command.
func (c *KeepJobs) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindKeepJobs, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *KeepJobs) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindKeepJobs)
}

func (c *KeepJobs) fields(f codec) codec {
	f.flags(&c.Bodies)
	f.short(&c.VHost)
	f.int64(&c.ForMillis)
	f.int64(&c.Bytes)
	return f
}

// ForgetJobs deletes all job records of a virtual host. It does not change its JobKeeping.
type ForgetJobs struct {
	Ref   Ref
	VHost string
}

// Append implements Command.
func (c *ForgetJobs) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindForgetJobs, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ForgetJobs) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindForgetJobs)
}

func (c *ForgetJobs) fields(f codec) codec {
	f.short(&c.VHost)
	return f
}

// ShortenJobs limits the existing job records of a virtual host to the longest period that its
// JobKeeping or one of its policies sets now. It fails with PreconditionFailed if none sets one.
type ShortenJobs struct {
	Ref   Ref
	VHost string
}

// Append implements Command.
func (c *ShortenJobs) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindShortenJobs, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ShortenJobs) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindShortenJobs)
}

func (c *ShortenJobs) fields(f codec) codec {
	f.short(&c.VHost)
	return f
}

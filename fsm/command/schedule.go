package command

// These are the kinds of the commands for schedules. All of them are administrative commands and
// need feature level 4.
const (
	KindPutSchedule    Kind = 53
	KindDeleteSchedule Kind = 54
	KindPauseSchedule  Kind = 55
	KindRunSchedule    Kind = 56
	KindFireSchedule   Kind = 57
)

// ScheduleDefinition says when a schedule runs and what it publishes.
type ScheduleDefinition struct {
	Cron, Zone           string // The state machine only compares these.
	LateLimitMillis      int64  // a run that is later than this is skipped; 0 means no limit
	Exchange, RoutingKey string
	Properties           []byte // property flags and list
	Body                 []byte
}

// PutSchedule creates or replaces a schedule. The next run stays as it is unless Cron or Zone
// changes. It fails with AccessRefused if Actor may not replace the schedule or Owner may not
// publish the message, with NotFound if the virtual host, the owner or the exchange does not exist,
// and with PreconditionFailed if the message is invalid or a limit is exceeded.
type PutSchedule struct {
	Ref         Ref
	VHost, Name string
	Actor       string // the user who asks for the change
	Owner       string // the user whose permissions the runs have

	// If neither Pause nor Resume is set, a paused schedule stays paused.
	Pause, Resume bool
	// Imported lets an administrator store a schedule whose runs would fail at present, so that
	// every export can be imported.
	Imported bool

	ScheduleDefinition // Its slices alias the payload after Decode.
}

// Append implements Command.
func (c *PutSchedule) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutSchedule, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutSchedule) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutSchedule)
}

func (c *PutSchedule) fields(f codec) codec {
	f.flags(&c.Pause, &c.Resume, &c.Imported)
	f.short(&c.VHost)
	f.short(&c.Name)
	f.short(&c.Actor)
	f.short(&c.Owner)
	f.short(&c.Cron)
	f.short(&c.Zone)
	f.int64(&c.LateLimitMillis)
	f.short(&c.Exchange)
	f.short(&c.RoutingKey)
	f.longBytes(&c.Properties)
	f.longBytes(&c.Body)
	return f
}

// DeleteSchedule deletes a schedule. It fails with NotFound if there is none, and with
// AccessRefused unless Actor is its owner or an administrator.
type DeleteSchedule struct {
	Ref                Ref
	VHost, Name, Actor string
}

// Append implements Command.
func (c *DeleteSchedule) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteSchedule, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteSchedule) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteSchedule)
}

func (c *DeleteSchedule) fields(f codec) codec {
	f.short(&c.VHost)
	f.short(&c.Name)
	f.short(&c.Actor)
	return f
}

// PauseSchedule pauses or resumes a schedule. It fails like DeleteSchedule.
type PauseSchedule struct {
	Ref                Ref
	VHost, Name, Actor string
	Resume             bool
}

// Append implements Command.
func (c *PauseSchedule) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPauseSchedule, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PauseSchedule) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPauseSchedule)
}

func (c *PauseSchedule) fields(f codec) codec {
	f.flags(&c.Resume)
	f.short(&c.VHost)
	f.short(&c.Name)
	f.short(&c.Actor)
	return f
}

// RunSchedule runs a schedule once, in addition to its regular runs. It fails like DeleteSchedule.
// The outcome of the run is recorded in the schedule.
type RunSchedule struct {
	Ref                Ref
	VHost, Name, Actor string
}

// Append implements Command.
func (c *RunSchedule) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindRunSchedule, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *RunSchedule) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindRunSchedule)
}

func (c *RunSchedule) fields(f codec) codec {
	f.short(&c.VHost)
	f.short(&c.Name)
	f.short(&c.Actor)
	return f
}

// FireSchedule executes a regular run of a schedule and stores the time of the next one. The leader
// proposes it. It fails with PreconditionFailed, and has no effect, unless Version and StoredMillis
// are still those of the schedule and the times agree with the log's clock.
type FireSchedule struct {
	Ref          Ref
	VHost, Name  string
	Version      uint64
	StoredMillis int64 // the time of the next run that the leader found in the state, or 0

	// DueMillis is the time of the latest run that is due. It is 0 if the command only stores the
	// time of the first run or, from feature level 5 on, an earlier time for the next run.
	DueMillis  int64
	NextMillis int64
	Missed     uint32 // earlier runs that are also due, and that this run replaces
}

// Append implements Command.
func (c *FireSchedule) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindFireSchedule, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *FireSchedule) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindFireSchedule)
}

func (c *FireSchedule) fields(f codec) codec {
	f.short(&c.VHost)
	f.short(&c.Name)
	f.uint64(&c.Version)
	f.int64(&c.StoredMillis)
	f.int64(&c.DueMillis)
	f.int64(&c.NextMillis)
	f.uint32(&c.Missed)
	return f
}

package command

// Kinds of the commands below.
const (
	KindPutVHost         Kind = 25
	KindDeleteVHost      Kind = 22
	KindPutVHostLimits   Kind = 34
	KindPutVHostDefaults Kind = 51
	KindLockVHost        Kind = 136
)

// NoLimit means that a limit is not set. Any negative number has the same meaning.
const NoLimit int64 = -1

// PutVHost creates a virtual host, or replaces its metadata. It fails with PreconditionFailed if
// the name is empty.
type PutVHost struct {
	Ref              Ref
	Name             string
	Description      string
	DefaultQueueType string // "classic", "quorum" or ""
	// Creator gets all permissions if the virtual host is new and the user exists. It may be "".
	Creator string
	Tags    []string
}

// Append implements Command.
func (c *PutVHost) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutVHost, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutVHost) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutVHost)
}

func (c *PutVHost) fields(f codec) codec {
	f.short(&c.Name)
	f.long(&c.Description)
	f.short(&c.DefaultQueueType)
	f.short(&c.Creator)
	f.shorts(&c.Tags)
	return f
}

// DeleteVHost ends the sessions of a virtual host, and removes it with all its objects and
// permissions. It fails with NotFound if the virtual host does not exist.
type DeleteVHost struct {
	Ref  Ref
	Name string
}

// Append implements Command.
func (c *DeleteVHost) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteVHost, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteVHost) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteVHost)
}

func (c *DeleteVHost) fields(f codec) codec {
	f.short(&c.Name)
	return f
}

// PutVHostLimits limits a virtual host's connections and queues. NoLimit removes a limit, and 0
// allows none. Those that already exist are kept. It fails with NotFound if the virtual host does
// not exist.
type PutVHostLimits struct {
	Ref                       Ref
	VHost                     string
	MaxConnections, MaxQueues int64
}

// Append implements Command.
func (c *PutVHostLimits) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutVHostLimits, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutVHostLimits) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutVHostLimits)
}

func (c *PutVHostLimits) fields(f codec) codec {
	f.short(&c.VHost)
	f.int64(&c.MaxConnections)
	f.int64(&c.MaxQueues)
	return f
}

// PutVHostDefaults replaces the retry settings that a virtual host's queues have by default. An
// empty definition removes them. It needs feature level 4. It fails with NotFound if the virtual
// host does not exist, and with PreconditionFailed if the definition is invalid.
type PutVHostDefaults struct {
	Ref        Ref
	VHost      string
	Definition []byte // encoded table
}

// Append implements Command.
func (c *PutVHostDefaults) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutVHostDefaults, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutVHostDefaults) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutVHostDefaults)
}

func (c *PutVHostDefaults) fields(f codec) codec {
	f.short(&c.VHost)
	f.table(&c.Definition)
	return f
}

// LockVHost locks or unlocks a virtual host. A locked virtual host confirms and delivers nothing,
// so that a backup can move it to another cluster. The command needs feature level 6. It fails with
// NotFound if the virtual host does not exist, and with PreconditionFailed if the lock would delete
// messages and AcceptLoss is not set.
type LockVHost struct {
	Ref        Ref
	Unlock     bool
	AcceptLoss bool // lock even if queues that hold messages end with their connections
	Name       string
}

// Append implements Command.
func (c *LockVHost) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindLockVHost, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *LockVHost) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindLockVHost)
}

func (c *LockVHost) fields(f codec) codec {
	f.flags(&c.Unlock, &c.AcceptLoss)
	f.short(&c.Name)
	return f
}

package command

// Kinds of the commands below.
const (
	KindInitUsers     Kind = 36
	KindPutUser       Kind = 26
	KindDeleteUser    Kind = 27
	KindPutUserLimits Kind = 35
	KindSignOut       Kind = 50
)

// InitUsers creates the first user, as an administrator with all permissions on "/". It has no
// effect if a user has ever been created. Until then, nobody can log in, and the permissions of
// sessions are not checked.
type InitUsers struct {
	Ref             Ref
	Name            string
	Hash, Algorithm string // see PutUser
}

// Append implements Command.
func (c *InitUsers) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindInitUsers, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *InitUsers) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindInitUsers)
}

func (c *InitUsers) fields(f codec) codec {
	f.short(&c.Name)
	f.long(&c.Hash)
	f.short(&c.Algorithm)
	return f
}

// PutUser creates a user, or replaces the password and tags of an existing one. It fails with
// PreconditionFailed if the name is empty.
type PutUser struct {
	Ref  Ref
	Name string
	// Hash and Algorithm describe the password, and are opaque to the state machine. An empty Hash
	// disables password login.
	Hash, Algorithm string
	Tags            []string
}

// Append implements Command.
func (c *PutUser) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutUser, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutUser) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutUser)
}

func (c *PutUser) fields(f codec) codec {
	f.short(&c.Name)
	f.long(&c.Hash)
	f.short(&c.Algorithm)
	f.shorts(&c.Tags)
	return f
}

// DeleteUser removes a user with their permissions and access keys, and ends their sessions. It
// fails with NotFound if the user does not exist.
type DeleteUser struct {
	Ref  Ref
	Name string
}

// Append implements Command.
func (c *DeleteUser) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteUser, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteUser) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteUser)
}

func (c *DeleteUser) fields(f codec) codec {
	f.short(&c.Name)
	return f
}

// PutUserLimits limits a user's connections and channels. NoLimit removes a limit, and 0 allows
// none. Those that are already open stay open. It fails with NotFound if the user does not exist.
type PutUserLimits struct {
	Ref                         Ref
	User                        string
	MaxConnections, MaxChannels int64
}

// Append implements Command.
func (c *PutUserLimits) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindPutUserLimits, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *PutUserLimits) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindPutUserLimits)
}

func (c *PutUserLimits) fields(f codec) codec {
	f.short(&c.User)
	f.int64(&c.MaxConnections)
	f.int64(&c.MaxChannels)
	return f
}

// SignOut ends a user's browser session on every node. It needs feature level 4.
type SignOut struct {
	Ref     Ref
	User    string
	Session uint64 // Sessions that start later have higher numbers.
}

// Append implements Command.
func (c *SignOut) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSignOut, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *SignOut) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSignOut)
}

func (c *SignOut) fields(f codec) codec {
	f.short(&c.User)
	f.uint64(&c.Session)
	return f
}

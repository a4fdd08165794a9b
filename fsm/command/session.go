package command

// Kinds of the commands below.
const (
	KindOpenSession  Kind = 1
	KindCloseSession Kind = 2
	KindEndSession   Kind = 24

	KindOpenSharedSession Kind = 70
)

// OpenSession creates a session, which is the replicated state of a client connection. The reply is
// a Replied effect, or SessionFailed with NotAllowed if the virtual host does not exist.
type OpenSession struct {
	Ref          Ref // Channel and Incarnation are 0.
	VHost        string
	User         string
	Name         string // the client's connection_name, or "peer -> local"
	CancelNotify bool   // the client announced consumer_cancel_notify
	// Details describes the connection for the management API. It is an encoded field table of at
	// most DetailsBytesMax bytes, or nil if empty.
	Details []byte
}

// Append implements Command.
func (c *OpenSession) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindOpenSession, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *OpenSession) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindOpenSession)
}

func (c *OpenSession) fields(f codec) codec {
	f.flags(&c.CancelNotify)
	return c.fieldsAfterFlags(f)
}

func (c *OpenSession) fieldsAfterFlags(f codec) codec {
	f.short(&c.VHost)
	f.long(&c.User)
	f.long(&c.Name)
	f.table(&c.Details)
	f.limit(len(c.Details), DetailsBytesMax)
	return f
}

// DetailsBytesMax bounds OpenSession.Details, which is informational and is replicated for every
// connection.
const DetailsBytesMax = 4 << 10

// OpenSharedSession is like OpenSession for a session on which a node runs the requests of all
// clients of one user (see Request). Such a session is not a client connection. Views do not list
// or count it, and connection limits do not apply to it. The command needs feature level 4.
type OpenSharedSession struct {
	Ref   Ref
	VHost string
	User  string
}

// Append implements Command.
func (c *OpenSharedSession) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindOpenSharedSession, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *OpenSharedSession) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindOpenSharedSession)
}

func (c *OpenSharedSession) fields(f codec) codec {
	f.short(&c.VHost)
	f.long(&c.User)
	return f
}

// CloseSession ends a session, deletes its exclusive queues and requeues its unacked messages. The
// reply is a Replied effect, once the session is logically closed.
type CloseSession struct{ Ref Ref }

// Append implements Command.
func (c *CloseSession) Append(dst []byte) []byte {
	return newEncoder(dst, KindCloseSession, c.Ref).finishEncode()
}

// Decode implements Command.
func (c *CloseSession) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return newDecoder(payload).finishDecode(KindCloseSession)
}

// EndSession forcibly closes a connection on any node. The client receives the code Forced and the
// reason. It fails with NotFound if the session has already ended.
type EndSession struct {
	Ref Ref
	// Node and Boot name the incarnation of the node that has the connection (see Origin).
	Node   string
	Boot   uint64
	Conn   uint32
	Reason string
}

// Append implements Command.
func (c *EndSession) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindEndSession, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *EndSession) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindEndSession)
}

func (c *EndSession) fields(f codec) codec {
	f.short(&c.Node)
	f.uint64(&c.Boot)
	f.uint32(&c.Conn)
	f.long(&c.Reason)
	return f
}

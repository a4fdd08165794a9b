package command

// The commands in this file are for clients that have logged in with a token. A node verifies the
// token, and only the result enters the log. They need feature level 5.

// Kinds of the commands below.
const (
	KindOpenTokenSession Kind = 86
	KindRenewSession     Kind = 87
	KindChangeSchedule   Kind = 88
)

// ScopesBytesMax bounds the scopes of a token, and with them the time of a permission check.
const ScopesBytesMax = 8 << 10

// OpenTokenSession is like OpenSession, or like OpenSharedSession if Shared is set. Its effects
// name the kind of that command.
type OpenTokenSession struct {
	OpenSession
	Shared bool
	Scopes string // see fsm.Principal
	// LifetimeMillis is the time after which the session is closed with the code Forced, or 0 for
	// never. It is not a point in time, because the replicated clock may differ from the issuer's.
	LifetimeMillis int64
}

// Append implements Command.
func (c *OpenTokenSession) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindOpenTokenSession, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *OpenTokenSession) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindOpenTokenSession)
}

func (c *OpenTokenSession) fields(f codec) codec {
	f.flags(&c.CancelNotify, &c.Shared)
	f = c.fieldsAfterFlags(f)
	f.int64(&c.LifetimeMillis)
	f.scopes(&c.Scopes)
	return f
}

// RenewSession gives a session the rights and the lifetime of a new token for the same user. It
// cancels the consumers of queues that the session may no longer read. There is no reply, except
// for SessionFailed with NotAllowed if the session may no longer use its virtual host.
type RenewSession struct {
	Ref            Ref
	Scopes         string
	LifetimeMillis int64
}

// Append implements Command.
func (c *RenewSession) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindRenewSession, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *RenewSession) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindRenewSession)
}

func (c *RenewSession) fields(f codec) codec {
	f.int64(&c.LifetimeMillis)
	f.scopes(&c.Scopes)
	return f
}

// ChangeSchedule is one of the four commands that change or run a schedule, for an Actor whose
// token carries its own rights. WithScopes builds it.
type ChangeSchedule struct {
	// PutSchedule has the fields of the command. Those that the command lacks are zero.
	PutSchedule
	Change Kind // KindPutSchedule, KindDeleteSchedule, KindPauseSchedule or KindRunSchedule
	Scopes string
}

// WithScopes returns the form of a command on a schedule in which its Actor has the given scopes.
// It returns c itself if there are no scopes, or if c is another kind of command.
func WithScopes(c Command, scopes string) Command {
	if scopes == "" {
		return c
	}
	var put PutSchedule
	var kind Kind
	switch c := c.(type) {
	case *PutSchedule:
		kind, put = KindPutSchedule, *c
	case *DeleteSchedule:
		kind, put = KindDeleteSchedule, PutSchedule{Ref: c.Ref, VHost: c.VHost, Name: c.Name, Actor: c.Actor}
	case *RunSchedule:
		kind, put = KindRunSchedule, PutSchedule{Ref: c.Ref, VHost: c.VHost, Name: c.Name, Actor: c.Actor}
	case *PauseSchedule:
		kind = KindPauseSchedule
		put = PutSchedule{Ref: c.Ref, VHost: c.VHost, Name: c.Name, Actor: c.Actor, Resume: c.Resume}
	default:
		return c
	}
	return &ChangeSchedule{PutSchedule: put, Change: kind, Scopes: scopes}
}

// Append implements Command.
func (c *ChangeSchedule) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindChangeSchedule, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *ChangeSchedule) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindChangeSchedule)
}

func (c *ChangeSchedule) fields(f codec) codec {
	f = c.PutSchedule.fields(f)
	f.uint8((*uint8)(&c.Change))
	f.scopes(&c.Scopes)
	return f
}

func (f *codec) scopes(scopes *string) {
	f.long(scopes)
	f.limit(len(*scopes), ScopesBytesMax)
}

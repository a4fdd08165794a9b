package command

// These are the kinds of the requests that manage queues and exchanges with attributes. All of them
// need feature level 4.
const (
	KindCreateObject  Kind = 62
	KindSetAttributes Kind = 63
	KindDeleteObject  Kind = 64
)

// CreateObject creates a durable queue or exchange together with its attributes and tags. If the
// object exists, the request changes nothing. It then fails with Conflict unless the object is
// durable and has the given Attributes. The reply's Count is 1 if the object was created.
//
// The tables of attributes and tags have only strings as values.
type CreateObject struct {
	Ref      Ref
	Request  uint64
	Exchange bool // the object is an exchange instead of a queue
	Name     string
	Type     string // the type of an exchange
	// Arguments are the AMQP arguments of a new object. They are not compared.
	Arguments  []byte
	Attributes []byte
	// Defaults are the attributes that a new object gets unless Attributes has them. In the
	// comparison, they stand for the attributes that an existing object lacks.
	Defaults []byte
	Tags     []byte // of a new object
}

// RequestNumber returns the number that the reply echoes.
func (c *CreateObject) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *CreateObject) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindCreateObject, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *CreateObject) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindCreateObject)
}

func (c *CreateObject) fields(f codec) codec {
	f.flags(&c.Exchange)
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.short(&c.Type)
	f.table(&c.Arguments)
	f.table(&c.Attributes)
	f.table(&c.Defaults)
	f.table(&c.Tags)
	return f
}

// SetAttributes changes some attributes and tags of a durable queue or exchange, and leaves the
// others as they are. A string sets a value, and a void value removes it. The request fails with
// NotFound if there is no such object, and with PreconditionFailed if the result would be invalid.
type SetAttributes struct {
	Ref        Ref
	Request    uint64
	Exchange   bool // the object is an exchange instead of a queue
	Name       string
	Attributes []byte
	Tags       []byte
}

// RequestNumber returns the number that the reply echoes.
func (c *SetAttributes) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *SetAttributes) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindSetAttributes, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *SetAttributes) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindSetAttributes)
}

func (c *SetAttributes) fields(f codec) codec {
	f.flags(&c.Exchange)
	f.uint64(&c.Request)
	f.short(&c.Name)
	f.table(&c.Attributes)
	f.table(&c.Tags)
	return f
}

// DeleteObject deletes a durable queue or exchange. It fails with NotFound if there is none.
type DeleteObject struct {
	Ref      Ref
	Request  uint64
	Exchange bool // the object is an exchange instead of a queue
	Name     string
}

// RequestNumber returns the number that the reply echoes.
func (c *DeleteObject) RequestNumber() uint64 { return c.Request }

// Append implements Command.
func (c *DeleteObject) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindDeleteObject, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *DeleteObject) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindDeleteObject)
}

func (c *DeleteObject) fields(f codec) codec {
	f.flags(&c.Exchange)
	f.uint64(&c.Request)
	f.short(&c.Name)
	return f
}

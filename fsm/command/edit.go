package command

// KindReplayEdited is the kind of ReplayEdited.
const KindReplayEdited Kind = 46

// ReplayEdited sends on an edited copy of a message, and keeps the message as it was in the virtual host's queue triagemq.deleted, for ten minutes: a move of that Name, which takes back both, or neither. From feature level 3 on.
type ReplayEdited struct {
	Ref     Ref
	Queue   string
	Index   uint64 // of the message, with Ordinal
	Ordinal uint32
	Near    uint32 // a guess at its place, as in Place

	To         string // queue; "": where it failed
	Name       string
	Properties []byte // all that the copy has
	Body       []byte // all that the copy has
}

// Append implements Command.
func (c *ReplayEdited) Append(dst []byte) []byte {
	return c.fields(write(dst, KindReplayEdited, c.Ref)).done()
}

// Decode implements Command.
func (c *ReplayEdited) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(read(payload)).end(KindReplayEdited)
}

func (c *ReplayEdited) fields(f fields) fields {
	f.short(&c.Queue)
	f.uint64(&c.Index)
	f.uint32(&c.Ordinal)
	f.uint32(&c.Near)
	f.short(&c.To)
	f.short(&c.Name)
	f.longBytes(&c.Properties)
	f.longBytes(&c.Body)
	return f
}

package command

// KindRenew is the kind of Renew.
const KindRenew Kind = 58

// RenewExchange is the name of the pseudo-exchange to which AMQP clients publish renewals.
const RenewExchange = "triagemq.renew"

// ProgressBytesMax bounds Renew.Progress.
const ProgressBytesMax = 256

// Renew restarts the consumer timeout of a consumer's unacked deliveries. An empty Tag selects the
// channel's deliveries that have no consumer, which come from basic.get or a canceled consumer. The
// command is answered like a Publish, and never fails the channel. It requires feature level 4.
type Renew struct {
	Ref       Ref
	Tag       string
	Mandatory bool   // return the renewal if there is nothing to renew
	Confirm   uint64 // publish sequence number from 1, or 0 for no confirm
	Progress  string // human-readable text, which replaces the previous one
}

// Append implements Command.
func (c *Renew) Append(dst []byte) []byte {
	return c.fields(newEncoder(dst, KindRenew, c.Ref)).finishEncode()
}

// Decode implements Command.
func (c *Renew) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(newDecoder(payload)).finishDecode(KindRenew)
}

func (c *Renew) fields(f codec) codec {
	f.flags(&c.Mandatory)
	f.uint64(&c.Confirm)
	f.short(&c.Tag)
	f.long(&c.Progress)
	f.limit(len(c.Progress), ProgressBytesMax)
	return f
}

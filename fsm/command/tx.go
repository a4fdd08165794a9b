package command

// Kinds of the commands below.
const (
	KindTx    Kind = 23
	KindTryTx Kind = 40
)

// TxCommandsMax limits the commands in one transaction. They are applied in one log entry, which
// must not delay other entries for long.
const TxCommandsMax = 100_000

// Tx is tx.commit, which applies the transaction of one channel atomically.
//
// Commands is a concatenation of at most TxCommandsMax encoded Publish, Ack, Nack, NackBecause,
// SettleUpTo and CommitOffset commands with the same Ref. No publish may request a confirm. If any
// command would be refused, the channel fails and none is executed. Unroutable mandatory messages
// are returned before the reply.
type Tx struct {
	Ref      Ref
	Commands []byte
}

// TryTx is like Tx, but a refusal does not close the channel. The reply then has Code and Text, and
// no command was executed.
//
// An unroutable mandatory message also causes a refusal, with NoRoute. Otherwise a transaction that
// acknowledges a job and publishes its result could remove the job and lose the result.
type TryTx Tx

const txCountBytes = 4

// TxSizeBytes returns the encoded size of a Tx whose commands have the given size.
func TxSizeBytes(commandsSizeBytes int) int { return headSizeBytes + txCountBytes + commandsSizeBytes }

// Append implements Command.
func (c *Tx) Append(dst []byte) []byte { return c.appendAs(KindTx, dst) }

// Append implements Command.
func (c *TryTx) Append(dst []byte) []byte { return (*Tx)(c).appendAs(KindTryTx, dst) }

func (c *Tx) appendAs(kind Kind, dst []byte) []byte {
	count := uint32(0)
	for _, rest, ok := Next(c.Commands); ok; _, rest, ok = Next(rest) {
		count++
	}
	f := newEncoder(dst, kind, c.Ref)
	f.uint32(&count)
	f.rest(&c.Commands)
	return f.finishEncode()
}

// Decode implements Command.
func (c *TryTx) Decode(ref Ref, payload []byte) error { return (*Tx)(c).Decode(ref, payload) }

// Decode implements Command. It validates the inner commands, and c.Commands aliases the payload.
func (c *Tx) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	f := newDecoder(payload)
	remaining := f.readUint32()
	c.Commands = f.readRest()
	if remaining > TxCommandsMax {
		f.err = errTooLong
	}
	for rest := c.Commands; f.err == nil && len(rest) > 0; remaining-- {
		if remaining == 0 {
			f.err = errTrailing
			break
		}
		rest, f.err = checkNextInTx(rest, ref)
	}
	if f.err == nil && remaining > 0 {
		f.err = errTruncated
	}
	return f.finishDecode(KindTx)
}

// checkNextInTx checks the first of a transaction's commands and returns the others.
func checkNextInTx(commands []byte, ref Ref) (rest []byte, err error) {
	kind, inner, payload, rest, err := DecodeHead(commands)
	switch {
	case err != nil:
		return nil, err
	case inner != ref:
		return nil, errRef
	}
	return rest, checkInTx(kind, ref, payload)
}

func checkInTx(kind Kind, ref Ref, payload []byte) error {
	switch kind {
	case KindPublish:
		var c Publish
		if err := c.Decode(ref, payload); err != nil {
			return err
		}
		if c.Confirm != 0 {
			return errValue
		}
		return nil
	case KindAck:
		return new(Ack).Decode(ref, payload)
	case KindNack:
		return new(Nack).Decode(ref, payload)
	case KindNackBecause:
		return new(NackBecause).Decode(ref, payload)
	case KindSettleUpTo:
		return new(SettleUpTo).Decode(ref, payload)
	case KindCommitOffset:
		return new(CommitOffset).Decode(ref, payload)
	}
	return errKind
}

// txCommands returns the encoded commands in the payload of a transaction.
func txCommands(payload []byte) []byte { return payload[min(txCountBytes, len(payload)):] }

package command

import (
	"encoding/binary"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// KindPublish is the kind of Publish.
const KindPublish Kind = 12

// Publish is basic.publish with its content. Body is last on the wire: AppendPublishHead writes all but the body, and the caller appends exactly
// bodySizeBytes after it.
type Publish struct {
	Ref                  Ref
	Exchange, RoutingKey []byte // at most 255 bytes each
	Mandatory            bool
	Confirm              uint64 // publish number on a channel in confirm mode, from 1; 0 = no confirm wanted
	Priority             uint8  // of the properties; 0 where absent
	Properties           []byte // property flags and list, validated by content.Scan
	Body                 []byte
}

// publishFixedBytes is a Publish without its strings, properties and body.
const publishFixedBytes = headSizeBytes + 1 + 1 + 8 + 1 + 1 + lengthBytes

// PublishSizeBytes is the size of an encoded Publish whose body has that many bytes. Whoever takes messages from outside compares it with
// BytesMax before AppendPublishHead.
func PublishSizeBytes(p *Publish, bodySizeBytes int) int {
	return publishFixedBytes + len(p.Exchange) + len(p.RoutingKey) + len(p.Properties) + bodySizeBytes
}

// AppendPublishHead writes a Publish without its body, with the length prefix already counting bodySizeBytes.
func AppendPublishHead(dst []byte, p *Publish, bodySizeBytes int) []byte {
	return p.head(write(dst, KindPublish, p.Ref)).doneBefore(bodySizeBytes)
}

// Append implements Command.
func (c *Publish) Append(dst []byte) []byte {
	return append(AppendPublishHead(dst, c, len(c.Body)), c.Body...)
}

// Decode implements Command. It does not allocate. Properties are validated, so that whoever reads them later need not expect damage.
func (c *Publish) Decode(ref Ref, payload []byte) error {
	return c.Scan(ref, payload, new(content.Summary))
}

// Scan is Decode and says what was found when the properties were validated.
func (c *Publish) Scan(ref Ref, payload []byte, found *content.Summary) error {
	c.Ref = ref
	if c.split(payload) && found.Scan(c.Properties) == nil {
		return nil
	}
	f := c.head(read(payload))
	c.Body = f.readRest()
	if f.err == nil {
		f.err = found.Scan(c.Properties)
	}
	return f.end(KindPublish)
}

// split reads a sound payload as head does, in a fraction of its time: every node does it for every message. What is wrong with another one is left to head to say.
func (c *Publish) split(b []byte) (ok bool) {
	const exchange = 1 + 1 + 8 + 1 // where each field begins, behind its length
	if len(b) < exchange || b[0] > 1 {
		return false
	}
	key := exchange + int(b[exchange-1]) + 1
	if len(b) < key {
		return false
	}
	properties := key + int(b[key-1]) + lengthBytes
	if len(b) < properties {
		return false
	}
	body := properties + int(binary.BigEndian.Uint32(b[properties-lengthBytes:]))
	if body < properties || len(b) < body {
		return false
	}
	c.Mandatory, c.Priority, c.Confirm = b[0] == 1, b[1], binary.BigEndian.Uint64(b[2:])
	c.Exchange, c.RoutingKey = slices.Clip(b[exchange:key-1]), slices.Clip(b[key:properties-lengthBytes])
	c.Properties, c.Body = slices.Clip(b[properties:body]), slices.Clip(b[body:])
	return true
}

// head is all but the body.
func (c *Publish) head(f fields) fields {
	f.flags(&c.Mandatory)
	f.uint8(&c.Priority)
	f.uint64(&c.Confirm)
	f.shortBytes(&c.Exchange)
	f.shortBytes(&c.RoutingKey)
	f.longBytes(&c.Properties)
	return f
}

// hasSequence tells whether an encoded Publish has a producer's sequence.
func hasSequence(publish []byte) bool {
	_, ref, payload, _, err := DecodeHead(publish)
	if err != nil {
		return false
	}
	var c Publish
	var found content.Summary
	return c.Scan(ref, payload, &found) == nil && found.Sequence
}

// SequencesEarly is why a message with a producer's sequence is refused at a level, "" where it is not. An earlier version would take the headers for the
// client's own and enqueue repetitions.
func SequencesEarly(level uint32) string {
	if level >= feature.LevelExactlyOnce {
		return ""
	}
	return feature.NotYet("a message with "+content.HeaderProducerID, feature.LevelExactlyOnce, level)
}

package command

import (
	"encoding/binary"
	"slices"

	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
	"github.com/triagemq/triagemq/fsm/piecewise"
)

// KindPublish is the kind of Publish.
const KindPublish Kind = 12

// Publish is basic.publish with its content. The body is encoded last, so a caller can use
// AppendPublishHead and then append the body itself.
type Publish struct {
	Ref                  Ref
	Exchange, RoutingKey []byte // at most 255 bytes each
	Mandatory            bool
	Confirm              uint64 // publish sequence number from 1, or 0 for no confirm
	Priority             uint8  // copied from the properties, or 0
	Properties           []byte // property flags and list, validated by content.Scan
	Body                 []byte
}

// publishFixedBytes is the encoded size of a Publish without its strings, properties and body.
const publishFixedBytes = headSizeBytes + 1 + 1 + 8 + 1 + 1 + lengthBytes

// PublishSizeBytes returns the encoded size of p with a body of the given size. For untrusted
// messages, callers must compare it with BytesMax before they call AppendPublishHead.
func PublishSizeBytes(p *Publish, bodySizeBytes int) int {
	return publishFixedBytes + len(p.Exchange) + len(p.RoutingKey) + len(p.Properties) + bodySizeBytes
}

// AppendPublishHead appends p without its body. The length prefix already includes the body, so the
// caller must append exactly bodySizeBytes more.
func AppendPublishHead(dst []byte, p *Publish, bodySizeBytes int) []byte {
	return p.headFields(newEncoder(dst, KindPublish, p.Ref)).finishEncodePartial(bodySizeBytes)
}

// Append implements Command.
func (c *Publish) Append(dst []byte) []byte {
	return piecewise.Append(AppendPublishHead(dst, c, len(c.Body)), c.Body)
}

// Decode implements Command. It does not allocate. It validates the properties, so later readers
// can assume that they are well formed.
func (c *Publish) Decode(ref Ref, payload []byte) error {
	return c.Scan(ref, payload, new(content.Summary))
}

// Scan is like Decode, and also fills in the summary of the properties.
func (c *Publish) Scan(ref Ref, payload []byte, summary *content.Summary) error {
	c.Ref = ref
	if c.decodeFast(payload) && summary.Scan(c.Properties) == nil {
		return nil
	}
	f := c.headFields(newDecoder(payload))
	c.Body = f.readRest()
	if f.err == nil {
		f.err = summary.Scan(c.Properties)
	}
	return f.finishDecode(KindPublish)
}

// decodeFast decodes a well-formed payload like headFields, but several times faster. That matters
// because every node decodes every message. If it returns false, the caller uses headFields to get
// the error.
func (c *Publish) decodeFast(b []byte) (ok bool) {
	// exchange, key, properties and body are the offsets of the fields, after their length
	// prefixes.
	const exchange = 1 + 1 + 8 + 1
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

// headFields lists all fields except the body.
func (c *Publish) headFields(f codec) codec {
	f.flags(&c.Mandatory)
	f.uint8(&c.Priority)
	f.uint64(&c.Confirm)
	f.shortBytes(&c.Exchange)
	f.shortBytes(&c.RoutingKey)
	f.longBytes(&c.Properties)
	return f
}

// hasSequence reports whether an encoded Publish has the headers of a producer sequence, which
// numbers a producer's messages for exactly-once publishing.
func hasSequence(publish []byte) bool {
	_, ref, payload, _, err := DecodeHead(publish)
	if err != nil {
		return false
	}
	var c Publish
	var summary content.Summary
	return c.Scan(ref, payload, &summary) == nil && summary.Sequence
}

// SequencesEarly returns the reason why a message with a producer sequence is refused at a feature
// level, or "" if it is allowed. An older version would treat the headers as ordinary ones and
// enqueue duplicates.
func SequencesEarly(level uint32) string {
	if level >= feature.LevelExactlyOnce {
		return ""
	}
	return feature.NotYet("a message with "+content.HeaderProducerID, feature.LevelExactlyOnce, level)
}

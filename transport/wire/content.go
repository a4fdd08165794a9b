package wire

import (
	"encoding/binary"
	"fmt"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// ClassBasic is the ID of the class basic, the only one whose methods carry content.
const ClassBasic = 60

const contentHeaderFixed = 12 // bytes for the class, weight and body size

// noProperties is the encoding of an empty property list: a flags word with no bits set.
var noProperties = []byte{0, 0}

// ContentHeader is the payload of a content header frame (AMQP 0-9-1 §4.2.6.1). Properties holds
// the property flags and list. It aliases the payload and has not been validated (see
// content.Scan).
type ContentHeader struct {
	Class      uint16
	Weight     uint16 // unused; must be 0
	BodySize   uint64
	Properties []byte
}

// DecodeContentHeader decodes the payload of a content header frame.
func DecodeContentHeader(payload []byte) (ContentHeader, error) {
	if len(payload) < contentHeaderFixed+2 {
		return ContentHeader{}, fmt.Errorf("%w: content header is too short (%d bytes)", ErrSyntax, len(payload))
	}
	return ContentHeader{
		Class:      binary.BigEndian.Uint16(payload),
		Weight:     binary.BigEndian.Uint16(payload[2:]),
		BodySize:   binary.BigEndian.Uint64(payload[4:]),
		Properties: payload[contentHeaderFixed:],
	}, nil
}

// AppendContentHeader appends a content header frame to dst. Empty properties are encoded as an
// empty property list.
func AppendContentHeader(dst []byte, channel uint16, properties []byte, bodySize uint64) []byte {
	if len(properties) == 0 {
		properties = noProperties
	}
	dst, at := beginFrame(dst, FrameHeader, channel)
	dst = append(dst, 0, ClassBasic, 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, bodySize)
	return endFrame(append(dst, properties...), at)
}

// AppendContent appends a content header frame and the body frames to dst. Each body frame has at
// most frameMax bytes, including overhead. The header cannot be split, so it may be larger.
func AppendContent(dst []byte, channel uint16, frameMax uint32, properties, body []byte) []byte {
	// Grow once. Growing frame by frame would produce more than 16 MiB of garbage for a 16 MiB
	// body.
	dst = piecewise.Grow(dst, ContentSize(frameMax, properties, body))
	dst = AppendContentHeader(dst, channel, properties, uint64(len(body)))
	payloadMax := int(frameMax) - FrameOverhead
	for len(body) > 0 {
		part := body[:min(len(body), payloadMax)]
		body = body[len(part):]
		dst = AppendBodyFrame(dst, channel, part)
	}
	return dst
}

// AppendBodyFrame appends one frame with a part of a message's body.
func AppendBodyFrame(dst []byte, channel uint16, part []byte) []byte {
	dst = append(dst, byte(FrameBody), byte(channel>>8), byte(channel))
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(part)))
	return append(piecewise.Append(dst, part), frameEnd)
}

// ContentSize returns the number of bytes that AppendContent appends.
func ContentSize(frameMax uint32, properties, body []byte) int {
	payloadMax := int(frameMax) - FrameOverhead
	frames := 1 + (len(body)+payloadMax-1)/payloadMax
	return frames*FrameOverhead + contentHeaderFixed + max(len(properties), len(noProperties)) + len(body)
}

// DeliveryTagAt returns the position of the delivery tag in a basic.deliver frame for a consumer.
// It lets a server encode a delivery before it knows the tag.
func DeliveryTagAt(consumerTag string) int {
	const methodIDBytes = 4
	return frameHeaderSize + methodIDBytes + 1 + len(consumerTag)
}

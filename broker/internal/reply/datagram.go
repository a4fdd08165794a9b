package reply

import (
	"encoding/binary"
	"errors"

	"github.com/triagemq/triagemq/fsm/piecewise"
)

// datagram is a message between two Routers. Its encoding, with big-endian integers, is specified
// in docs/formats.md:
//
//	kind u8 | request ID u64 | key length u8 | key | properties length u32 | properties | body
type datagram struct {
	kind       byte
	requestID  uint64 // chosen by the node that wants an answer; 0 if it wants none
	key        string
	properties []byte
	body       []byte
}

const (
	kindReply byte = 1 // carries a reply to the requester's node
	kindProbe byte = 2 // asks whether an address is open
	kindAck   byte = 3 // the reply was taken, or the address is open
	kindNack  byte = 4 // the reply was dropped, or the address is not open

	datagramFixedBytes = 1 + 8 + 1 + 4
)

var errMalformed = errors.New("malformed datagram")

func (d datagram) append(b []byte) []byte {
	if b == nil {
		b = make([]byte, 0, datagramFixedBytes+len(d.key)+len(d.properties)+len(d.body))
	}
	b = binary.BigEndian.AppendUint64(append(b, d.kind), d.requestID)
	b = append(append(b, byte(len(d.key))), d.key...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(d.properties)))
	return piecewise.Append(append(b, d.properties...), d.body)
}

// decodeDatagram decodes a datagram. Its properties and body alias b.
func decodeDatagram(b []byte) (d datagram, err error) {
	if len(b) < datagramFixedBytes || b[0] < kindReply || b[0] > kindNack {
		return d, errMalformed
	}
	d.kind, d.requestID = b[0], binary.BigEndian.Uint64(b[1:])
	keySize, b := int(b[9]), b[10:]
	if len(b) < keySize+4 {
		return d, errMalformed
	}
	d.key = string(b[:keySize])
	propertiesSize, b := binary.BigEndian.Uint32(b[keySize:]), b[keySize+4:]
	if uint64(len(b)) < uint64(propertiesSize) {
		return d, errMalformed
	}
	d.properties, d.body = b[:propertiesSize], b[propertiesSize:]
	return d, nil
}

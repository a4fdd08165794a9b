package message

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/triagemq/triagemq/fsm/store"
)

// ID is a MessageId in its binary form, which is a UUID.
type ID [16]byte

// NewID returns a random ID.
func NewID() (id ID) {
	_, _ = rand.Read(id[:]) // rand.Read never fails.
	return id.asVersion4()
}

// idOf derives an ID from the place of a message in the log, so that every node finds the same one.
func idOf(origin store.ID) ID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, origin.Index), origin.Ordinal))
	return ID(sum[:len(ID{})]).asVersion4()
}

func (id ID) asVersion4() ID {
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// String returns the usual text form of a UUID.
func (id ID) String() string {
	text := hex.AppendEncode(make([]byte, 0, 36), id[:4])
	for _, group := range [...][]byte{id[4:6], id[6:8], id[8:10], id[10:]} {
		text = hex.AppendEncode(append(text, '-'), group)
	}
	return string(text)
}

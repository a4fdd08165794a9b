package command

import "encoding/binary"

// KindMoveMessages is the kind of MoveMessages.
const KindMoveMessages Kind = 41

// MoveMessages takes single messages out of a queue and puts them elsewhere, in one step. Those that are gone by now, that a consumer has, or that have nowhere to go stay as they are; the reply counts the others. From
// feature level 3 on.
type MoveMessages struct {
	Ref    Ref
	Queue  string
	Way    Way
	To     string // the queue of WayTo
	Name   string // names the move in the messages' header x-moved
	Places []byte // of the messages, as AppendPlace writes them; PlacesMax at most
}

// Way says where messages are moved.
type Way uint8

// Ways.
const (
	WayTo     Way = iota + 1 // to a queue
	WayHome                  // dead letters to the queue where they failed, as they were published
	WayBack                  // to where a move of that Name took them from, as they were there
	WayTrash                 // to the virtual host's queue triagemq.deleted, for ten minutes
	WayGone                  // nowhere, for good
	WayNow                   // delayed ones are ready now, where they are
	WayEdited                // on, as an edited copy: what ReplayEdited does, and nothing else may ask for
)

// Place is where a message is in its queue.
type Place struct {
	Index         uint64 // of the log
	Ordinal, Near uint32 // Near is a guess at the slot of its entry in the store
}

const placeBytes = 16

// PlacesMax bounds MoveMessages.Places.
const PlacesMax = 1000

// AppendPlace adds a message to MoveMessages.Places.
func AppendPlace(dst []byte, p Place) []byte {
	dst = binary.BigEndian.AppendUint64(dst, p.Index)
	dst = binary.BigEndian.AppendUint32(dst, p.Ordinal)
	return binary.BigEndian.AppendUint32(dst, p.Near)
}

// EachPlace calls f for each message.
func (c *MoveMessages) EachPlace(f func(p Place)) {
	for b := c.Places; len(b) >= placeBytes; b = b[placeBytes:] {
		f(Place{binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:]), binary.BigEndian.Uint32(b[12:])})
	}
}

// Count is how many messages it names.
func (c *MoveMessages) Count() int { return len(c.Places) / placeBytes }

// Append implements Command.
func (c *MoveMessages) Append(dst []byte) []byte {
	return c.fields(write(dst, KindMoveMessages, c.Ref)).done()
}

// Decode implements Command.
func (c *MoveMessages) Decode(ref Ref, payload []byte) error {
	c.Ref = ref
	return c.fields(read(payload)).end(KindMoveMessages)
}

func (c *MoveMessages) fields(f fields) fields {
	f.uint8((*uint8)(&c.Way))
	f.short(&c.Queue)
	f.short(&c.To)
	f.short(&c.Name)
	f.longBytes(&c.Places)
	f.limit(len(c.Places), PlacesMax*placeBytes)
	return f
}

package http

import (
	"encoding/base64"
	"encoding/json"
	"errors"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/store"
)

// pagePosition is the position of a page in a list of messages.
type pagePosition struct {
	fsm.MessagePosition
	// NoneListed says that no earlier page had a message. A cursor from version 0.6 lacks it.
	NoneListed bool `json:",omitempty"`
}

// nextCursor returns the cursor for a position, or nil at the end of the queue.
func nextCursor(p pagePosition) any {
	if p.AtEnd() {
		return nil
	}
	return encodeCursor(p)
}

func parsePosition(text string) (p pagePosition, err error) {
	p.NoneListed = text == ""
	if err = decodeCursor(text, &p); err != nil {
		return p, err
	}
	return p, checkPosition(p.MessagePosition)
}

// checkPosition rejects a position from which a scan would never reach the end of a queue.
func checkPosition(p fsm.MessagePosition) error {
	if p.Section > store.SectionMax {
		return badRequest(textBadCursor)
	}
	return nil
}

const textBadCursor = "after must be the value of next in an earlier response"

// encodeCursor encodes a position as an opaque string.
func encodeCursor(position any) string {
	b, err := json.Marshal(position)
	if err != nil {
		return "" // unreachable: positions consist of numbers and strings
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

// decodeCursor reverses encodeCursor. An empty text leaves position unchanged.
func decodeCursor(text string, position any) error {
	if text == "" {
		return nil
	}
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err == nil {
		err = json.Unmarshal(b, position)
	}
	if err != nil {
		return badRequest(textBadCursor)
	}
	return nil
}

var errMessageID = errors.New("expected a message ID from a list of messages, such as 603-21")

// parseMessageID parses the API's ID of a message, which is valid while the message stays in its
// queue.
func parseMessageID(text string) (store.ID, error) {
	id := store.ParseID(text)
	if id == (store.ID{}) { // In a filter, the zero ID would match every message.
		return id, errMessageID
	}
	return id, nil
}

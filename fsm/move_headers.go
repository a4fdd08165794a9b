package fsm

import (
	"slices"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// A long move can change the headers of the messages that it moves. Unlike an edit of one message,
// it makes no copy. The message keeps its stored body, and its note in x-moved gets the old values,
// which an undo restores. The rules for the user ID, the exchange and topic permissions are those
// of an edit, because the user has changed what consumers will receive.

// These are the fields that a change of headers adds to the note in x-moved.
const (
	noteReplaced = "replaced" // table of the headers that were changed or removed
	noteAdded    = "added"    // array of the names of new headers
	noteUserID   = "user-id"  // the user ID that was removed
	noteToken    = "token"    // the move's token, if a user ID was removed
)

// changedPropertiesBytesMax is the space for properties in an AMQP frame of the usual 128 KiB.
// Consumers close their connection on a larger frame.
const changedPropertiesBytesMax = 128<<10 - 20

// IsProtectedHeader reports whether a move may not change a header, because the broker maintains it
// or has already acted on it.
func IsProtectedHeader(name string) bool { return content.PathChange.Excludes(name) }

func (s *State) validateStartHeaderMove(ch *channel, c *command.StartHeaderMove) (*longMove, *refusal) {
	if c.Way != command.WayTo && c.Way != command.WayHome {
		return nil, refuse(PreconditionFailed, "only a replay or a move to a queue can change headers")
	}
	changes, ok := decodeHeaderChanges(c.Headers)
	if !ok || s.changesSQSIdentity(changes) {
		return nil, refuse(PreconditionFailed, "the changes to headers are empty or malformed, or name a header that the broker maintains")
	}
	m := ch.session.newLongMove(&c.StartMove)
	m.headers, m.token = slices.Clone(c.Headers), c.Token
	return s.validateNewMove(&ch.session.principal, m)
}

func (s *State) startHeaderMove(ch *channel, _ *command.StartHeaderMove, m *longMove) {
	if m.serial == 0 {
		s.beginMove(m)
	}
	ch.reply(s, command.KindStartHeaderMove, false, Effect{})
}

// decodeHeaderChanges decodes and checks command.StartHeaderMove.Headers.
func decodeHeaderChanges(encoded []byte) (changes content.Table, ok bool) {
	changes, rest, err := content.DecodeTable(encoded)
	if err != nil || len(rest) > 0 || len(changes) == 0 || len(changes) > command.HeaderChangesMax {
		return nil, false
	}
	for i, f := range changes {
		forms, _ := f.Value.(content.Array)
		if _, repeated := changes[:i].Get(f.Name); repeated || IsProtectedHeader(f.Name) || f.Value != nil && len(forms) == 0 {
			return nil, false
		}
	}
	return changes, true
}

// headerEditor changes the headers of the messages of one step, on behalf of a user.
type headerEditor struct {
	changes content.Table
	token   uint64
	by      *principal
}

// newHeaderEditor returns the editor for a step of a move, or nil if the move changes no headers.
func newHeaderEditor(p *principal, m *longMove) *headerEditor {
	if m.headers == nil {
		return nil
	}
	changes, _ := decodeHeaderChanges(m.headers) // checked when the move was started or restored
	return &headerEditor{changes: changes, token: m.token, by: p}
}

// apply changes a message's properties, and returns the fields that its note needs for an undo.
func (e *headerEditor) apply(p *content.Properties) (note content.Table) {
	var replaced content.Table
	var added content.Array
	for _, change := range e.changes {
		old, exists := p.Headers.Get(change.Name)
		forms, sets := change.Value.(content.Array)
		if exists {
			replaced = append(replaced, content.Field{Name: change.Name, Value: old})
		} else if sets {
			added = append(added, change.Name)
		}
		if sets {
			p.Headers = p.Headers.With(change.Name, formLike(old, forms))
		} else if exists {
			p.Headers = p.Headers.Without(change.Name)
		}
	}
	note = content.Table{{Name: noteReplaced, Value: replaced}, {Name: noteAdded, Value: added}}
	if p.Has&content.HasUserID != 0 && p.UserID != e.by.User && !e.by.HasTag("impersonator") {
		note = append(note, content.Field{Name: noteUserID, Value: p.UserID}, content.Field{Name: noteToken, Value: int64(e.token)})
		p.Has, p.UserID = p.Has&^content.HasUserID, ""
	}
	return note
}

// formLike chooses among the forms of a new value, because consumers may rely on a header's type.
// It prefers the type of the old value, then any number for a number, and then the first form.
func formLike(old any, forms content.Array) any {
	if i := slices.IndexFunc(forms, func(v any) bool { return content.TypeName(v) == content.TypeName(old) }); i >= 0 {
		return forms[i]
	}
	if i := slices.IndexFunc(forms, isNumber); i >= 0 && isNumber(old) {
		return forms[i]
	}
	return forms[0]
}

func isNumber(v any) bool {
	switch v.(type) {
	case content.Float32, content.Float64, content.Decimal, uint64:
		return true
	}
	_, ok := content.Integer(v)
	return ok
}

// allows reports whether the user may send a changed message that has been prepared for a queue.
func (e *headerEditor) allows(m *movedMessage) bool {
	m.hideForbiddenExchange(e.by)
	return len(m.content.Properties) <= changedPropertiesBytesMax && e.by.checkEditTopicAccess(m) == nil
}

// restoreHeaders reverses the changes that a note records.
func restoreHeaders(p *content.Properties, note content.Table) {
	value, _ := note.Get(noteAdded)
	added, _ := value.(content.Array)
	value, _ = note.Get(noteReplaced)
	replaced, _ := value.(content.Table)
	// The limit only matters for a note that a publisher forged below feature level 4.
	if len(added)+len(replaced) > command.HeaderChangesMax {
		return
	}
	for _, name := range added {
		if name, ok := name.(string); ok {
			p.Headers = p.Headers.Without(name)
		}
	}
	for _, f := range replaced {
		p.Headers = p.Headers.With(f.Name, f.Value)
	}
}

// restoreUserID gives a message back the user ID that the move m removed. m is nil if its record
// has been dropped. Consumers trust the user ID, and below feature level 4 a publisher could forge
// a note. It could not know the token, which was chosen at level 4.
func restoreUserID(p *content.Properties, note content.Table, m *longMove) {
	if value, removed := note.Get(noteUserID); removed && m != nil && m.token != 0 && m.token == uint64(integerField(note, noteToken)) {
		p.Has |= content.HasUserID
		p.UserID, _ = value.(string)
	}
}

package browse

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/store"
)

// Source is where a Picker looks; *broker.Node is one.
type Source interface {
	View(f func(s *fsm.State))
	QueueNames(vhost string) []fsm.ObjectName
	WalkMessages(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool) (next fsm.MessagePosition, ok bool)
}

// Picker finds the messages that a move takes, some at a time.
type Picker struct {
	Source
	VHost, User string
	Queue       fsm.ObjectName // the zero ObjectName: all queues that the user may read
	Way         command.Way
	To          string // the queue of command.WayTo
	Filter      Filter
	Rooms       map[string]fsm.Room // for a dry run, which uses them up: what finds none stays
}

// Position is a place between the messages of a virtual host. The zero Position is before the first. It holds for all replicas.
type Position struct {
	Queue   []byte // the name; nil: the first one
	Message fsm.MessagePosition
	AtEnd   bool
}

// Picked are messages of one queue.
type Picked struct {
	Queue  string
	Places []byte         // as command.MoveMessages has them
	Count  int            // of places
	Left   int            // they fit the filter and cannot be moved
	To     map[string]int // what would go to each queue; "" is nowhere, or where it is
	Next   Position       // where to go on
}

// pickedBytesMax ends a step of a move. Every node reads all messages of a step within one log entry,
// and other clients wait meanwhile.
const pickedBytesMax = 8 << 20

// Next finds up to most messages from a position on. It finds fewer, perhaps none, at the end of a
// queue, when ctx ends, and once the messages add up to pickedBytesMax.
func (p *Picker) Next(ctx context.Context, from Position, most int) Picked {
	found := Picked{To: map[string]int{}, Next: from}
	queues := []fsm.ObjectName{p.Queue}
	if p.Queue.Name == "" {
		queues = p.QueueNames(p.VHost)
	}
	for i, queue := range queues {
		at := fsm.MessagePosition{}
		switch order := bytes.Compare([]byte(queue.Name), from.Queue); {
		case order < 0 && from.Queue != nil || !p.mayRead(queue):
			continue
		case order == 0:
			at = from.Message
		}
		found.Queue = queue.Name
		at = p.look(ctx, queue, at, most, &found)
		found.Next = Position{Queue: []byte(queue.Name), Message: at, AtEnd: at.AtEnd() && i == len(queues)-1}
		if found.Count > 0 || !at.AtEnd() {
			return found
		}
	}
	found.Next.AtEnd = true
	return found
}

// mayRead is always true for the one queue that somebody named: whether he may read it was decided, and the state machine looks again.
func (p *Picker) mayRead(queue fsm.ObjectName) (may bool) {
	if p.Queue.Name != "" {
		return true
	}
	p.View(func(s *fsm.State) { may = s.ReadRefused(p.VHost, p.User, queue.Name) == "" })
	return may
}

func (p *Picker) look(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, most int, found *Picked) fsm.MessagePosition {
	now, sizeBytes := time.Now().UnixMilli(), 0
	next, there := p.WalkMessages(ctx, queue, from, func(m *fsm.MessageView) bool {
		if !p.Filter.Matches(m, now) {
			return true
		}
		to, can := p.destination(m)
		if !can || !p.takeRoom(to, int64(len(m.Body))) {
			found.Left++
			return true
		}
		found.To[to]++
		found.Places = command.AppendPlace(found.Places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry)})
		found.Count++
		if p.Way != command.WayGone { // A permanent deletion does not read the message.
			sizeBytes += len(m.Properties) + len(m.Body)
		}
		return found.Count < most && sizeBytes < pickedBytesMax
	})
	if !there { // deleted meanwhile, with all that was left
		next.Section = store.SectionNone
	}
	return next
}

func (p *Picker) takeRoom(queue string, bodyBytes int64) bool {
	room, limited := p.Rooms[queue]
	if !limited {
		return true
	}
	if room.Messages < 1 || room.Bytes < bodyBytes {
		return false
	}
	p.Rooms[queue] = fsm.Room{Messages: room.Messages - 1, Bytes: room.Bytes - bodyBytes}
	return true
}

// destination tells where a message would go; "" is nowhere, or where it is.
func (p *Picker) destination(m *fsm.MessageView) (queue string, can bool) {
	switch p.Way {
	case command.WayHome:
		return m.Home(), IsDead(m) && !m.Held
	case command.WayBack:
		return lastMove(headersOf(m.Properties), "queue"), !m.Held
	case command.WayNow:
		return "", m.Delayed
	}
	return p.To, !m.Held
}

// lastMove is a field of what the header x-moved says of the last move; see fsm/move_message.go.
func lastMove(headers []byte, field string) string {
	moves, _ := content.Find(headers, "x-moved")
	last, _ := moves.FirstTable()
	return textOf(last, field)
}

// Plan is what the state machine keeps of a long move for the broker.
type Plan struct {
	Filter Filter `json:"filter"`
	Limit  uint64 `json:"limit,omitempty"` // messages; 0: all
	Rate   uint32 `json:"rate,omitempty"`  // messages a second; 0: as fast as it goes
}

// Encode writes it for the log.
func (p *Plan) Encode() []byte { return encode(p) }

// Encode writes it for the log.
func (p *Position) Encode() []byte { return encode(p) }

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("browse: " + err.Error()) // never: these are numbers and texts
	}
	return b
}

// DecodePlan reads a plan. One with a field that this version does not know is an error: without it, other messages would be meant.
func DecodePlan(b []byte) (p Plan, err error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return p, d.Decode(&p)
}

// DecodePosition reads a position; nothing is the zero one.
func DecodePosition(b []byte) (p Position, err error) {
	if len(b) > 0 {
		err = json.Unmarshal(b, &p)
	}
	return p, err
}

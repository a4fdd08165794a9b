package browse

import (
	"bytes"
	"context"
	"encoding/json"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
	"github.com/triagemq/triagemq/fsm/feature"
)

// Source provides the messages for a Picker. *broker.Node implements it.
type Source interface {
	View(f func(s *fsm.State))
	QueueNames(vhost string) []fsm.ObjectName
	WalkMessages(ctx context.Context, queue fsm.ObjectName, from fsm.MessagePosition, f func(m *fsm.MessageView) bool) (next fsm.MessagePosition, ok bool)
}

// Picker selects the messages of a move, one step at a time. A move is an operator's request to
// transfer, replay or delete the messages that match a filter. Each step becomes one command in the
// log.
type Picker struct {
	Source
	fsm.Principal
	// Queue is the source queue. The zero value selects all queues that the user may read, and the
	// messages that the user has deleted.
	Queue fsm.ObjectName
	// Way is the kind of move, which determines where the messages go.
	Way    command.Way
	To     string // the destination for command.WayTo
	Task   bool   // the move is a move task of SQS
	Filter Filter
	// Rooms holds the free capacity of each destination queue during a dry run. The Picker
	// subtracts each message that it selects, and skips messages that do not fit.
	Rooms *fsm.Rooms
	// Level is the cluster's feature level. Only a dry run needs it.
	Level uint32
}

// Position is a position among the messages of a virtual host, and is valid on all replicas. The
// zero value is before the first message, and so is the result of Picker.Start.
type Position struct {
	Queue   []byte // name of the queue; nil for the first one
	Message fsm.MessagePosition
	AtEnd   bool
	Undo    UndoTally `json:",omitzero"`
	Order   KeyOrder  `json:",omitzero"`
	CatchUp CatchUp   `json:",omitzero"`
	// MayCatchUp says that all nodes know the stages of CatchUp.
	MayCatchUp bool `json:",omitempty"`
}

// Picked is the result of one step. All of its messages are in one queue.
type Picked struct {
	Queue  string
	Places []byte         // message locations, encoded for command.MoveMessages
	Count  int            // number of messages in Places
	Left   int            // messages that match the filter but cannot be moved
	Early  int            // in a dry run, the scheduled jobs in Places that would lose their wait
	To     map[string]int // count by destination; "" if they are deleted or stay in their queue
	Next   Position       // where the next step starts

	failed     []bool   // in an undo, whether each message in Places has failed again
	deliveries []uint32 // how often each message in Places had been delivered
}

// pickedBytesMax ends a step of a move. Every node reads all messages of a step within one log
// entry, and other clients wait meanwhile.
const pickedBytesMax = 8 << 20

// Next selects up to limit messages, starting at from. It selects fewer, possibly none, at the end
// of a queue, when ctx ends, and once the messages add up to pickedBytesMax.
func (p *Picker) Next(ctx context.Context, from Position, limit int) Picked {
	found := Picked{To: map[string]int{}, Next: from}
	queues := []fsm.ObjectName{p.Queue}
	if p.Queue.Name == "" {
		queues = p.QueueNames(p.VHost)
	}
	for i, queue := range queues {
		at := fsm.MessagePosition{ByArrival: from.isByArrival()}
		catchUp := CatchUp{DelayedBefore: from.CatchUp.DelayedBefore}
		switch order := bytes.Compare([]byte(queue.Name), from.Queue); {
		case order < 0 && from.Queue != nil:
			continue
		case order == 0:
			at, catchUp = from.Message, from.CatchUp
		}
		scope := p.scopeIn(queue)
		if !scope.Readable && p.Way == command.WayBack {
			found.Next.Undo.Hidden = true
		}
		if !scope.Readable && !scope.OwnOnly {
			continue
		}
		found.Queue = queue.Name
		if queue.Name == string(from.Queue) && !p.stallLeftKeys(ctx, queue, &scope, &found.Next.Order) {
			return found
		}
		found.Next.Queue, found.Next.Message, found.Next.CatchUp = []byte(queue.Name), at, catchUp
		p.scanStages(ctx, queue, &scope, limit, &found)
		isDone := found.Next.Message.AtEnd()
		found.Next.AtEnd = isDone && i == len(queues)-1
		if found.Count > 0 || !isDone {
			return found
		}
	}
	found.Next.AtEnd = true
	return found
}

// scopeIn returns the messages of a queue that the user may pick. If the move names its queue, the
// caller has checked that the user may read it, and the state machine checks again.
func (p *Picker) scopeIn(queue fsm.ObjectName) (scope fsm.UndoScope) {
	if p.Queue.Name != "" {
		return fsm.UndoScope{Readable: true}
	}
	p.View(func(s *fsm.State) { scope = s.UndoScope(p.Principal, queue.Name) })
	return scope
}

// scan advances found.Next within its stage, and reports whether the queue exists.
func (p *Picker) scan(ctx context.Context, queue fsm.ObjectName, scope *fsm.UndoScope, limit int, found *Picked) (exists bool) {
	now, sizeBytes := time.Now().UnixMilli(), 0
	order, from, stage := &found.Next.Order, found.Next.Message, found.Next.CatchUp.Stage
	catchesUp := p.catchesUp(&found.Next)
	found.Next.Message, exists = p.WalkMessages(ctx, queue, from, func(m *fsm.MessageView) bool {
		if m.Held && catchesUp && p.skipsUnacked(m, scope, now, &found.Next.CatchUp) {
			return true
		}
		if found.Next.wasDelayedLater(m) {
			return true
		}
		to, take := p.pick(m, scope, now, found)
		if !take {
			return true
		}
		if from.ByArrival && stage == StageFirst && p.SendsToQueues() {
			order.Unverified.extendTo(m.ID)
		}
		if p.Rooms != nil && p.endsWaitEarly(m) {
			found.Early++
		}
		found.To[to]++
		found.Places = command.AppendPlace(found.Places, command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry)})
		found.Count++
		found.deliveries = append(found.deliveries, m.Acquired)
		if p.Way != command.WayGone { // A permanent deletion does not read the message.
			sizeBytes += len(m.Properties) + len(m.Body)
		}
		return found.Count < limit && sizeBytes < pickedBytesMax
	})
	return exists
}

// pick reports whether a move takes a message, and its destination. It counts a matching message
// that cannot be moved in found.
func (p *Picker) pick(m *fsm.MessageView, scope *fsm.UndoScope, nowMillis int64, found *Picked) (to string, take bool) {
	if p.Way == command.WayBack {
		return p.pickForUndo(m, scope, nowMillis, found)
	}
	return p.pickForMove(m, nowMillis, found)
}

func (p *Picker) pickForMove(m *fsm.MessageView, nowMillis int64, found *Picked) (to string, take bool) {
	if !p.Filter.Matches(m, nowMillis) {
		return "", false
	}
	isFutile := p.Way == command.WayNow && hasExpiredInItsWait(m, nowMillis)
	if to, take = p.destination(m); take && !isFutile && p.takeRoom(m, to, &found.Next) {
		return to, true
	}
	found.Left++
	return "", false
}

// endsWaitEarly reports whether a move to another queue makes a scheduled job ready before it is
// due. A job in a delay queue has no due time that a move could keep.
func (p *Picker) endsWaitEarly(m *fsm.MessageView) bool {
	keepsDueTime := m.Delayed && p.Level >= feature.MovesKeepDueTimes
	return p.Way == command.WayTo && !keepsDueTime && JobStateOf(m) == JobScheduled && m.AwaitedBatch() == nil
}

// hasExpiredInItsWait reports whether ending a message's delay would remove the message.
func hasExpiredInItsWait(m *fsm.MessageView, nowMillis int64) bool {
	expiryMillis := m.ExpiryMillis()
	return m.Delayed && expiryMillis != 0 && expiryMillis <= nowMillis
}

// takeRoom reports whether a message may go to a queue, as far as the Picker can tell.
func (p *Picker) takeRoom(m *fsm.MessageView, queue string, at *Position) bool {
	order := &at.Order
	if len(order.Stalled) > 0 && order.isStalled(p.orderKey(m)) || p.wouldFallBehind(m, at) {
		return false
	}
	if p.Rooms == nil || p.Rooms.Take(m, p.command(), queue) {
		return true
	}
	if at.Message.ByArrival {
		order.stall(p.orderKey(m))
	}
	return false
}

// command returns the command for a step of the move, without any messages.
func (p *Picker) command() *command.MoveMessages {
	return &command.MoveMessages{Queue: p.Queue.Name, Way: p.Way, To: p.To, Name: p.Filter.Moved}
}

// destination returns the queue to which a message would go, and whether it can be moved. The queue
// is "" if the message would be deleted or stay in its queue.
func (p *Picker) destination(m *fsm.MessageView) (queue string, can bool) {
	switch p.Way {
	case command.WayHome:
		return m.Home(), m.IsReplayable() && !m.Held
	case command.WayNow:
		// Ending the wait of a completion job also ends its batch, so a bulk selection skips it.
		return "", m.CanHurry() && (p.Filter.selectsByID() || m.AwaitedBatch() == nil)
	}
	return p.To, !m.Held
}

// lastMove returns a field of the most recent entry in the x-moved header.
func lastMove(headers []byte, field string) string {
	moves, _ := content.Find(headers, "x-moved")
	last, _ := moves.FirstTable()
	return textOf(last, field)
}

// Plan holds the parameters of a long move, which the leader executes over many log entries. The
// state machine stores the plan as opaque bytes.
type Plan struct {
	Filter Filter `json:"filter"`
	Limit  uint64 `json:"limit,omitempty"` // in messages; 0 means all
	Rate   uint32 `json:"rate,omitempty"`  // in messages per second; 0 means unlimited
}

// Encode encodes the plan for the log.
func (p *Plan) Encode() []byte { return encode(p) }

// Encode encodes the position for the log.
func (p *Position) Encode() []byte { return encode(p) }

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic("browse: " + err.Error()) // numbers and strings always encode
	}
	return b
}

// DecodePlan decodes a plan. An unknown field is an error, because ignoring it could select the
// wrong messages.
func DecodePlan(b []byte) (p Plan, err error) {
	d := json.NewDecoder(bytes.NewReader(b))
	d.DisallowUnknownFields()
	return p, d.Decode(&p)
}

// DecodePosition decodes a position. Empty input yields the zero Position.
func DecodePosition(b []byte) (p Position, err error) {
	if len(b) > 0 {
		err = json.Unmarshal(b, &p)
	}
	return p, err
}

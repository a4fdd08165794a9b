package http

import (
	"cmp"
	"context"
	"crypto/rand"
	"math"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file moves the messages that match a filter. A request moves as many as its time and its
// limit allow, and returns a cursor for the next request. Alternatively, it starts a background
// move (move_background.go).
//
// Each batch is one log command that removes the messages from their queue and adds them to the
// destination. A client that retries after a lost response therefore moves only the remaining
// messages, and none twice.

// moveBackend is the part of the broker that moveHandlers uses.
type moveBackend interface {
	browse.Source
}

// moveHandlers serves /api/moves, and the routes that start a move.
type moveHandlers struct {
	broker moveBackend
}

// moveBatchSize is the number of messages that one command moves.
const moveBatchSize = 500

// moveKinds maps the last segment of the path to the kind of move. "hurry" makes delayed messages
// due immediately.
var moveKinds = map[string]command.Way{"replay": command.WayHome, "move": command.WayTo, "delete": command.WayTrash, "hurry": command.WayNow}

// moveRequest holds the parameters and the progress of a request to move messages.
type moveRequest struct {
	browse.Picker
	name    string
	undoes  string // name of the move to undo
	from    browse.Position
	limit   int // messages that may still be moved
	dryRun  bool
	headers []byte // changes to headers; see headerChangesParam

	moved         int
	skipped       int            // messages that matched but were not moved
	byDestination map[string]int // number of messages for each destination queue

	fromDeleted int // messages that countMove found in fsm.DeletedQueue
	early       int // scheduled jobs that countMove found would lose their wait
}

const textNameTooLong = "the name of a move can be at most 255 bytes long"

// moveLimitMax is the default limit, which is larger than any queue.
const moveLimitMax = 1 << 40

var (
	toParam         = textParam("to", command.ShortStringBytesMax)
	moveNameParam   = textParam("name", command.ShortStringBytesMax)
	foreverParam    = nonEmpty(boolParam("forever"))
	backgroundParam = nonEmpty(boolParam("background"))
	moveLimitParam  = nonEmpty(intParam("limit", moveLimitMax, 0, moveLimitMax))
	rateParam       = intParam("rate", 0, 0, math.MaxInt32) // messages per second
	moveAfterParam  = &param[browse.Position]{name: "after", decode: func(text string) (p browse.Position, err error) {
		if err := decodeCursor(text, &p); err != nil {
			return p, err
		}
		return p, checkPosition(p.Message)
	}}

	// moveParams are common to moves and undos.
	moveParams = []parameter{filterParam, dryRunParam, moveNameParam, backgroundParam, moveLimitParam, rateParam, moveAfterParam, headerChangesParam}
)

func (h *moveHandlers) moveMessages(r *request) (response, error) {
	way := moveKinds[r.pathArgs["way"]]
	if way == 0 {
		return response{}, notFound()
	}
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	if way == command.WayHome && queue.Name == fsm.DeletedQueue {
		return response{}, badRequest("messages in " + fsm.DeletedQueue + " cannot be replayed, because they were deleted or replaced by an edited copy; to restore them, run triagemq message undo NAME or POST to moves/VHOST/NAME/undo, with the NAME from their x-moved header")
	}
	m, err := h.newMove(r, way)
	if err != nil {
		return response{}, err
	}
	m.Queue, m.To = queue, toParam.get(r)
	if (way == command.WayTo) != (m.To != "") {
		return response{}, badRequest("to=QUEUE is required for move, and not allowed for replay, delete or hurry")
	}
	if _, exists := r.lookupQueue(m.To); !exists && way == command.WayTo {
		return response{}, queueNotFound(fsm.ObjectName{VHost: queue.VHost, Name: m.To})
	}
	if err := r.refuseStream(m.To, adviceTarget); err != nil {
		return response{}, err
	}
	if way == command.WayTrash && foreverParam.get(r) {
		m.Way = command.WayGone
	}
	m.headers = headerChangesParam.get(r)
	if err := r.checkHeaderChanges(m); err != nil {
		return response{}, err
	}
	return r.runMove(m)
}

// undoMove reverses a move. The moved messages that have not been consumed since return to their
// original queues.
func (h *moveHandlers) undoMove(r *request) (response, error) {
	m, err := h.newMove(r, command.WayBack)
	if err != nil {
		return response{}, err
	}
	m.undoes = r.pathArgs["name"]
	if len(m.undoes) > command.ShortStringBytesMax {
		return response{}, badRequest(textNameTooLong)
	}
	if undone, access, _ := r.findMove(m.undoes); undone.State == fsm.MoveRunning && !access.Control && !m.dryRun {
		return response{}, r.moveDenied(m.undoes)
	}
	if headerChangesParam.get(r) != nil {
		return response{}, badRequest("an undo cannot change headers")
	}
	m.Filter.Moved = m.undoes
	return r.runMove(m)
}

// newMove parses the parameters that moves and undos have in common.
func (h *moveHandlers) newMove(r *request, way command.Way) (m *moveRequest, err error) {
	m = &moveRequest{
		Picker: browse.Picker{Source: h.broker, Principal: r.principal(r.vhost()), Way: way},
		name:   moveNameParam.get(r), from: moveAfterParam.get(r), limit: moveLimitParam.get(r), dryRun: dryRunParam.get(r), byDestination: map[string]int{},
	}
	if m.Filter, err = filterParam.read(r.startPointOf(m.name), filterParam.parsed(r).query); err != nil {
		return m, err
	}
	if m.name == "" {
		m.name = rand.Text()[:10]
	}
	// Exclude messages that arrive from now on. Otherwise a replayed message that fails again would
	// be replayed forever.
	if m.Filter.UpToIndex == 0 {
		r.view(func(s *fsm.State) { m.Filter.UpToIndex = s.Applied() })
	}
	return m, nil
}

// runMove counts or moves messages for at most browseTimeout, or starts a background move.
func (r *request) runMove(m *moveRequest) (response, error) {
	background := backgroundParam.get(r)
	if rateParam.isSet(r) && !background {
		return response{}, badRequest("rate requires background=true")
	}
	if m.from.Queue == nil && !m.from.AtEnd {
		m.from = m.Start(m.limit < moveLimitMax)
	}
	ctx, cancel := context.WithTimeout(r.ctx(), browseTimeout)
	defer cancel()
	switch {
	case m.dryRun:
		r.countMove(ctx, m)
	case background:
		return r.startBackgroundMove(ctx, m)
	default:
		err := r.withSession(r.vhost(), func(_ context.Context, s *session) error {
			return m.run(ctx, s)
		})
		if err != nil {
			apiErr := *toAPIError(err)
			apiErr.partial = m.moved > 0
			return response{}, &apiErr
		}
	}
	result := m.result()
	if m.Way == command.WayBack {
		result.Outcome = new(undoOutcome(&m.from, m.undoes, r.visibleMoves()))
	}
	return ok(objectOf(result))
}

// countMove counts the messages that would be moved. Messages whose destination is missing or full
// count as skipped.
func (r *request) countMove(ctx context.Context, m *moveRequest) {
	r.view(func(s *fsm.State) { m.Rooms, m.Level = s.Rooms(r.vhost(), m.headers), s.FeatureLevel() })
	_ = m.eachBatch(ctx, moveLimitMax, func(p *browse.Picked) (int, error) {
		if p.Queue == fsm.DeletedQueue {
			m.fromDeleted += p.Count
		}
		m.early += p.Early
		return p.Count, nil
	})
	delete(m.byDestination, "")
	r.view(func(s *fsm.State) {
		for name, n := range m.byDestination {
			if _, exists := s.Source(r.vhost(), name); !exists {
				m.moved, m.skipped = m.moved-n, m.skipped+n
				delete(m.byDestination, name)
			}
		}
	})
}

// run moves batches of messages until none are left, the limit is reached or ctx ends.
func (m *moveRequest) run(ctx context.Context, s *session) error {
	name := m.name
	if m.Way == command.WayBack {
		name = m.undoes
	}
	return m.eachBatch(ctx, moveBatchSize, func(p *browse.Picked) (int, error) {
		// Do not cancel a submitted batch with the request, because the response must report its
		// outcome.
		ctx, cancel := context.WithTimeout(context.Background(), outcomeTimeout)
		defer cancel()
		o, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.MoveMessages{Ref: ref, Queue: p.Queue, Way: m.Way, To: m.To, Name: name, Places: p.Places}
		})
		return int(o.count), err
	})
}

// eachBatch calls f with batches of at most batchSize matching messages, until none are left, the
// limit is reached or ctx ends.
func (m *moveRequest) eachBatch(ctx context.Context, batchSize int, f func(p *browse.Picked) (moved int, err error)) error {
	for !m.from.AtEnd && m.limit > 0 && ctx.Err() == nil {
		p := m.Next(ctx, m.from, min(batchSize, m.limit))
		moved := 0
		if p.Count > 0 {
			var err error
			if moved, err = f(&p); err != nil {
				return err
			}
			m.Reconcile(&p, moved)
		}
		m.from = p.Next
		m.moved += moved
		m.skipped += p.Left + p.Count - moved
		m.limit -= p.Count
		for queue, n := range p.To {
			m.byDestination[queue] += n
		}
	}
	return nil
}

// result returns the response body, which says what was moved or would be moved.
func (m *moveRequest) result() schema.MoveResult {
	result := schema.MoveResult{Name: cmp.Or(m.undoes, m.name), Moved: m.moved, Left: m.skipped, UpTo: m.Filter.UpToIndex}
	if !m.from.AtEnd {
		result.Next = encodeCursor(m.from)
	}
	if m.dryRun {
		result.To, result.Early = m.byDestination, m.early
	}
	return result
}

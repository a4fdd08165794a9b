package http

import (
	"context"
	"fmt"
	nethttp "net/http"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/transport/http/schema"
)

// This file implements background moves, which replay, move or delete the messages that match a
// filter. The current leader runs them, so they survive the loss of the client and of this node.

// startBackgroundMove counts the matching messages until ctx ends, and then submits the move to the
// cluster.
func (r *request) startBackgroundMove(ctx context.Context, m *moveRequest) (response, error) {
	if moveAfterParam.isSet(r) {
		return response{}, badRequest("after cannot be combined with background=true")
	}
	for name, values := range filterParam.parsed(r).query {
		for _, value := range values {
			if !utf8.ValidString(value) {
				return response{}, badRequest(name + " must be valid UTF-8")
			}
		}
	}
	start := command.StartMove{Name: m.name, Queue: m.Queue.Name, Way: m.Way, To: m.To, Undoes: m.undoes}
	plan := browse.Plan{Filter: m.Filter, Rate: uint32(rateParam.get(r))}
	if m.limit < moveLimitMax {
		plan.Limit = uint64(m.limit)
	}
	if plan.Filter.AsOfMillis == 0 && (plan.Filter.AgeMinMillis != 0 || plan.Filter.AgeMaxMillis != 0) {
		plan.Filter.AsOfMillis = time.Now().UnixMilli()
	}
	if start.Plan = plan.Encode(); len(start.Plan) > command.PlanBytesMax {
		return response{}, badRequest(fmt.Sprintf("the filter is longer than %d bytes", command.PlanBytesMax))
	}
	if r.countMove(ctx, m); m.from.AtEnd || m.limit == 0 {
		start.Expected = uint64(m.moved) + 1
	}
	if err := r.checkUndoAllowed(m); err != nil {
		return response{}, err
	}
	err := r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		if m.headers != nil { // New headers take memory, as a publish does.
			if err := s.awaitPublish(ctx); err != nil {
				return err
			}
		}
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			if start.Ref = ref; m.headers != nil {
				return &command.StartHeaderMove{StartMove: start, Headers: m.headers, Token: newMoveToken()}
			}
			return &start
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	resp, err := r.respondMove(m.name)
	resp.status = nethttp.StatusAccepted
	return resp, err
}

// checkUndoAllowed refuses an undo that could move nothing. That is the case if the user may not
// write to the default exchange, and a complete count found no deleted messages to restore.
// Otherwise any user could fill the virtual host's list of moves.
func (r *request) checkUndoAllowed(m *moveRequest) error {
	if m.Way != command.WayBack || m.fromDeleted > 0 || !m.from.AtEnd && m.limit > 0 {
		return nil
	}
	_, repeated, _ := r.findMove(m.name)
	if reason := r.writeDenied(""); reason != "" && !repeated.Own {
		return accessRefused(reason + ", who has no deletion of that name that can still be undone")
	}
	return nil
}

// startPointOf returns the log index and the time at which the user started the named background
// move, or a zero Filter. A repeated request is evaluated at that point, so that it describes the
// same move.
func (r *request) startPointOf(name string) (point browse.Filter) {
	if !backgroundParam.get(r) {
		return point
	}
	if m, access, _ := r.findMove(name); access.Own {
		// The error is ignored. The move of an edited message has no plan, and its name cannot be
		// reused.
		plan, _ := browse.DecodePlan(m.Plan)
		point.UpToIndex, point.AsOfMillis = plan.Filter.UpToIndex, plan.Filter.AsOfMillis
	}
	return point
}

// findMove returns a background move and the user's access to it.
func (r *request) findMove(name string) (m fsm.MoveView, access fsm.MoveAccess, exists bool) {
	r.view(func(s *fsm.State) {
		m, exists = s.Move(r.vhost(), name)
		access = s.MoveAccess(r.principal(r.vhost()), name)
	})
	return m, access, exists
}

// respondMove responds with a move, if the user may see it. Otherwise the user who started the move
// gets the reason why it is hidden, and other users get a 404.
func (r *request) respondMove(name string) (response, error) {
	m, access, exists := r.findMove(name)
	switch {
	case exists && access.Hidden == "":
		var earlier []fsm.MoveView
		if m.Way == command.WayBack {
			earlier = r.visibleMoves()
			earlier = earlier[1+slices.IndexFunc(earlier, func(other fsm.MoveView) bool { return other.Name == name }):]
		}
		return ok(moveJSON(&m, earlier))
	case access.Own:
		return response{}, accessRefused(access.Hidden)
	}
	return response{}, notFound()
}

func (h *moveHandlers) getMove(r *request) (response, error) {
	return r.respondMove(r.pathArgs["name"])
}

// visibleMoves returns the virtual host's moves that the user may see, newest first.
func (r *request) visibleMoves() (moves []fsm.MoveView) {
	r.view(func(s *fsm.State) {
		moves = slices.DeleteFunc(s.Moves(r.vhost()), func(m fsm.MoveView) bool {
			return s.MoveAccess(r.principal(m.VHost), m.Name).Hidden != ""
		})
	})
	return moves
}

func (h *moveHandlers) listMoves(r *request) (response, error) {
	moves, list := r.visibleMoves(), []object{}
	for i := range moves {
		list = append(list, moveJSON(&moves[i], moves[i+1:]))
	}
	return ok(list)
}

// moveDenied returns the error for a move that the user may not control. It does not say which
// permission is missing, because that would reveal the move's queues.
func (r *request) moveDenied(name string) error {
	return accessRefused(fmt.Sprintf("move '%s' was started by another user, and user '%s' lacks the permissions to start it", name, r.identity.User))
}

// cancelMove stops a move and responds with its final status. Messages that have not been moved
// stay in their queue.
func (h *moveHandlers) cancelMove(r *request) (response, error) {
	name := r.pathArgs["name"]
	if len(name) > command.ShortStringBytesMax {
		return response{}, notFound()
	}
	// Check the permission here too, because the state machine's check is weaker below feature
	// level 4.
	if _, access, exists := r.findMove(name); exists && !access.Control {
		return response{}, r.moveDenied(name)
	}
	err := r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command { return &command.CancelMove{Ref: ref, Name: name} })
		return err
	})
	if err != nil {
		return response{}, err
	}
	return r.respondMove(name)
}

// moveKindNames are the values of a move's "way" field.
var moveKindNames = map[command.Way]string{
	command.WayHome: "replay", command.WayTo: "move", command.WayTrash: "delete", command.WayGone: "delete forever", command.WayNow: "hurry", command.WayBack: "undo", command.WayEdited: "edit",
}

var moveStateNames = map[fsm.MoveState]string{fsm.MoveRunning: "running", fsm.MoveDone: "done", fsm.MoveCancelled: "cancelled", fsm.MoveFailed: "failed"}

// moveJSON formats a background move. The outcome of an undo depends on the earlier moves.
func moveJSON(m *fsm.MoveView, earlier []fsm.MoveView) object {
	// A plan that this version cannot decode is shown with rate 0.
	plan, _ := browse.DecodePlan(m.Plan)
	move := schema.Move{
		Name: m.Name, VHost: m.VHost, Queue: m.Queue.Name, Way: moveKindNames[m.Way], To: m.To, Undoes: m.Undoes,
		Rate: int(plan.Rate), State: moveStateNames[m.State], Reason: m.Reason, User: m.User,
		Moved: m.Moved, Left: m.Left, Started: m.StartedMillis,
	}
	if m.Counted {
		move.Expected = &m.Expected
	}
	if m.State != fsm.MoveRunning {
		move.Ended = &m.EndedMillis
	}
	if m.Headers != nil {
		move.SetHeaders, move.RemoveHeaders = listHeaderChanges(m.Headers)
	}
	if m.Way == command.WayBack {
		move.Outcome = recordedOutcome(m, earlier)
		if move.Outcome == nil { // An undo always has the field.
			return append(objectOf(move), field{"outcome", nil})
		}
	}
	return objectOf(move)
}

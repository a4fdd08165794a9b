package http

import (
	"context"
	"fmt"
	"math"
	nethttp "net/http"
	"time"
	"unicode/utf8"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// Long moves: the cluster carries them out, whoever leads it, and whatever becomes of the client and of this node.

// startMove counts what fits, within the time that ctx leaves, and hands the move over.
func (r *request) startMove(ctx context.Context, m *move) (response, error) {
	if r.query.Get("after") != "" {
		return response{}, badRequest("after is not for background=true")
	}
	rate, err := r.number("rate", 0, math.MaxInt32)
	if err != nil {
		return response{}, err
	}
	for name, values := range r.query {
		for _, value := range values {
			if !utf8.ValidString(value) {
				return response{}, badRequest(name + ": want UTF-8")
			}
		}
	}
	start := command.StartMove{Name: m.name, Queue: m.Queue.Name, Way: m.Way, To: m.To, Undoes: m.undoes}
	plan := browse.Plan{Filter: m.Filter, Rate: uint32(rate)}
	if m.limit < moveLimitMax {
		plan.Limit = uint64(m.limit)
	}
	if plan.Filter.AsOfMillis == 0 && (plan.Filter.AgeMinMillis != 0 || plan.Filter.AgeMaxMillis != 0) {
		plan.Filter.AsOfMillis = time.Now().UnixMilli()
	}
	if start.Plan = plan.Encode(); len(start.Plan) > command.PlanBytesMax {
		return response{}, badRequest(fmt.Sprintf("the filter is longer than %d bytes", command.PlanBytesMax))
	}
	if r.count(ctx, m); m.from.AtEnd || m.limit == 0 {
		start.Expected = uint64(m.moved) + 1
	}
	err = r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command {
			start.Ref = ref
			return &start
		})
		return err
	})
	if err != nil {
		return response{}, err
	}
	answer, err := r.theMove(m.name)
	answer.status = nethttp.StatusAccepted
	return answer, err
}

// momentOf returns the log index and the time at which the named background move was started, or a
// zero Filter. A request that is repeated refers to that moment, and so describes the same move.
func (r *request) momentOf(name string) (moment browse.Filter) {
	if r.query.Get("background") != "true" {
		return moment
	}
	r.view(func(s *fsm.State) {
		if m, there := s.Move(r.vhost(), name); there {
			plan, _ := browse.DecodePlan(m.Plan) // An edit has none, and its name cannot be used again.
			moment.UpToIndex, moment.AsOfMillis = plan.Filter.UpToIndex, plan.Filter.AsOfMillis
		}
	})
	return moment
}

func (r *request) theMove(name string) (response, error) {
	var m fsm.MoveView
	var there bool
	r.view(func(s *fsm.State) { m, there = s.Move(r.vhost(), name) })
	if !there {
		return response{}, notFound()
	}
	return ok(moveJSON(&m))
}

func (r *request) getMove() (response, error) { return r.theMove(r.args["name"]) }

func (r *request) listMoves() (response, error) {
	var moves []fsm.MoveView
	r.view(func(s *fsm.State) { moves = s.Moves(r.vhost()) })
	list := []object{}
	for i := range moves {
		list = append(list, moveJSON(&moves[i]))
	}
	return ok(list)
}

// cancelMove answers with what was moved by then. The rest stays where it is.
func (r *request) cancelMove() (response, error) {
	name := r.args["name"]
	if len(name) > command.ShortStringBytesMax {
		return response{}, notFound()
	}
	err := r.withSession(r.vhost(), func(ctx context.Context, s *session) error {
		_, err := s.do(ctx, func(ref command.Ref) command.Command { return &command.CancelMove{Ref: ref, Name: name} })
		return err
	})
	if err != nil {
		return response{}, err
	}
	return r.theMove(name)
}

// wayNames are the words of the API.
var wayNames = map[command.Way]string{
	command.WayHome: "replay", command.WayTo: "move", command.WayTrash: "delete", command.WayGone: "delete forever", command.WayNow: "hurry", command.WayBack: "undo", command.WayEdited: "edit",
}

var moveStateNames = map[fsm.MoveState]string{fsm.MoveRunning: "running", fsm.MoveDone: "done", fsm.MoveCancelled: "cancelled", fsm.MoveFailed: "failed"}

// moveJSON is a long move. Times are in milliseconds.
func moveJSON(m *fsm.MoveView) object {
	plan, _ := browse.DecodePlan(m.Plan) // one that this version does not know has a rate that it does not know either
	var expected, ended any
	if m.Counted {
		expected = m.Expected
	}
	if m.State != fsm.MoveRunning {
		ended = m.EndedMillis
	}
	return object{
		{"name", m.Name}, {"vhost", m.VHost}, {"queue", m.Queue.Name}, {"way", wayNames[m.Way]}, {"to", m.To}, {"undoes", m.Undoes}, {"rate", int(plan.Rate)},
		{"state", moveStateNames[m.State]}, {"reason", m.Reason}, {"user", m.User}, {"expected", expected}, {"moved", m.Moved}, {"left", m.Left},
		{"started", m.StartedMillis}, {"ended", ended},
	}
}

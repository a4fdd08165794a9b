package http

import (
	"context"
	"crypto/rand"

	"github.com/triagemq/triagemq/broker/browse"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// Moving the messages that fit a filter. A request moves what it comes to within its time and its limit, and says where the next one goes on; or it leaves all to the cluster (long_move.go). Each step is one command of the
// log, which takes messages from their queue and puts them into the other: whoever asks again after a lost answer finds what is left, and nothing twice.

// moveStep is how many messages one command moves.
const moveStep = 500

// ways are what can be done with messages, by the last word of the path.
var ways = map[string]command.Way{"replay": command.WayHome, "move": command.WayTo, "delete": command.WayTrash, "hurry": command.WayNow}

// move is a request to move messages.
type move struct {
	browse.Picker
	name   string
	undoes string // the move that is taken back
	from   browse.Position
	limit  int // messages that may still be moved
	dry    bool

	moved int
	left  int            // that fit the filter and stayed
	to    map[string]int // what would come to each queue
}

// moveLimitMax is more than there are.
const moveLimitMax = 1 << 40

func (r *request) moveMessages() (response, error) {
	way := ways[r.args["way"]]
	if way == 0 {
		return response{}, notFound()
	}
	queue, err := r.readableQueue()
	if err != nil {
		return response{}, err
	}
	if way == command.WayHome && queue.Name == fsm.DeletedQueue {
		return response{}, badRequest("what is in " + fsm.DeletedQueue + " was deleted, or went on as an edited copy: replaying would do that work twice. To take a deletion or an edit back: triagemq message undo NAME, or POST moves/VHOST/NAME/undo; the header x-moved of a message has the NAME")
	}
	m, err := r.newMove(way, "to", "forever")
	if err != nil {
		return response{}, err
	}
	m.Queue, m.To = queue, r.query.Get("to")
	if (way == command.WayTo) != (m.To != "") {
		return response{}, badRequest("move wants to=QUEUE, and nothing else takes it")
	}
	if _, there := r.queueNamed(m.To); !there && way == command.WayTo {
		return response{}, noQueue(fsm.ObjectName{VHost: queue.VHost, Name: m.To})
	}
	if way == command.WayTrash && r.query.Get("forever") == "true" {
		m.Way = command.WayGone
	}
	return r.carryOut(m)
}

// undoMove takes back a move: what it took from queues, and nobody has consumed since, returns to them.
func (r *request) undoMove() (response, error) {
	m, err := r.newMove(command.WayBack)
	if err != nil {
		return response{}, err
	}
	m.undoes = r.args["name"]
	m.Filter.Moved = m.undoes
	return r.carryOut(m)
}

// newMove reads what all moves have in common.
func (r *request) newMove(way command.Way, others ...string) (m *move, err error) {
	m = &move{Picker: browse.Picker{Source: r.server.broker, VHost: r.vhost(), User: r.who.User, Way: way}, name: r.query.Get("name"), dry: r.query.Get("dry_run") == "true", to: map[string]int{}}
	if err = r.checkMoveRequest(); err != nil {
		return m, err
	}
	if m.Filter, err = filterFrom(r.momentOf(m.name), r.query, append(others, "after", "limit", "dry_run", "name", "background", "rate")...); err != nil {
		return m, err
	}
	if m.limit, err = r.number("limit", moveLimitMax, moveLimitMax); err != nil {
		return m, err
	}
	if err = decodeCursor(r.query.Get("after"), &m.from); err != nil {
		return m, err
	}
	if len(m.name) > command.ShortStringBytesMax {
		return m, badRequest("name: want 255 bytes at most")
	}
	if m.name == "" {
		m.name = rand.Text()[:10]
	}
	if m.Filter.UpToIndex == 0 { // what comes from now on was not meant, and what fails again would go round for ever
		r.view(func(s *fsm.State) { m.Filter.UpToIndex = s.Applied() })
	}
	return m, nil
}

// checkMoveRequest rejects a request whose filter or switches would be ignored, because it would
// then move messages that the caller did not mean.
func (r *request) checkMoveRequest() error {
	for _, name := range []string{"dry_run", "forever", "background"} {
		if values := r.query[name]; len(values) > 1 || len(values) == 1 && values[0] != "true" && values[0] != "false" {
			return badRequest(name + ": want true or false")
		}
	}
	body, err := r.body()
	if err == nil && len(body) > 0 {
		return badRequest("this request takes its parameters in the query, not in the body")
	}
	return err
}

// carryOut moves messages for as long as an answer may take, or has the cluster do it.
func (r *request) carryOut(m *move) (response, error) {
	background := r.query.Get("background") == "true"
	if r.query.Get("rate") != "" && !background {
		return response{}, badRequest("rate is for background=true")
	}
	ctx, cancel := context.WithTimeout(r.ctx(), browseBound)
	defer cancel()
	switch {
	case m.dry:
		r.count(ctx, m)
	case background:
		return r.startMove(ctx, m)
	default:
		err := r.withSession(r.vhost(), func(_ context.Context, s *session) error {
			return m.run(ctx, s)
		})
		if err != nil {
			return response{}, err
		}
	}
	return ok(m.answer())
}

// count finds out what would be moved. What would go to queues that are not there, or full, stays.
func (r *request) count(ctx context.Context, m *move) {
	r.view(func(s *fsm.State) { m.Rooms = s.Rooms(r.vhost()) })
	_ = m.each(ctx, moveLimitMax, func(p *browse.Picked) (int, error) { return p.Count, nil })
	delete(m.to, "")
	r.view(func(s *fsm.State) {
		for name, n := range m.to {
			if _, there := s.Source(r.vhost(), name); !there {
				m.moved, m.left = m.moved-n, m.left+n
				delete(m.to, name)
			}
		}
	})
}

// run moves what it comes to until ctx ends.
func (m *move) run(ctx context.Context, s *session) error {
	name := m.name
	if m.Way == command.WayBack {
		name = m.undoes
	}
	return m.each(ctx, moveStep, func(p *browse.Picked) (int, error) {
		ctx, cancel := context.WithTimeout(context.Background(), outcomeBound) // it is not broken off in the middle: its outcome is to be told
		defer cancel()
		o, err := s.do(ctx, func(ref command.Ref) command.Command {
			return &command.MoveMessages{Ref: ref, Queue: p.Queue, Way: m.Way, To: m.To, Name: name, Places: p.Places}
		})
		return int(o.count), err
	})
}

// each has f move the next messages, at most so many at a time, until there are no more, the limit is reached or ctx ends.
func (m *move) each(ctx context.Context, most int, f func(p *browse.Picked) (moved int, err error)) error {
	for !m.from.AtEnd && m.limit > 0 && ctx.Err() == nil {
		p := m.Next(ctx, m.from, min(most, m.limit))
		moved := 0
		if p.Count > 0 {
			var err error
			if moved, err = f(&p); err != nil {
				return err
			}
		}
		m.from = p.Next
		m.moved += moved
		m.left += p.Left + p.Count - moved
		m.limit -= p.Count
		for queue, n := range p.To {
			m.to[queue] += n
		}
	}
	return nil
}

// answer says what was moved, or would be.
func (m *move) answer() object {
	var next any
	if !m.from.AtEnd {
		next = encodeCursor(m.from)
	}
	name := m.name
	if m.undoes != "" {
		name = m.undoes
	}
	o := object{{"name", name}, {"moved", m.moved}, {"left", m.left}, {"up_to", m.Filter.UpToIndex}, {"next", next}}
	if m.dry {
		o = append(o, field{"to", m.to})
	}
	return o
}

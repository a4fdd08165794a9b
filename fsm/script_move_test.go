package fsm

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// This file defines the script commands for moves. A message is named by its body, and must be in
// its queue before the block. WAY is to=QUEUE or way=replay|undo|delete|discard|now, and defaults
// to way=now. The name of an undo is the name of the move that it reverses.
//
//	move AT NAME queue=QUEUE WAY messages=a,b
//	edit AT NAME queue=QUEUE [to=QUEUE] messages=a body=b ...
//	start-move AT NAME queue=QUEUE WAY [undoes=NAME] [headers=TABLE]
//	step-move AT NAME step=N [queue=QUEUE messages=a,b] [last]
//	cancel-move AT NAME
//	start-task AT NAME queue=QUEUE [to=QUEUE], cancel-task AT NAME

var scriptWays = [...]string{
	command.WayTo: "to", command.WayHome: "replay", command.WayBack: "undo", command.WayTrash: "delete",
	command.WayGone: "discard", command.WayNow: "now", command.WayEdited: "edit",
}

func (c *scriptCluster) moveCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "move":
		return &command.MoveMessages{
			Ref: ref, Name: name, Queue: l.text("queue", ""), Way: l.way(), To: l.text("to", ""), Places: c.places(l),
		}
	case "edit":
		return c.editOf(l, ref, name)
	case "start-move":
		return startMoveOf(l, ref, name)
	case "step-move":
		return &command.StepMove{
			Ref: ref, VHost: "/", Name: name, Step: l.number("step", 0), Queue: l.text("queue", ""),
			Places: c.places(l), Left: uint32(l.number("left", 0)), Next: []byte(l.text("next", "")),
			Last: l.has("last"), Fault: l.text("fault", ""),
		}
	case "cancel-move":
		return &command.CancelMove{Ref: ref, Name: name}
	case "start-task":
		return &command.StartMoveTask{Ref: ref, Name: name, Queue: l.text("queue", ""), To: l.text("to", "")}
	case "cancel-task":
		return &command.CancelMoveTask{Ref: ref, Name: name}
	}
	return nil
}

// editOf builds an edit. The copy has the headers of the original, unless the line changes them.
func (c *scriptCluster) editOf(l *scriptLine, ref command.Ref, name string) command.Command {
	queue, p := l.text("queue", ""), l.properties()
	m := c.message(queue, l.text("messages", ""))
	original, _ := content.DecodeProperties(m.Properties)
	for _, f := range p.Headers {
		original.Headers = original.Headers.With(f.Name, f.Value)
	}
	p.Has |= original.Has & content.HasHeaders
	p.Headers = original.Headers
	return &command.ReplayEdited{
		Ref: ref, Name: name, Queue: queue, Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry),
		To: l.text("to", ""), Properties: p.Append(nil), Body: l.padded(l.text("body", "")),
	}
}

func startMoveOf(l *scriptLine, ref command.Ref, name string) command.Command {
	start := command.StartMove{
		Ref: ref, Name: name, Queue: l.text("queue", ""), Way: l.way(), To: l.text("to", ""),
		Undoes: l.text("undoes", ""), Expected: l.number("expected", 0), Plan: []byte(l.text("plan", "")),
	}
	if headers := l.table("headers"); headers != nil {
		return &command.StartHeaderMove{StartMove: start, Headers: headers, Token: 1}
	}
	return &start
}

// way reads the kind of a move.
func (l *scriptLine) way() command.Way {
	if l.text("to", "") != "" {
		return command.WayTo
	}
	way := slices.Index(scriptWays[:], l.text("way", "now"))
	if way < 0 {
		panic("unknown way " + l.text("way", ""))
	}
	return command.Way(way)
}

// places encodes the messages that a line names, in the order in which it names them. The hints are
// those of the first replica, and may be wrong on the others.
func (c *scriptCluster) places(l *scriptLine) (places []byte) {
	for _, body := range l.list("messages") {
		m := c.message(l.text("queue", ""), body)
		place := command.Place{Index: m.ID.Index, Ordinal: m.ID.Ordinal, Near: uint32(m.Entry)}
		places = command.AppendPlace(places, place)
	}
	return places
}

// message finds the oldest message of a queue that has the given body, apart from any padding.
func (c *scriptCluster) message(queue, body string) MessageView {
	for _, m := range messagesByID(c.first(), queue) {
		if text, _, _ := strings.Cut(string(m.Body), "."); text == body {
			return m
		}
	}
	c.Fatalf("%s has no message %s", queue, body)
	return MessageView{}
}

func showMoves(text *strings.Builder, s *State) {
	states := [...]string{MoveRunning: "running", MoveDone: "done", MoveCancelled: "cancelled", MoveFailed: "failed"}
	for _, m := range s.Moves("/") {
		fmt.Fprintf(text, "%s %s queue=%s way=%s steps=%d moved=%d left=%d%s\n",
			m.Name, states[m.State], cmp.Or(m.Queue.Name, "*"), scriptWays[m.Way], m.Steps, m.Moved, m.Left,
			flagNames("to="+m.To, m.To != "", "reason: "+m.Reason, m.Reason != ""))
	}
}

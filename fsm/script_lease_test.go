package fsm

import (
	"fmt"
	"strings"

	"github.com/triagemq/triagemq/fsm/command"
)

// This file defines the script commands for leases. A lease is named by the body of its message.
// BODY is the latest lease of that message, and BODY#N the Nth.
//
//	receive AT QUEUE [max=N] [visibility=MILLIS] [bytes=N] [attempt=ID]
//	settle AT QUEUE leases=a,b
//	extend AT QUEUE leases=a,b visibility=MILLIS

func (c *scriptCluster) leaseCommandOf(l *scriptLine, ref command.Ref, name string) command.Command {
	switch l.verb {
	case "receive":
		return &command.Receive{
			Ref: ref, Queue: name, Messages: uint8(l.number("max", 1)), AttemptID: l.text("attempt", ""),
			VisibilityMillis: uint32(l.number("visibility", 30_000)), BytesMax: uint32(l.number("bytes", 0)),
		}
	case "settle":
		return &command.Settle{Ref: ref, Queue: name, Handles: c.handles(l)}
	case "extend":
		extend := &command.Extend{Ref: ref, Queue: name}
		for _, h := range c.handles(l) {
			extension := command.Extension{Handle: h, VisibilityMillis: uint32(l.number("visibility", 0))}
			extend.Extensions = append(extend.Extensions, extension)
		}
		return extend
	}
	return nil
}

// scriptLeases holds the handles that a script has received, by body and in order.
type scriptLeases map[string][]command.Handle

func (leases scriptLeases) record(e *Effect) {
	if e.Kind == Leased {
		leases[string(e.Body)] = append(leases[string(e.Body)], e.Lease.Handle)
	}
}

// handles returns the handles of the leases that a line names.
func (c *scriptCluster) handles(l *scriptLine) (handles []command.Handle) {
	for _, lease := range l.list("leases") {
		body, numberText, numbered := strings.Cut(lease, "#")
		received := c.leases[body]
		number := len(received)
		if numbered {
			number = int(parseUint32(numberText))
		}
		if number < 1 || number > len(received) {
			c.Fatalf("the script has not received %s", lease)
		}
		handles = append(handles, received[number-1])
	}
	return handles
}

var leaseOutcomeNames = [...]string{
	LeaseDone: "done", LeaseGone: "gone", LeaseExpired: "expired", LeaseTooLong: "too long", LeaseForeign: "foreign",
}

func describeLease(e *Effect) string {
	lease := &e.Lease
	text := fmt.Sprintf("leased receives=%d sent=%s first=%s",
		lease.Receives, scriptTime(lease.SentMillis), scriptTime(lease.FirstReceiveMillis))
	return text + flagNames("from="+e.Queue, e.Queue != "") + describeContent(e)
}

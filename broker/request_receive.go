package broker

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// ReceiveSpec describes a call of Receive. The first four fields are those of command.Receive.
type ReceiveSpec struct {
	Queue            string
	Messages         uint8
	VisibilityMillis uint32
	AttemptID        string

	// AccessKey is the ID of the caller's access key, if there is one. The receive is refused once
	// that key has been revoked, even if it was already waiting.
	AccessKey string
	// Host and Agent are the address and the software of the caller, for Node.Receivers.
	Host, Agent string

	// Wait is how long to wait for the first message. A call that waits is a long poll.
	Wait time.Duration
	// Stop, if it is not nil, ends the wait early when it is closed.
	Stop <-chan struct{}
}

// Received holds leased messages. They count against the node's memory for replies until Close.
type Received struct {
	Messages []fsm.Effect // Leased effects

	memory        *semaphore.Weighted
	reservedBytes int64
}

// Close gives the memory of the messages back. It must be called once the caller has written them
// to its client. The leases are not affected.
func (r *Received) Close() {
	if r.reservedBytes > 0 {
		r.memory.Release(r.reservedBytes)
	}
	*r = Received{}
}

const (
	// replyBytesMax limits the messages that receives have asked for and that their clients have
	// not been sent yet. Any one message fits. A receive waits for its share for up to
	// replyWaitMax.
	replyBytesMax = command.BytesMax
	replyWaitMax  = 5 * time.Second

	// A receive reserves a size between these two, unless its first message alone needs more. The
	// upper limit keeps a few slow clients from holding all of the memory.
	reservationBytesMin = 128 << 10
	reservationBytesMax = 4 << 20

	// lateAttemptsMax limits the commands of a receive after its wait has ended. A command can
	// return nothing because another node was faster, or because it moved messages to a dead-letter
	// queue.
	lateAttemptsMax = 8

	// lastLookTimeout limits the read barrier at the end of a long poll.
	lastLookTimeout = time.Second
)

// Receive leases messages from a queue. If there are none, it waits on this node until one arrives
// or spec.Wait has passed. It writes to the log only if this node's state has a message for it.
// Before it returns nothing, it catches up with the leader, so it finds any message whose send
// returned before the call. A long poll returns nothing at once if the node stops.
//
// The errors are those of Request, and ErrBusy if the memory for replies stays exhausted. If ctx
// ends, any messages that the call has leased become ready again.
func (n *Node) Receive(ctx context.Context, who Principal, spec ReceiveSpec) (Received, error) {
	return n.receiver.receive(ctx, who, spec)
}

// receiver runs the calls of Receive. It owns the lines of the long polls, and the memory for
// replies.
type receiver struct {
	requests requestRunner
	shared   *sharedSessions
	replica  *replica
	clock    Clock

	polls       *pollTable
	replyMemory *semaphore.Weighted // in bytes
	recent      *receiverTable
}

// requestRunner is the part of a Node through which a receiver reaches the log.
type requestRunner interface {
	Accepting() (bool, <-chan struct{})
	phase() phase
	ReadBarrier(ctx context.Context) error
	request(context.Context, sharedKey, BuildRequest, func(*sharedSession, *Reply)) (Reply, error)
}

func (v *receiver) receive(ctx context.Context, who Principal, spec ReceiveSpec) (received Received, _ error) {
	if accepting, _ := v.requests.Accepting(); !accepting {
		return Received{}, ErrNotAccepting
	}
	r := &receiveCall{receiver: v, who: who, spec: spec}
	defer func() {
		if r.recorded != nil {
			v.recent.end(r.recorded, &r.spec, len(received.Messages))
		}
	}()
	if spec.Wait > 0 {
		if received, finished, err := r.longPoll(ctx); finished {
			return received, err
		}
	}
	return r.shortPoll(ctx)
}

// receiveCall is the state of one call of Receive. Its goroutine alone modifies it.
type receiveCall struct {
	*receiver
	who  Principal
	spec ReceiveSpec

	caughtUp    bool  // a read barrier has completed since the call began
	waited      bool  // spec.Wait has passed
	neededBytes int64 // the size of a first message that did not fit an earlier reservation

	recorded *receiverEntry // nil until the call has been recorded among the recent receivers
}

func (r *receiveCall) viewOf(s *fsm.State) fsm.ReceiveView {
	if isRevoked(s, r.spec.AccessKey) {
		return fsm.ReceiveView{Code: fsm.AccessRefused, Text: "the access key has been revoked"}
	}
	return s.ReceiveView(r.who, r.spec.Queue, r.spec.AttemptID)
}

func (r *receiveCall) view() (view fsm.ReceiveView) {
	r.replica.view(func(s *fsm.State) { view = r.viewOf(s) })
	// The view names the queue only if the caller may read it.
	if r.recorded == nil && view.Queue != 0 {
		r.recorded = r.recent.begin(view.Queue, r.who.User, &r.spec)
	}
	return view
}

func (r *receiveCall) joinPolls() (p *poll) {
	if r.recorded == nil {
		r.view() // records the poll before it waits
	}
	r.replica.view(func(s *fsm.State) { p = r.polls.join(s, r) })
	return p
}

func (r *receiveCall) leavePolls(p *poll) {
	r.replica.view(func(s *fsm.State) { r.polls.leave(s, p) })
}

// longPoll takes turns with the queue's other polls until it has messages. finished is false if the
// wait has passed without a result.
func (r *receiveCall) longPoll(ctx context.Context) (received Received, finished bool, err error) {
	timeout := time.NewTimer(r.spec.Wait)
	defer timeout.Stop()
	for {
		p := r.joinPolls()
		select {
		case <-p.turn:
		case <-timeout.C:
			r.leavePolls(p)
			r.waited = true
			return Received{}, false, nil
		case <-r.spec.Stop:
			r.leavePolls(p)
			return Received{}, true, nil
		case <-ctx.Done():
			r.leavePolls(p)
			return Received{}, true, ctx.Err()
		}
		received, finished, err = r.takeTurn(ctx, p.view)
		r.leavePolls(p)
		if finished {
			return received, true, r.longPollError(err)
		}
	}
}

// takeTurn acts on the view that has woken a long poll.
func (r *receiveCall) takeTurn(ctx context.Context, view fsm.ReceiveView) (received Received, finished bool, err error) {
	switch {
	case r.requests.phase() != phaseLive:
		return Received{}, true, nil
	case hasMessages(view):
		received, err = r.attempt(ctx, view)
		return received, len(received.Messages) > 0 || err != nil && !isLeaseLimit(err), err
	case mustWait(view):
		return Received{}, false, nil
	case r.caughtUp:
		return Received{}, true, &Refusal{Code: view.Code, Text: view.Text}
	}
	// Another node may just have created the queue, or granted the permission.
	r.caughtUp, err = true, r.requests.ReadBarrier(ctx)
	return Received{}, err != nil, err
}

// shortPoll returns the messages that are available now.
func (r *receiveCall) shortPoll(ctx context.Context) (received Received, err error) {
	for range lateAttemptsMax {
		view := r.view()
		if !hasMessages(view) && !r.caughtUp {
			if err := r.catchUp(ctx); err != nil {
				return Received{}, err
			}
			view = r.view()
		}
		switch {
		case view.Code != fsm.OK:
			err = &Refusal{Code: view.Code, Text: view.Text}
		case view.Messages == 0 && r.mustRecordUse(view):
			return r.attempt(ctx, view)
		case view.Messages == 0:
			return Received{}, nil
		default:
			received, err = r.attempt(ctx, view)
		}
		if len(received.Messages) > 0 || err != nil {
			break
		}
	}
	if r.waited {
		err = r.longPollError(err)
	}
	return received, err
}

// mustRecordUse reports whether a queue with x-expires is due for a Receive, which shows that the
// queue is still in use.
func (v *receiver) mustRecordUse(view fsm.ReceiveView) bool {
	if view.UseByMillis == 0 {
		return false
	}
	lag, _ := v.replica.clockLag()
	return v.clock.Now().UnixMilli()-int64(lag.Millis) >= view.UseByMillis
}

// catchUp runs a read barrier. A long poll that has waited in vain does not fail because the
// cluster happens to be electing a leader.
func (r *receiveCall) catchUp(ctx context.Context) error {
	r.caughtUp = true
	if !r.waited {
		return r.requests.ReadBarrier(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, lastLookTimeout)
	defer cancel()
	_ = r.requests.ReadBarrier(ctx)
	return nil
}

// longPollError returns nil for the errors that end a long poll with an empty result.
func (r *receiveCall) longPollError(err error) error {
	if isLeaseLimit(err) || errors.Is(err, ErrNotAccepting) && r.requests.phase() >= phaseStopping {
		return nil
	}
	return err
}

func hasMessages(view fsm.ReceiveView) bool { return view.Code == fsm.OK && view.Messages > 0 }

// isLeaseLimit reports whether err means that the queue has fsm.LeasesMax leases.
func isLeaseLimit(err error) bool {
	refusal, ok := err.(*Refusal)
	return ok && refusal.Code == fsm.ResourceError
}

// attempt reserves memory for a reply and runs one Receive command, which may return nothing.
func (r *receiveCall) attempt(ctx context.Context, view fsm.ReceiveView) (Received, error) {
	reservedBytes := r.reservation(view)
	if err := r.reserveReply(ctx, reservedBytes); err != nil {
		return Received{}, err
	}
	// giveUp may run on the apply goroutine, after this call has returned.
	giveUp := func(s *sharedSession, reply *Reply) {
		r.replyMemory.Release(reservedBytes)
		if reply != nil {
			r.returnMessages(s, reply.Items)
		}
	}
	build := func(ref command.Ref, request uint64) command.Command {
		return &command.Receive{
			Ref: ref, Request: request, Queue: r.spec.Queue, Messages: r.spec.Messages,
			VisibilityMillis: r.spec.VisibilityMillis, BytesMax: uint32(reservedBytes), AttemptID: r.spec.AttemptID,
		}
	}
	reply, err := r.requests.request(ctx, keyOf(r.who, false), build, giveUp)
	switch {
	case errors.Is(err, ErrOutcomeUnknown):
		return Received{}, err
	case ctx.Err() != nil:
		giveUp(r.shared.get(keyOf(r.who, false)), &reply)
		return Received{}, ctx.Err()
	}
	var usedBytes int64
	for i := range reply.Items {
		usedBytes += int64(len(reply.Items[i].Properties) + len(reply.Items[i].Body))
	}
	if usedBytes = min(usedBytes, reservedBytes); len(reply.Items) == 0 {
		r.neededBytes = int64(reply.Count)
	}
	r.replyMemory.Release(reservedBytes - usedBytes)
	return Received{Messages: reply.Items, memory: r.replyMemory, reservedBytes: usedBytes}, err
}

// reservation returns the size to reserve for a reply, which allows for messages of twice the
// average size.
func (r *receiveCall) reservation(view fsm.ReceiveView) int64 {
	expected := 2 * int64(r.spec.Messages) * view.ReadyBytes / int64(max(view.Ready, 1))
	expected = min(min(expected, view.ReadyBytes)+reservationBytesMin, reservationBytesMax)
	return min(max(expected, r.neededBytes), replyBytesMax)
}

func (v *receiver) reserveReply(ctx context.Context, sizeBytes int64) error {
	if v.replyMemory.TryAcquire(sizeBytes) {
		return nil
	}
	bounded, cancel := context.WithTimeout(ctx, replyWaitMax)
	defer cancel()
	switch {
	case v.replyMemory.Acquire(bounded, sizeBytes) == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return ErrBusy
}

// returnMessages ends the leases that were made for a client that has gone. It does not block or
// wait for a reply. If s is nil or has ended, the leases expire by themselves.
//
// Leases with an attempt ID stay. The client's retry gets the same leases, and may already be
// working on them.
func (r *receiveCall) returnMessages(s *sharedSession, leased []fsm.Effect) {
	if s == nil || len(leased) == 0 || r.spec.AttemptID != "" {
		return
	}
	c := command.Extend{Ref: command.Ref{Conn: s.conn}, Queue: r.spec.Queue}
	for i := range leased {
		c.Extensions = append(c.Extensions, command.Extension{Handle: leased[i].Lease.Handle})
	}
	s.push(&c)
}

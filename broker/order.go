package broker

import (
	"context"
	"runtime"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// A client may publish on one connection, without waiting for a confirm, and then look for the
// message on another connection to the same node. The publish passes through three stages in which
// the second command could overtake it:
//
//	the connection's reader (input.go) ──▶ its lane ──▶ a batch that is not applied yet (barrier.go)
//
// Commands whose answer would be wrong without the message wait for all three.

// earlierBound limits AwaitEarlier. It is reached only if the node is overloaded, has no leader, or
// is sending a large message over a slow link.
const earlierBound = time.Second

// AwaitEarlier waits until the commands that this node has read from any connection so far have
// been applied here, but for a second at most. It does not wait for publishers that an alarm blocks.
// It also returns when ctx or the session ends, which the caller's next call reports.
func (s *Session) AwaitEarlier(ctx context.Context) {
	s.EndInput()
	// Data that arrives on two sockets at nearly the same time wakes both readers, in any order. Let
	// the other one read. One yield is not enough: the scheduler sometimes resumes the caller first.
	runtime.Gosched()
	runtime.Gosched()
	read := s.node.inputs.submitted()
	if read == nil && s.node.pipe.isIdle() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, earlierBound)
	defer cancel()
	if s.await(ctx, read) {
		s.await(ctx, s.node.pipe.barrier())
	}
}

// await reports whether done, which may be nil, was closed before ctx or the session ended.
func (s *Session) await(ctx context.Context, done <-chan struct{}) bool {
	if done == nil {
		return true
	}
	select {
	case <-done:
		return true
	case <-s.done:
	case <-ctx.Done():
	}
	return false
}

// needsEarlier reports whether a probed command has to wait for other connections: a passive
// declaration, which counts messages, or a get from an empty queue. Other declarations and gets do
// not wait, because applications send them all the time and must not queue behind bulk publishers.
func (s *Session) needsEarlier(st *fsm.State, encoded []byte) bool {
	if queue, isGet := s.queueOfGet(st, encoded); isGet {
		return st.ReadyIn(queue) == 0
	}
	var declare command.DeclareQueue
	kind, ref, payload, _, err := command.DecodeHead(encoded)
	return err == nil && kind == command.KindDeclareQueue && declare.Decode(ref, payload) == nil && declare.Passive
}

// queueOfGet returns the serial of the queue that a get names, which is 0 if it does not exist.
func (s *Session) queueOfGet(st *fsm.State, encoded []byte) (serial uint64, isGet bool) {
	var get command.Get
	kind, ref, payload, _, err := command.DecodeHead(encoded)
	if err != nil || kind != command.KindGet || get.Decode(ref, payload) != nil {
		return 0, false
	}
	return st.QueueSerial(s.vhost, get.Queue), true
}

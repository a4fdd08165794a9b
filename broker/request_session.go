package broker

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// sharedKey identifies a shared session. Sends have their own session, and with it their own lane
// in the pipeline, so that receives and deletes never wait behind them.
type sharedKey struct {
	Principal
	sends bool
}

// keyOf leaves out the principal's expiry, because the front end checks the token of each request.
func keyOf(who Principal, sends bool) sharedKey {
	return sharedKey{Principal{VHost: who.VHost, User: who.User, Scopes: who.Scopes}, sends}
}

// scopedSharedLifetime is how long a shared session with scopes stays open. Unlike a stored user,
// such a principal is never deleted, so nothing else would end the session.
const scopedSharedLifetime = 5 * time.Minute

// sharedSessions is the table of this node's shared sessions. A session is opened by the first
// request that needs it, and stays open until the state machine or the node ends it. An open
// session causes no log traffic. There are at most two for each permission that the state has,
// and for each set of scopes that was used recently.
type sharedSessions struct {
	mu    sync.RWMutex // a leaf
	byKey map[sharedKey]*sharedSession
}

// sharedSession carries the concurrent requests of one Principal, and matches the replies to them.
// It is the Handler of its Session. A RequestSession has one of its own, which is not in the table.
type sharedSession struct {
	*Session
	key  sharedKey     // zero if the session is not in the table
	turn chan struct{} // semaphore for Submit, which allows one caller at a time; capacity 1

	items []fsm.Effect // the effects since the last reply; guarded by Node.applyMu

	mu     sync.Mutex // guards the following fields; a leaf
	lastID uint64
	calls  map[uint64]*requestCall // by request number; nil once the session has ended

	blocked   string // the argument of the last call of Blocked
	endReason string // why the state machine or the node ended the session
}

func (n *Node) newSharedSession(vhost string) *sharedSession {
	s := &sharedSession{turn: make(chan struct{}, 1), calls: map[uint64]*requestCall{}}
	s.Session = n.newSession(vhost, s)
	s.Session.shared = s
	return s
}

// requestCall is a request that is waiting for its reply.
type requestCall struct {
	id       uint64
	done     chan struct{} // closed when reply or err is set
	reply    Reply
	err      error
	orphaned func(*sharedSession, *Reply) // set if the caller has left; guarded by sharedSession.mu
}

// sharedSession returns the session for a key, and opens it if necessary. It does not wait for the
// state machine to accept the session, because the requests follow the opening command in its lane.
func (n *Node) sharedSession(key sharedKey) (*sharedSession, error) {
	if accepting, _ := n.Accepting(); !accepting {
		return nil, ErrNotAccepting
	}
	if s := n.shared.get(key); s != nil {
		return s, nil
	}
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	if s := n.shared.get(key); s != nil {
		return s, nil
	}
	s := n.newSharedSession(key.VHost)
	s.key = key
	err := n.registerLocked(s.Session, func(ref command.Ref) command.Command {
		who := key.Principal
		if who.Scopes != "" {
			who.UntilMillis = time.Now().Add(scopedSharedLifetime).UnixMilli()
		}
		return openCommand(command.OpenSession{Ref: ref}, who, true)
	})
	if err != nil {
		return nil, err
	}
	n.shared.set(key, s)
	return s, nil
}

func (t *sharedSessions) get(key sharedKey) *sharedSession {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.byKey[key]
}

// set adds a session, or removes the key if s is nil.
func (t *sharedSessions) set(key sharedKey, s *sharedSession) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if s == nil {
		delete(t.byKey, key)
	} else {
		t.byKey[key] = s
	}
}

// call submits a request and waits for its reply. orphaned, if it is not nil, is called once if and
// only if the error wraps ErrOutcomeUnknown. Its Reply is nil if the session ended first.
func (s *sharedSession) call(ctx context.Context, build BuildRequest, orphaned func(*sharedSession, *Reply)) (Reply, error) {
	c, err := s.start(ctx, build)
	if err != nil {
		return Reply{}, err
	}
	return s.wait(ctx, c, orphaned)
}

// start submits a request. After an error, the request has not been submitted.
func (s *sharedSession) start(ctx context.Context, build BuildRequest) (*requestCall, error) {
	c := &requestCall{done: make(chan struct{})}
	id, ok := s.begin(c)
	if !ok {
		return nil, errSessionFailed
	}
	c.id = id
	if err := s.submit(ctx, build(command.Ref{Conn: s.conn}, id)); err != nil {
		return nil, s.cancel(id, c, err)
	}
	return c, nil
}

// wait waits for the reply to a request that start has submitted. See call for orphaned.
func (s *sharedSession) wait(
	ctx context.Context, c *requestCall, orphaned func(*sharedSession, *Reply),
) (Reply, error) {
	select {
	case <-c.done:
	case <-ctx.Done():
		if s.leave(c.id, orphaned) {
			return Reply{}, unknownOutcome{ctx.Err()}
		}
		<-c.done
	}
	if c.err == ErrOutcomeUnknown && orphaned != nil {
		orphaned(s, nil)
	}
	return c.reply, c.err
}

// unknownOutcome is the error of a request whose context ended while it was in the log.
type unknownOutcome struct{ cause error }

func (u unknownOutcome) Error() string   { return fmt.Sprintf("the outcome is unknown: %v", u.cause) }
func (u unknownOutcome) Unwrap() []error { return []error{ErrOutcomeUnknown, u.cause} }

// begin numbers a call. It fails if the session has ended.
func (s *sharedSession) begin(c *requestCall) (id uint64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.calls == nil {
		return 0, false
	}
	s.lastID++
	s.calls[s.lastID] = c
	return s.lastID, true
}

// submit passes a command to the pipeline. After an error, the command has not been submitted.
func (s *sharedSession) submit(ctx context.Context, c command.Command) error {
	buffer := requestBuffers.Get().(*[]byte)
	encoded := c.Append((*buffer)[:0])
	if cap(encoded) <= requestBufferBytesMax {
		*buffer = encoded
	}
	defer requestBuffers.Put(buffer)
	if err := s.node.checkLevelOfAll(encoded); err != nil {
		return err
	}
	if len(encoded) >= sendAheadBytes {
		s.node.sendAhead(ctx, s.done, encoded)
	}
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
		return s.node.pipeline.Submit(ctx, &s.lane, encoded, s.done)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// push passes a command to the pipeline without blocking. Nothing waits for its reply.
func (s *sharedSession) push(c command.Command) { s.node.pipeline.Push(&s.lane, c.Append(nil)) }

// cancel removes a call whose command was not submitted, and returns the error to report.
func (s *sharedSession) cancel(id uint64, c *requestCall, err error) error {
	if s.leave(id, nil) {
		if errors.Is(err, ErrSessionOver) {
			return ErrNotAccepting // the node is stopping, or its boot is ending
		}
		return err
	}
	if <-c.done; c.err == ErrOutcomeUnknown {
		return ErrNotAccepting
	}
	return c.err
}

// leave detaches the caller from a call. It returns false if the call has already been completed.
func (s *sharedSession) leave(id uint64, orphaned func(*sharedSession, *Reply)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.calls[id]
	if c != nil {
		if c.orphaned = orphaned; orphaned == nil {
			delete(s.calls, id)
		}
	}
	return c != nil
}

// Effect implements Handler.
func (s *sharedSession) Effect(e *fsm.Effect) {
	if e.Kind != fsm.Replied {
		s.items = append(s.items, ownEffect(e))
		return
	}
	items := slices.Clone(s.items)
	clear(s.items)
	s.items = s.items[:0]
	s.mu.Lock()
	c := s.calls[e.Confirm]
	delete(s.calls, e.Confirm)
	s.mu.Unlock()
	if c == nil {
		return
	}
	c.reply = Reply{Effect: ownEffect(e), Items: items}
	close(c.done)
	if c.orphaned != nil {
		c.orphaned(s, &c.reply)
	}
}

// Flush implements Handler.
func (s *sharedSession) Flush() {}

// End implements Handler. The node also calls finish, which covers every way of ending.
func (s *sharedSession) End(_ fsm.Code, text string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.endReason = text
}

// Blocked implements Handler.
func (s *sharedSession) Blocked(reason string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.blocked = reason
}

// finish removes an ended session from the table and fails its calls. failure is the SessionFailed
// effect that ended it, or nil if the node's boot has ended. It is called with applyMu held.
//
// Effects arrive in log order, so a request that has no reply by the time of a SessionFailed effect
// was not applied, and never will be.
func (s *sharedSession) finish(failure *fsm.Effect) {
	err := ErrOutcomeUnknown
	switch {
	case failure == nil:
	case s.isOpen:
		err = errSessionFailed
	case failure.Code == fsm.VHostLocked:
		err = &Refusal{Code: failure.Code, Text: failure.Text}
	default:
		err = &Refusal{Code: fsm.AccessRefused, Text: failure.Text}
	}
	s.node.shared.set(s.key, nil)
	s.mu.Lock()
	if failure != nil {
		s.endReason = failure.Text
	}
	calls := s.calls
	s.calls = nil
	s.mu.Unlock()
	for _, c := range calls {
		c.err = err
		close(c.done)
		if c.orphaned != nil {
			c.orphaned(s, nil)
		}
	}
}

package broker

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker/internal/throttle"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/fsm/command"
)

// This file enforces the quota max-publish-rate. Every message that a client publishes takes a
// token before it is submitted. A connection waits for its token, and a request is refused.

// ThrottledError is the error of a request that its virtual host's publish rate does not allow now.
// Nothing was published.
type ThrottledError struct {
	VHost      string
	Rate       int64         // the quota, in messages per second
	RetryAfter time.Duration // when the request is expected to succeed; at most a minute
}

func (e *ThrottledError) Error() string { return throttledText(e.VHost, e.Rate) }

func throttledText(vhost string, rate int64) string {
	if rate == 0 {
		return fmt.Sprintf("quota exceeded: vhost '%s' may not publish; %s is 0", vhost, command.QuotaPublishRate)
	}
	return fmt.Sprintf("quota exceeded: vhost '%s' is publishing too fast; %s is %d per second",
		vhost, command.QuotaPublishRate, rate)
}

// admissionsPerSecond limits AdmitPublishes to a tenth of a second's tokens, so that a bulk request
// does not make connections wait for long.
const admissionsPerSecond = 10

// AdmitPublishes takes the tokens for up to wanted messages that the caller is about to submit, and
// returns their number, which is at least 1. It never waits. Its error is a *ThrottledError. Send
// takes its tokens itself.
func (n *Node) AdmitPublishes(vhost string, wanted int) (admitted int, err error) {
	b := n.publishRates.Bucket(vhost)
	if b == nil {
		return wanted, nil
	}
	admittedMax := max(b.Rate()/admissionsPerSecond, 1)
	admitted = int(min(int64(wanted), admittedMax))
	if err := n.takeTokens(b, vhost, admitted); err != nil {
		return 0, err
	}
	return admitted, nil
}

// CheckPublishRate returns the *ThrottledError that Send would return for some messages now, or
// nil. It takes no tokens. A front end calls it before it does much work to build a command.
func (n *Node) CheckPublishRate(vhost string, messages int) error {
	b := n.publishRates.Bucket(vhost)
	if b == nil {
		return nil
	}
	if delay, ok := b.Peek(); !ok {
		return n.refuseAtRate(b, vhost, messages, delay)
	}
	return nil
}

// admitSend takes the tokens for all messages of a send. refund returns them.
func (n *Node) admitSend(who Principal, build BuildRequest) (refund func(), err error) {
	b := n.publishRates.Bucket(who.VHost)
	if b == nil {
		return func() {}, nil
	}
	messages, send := 1, build(command.Ref{}, 0)
	switch c := send.(type) {
	case *command.Send:
		messages = len(c.Entries)
	case *command.AppendBatches:
		messages = c.Records()
	}
	if err := n.takeTokens(b, who.VHost, messages); err != nil {
		if n.maySend(who, send) {
			n.ReportThrottled(err, messages)
		}
		return nil, err
	}
	return func() { b.Refund(messages) }, nil
}

func (n *Node) takeTokens(b *throttle.Bucket, vhost string, messages int) error {
	delay, ok := b.Take(messages)
	if ok {
		return nil
	}
	return n.refuseAtRate(b, vhost, messages, delay)
}

// refuseAtRate counts messages that the rate refuses, and returns their error.
func (n *Node) refuseAtRate(b *throttle.Bucket, vhost string, messages int, delay time.Duration) error {
	n.stats.counters.throttled.Add(uint64(messages))
	return &ThrottledError{VHost: vhost, Rate: b.Rate(), RetryAfter: delay}
}

const (
	// throttledBlockDelay is how long a publish waits before the node calls
	// Handler.Blocked. It is longer than the time between two tokens at the lowest rate.
	throttledBlockDelay = 2 * time.Second
	// throttledStatePeriod is how long after a wait a connection is still reported as throttled.
	throttledStatePeriod = 2 * time.Second
)

// sessionThrottle is a session's state with regard to the publish rate.
type sessionThrottle struct {
	// These fields belong to the connection's reader.
	lookup       throttle.Lookup
	waitingSince time.Time // zero unless a publish is waiting

	blockedReason string       // written by the reader with Node.applyMu held
	reportedUntil atomic.Int64 // the time.Duration since Node.started
}

func (s *Session) bucket() *throttle.Bucket {
	return s.throttle.lookup.Bucket(&s.node.publishRates, s.vhost)
}

// TakeToken takes the token for one message, unless the publish rate requires a wait. The caller
// must then submit what it has decoded, and call AwaitToken.
func (s *Session) TakeToken() bool {
	b := s.bucket()
	return b == nil || b.TryTake()
}

// BorrowToken takes the token for one message without waiting, and leaves any wait to later
// publishes. It is for the messages of a transaction after the first one.
func (s *Session) BorrowToken() {
	if b := s.bucket(); b != nil {
		b.Spend(1)
	}
}

// AwaitToken waits for the token for one message. During a long wait, it calls Handler.Blocked. It
// returns ErrSessionOver or the context's error if it has no token. The next call then
// continues the same wait, with its place in the queue.
func (s *Session) AwaitToken(ctx context.Context) error {
	t := &s.throttle
	if b := s.bucket(); b != nil {
		if t.waitingSince.IsZero() {
			t.waitingSince = time.Now()
			t.reportedUntil.Store(math.MaxInt64)
			s.node.stats.counters.throttled.Add(1)
		}
		s.EndInput() // other sessions must not wait for a throttled publisher
		w := b.Join(t.waitingSince)
		if err := s.awaitServed(ctx, b, w); err != nil && b.Leave(w) {
			return err
		}
	}
	select {
	case <-s.done: // deleting a virtual host also removes its rate
		return ErrSessionOver
	default:
	}
	t.waitingSince = time.Time{}
	t.reportedUntil.Store(int64(time.Since(s.node.started) + throttledStatePeriod))
	s.setThrottleReason("")
	return nil
}

func (s *Session) awaitServed(ctx context.Context, b *throttle.Bucket, w *throttle.Waiter) error {
	delay := throttledBlockDelay - time.Since(s.throttle.waitingSince)
	if b.Rate() == 0 {
		delay = 0
	}
	blocked := time.NewTimer(delay)
	defer blocked.Stop()
	for {
		select {
		case <-w.Served():
			return nil
		case <-blocked.C:
			s.setThrottleReason(throttledText(s.vhost, b.Rate()))
		case <-s.done:
			return ErrSessionOver
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (s *Session) setThrottleReason(reason string) {
	if reason == s.throttle.blockedReason {
		return
	}
	n := s.node
	n.applyMu.Lock()
	defer n.applyMu.Unlock()
	s.throttle.blockedReason = reason
	if !s.ended {
		n.notifyBlocked(s, n.alarms.Reason())
	}
}

// throttledReason explains why the session is waiting for the publish rate or has just done so. It
// returns "" otherwise. Any goroutine may call it.
func (s *Session) throttledReason() string {
	if int64(time.Since(s.node.started)) >= s.throttle.reportedUntil.Load() {
		return ""
	}
	b := s.node.publishRates.Bucket(s.vhost)
	if b == nil {
		return ""
	}
	return throttledText(s.vhost, b.Rate())
}

// rateMeter is the Node in its role as the fsm.RateMeter. Its methods run with applyMu held.
type rateMeter Node

// SetRate implements fsm.RateMeter.
func (m *rateMeter) SetRate(vhost string, perSecond int64) { m.publishRates.Set(vhost, perSecond) }

// PublishedElsewhere implements fsm.RateMeter. A node that is not live is replaying or catching up,
// and the messages that it applies are old.
func (m *rateMeter) PublishedElsewhere(vhost string, messages int) {
	if b := m.publishRates.Bucket(vhost); b != nil && (*Node)(m).phase() == phaseLive {
		b.Observe(messages)
	}
}

// loadPublishRates takes the rates from a state that has been restored. It is called with applyMu
// held.
func (n *Node) loadPublishRates() {
	n.replica.view(func(s *fsm.State) { n.publishRates.Replace(s.PublishRates()) })
}

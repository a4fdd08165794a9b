package http

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	nethttp "net/http"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/broker/refusal"
	"github.com/triagemq/triagemq/transport/httpport"
)

// loginWaitTimeout is how long a login waits at the throttle.
const loginWaitTimeout = 5 * time.Second

// errThrottled means that a client has failed too many logins.
var errThrottled = &apiError{
	status: nethttp.StatusTooManyRequests, code: "too_many_requests", retryAfter: time.Second, cause: refusal.LoginLimit,
	reason: "too many failed logins from this address; check the user name and password, and try again in a few seconds",
}

// errWrongAndThrottled is errThrottled for a password that is known to be wrong.
var errWrongAndThrottled = fmt.Errorf("the password is wrong: %w", errThrottled)

// errLoginsBusy means that a login has waited too long for others, none of which failed.
var errLoginsBusy = busy("this node is checking too many passwords; try again shortly")

// loginThrottle limits how fast passwords can be guessed, and the CPU time that guesses take.
//
// A login passes two rate limiters, called gates. The first is keyed by address and user name, and
// limits guesses. Even a login with a cached password waits there, because a quick answer would
// reveal the right password to an attacker. The second is keyed by address, and limits slow hashes.
// A client whose password is cached skips it, and so never waits for failures with other user
// names. Logins wait at a gate and are not refused at once, so that an attacker can delay a
// legitimate user but not lock them out.
type loginThrottle struct {
	// hashing is a semaphore that lets HTTP logins compute one password hash at a time. The broker
	// allows two, so one is left for AMQP logins.
	hashing chan struct{}

	mu      sync.Mutex // guards the fields below, and loginGate.waiting
	gates   map[gateKey]*loginGate
	sweptAt time.Time
}

type gateKey struct {
	source netip.Addr
	user   [sha256.Size]byte // zero for the gate of the address
}

// loginGate admits one login at a time.
type loginGate struct {
	lock      chan struct{}
	waiting   int         // logins that hold or wait for lock
	hasFailed atomic.Bool // a login at this gate has had a wrong password

	// The login that holds lock owns these fields.
	failures  httpport.FailureBucket
	repeats   httpport.FailureBucket // limits repetitions of lastWrong
	lastWrong [sha256.Size]byte      // identifies the last password that failed
}

func newLoginThrottle() *loginThrottle {
	return &loginThrottle{hashing: make(chan struct{}, 1), gates: map[gateKey]*loginGate{}}
}

// checkPassword logs a user in with a password, subject to the throttle.
func (s *Server) checkPassword(ctx context.Context, user, password, remoteAddr string) (broker.Identity, error) {
	// Read the state before entering the gate, because a read can wait for the state's lock and
	// would delay every login behind this one. A login that is already waiting does not see later
	// changes to its user. Do not use the result before the gate admits the login, or the response
	// would reveal a correct guess.
	record, _ := s.broker.User(user)
	identity, remembered := s.broker.LoginRemembered(user, password, remoteAddr)

	wait, cancel := context.WithTimeout(ctx, loginWaitTimeout)
	defer cancel()
	g, leave, err := s.throttle.enter(wait, gateKey{httpport.SourceOf(remoteAddr), sha256.Sum256([]byte(user))})
	if err != nil {
		return broker.Identity{}, err
	}
	defer leave()

	// A program with an outdated password repeats it. That is not a new guess, and must not delay
	// other programs at the same address that have the right password.
	attempt := sha256.Sum256([]byte(record.Hash + "\x00" + password))
	if attempt == g.lastWrong {
		if g.repeats.Wait() > 0 {
			return broker.Identity{}, errWrongAndThrottled
		}
		g.repeats.Spend()
		return broker.Identity{}, broker.ErrAccess
	}

	delayed, admitted := g.await(wait)
	if !admitted {
		return broker.Identity{}, errThrottled
	}
	if !remembered { // Another login may have cached the password while this one waited.
		identity, remembered = s.broker.LoginRemembered(user, password, remoteAddr)
	}
	if remembered {
		return identity, nil
	}
	// Spend the token before hashing. The delay already shows an attacker that the guess was wrong,
	// so they need not wait for the result.
	g.failures.Spend()
	identity, err = s.hashPassword(ctx, wait, user, password, remoteAddr)
	if errors.Is(err, broker.ErrAccess) {
		g.hasFailed.Store(true)
		g.lastWrong = attempt
		if delayed {
			return identity, errWrongAndThrottled
		}
	}
	return identity, err
}

// hashPassword checks a password that is not cached. The parameter wait limits the time spent at
// the throttle, and ctx limits the check itself.
func (s *Server) hashPassword(ctx, wait context.Context, user, password, remoteAddr string) (broker.Identity, error) {
	g, leave, err := s.throttle.enter(wait, gateKey{source: httpport.SourceOf(remoteAddr)})
	if err != nil {
		return broker.Identity{}, err
	}
	defer leave()
	if _, admitted := g.await(wait); !admitted {
		return broker.Identity{}, errThrottled
	}
	if !acquire(wait, s.throttle.hashing) {
		return broker.Identity{}, errLoginsBusy
	}
	defer func() { <-s.throttle.hashing }()
	identity, err := s.broker.Login(ctx, user, password, remoteAddr)
	if errors.Is(err, broker.ErrAccess) {
		g.hasFailed.Store(true)
		g.failures.Spend()
	}
	return identity, err
}

// await waits until the gate allows another failure.
func (g *loginGate) await(ctx context.Context) (delayed, admitted bool) {
	delay := g.failures.Wait()
	if delay <= 0 {
		return false, true
	}
	select {
	case <-time.After(delay):
		return true, true
	case <-ctx.Done():
		return true, false
	}
}

// enter locks the gate for key. If ctx ends first, the error says why the gate was occupied.
func (t *loginThrottle) enter(ctx context.Context, key gateKey) (g *loginGate, leave func(), err error) {
	t.mu.Lock()
	t.sweep()
	if g = t.gates[key]; g == nil {
		g = &loginGate{lock: make(chan struct{}, 1)}
		t.gates[key] = g
	}
	g.waiting++
	t.mu.Unlock()
	depart := func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		g.waiting--
	}
	if !acquire(ctx, g.lock) {
		depart()
		if g.hasFailed.Load() {
			return nil, nil, errThrottled
		}
		return nil, nil, errLoginsBusy
	}
	return g, func() {
		<-g.lock
		depart()
	}, nil
}

// sweep deletes unused gates whose buckets are full, at most once per second.
func (t *loginThrottle) sweep() {
	now := time.Now()
	if now.Sub(t.sweptAt) < time.Second {
		return
	}
	t.sweptAt = now
	for key, g := range t.gates {
		if g.waiting == 0 && g.failures.Full() && g.repeats.Full() {
			delete(t.gates, key)
		}
	}
}

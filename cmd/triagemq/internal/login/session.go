package login

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Advice is the advice for a stored login that no longer works.
const Advice = `Run "triagemq login" to sign in again, or "triagemq logout" to remove the sign-in`

// ErrEnded is wrapped by the error for a login that can never be refreshed.
var ErrEnded = errors.New("your sign-in has ended")

const (
	// requestMargin is how long a token must remain valid to be used for a request.
	requestMargin = 10 * time.Second

	// refreshRetryInterval keeps the requests of a command from waiting for a provider one by one.
	refreshRetryInterval = 5 * time.Second
)

// Session is a login in use. It is safe for concurrent use.
type Session struct {
	store Store // empty until the login has been stored

	mu       sync.Mutex // guards the fields below
	login    Login
	failure  error // of the last refresh
	failedAt time.Time
}

// NewSession returns a session for a login that is not stored yet, and is therefore not refreshed.
func NewSession(login Login) *Session { return &Session{login: login} }

// Login returns the current state of the login.
func (s *Session) Login() Login {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.login
}

// Covers reports whether the session's tokens may be sent to an address.
func (s *Session) Covers(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.login.covers(address)
}

// AddMembers adds the addresses that a node of the cluster has reported. It ignores other nodes.
func (s *Session) AddMembers(reporter string, addresses []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.login.covers(reporter) {
		s.login.addReported(reporter, addresses)
	}
}

// Token returns a token for one request. It is a Source.
func (s *Session) Token(ctx context.Context) (Token, error) {
	return s.token(ctx, func(lifetime time.Duration) time.Duration { return min(lifetime/3, requestMargin) })
}

// LastingToken returns a token for a connection, which asks for the next one when a quarter of the
// lifetime is left. It is a Source.
func (s *Session) LastingToken(ctx context.Context) (Token, error) {
	return s.token(ctx, func(lifetime time.Duration) time.Duration { return lifetime / 3 })
}

// token refreshes the token if it expires within the margin. If that fails, the old token serves
// until it expires.
func (s *Session) token(ctx context.Context, margin func(lifetime time.Duration) time.Duration) (Token, error) {
	isDue := func(l *Login) bool {
		lifetime := l.Token.Expires.Sub(l.Obtained)
		return !l.Token.Expires.IsZero() && time.Until(l.Token.Expires) < margin(lifetime)
	}
	s.mu.Lock()
	login, failure, failedAt := s.login, s.failure, s.failedAt
	s.mu.Unlock()
	if s.store == "" || !isDue(&login) {
		return login.Token, nil
	}
	if time.Since(failedAt) > refreshRetryInterval {
		failure = s.refresh(ctx, login.Given, isDue)
	}
	token := s.Login().Token
	if failure != nil && !time.Now().Before(token.Expires) {
		return Token{}, failure
	}
	return token, nil
}

// refresh gets a new token from the provider, unless another process has stored one already.
func (s *Session) refresh(ctx context.Context, given []string, isDue func(*Login) bool) error {
	var fresh Login
	err := s.store.update(ctx, func(logins []Login) ([]Login, error) {
		i := slices.IndexFunc(logins, func(l Login) bool { return slices.Equal(l.Given, given) })
		if i < 0 {
			return nil, fmt.Errorf("%w, because you have signed out", ErrEnded)
		}
		if isDue(&logins[i]) {
			// Giving up halfway would lose a refresh token that the provider has already replaced.
			if err := logins[i].refresh(context.WithoutCancel(ctx)); err != nil {
				return nil, err
			}
		}
		fresh = logins[i]
		return logins, nil
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
	if err != nil {
		s.failedAt = time.Now()
		return err
	}
	s.login.Token, s.login.Obtained = fresh.Token, fresh.Obtained
	return nil
}

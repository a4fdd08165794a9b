package http

import (
	"context"
	"crypto/sha256"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/triagemq/triagemq/broker"
	"github.com/triagemq/triagemq/fsm"
	"github.com/triagemq/triagemq/testing/faketime"
	"github.com/triagemq/triagemq/transport/httpport"
)

// passwordBroker accepts the password "right" for every user, and counts slow hashes.
type passwordBroker struct {
	fakeBroker
	hash     string
	hashes   int
	hashTime time.Duration

	mu         sync.Mutex // guards remembered
	remembered map[string]bool
}

func (b *passwordBroker) User(name string) (fsm.UserView, bool) {
	return fsm.UserView{Name: name, Hash: b.hash}, true
}

func (b *passwordBroker) LoginRemembered(user, password, _ string) (broker.Identity, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return broker.Identity{User: user}, b.remembered[user] && password == "right"+b.hash
}

func (b *passwordBroker) Login(_ context.Context, user, password, _ string) (broker.Identity, error) {
	<-time.After(b.hashTime)
	if b.hashes++; password != "right"+b.hash {
		return broker.Identity{}, broker.ErrAccess
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.remembered[user] = true
	return broker.Identity{User: user}, nil
}

func TestFailedLoginsAreLimited(t *testing.T) {
	const here, elsewhere = "192.0.2.1:9", "192.0.2.2:9"
	// scenario runs f on a fake clock. login returns the status of a request and how long it took.
	scenario := func(name string, f func(t *testing.T, b *passwordBroker, login func(from, user, password string) (int, time.Duration))) {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				b := &passwordBroker{remembered: map[string]bool{"ann": true, "bob": true}}
				s := New(Default(), b)
				f(t, b, func(from, user, password string) (int, time.Duration) {
					start := time.Now()
					status, _ := getStatus(s, "/api/cluster", from, user, password)
					return status, time.Since(start)
				})
			})
		})
	}
	scenario("guessing one user's password", func(t *testing.T, _ *passwordBroker, login func(from, user, password string) (int, time.Duration)) {
		start, last := time.Now(), 0
		for i := range httpport.FailuresBurst + 10 {
			last, _ = login(here, "ann", fmt.Sprint("guess", i))
		}
		if took := time.Since(start); took != 10*httpport.FailureInterval || last != 429 {
			t.Errorf("the guesses took %v and the last one returned %d, want 10*failureInterval and 429", took, last)
		}
		for _, other := range [][2]string{{here, "bob"}, {elsewhere, "ann"}} {
			if status, took := login(other[0], other[1], "right"); status != 200 || took != 0 {
				t.Errorf("login from %s as %s returned %d after %v, want 200 without a delay", other[0], other[1], status, took)
			}
		}
		if status, took := login(here, "ann", "right"); status != 200 || took != httpport.FailureInterval {
			t.Errorf("the correct guess returned %d after %v, want 200 after the same delay as a wrong one", status, took)
		}
	})
	scenario("trying many users from one IPv6 network", func(t *testing.T, _ *passwordBroker, login func(from, user, password string) (int, time.Duration)) {
		start := time.Now()
		for i := range httpport.FailuresBurst + 10 {
			login(fmt.Sprintf("[2001:db8::%d]:9", i), fmt.Sprint("user", i), "guess")
		}
		if took := time.Since(start); took != 10*httpport.FailureInterval {
			t.Errorf("the guesses took %v, want 10*failureInterval", took)
		}
	})
	scenario("a program with an outdated password", func(t *testing.T, b *passwordBroker, login func(from, user, password string) (int, time.Duration)) {
		statuses := map[int]int{}
		for range 100 {
			status, _ := login(here, "ann", "right2")
			statuses[status]++
		}
		if statuses[401] != httpport.FailuresBurst+1 || statuses[429] != 99-httpport.FailuresBurst || b.hashes != 1 {
			t.Errorf("got the status counts %v and %d password hashes, want %d times 401, then only 429, and 1 hash", statuses, b.hashes, httpport.FailuresBurst+1)
		}
		if status, took := login(here, "ann", "right"); status != 200 || took != 0 {
			t.Errorf("the correct password from the same address returned %d after %v, want 200 without a delay", status, took)
		}
		b.hash = "2"
		if status, _ := login(here, "ann", "right2"); status != 200 {
			t.Errorf("login after the password was changed to the rejected one returned %d, want 200", status)
		}
	})
}

// TestLoginBehindASlowHash checks that a login that times out at a gate is blamed on failed logins
// only if there were any.
func TestLoginBehindASlowHash(t *testing.T) {
	const here = "192.0.2.1:9"
	for name, c := range map[string]struct {
		guessedUser, waitingUser string
		want                     int
	}{
		"same user":                           {waitingUser: "ann", want: 503},
		"another user":                        {waitingUser: "bob", want: 503},
		"same user after a guess":             {guessedUser: "ann", waitingUser: "ann", want: 429},
		"another user after a guess":          {guessedUser: "eve", waitingUser: "bob", want: 429},
		"same user after a guess for another": {guessedUser: "eve", waitingUser: "ann", want: 503},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				b := &passwordBroker{remembered: map[string]bool{}}
				s := New(Default(), b)
				if c.guessedUser != "" {
					getStatus(s, "/api/cluster", here, c.guessedUser, "guess")
				}
				b.hashTime = 2 * loginWaitTimeout
				done := make(chan struct{})
				go func() {
					defer close(done)
					getStatus(s, "/api/cluster", here, "ann", "right")
				}()
				synctest.Wait()
				if status, _ := getStatus(s, "/api/cluster", here, c.waitingUser, "right"); status != c.want {
					t.Errorf("the waiting login returned %d, want %d", status, c.want)
				}
				<-done
			})
		})
	}
}

// TestCachedPasswordTimesOutLikeAGuess checks that the response does not reveal a correct password
// if the gate has not admitted the login.
func TestCachedPasswordTimesOutLikeAGuess(t *testing.T) {
	const here = "192.0.2.1:9"
	for name, c := range map[string]struct {
		block func(g *loginGate, leave func())
		want  int
	}{
		"the gate is occupied": {func(*loginGate, func()) {}, 503},
		"too many logins have failed": {func(g *loginGate, leave func()) {
			for range httpport.FailuresBurst + 2*int(loginWaitTimeout/httpport.FailureInterval) {
				g.failures.Spend()
			}
			leave()
		}, 429},
	} {
		t.Run(name, func(t *testing.T) {
			faketime.Test(t, func(t *testing.T) {
				s := New(Default(), &passwordBroker{remembered: map[string]bool{"ann": true}})
				g, leave, err := s.throttle.enter(t.Context(), gateKey{httpport.SourceOf(here), sha256.Sum256([]byte("ann"))})
				if err != nil {
					t.Fatal(err)
				}
				c.block(g, leave)
				start := time.Now()
				if status, _ := getStatus(s, "/api/cluster", here, "ann", "right"); status != c.want || time.Since(start) != loginWaitTimeout {
					t.Errorf("the login returned %d after %v, want %d after %v", status, time.Since(start), c.want, loginWaitTimeout)
				}
			})
		})
	}
}

// contendedBroker simulates contention for the state's lock. Every read blocks until the next whole
// second.
type contendedBroker struct{ *passwordBroker }

func (contendedBroker) awaitState() {
	<-time.After(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
}

func (b contendedBroker) User(name string) (fsm.UserView, bool) {
	b.awaitState()
	return b.passwordBroker.User(name)
}

func (b contendedBroker) LoginRemembered(user, password, remoteAddr string) (broker.Identity, bool) {
	b.awaitState()
	return b.passwordBroker.LoginRemembered(user, password, remoteAddr)
}

// loginAtOnce sends n concurrent requests with ann's password, and counts their statuses.
func loginAtOnce(s *Server, n int) map[int]int {
	statuses := make(chan int)
	for range n {
		go func() {
			status, _ := getStatus(s, "/api/cluster", "192.0.2.1:9", "ann", "right")
			statuses <- status
		}()
	}
	counts := map[int]int{}
	for range n {
		counts[<-statuses]++
	}
	return counts
}

func TestCachedLoginsWaitForTheStateTogether(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		s := New(Default(), contendedBroker{&passwordBroker{remembered: map[string]bool{"ann": true}}})
		if counts := loginAtOnce(s, 200); counts[200] != 200 {
			t.Errorf("got the status counts %v, want only status 200", counts)
		}
	})
}

func TestConcurrentFirstLoginsShareOneHash(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		b := &passwordBroker{remembered: map[string]bool{}, hashTime: time.Second}
		if counts := loginAtOnce(New(Default(), b), 200); counts[200] != 200 || b.hashes != 1 {
			t.Errorf("got the status counts %v and %d password hashes, want only status 200 and 1 hash", counts, b.hashes)
		}
	})
}

package browser_test

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
	"github.com/triagemq/triagemq/transport/httpport"
)

// TestSignInErrors checks that the form distinguishes a wrong password from too many failed
// attempts.
func TestSignInErrors(t *testing.T) {
	t.Parallel()
	p := openUI(t, startNode(t))
	p.fill("input[name=user]", "ann")
	p.fill("input[name=password]", "wrong")
	p.click("button", "Sign in")
	p.awaitText(".failure", "Incorrect username or password.")
	// The limit recovers within half a second, so the page gets a recording of the node's refusal.
	p.replaceResponse("session", http.StatusTooManyRequests, exhaustLogins(t, p.address))
	p.click("button", "Sign in")
	p.await("document.querySelector('.failure')?.textContent.startsWith('Too many failed logins')")
}

// exhaustLogins fails logins until the node throttles one, and returns the body of that response.
// They are concurrent, because the limit recovers faster than a busy machine hashes passwords.
func exhaustLogins(t *testing.T, origin string) (refusal json.RawMessage) {
	t.Helper()
	const logins = 2 * httpport.FailuresBurst
	awaitSuccess(t, func() error {
		refusals := make(chan json.RawMessage, logins)
		var wg sync.WaitGroup
		for range logins {
			wg.Go(func() {
				login := strings.NewReader(`{"user": "ann", "password": "wrong"}`)
				response, err := http.Post(origin+"/api/session", "application/json", login)
				if err != nil {
					return
				}
				defer response.Body.Close()
				body, err := io.ReadAll(response.Body)
				if err == nil && response.StatusCode == http.StatusTooManyRequests {
					refusals <- body
				}
			})
		}
		wg.Wait()
		if len(refusals) == 0 {
			return errors.New("the node throttled no login")
		}
		refusal = <-refusals
		return nil
	})
	return refusal
}

// TestSignOutWithoutLeader checks that the user is signed out of the browser, and sees a warning
// that the cluster could not end the session.
func TestSignOutWithoutLeader(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, 2)
	p := openSignedIn(t, c.Nodes[0])
	p.awaitText(".account", "guest")
	c.Nodes[1].Kill()
	p.click("button", "Sign out")
	p.awaitText(".sign-in .failure", "You are signed out in this browser.")
	p.awaitText(".sign-in .failure", "could not end the session")
}

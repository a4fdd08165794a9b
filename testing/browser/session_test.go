package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

// TestSignInErrors checks that the form distinguishes a wrong password from too many failed
// attempts.
func TestSignInErrors(t *testing.T) {
	t.Parallel()
	p := openUI(t, harness.Start(t, 1).Nodes[0])
	p.fill("input[name=user]", "ann")
	p.fill("input[name=password]", "wrong")
	p.click("button", "Sign in")
	p.awaitText(".failure", "Incorrect username or password.")
	// The loop keeps the limit exhausted, however slowly the browser submits the form.
	p.must(p.Run(p.ctx, `void (async () => {
		for (;;) await fetch('api/session', {method: 'POST', headers: {'X-Requested-With': 'test'}, body: '{"user": "ann", "password": "wrong"}'});
	})()`, nil))
	p.await("document.querySelector('.failure')?.textContent.startsWith('Too many failed logins') || document.querySelector('form').requestSubmit()")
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

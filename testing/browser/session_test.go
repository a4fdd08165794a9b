package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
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
	// The form's next request is repeated until it exhausts the node's limit.
	p.must(p.Run(p.ctx, `void (fetch = (real => async (url, options) => {
		for (;;) {
			const response = await real(url, options);
			if (url !== 'api/session' || response.status !== 401) return response;
		}
	})(fetch))`, nil))
	p.click("button", "Sign in")
	p.await("document.querySelector('.failure')?.textContent.startsWith('Too many failed logins')")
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

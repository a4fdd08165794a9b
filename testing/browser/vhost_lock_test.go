package browser_test

import (
	"testing"

	"github.com/triagemq/triagemq/testing/harness"
)

func TestLockAndUnlockVHost(t *testing.T) {
	p := openSignedIn(t, harness.Start(t, 1).Nodes[0])
	p.navigate("admin/vhosts")
	p.click("button", "Lock…")
	p.awaitText("dialog", "Messages in such queues now: 0.")
	p.click("dialog button", "Lock virtual host")
	p.awaitText("td .badge", "locked")
	p.click("button", "Unlock…")
	p.click("dialog button", "Unlock virtual host")
	p.awaitText("td button", "Lock…")
}

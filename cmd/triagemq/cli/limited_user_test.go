package cli

import (
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

// TestNoAllClearForHiddenQueues checks that doctor and status do not vouch for queues that the
// user cannot see.
func TestNoAllClearForHiddenQueues(t *testing.T) {
	b, _ := brokerWith(t, "q")
	expectLines(t, b, "queue pause q", exit.OK)
	(&deadScene{t, b.HTTP}).call("PUT", "users/bob", `{"password":"secret","tags":"management"}`)
	const asBob = " --user bob --password secret"
	status := func() string {
		return runSized(t, b.HTTP, 0, "status", "--user", "bob", "--password", "secret").stdout
	}

	expectLines(t, b, "doctor"+asBob, exit.Failed, "no queue was checked")
	expectOutput(t, status(), "No problems found in the virtual hosts that you can access.")

	expectLines(t, b, "vhost add empty", exit.OK)
	expectLines(t, b, "permission set bob --vhost empty", exit.OK)
	expectLines(t, b, "doctor"+asBob, exit.OK, "No problems found in the virtual hosts that you can access.")

	expectLines(t, b, "permission set bob", exit.OK)
	expectLines(t, b, "doctor"+asBob, exit.Unhealthy, "queue q is paused")
}

package cli

import (
	"testing"

	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestQueueKeys(t *testing.T) {
	runSteps(t,
		step{"queue keys a", exit.OK, "Queue a has no keys."},
		step{"queue keys none", exit.Refused, `queue "none" does not exist`},
		step{"message list a --key acme", exit.Refused, `queue "a" has no keys`},
		step{"queue add q --key-from header:tenant --key-rule acme:concurrency=0,weight=5", exit.OK, ""},
		step{"publish q --header tenant=acme", exit.OK, ""},
		step{"publish q --header tenant=acme", exit.OK, ""},
		step{"publish q", exit.OK, ""},
		step{"queue keys q", exit.OK, "acme 2 0 0 5 0 - the removal of the rule that pauses this key (no key) 1 0 0 1 - - a free consumer"},
		step{"queue keys q --limit 1", exit.OK, "pauses this key and 1 more"},
		step{"queue keys q --key=", exit.OK, "WAITING FOR (no key) 1"},
		step{"queue keys q --key other", exit.OK, "No message has this key."},
		step{"queue show q", exit.OK, "Limited 2 (ready"},
		step{"queue show q", exit.OK, "WAITING FOR acme 2"},
		step{"doctor", exit.Unhealthy, "queue q has 1 paused key: acme"},
		step{"message list q --key acme", exit.OK, " acme ready"},
		step{"message delete q --key acme", exit.OK, "Deleted 2 messages."},
	)
}

package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
)

func TestDelayOfASendIsBounded(t *testing.T) {
	d := newLevel5Driver(t)
	d.declare("q", nil)
	delayed := func(millis int64) *command.Send {
		c := sendOf("q", "job")
		c.Entries[0].DelayMillis = millis
		return c
	}
	d.expectCode(delayed(command.QueueDelay-1), PreconditionFailed, "from 0 to ten years")
	d.expectCode(delayed(arguments.ExpiryMillisMax+1), PreconditionFailed, "from 0 to ten years")
	d.expectCode(delayed(arguments.ExpiryMillisMax), OK, "")
	d.wantBodies("q", "job")
}

func TestSendNeedsWriteAccessToItsQueueOrTheDefaultExchange(t *testing.T) {
	for write, want := range map[string]Code{".*": OK, "^q$": OK, `^amq\.default$`: OK, "^other$": AccessRefused} {
		d := newLevel5Driver(t)
		d.declare("q", nil)
		d.switchUser("ann", write, ".*")
		d.expectCode(sendOf("q", "job"), want, "")
	}
}

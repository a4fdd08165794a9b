package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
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

func TestSendToAQueueThatIsNotDurable(t *testing.T) {
	for _, c := range []struct {
		level   uint32
		version uint64
		want    Code
	}{{feature.Level6, 0, NotFound}, {feature.SendsToAnyQueue, 0, OK}, {feature.SendsToAnyQueue, 1, NotFound}} {
		d := newReplicatedDriver(t, c.level)
		d.apply(&command.DeclareQueue{Ref: driverChannel, Name: "q"})
		send := sendWithDelay(jobFor("q", "a"), 0)
		send.Version = c.version
		d.expectCode(send, c.want, "")
		if isStored := d.bodies("q") == "a"; isStored != (c.want == OK) {
			t.Errorf("at level %d with version %d, the queue has %q", c.level, c.version, d.bodies("q"))
		}
	}
}

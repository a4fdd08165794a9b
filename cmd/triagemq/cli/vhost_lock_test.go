package cli

import (
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/client/clienttest"
	"github.com/triagemq/triagemq/cmd/internal/exit"
)

func TestLockCommands(t *testing.T) {
	runSteps(t,
		step{"publish a", exit.OK, ""},
		step{"vhost list", exit.OK, "NAME MESSAGES DESCRIPTION"},
		step{"vhost lock nowhere", exit.Refused, "'nowhere' not found"},
		step{"vhost lock /", exit.OK, "Locked virtual host /."},
		step{"vhost lock / --yes", exit.OK, "Locked virtual host /."},
		step{"vhost list", exit.OK, "NAME MESSAGES LOCKED DESCRIPTION"},
		step{"vhost list", exit.OK, " ago"},
		step{"vhost show /", exit.OK, "Locked true"},
		step{"queue list", exit.OK, "a"},
		step{"queue purge a", exit.Refused, "vhost '/' is locked"},
		step{"doctor", exit.Unhealthy, "virtual host / has been locked for"},
		step{"vhost unlock /", exit.OK, "Unlocked virtual host /."},
		step{"queue purge a", exit.OK, ""},
	)
}

// fillExclusiveQueue publishes one message to the exclusive queue "replies". The result reports why
// the queue's connection has closed.
func fillExclusiveQueue(t *testing.T, b *clienttest.Broker) <-chan *amqp.Error {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	conn, err := amqp.Dial(b.URL)
	must(err)
	t.Cleanup(func() { conn.Close() })
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))
	ch, err := conn.Channel()
	must(err)
	_, err = ch.QueueDeclare("replies", false, false, true, false, nil)
	must(err)
	must(ch.Publish("", "replies", false, false, amqp.Publishing{}))
	_, err = ch.QueueDeclarePassive("replies", false, false, true, false, nil) // waits for the publish
	must(err)
	return closed
}

func TestLockDeletesMessagesOnlyIfThatIsAccepted(t *testing.T) {
	b, _ := brokerWith(t)
	closed := fillExclusiveQueue(t, b)
	var out strings.Builder
	for _, yes := range []string{"--yes=false", "--yes"} {
		code, stderr := runAt(t, b, nil, &out, "vhost", "lock", "/", yes)
		if code != exit.Refused || !strings.Contains(stderr, "'replies'. Try again when they are empty, or add --accept-loss") {
			t.Errorf("with %s, exit code %d with %q, want a refusal that names the queue and the flag", yes, code, stderr)
		}
	}
	code, stderr := runAt(t, b, nil, &out, "vhost", "lock", "/", "--accept-loss")
	if code != exit.OK || !strings.Contains(stderr, "Locking deletes 1 message in 1 queue (replies)") {
		t.Errorf("exit code %d with %q, want 0 and a warning about one message", code, stderr)
	}
	_, refused := amqp.Dial(b.URL)
	for _, err := range []error{<-closed, refused} {
		if err == nil || !strings.Contains(err.Error(), "CONNECTION_FORCED - vhost '/' is locked") {
			t.Errorf("the AMQP client got %v, want the lock as the reason", err)
		}
	}
}

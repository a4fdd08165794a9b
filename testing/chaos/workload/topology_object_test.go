package workload

import (
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

func TestClosedConnectionIsNotAReturn(t *testing.T) {
	ch := &confirmChannel{returned: make(chan amqp.Return, 1)}
	if ch.takeReturn() {
		t.Error("an open channel without a returned message reported a return")
	}
	ch.returned <- amqp.Return{}
	close(ch.returned)
	if !ch.takeReturn() {
		t.Error("a message that was returned before the connection ended was not reported")
	}
	if ch.takeReturn() {
		t.Error("the end of the connection was reported as a return")
	}
}

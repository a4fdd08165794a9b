package amqp

import (
	"testing"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm"
)

func TestInvalidFilterPolicyIsRefused(t *testing.T) {
	conn := connect(t, serve(t, ForNode(startAlone(t, nil)), testConfig()))
	broken := amqp091.Table{fsm.SubscriptionFilter: `{"region": "eu"}`}
	ch := openChannel(t, conn)
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	expectRefusal(t, "declaring a queue", err, "")
	// The binding arrives before the declaration of its topic has been applied.
	err = ch.ExchangeDeclare("t", fsm.SNSExchangeType, true, false, false, true, nil)
	expectRefusal(t, "declaring a topic", err, "")
	expectRefusal(t, "an invalid policy", ch.QueueBind("q", "", "t", false, broken), "invalid arg 'FilterPolicy'")

	ch = openChannel(t, conn)
	valid := amqp091.Table{fsm.SubscriptionFilter: `{"region": ["eu"]}`}
	expectRefusal(t, "a valid policy", ch.QueueBind("q", "", "t", false, valid), "")
	expectRefusal(t, "a binding to another type of exchange", ch.QueueBind("q", "", "amq.headers", false, broken), "")
}

package forkcopy

import (
	"crypto/sha256"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm/command"
)

// A copy must reach only its own queue, and must keep its routing key, which can choose its
// partition, its key in the queue and its route as a dead letter. A fanout exchange with a single
// binding does both.
const (
	// passExchange is bound to the queue that is being copied.
	passExchange = "standby-copy"
	// delayPrefix begins the name of an exchange for the messages that were waiting in one queue,
	// such as retries. AMQP has no other way to delay a message.
	delayPrefix = "standby-copy.delayed."
)

func delayExchangeOf(queue string) string {
	if len(delayPrefix+queue) > command.ShortStringBytesMax {
		return fmt.Sprintf("%s%x", delayPrefix, sha256.Sum256([]byte(queue)))
	}
	return delayPrefix + queue
}

// bindExchange sets up passExchange or the queue's delay exchange.
func bindExchange(ch *amqp.Channel, exchange, queue string) error {
	kind, arguments := "x-delayed-message", amqp.Table{"x-delayed-type": amqp.ExchangeFanout}
	if exchange == passExchange {
		kind, arguments = amqp.ExchangeFanout, nil
		// A run that was killed has left a binding to another queue.
		if err := deletePassExchange(ch); err != nil {
			return err
		}
	}
	if err := ch.ExchangeDeclare(exchange, kind, true, false, false, false, arguments); err != nil {
		return err
	}
	return ch.QueueBind(queue, "", exchange, false, nil)
}

func deletePassExchange(ch *amqp.Channel) error { return ch.ExchangeDelete(passExchange, false, false) }

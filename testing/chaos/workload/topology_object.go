package workload

import (
	"errors"

	amqp "github.com/rabbitmq/amqp091-go"
)

// topologyObject is a queue, an exchange or a binding. Creating an existing object or removing a
// missing one is not an error.
type topologyObject interface {
	String() string // Value.Key
	create(ch *amqp.Channel) error
	remove(ch *amqp.Channel) error
	exists(ch *confirmChannel) (present bool, err error)
}

type queueObject string

func (q queueObject) String() string { return string(q) }

func (q queueObject) create(ch *amqp.Channel) error {
	_, err := ch.QueueDeclare(string(q), true, false, false, false, nil)
	return err
}

func (q queueObject) remove(ch *amqp.Channel) error {
	_, err := ch.QueueDelete(string(q), false, false, false)
	return err
}

func (q queueObject) exists(ch *confirmChannel) (bool, error) {
	_, err := ch.QueueDeclarePassive(string(q), true, false, false, false, nil)
	return passiveResult(err)
}

type exchangeObject string

func (x exchangeObject) String() string { return string(x) }

func (x exchangeObject) create(ch *amqp.Channel) error {
	return ch.ExchangeDeclare(string(x), amqp.ExchangeFanout, true, false, false, false, nil)
}

func (x exchangeObject) remove(ch *amqp.Channel) error {
	return ch.ExchangeDelete(string(x), false, false)
}

func (x exchangeObject) exists(ch *confirmChannel) (bool, error) {
	return passiveResult(ch.ExchangeDeclarePassive(string(x), amqp.ExchangeFanout, true, false, false, false, nil))
}

// passiveResult converts the error of a passive declaration into whether the object exists.
func passiveResult(err error) (bool, error) {
	var e *amqp.Error
	if errors.As(err, &e) && e.Server && e.Code == amqp.NotFound {
		return false, nil
	}
	return err == nil, err
}

type binding struct{ exchange, queue, key string }

func (b binding) String() string { return b.key }

func (b binding) create(ch *amqp.Channel) error {
	return ch.QueueBind(b.queue, b.key, b.exchange, false, nil)
}

func (b binding) remove(ch *amqp.Channel) error {
	return ch.QueueUnbind(b.queue, b.key, b.exchange, nil)
}

// exists publishes a mandatory message, because AMQP cannot query bindings. The broker returns the
// message if there is no binding.
func (b binding) exists(ch *confirmChannel) (bool, error) {
	answer, err := ch.PublishWithDeferredConfirm(b.exchange, b.key, true, false, amqp.Publishing{})
	if err != nil {
		return false, err
	}
	if !answer.Wait() {
		return false, errClientClosed
	}
	return !ch.takeReturn(), nil // A return arrives before the confirm.
}

// redeclare deletes and declares the exchange and the queue of a binding. The queue drops all
// messages.
func (b binding) redeclare(ch *amqp.Channel) error {
	if err := exchangeObject(b.exchange).remove(ch); err != nil {
		return err
	}
	if err := queueObject(b.queue).remove(ch); err != nil {
		return err
	}
	if _, err := ch.QueueDeclare(b.queue, true, false, false, false, amqp.Table{"x-max-length": int64(0)}); err != nil {
		return err
	}
	return ch.ExchangeDeclare(b.exchange, amqp.ExchangeDirect, true, false, false, false, nil)
}

// confirmChannel is a channel in confirm mode that also receives returned messages.
type confirmChannel struct {
	*amqp.Channel
	returned chan amqp.Return
}

// takeReturn reports whether a returned message was waiting. The client library closes ch.returned
// when the connection ends. That does not count as a returned message.
func (ch *confirmChannel) takeReturn() bool {
	select {
	case _, received := <-ch.returned:
		return received
	default:
		return false
	}
}

func openConfirmChannel(conn *connection) (*confirmChannel, error) {
	ch, err := conn.Channel()
	if err != nil {
		return nil, err
	}
	return &confirmChannel{ch, ch.NotifyReturn(make(chan amqp.Return, 1))}, ch.Confirm(false)
}

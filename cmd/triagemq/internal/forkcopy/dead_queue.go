package forkcopy

import (
	"cmp"
	"crypto/rand"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/fsm"
)

// createDeadQueue makes the broker create fsm.DeadQueue, which no client may declare. It lets a
// message of its own exceed a delivery limit, and then removes that message again.
func createDeadQueue(ch *amqp.Channel) error {
	id := journalPrefix + rand.Text()
	arguments := amqp.Table{ // The route overrides that of a policy, and leads nowhere.
		"x-delivery-limit": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": id + ".none",
	}
	if _, err := ch.QueueDeclare(id, false, false, true, false, arguments); err != nil {
		return err
	}
	defer ch.QueueDelete(id, false, false, false)
	if err := ch.Publish("", id, false, false, amqp.Publishing{MessageId: id}); err != nil {
		return err
	}
	d, found, err := ch.Get(id, false)
	if err != nil || !found {
		return cmp.Or(err, errNoDeadQueue)
	}
	if err := d.Reject(true); err != nil {
		return err
	}
	// Other dead letters may have arrived first. Closing the channel requeues them.
	for {
		d, found, err := ch.Get(fsm.DeadQueue, false)
		if err != nil || !found {
			return err
		}
		if d.MessageId == id {
			return d.Ack(false)
		}
	}
}

var errNoDeadQueue error = &refusal{"the new cluster has no queue " + fsm.DeadQueue + " yet"}

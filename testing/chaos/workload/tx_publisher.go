package workload

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// txEvery is the time between two transactions of a txPublisher.
const txEvery = 200 * time.Millisecond

// txPublisher publishes a few messages at a time in transactions, and rolls some of them back. It
// never retries. It uses the nodes in turn, and runs in one goroutine.
type txPublisher struct {
	*messageWorkload
	number    int // Value.Producer
	rand      *rand.Rand
	processes [5]*history.Process // one per message of a transaction
}

func newTxPublisher(w *messageWorkload, number int) *txPublisher {
	p := &txPublisher{messageWorkload: w, number: number, rand: w.random(number)}
	for i := range p.processes {
		p.processes[i] = w.Recorder.Process(w.Name, "")
	}
	return p
}

func (p *txPublisher) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		n := p.Nodes[i%len(p.Nodes)]
		for _, process := range p.processes {
			process.On(n.Name)
		}
		dialer{n, p.Name + " transactions", p.connLifetime}.withConnection(ctx, func(conn *connection) { p.work(ctx, conn) })
	}
}

func (p *txPublisher) work(ctx context.Context, conn *connection) {
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Tx()
	}
	ticker := time.NewTicker(txEvery)
	defer ticker.Stop()
	for err == nil && ctx.Err() == nil {
		err = p.transact(conn, ch)
		<-ticker.C
	}
}

var errRolledBack = errors.New("tx.rollback")

// transact runs one transaction. It returns an error if the channel is closed.
func (p *txPublisher) transact(conn *connection, ch *amqp.Channel) (err error) {
	messages := make([]message, 2+p.rand.IntN(len(p.processes)-1))
	for i := range messages {
		m := &messages[i]
		*m = p.compose(p.number, p.rand)
		m.value.Transaction = messages[0].value.ID
		p.processes[i].Invoke("publish", m.value)
		if err == nil {
			err = ch.Publish(m.Exchange, m.Key, false, false, m.publishing())
		}
	}
	outcome, cause := history.Fail, errRolledBack
	switch {
	case err != nil:
		cause = err // Nothing was committed.
	case p.rand.IntN(8) == 0:
		err = ch.TxRollback()
	default:
		err = ch.TxCommit()
		outcome, cause = conn.outcome(err), err
	}
	for i, m := range messages {
		if p.processes[i].End(outcome, cause); outcome != history.OK {
			p.undelivered.remove(m.value.ID)
		}
	}
	return err
}

package nemesis

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// bystanders are idle clients of the nodes that a fault spares. They must stay connected until the
// fault is healed. That fault needs the scope Alone, because another one could disconnect them.
type bystanders map[*harness.Node]*amqp.Connection

// connectBystanders opens a connection to each of the nodes.
func connectBystanders(ctx context.Context, nodes []*harness.Node) (bystanders, error) {
	all := bystanders{}
	for _, n := range nodes {
		// The first login on a node that has just started can time out on a busy machine.
		err := pollFor(ctx, readyTimeout, func(context.Context) error {
			conn, err := amqp.DialConfig(n.URL(), amqp.Config{Dial: harness.Dial})
			if err == nil {
				all[n] = conn
			}
			return err
		})
		if err != nil {
			for _, conn := range all {
				_ = conn.Close() // The run ends with err in any case.
			}
			return nil, fmt.Errorf("connecting to %s: %w", n.Name, err)
		}
	}
	return all, nil
}

// recordAndClose closes the connections, and records for each whether it was still open.
func (b bystanders) recordAndClose(r *history.Recorder) {
	for n, conn := range b {
		e := history.Event{Type: history.OK, F: "bystander", Node: n.Name}
		if err := conn.Close(); err != nil {
			e.Type, e.Error = history.Fail, err.Error()
		}
		r.Record(e)
	}
}

package nemesis

import (
	"context"
	"fmt"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/triagemq/triagemq/testing/chaos/history"
	"github.com/triagemq/triagemq/testing/harness"
)

// bystander is an idle client of a node that a fault does not target.
type bystander struct {
	node *harness.Node
	conn *amqp.Connection
}

// withBystanders extends a fault that must not disconnect the clients of healthy nodes. It keeps a
// connection to every other active node until the fault is healed, and records whether it survived.
// The fault must have the scope Alone, because another fault could break these connections.
func withBystanders(inject injector) injector {
	return func(ctx context.Context, a *Arena, target *harness.Node) (healFunc, error) {
		bystanders, err := a.connectBystanders(target)
		var heal healFunc
		if err == nil {
			heal, err = inject(ctx, a, target)
		}
		return func(ctx context.Context) (err error) {
			if heal != nil {
				err = heal(ctx)
			}
			for _, b := range bystanders {
				b.recordAndClose(a)
			}
			return err
		}, err
	}
}

func (a *Arena) connectBystanders(target *harness.Node) (bystanders []bystander, err error) {
	for _, n := range a.activeNodes() {
		if n == target {
			continue
		}
		conn, err := amqp.DialConfig(n.URL(), amqp.Config{Dial: harness.Dial})
		if err != nil {
			return bystanders, fmt.Errorf("connecting to %s: %w", n.Name, err)
		}
		bystanders = append(bystanders, bystander{n, conn})
	}
	return bystanders, nil
}

func (b bystander) recordAndClose(a *Arena) {
	e := history.Event{Type: history.OK, F: "bystander", Node: b.node.Name}
	if err := b.conn.Close(); err != nil {
		e.Type, e.Error = history.Fail, err.Error()
	}
	a.recorder.Record(e)
}

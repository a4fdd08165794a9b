package workload

import (
	"context"
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/client"
	"github.com/triagemq/triagemq/testing/chaos/history"
)

// ErrOccupied means that a queue that Prepare would delete is in use.
var ErrOccupied = errors.New("the run would delete a queue that is in use")

// LookForOthers checks that Prepare would not delete other users' data on a shared cluster. It
// returns an error that wraps ErrOccupied if a queue of one of the workloads has messages or
// consumers. An empty queue without consumers is assumed to be left from an earlier run.
func LookForOthers(ctx context.Context, nodes []Node, kinds []history.Kind) error {
	e := Env{Name: "visitor", Nodes: nodes, Rate: 1}
	c, err := e.open(ctx)
	if err != nil {
		return err
	}
	defer closeClient(c, closeTimeout)
	for _, kind := range kinds {
		if NeedsSQS(kind) || NeedsKafka(kind) {
			continue // These workloads do not run on a shared cluster.
		}
		e.Name = string(kind)
		w, err := New(kind, e)
		if err != nil {
			return err
		}
		for _, q := range w.Queues() {
			if err := checkUnused(ctx, c, q); err != nil {
				return err
			}
		}
	}
	return nil
}

const notFound = 404 // AMQP reply code

func checkUnused(ctx context.Context, c *client.Client, queue string) error {
	state, err := c.QueueState(ctx, queue)
	var refusal *client.Refusal
	if errors.As(err, &refusal) && refusal.Code == notFound {
		return nil
	}
	if err != nil {
		return err
	}
	if messages := state.Ready + state.Unacknowledged; messages+state.Consumers > 0 {
		return fmt.Errorf("%w: %q has %d messages and %d consumers", ErrOccupied, queue, messages, state.Consumers)
	}
	return nil
}

package workload

import (
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// Kinds of work that the history calls queue, delay or triage: what they promise is the same.
const (
	KindFanout  history.Kind = "fanout"
	KindChurn   history.Kind = "churn"
	KindBacklog history.Kind = "backlog"
	KindBulk    history.Kind = "bulk"
)

// Choice is a kind of work that New knows.
type Choice struct {
	Kind  history.Kind
	About string // one line, for --help

	make func(Env) Workload
}

// Kinds are all that New knows, in the order in which a person would read of them.
func Kinds() []Choice {
	return []Choice{
		{history.KindQueue, "publish with priorities, acknowledge most, hand some back", newQueue},
		{KindFanout, "as queue, through an exchange to three queues at once", newFanout},
		{KindChurn, "as queue, over connections that are cut every 0.7 s", newChurn},
		{history.KindDead, "reject some, have others fail until their limit: they are dead letters", newDead},
		{history.KindDelay, "delay messages by 50 ms to 5 s", newDelay},
		{KindBacklog, "as delay, by up to 12 s and with so many bytes that they wait in files", newBacklog},
		{history.KindExpire, "let messages expire, by their own time to live and by the queue's", newExpire},
		{history.KindOnce, "number messages, and publish each again until its outcome is known", newOnce},
		{history.KindMove, "take from one queue and publish to another in one transaction", newMove},
		{history.KindSingle, "have several consumers of a queue, of which one is active; its connection is cut every second", newSingle},
		{history.KindTriage, "dead-letter batches of messages, then replay, move, delete and undo them through the management API", newTriage},
		{KindBulk, "as triage, with messages of 1 to 3 MiB: 32 MiB of them, or more than --memory-limit", newBulk},
		{history.KindTopology, "create, delete and look for queues, exchanges and bindings", newTopology},
	}
}

// New makes a workload and starts nothing. Describe works without env.Recorder, whose header needs it.
func New(kind history.Kind, env Env) (Workload, error) {
	if env.Name == "" || len(env.Nodes) == 0 || env.Rate < 1 {
		return nil, errors.New("workload: Env needs a Name, Nodes and a Rate of 1 at least")
	}
	for _, c := range Kinds() {
		if c.Kind == kind {
			return c.make(env), nil
		}
	}
	return nil, fmt.Errorf("workload: there is no kind %q", kind)
}

package workload

import (
	"errors"
	"fmt"

	"github.com/triagemq/triagemq/testing/chaos/history"
)

// These kinds are variants of other workloads. They test the same guarantees, so the history
// records them as queue, delay, triage or once.
const (
	KindFanout  history.Kind = "fanout"
	KindChurn   history.Kind = "churn"
	KindBacklog history.Kind = "backlog"
	KindBulk    history.Kind = "bulk"

	KindIdempotent history.Kind = "idempotent"
)

// Choice describes a kind of workload that New can create.
type Choice struct {
	Kind  history.Kind
	About string // one line, for --help

	make func(Env) Workload
}

// Kinds returns all kinds of workloads, in the order in which the help text lists them.
func Kinds() []Choice {
	return []Choice{
		{history.KindQueue, "publish with priorities, acknowledge most messages and requeue some", newQueue},
		{KindFanout, "like queue, through an exchange that routes to three queues", newFanout},
		{KindChurn, "like queue, over connections that are cut every 0.7 s", newChurn},
		{history.KindDead, "dead-letter messages by rejecting them or by reaching the delivery limit", newDead},
		{history.KindDelay, "delay messages by 50 ms to 5 s, in an exchange or in their queue", newDelay},
		{KindBacklog, "like delay, with delays of up to 12 s and enough data that messages are moved to disk", newBacklog},
		{history.KindExpire, "let messages expire through per-message and per-queue TTLs", newExpire},
		{history.KindOnce, "publish with sequence numbers and retry until the outcome is known", newOnce},
		{KindIdempotent, "like once, with idempotency keys, and with repetitions through other nodes", newIdempotent},
		{history.KindMove, "consume from one queue and publish to another in one transaction", newMove},
		{history.KindSingle, "use a single active consumer and cut its connection every second", newSingle},
		{history.KindOrdered, "deliver each key in order to consumers that requeue messages and lose their connections", newOrdered},
		{history.KindConcurrency, "limit the unacked messages of each key and of the queue", newConcurrency},
		{history.KindRate, "limit the delivery rate of each key and of the queue", newRate},
		{history.KindSchedule, "consume the messages of schedules that run every 1 to 3 s", newSchedule},
		{history.KindSQS, "receive from an SQS queue on one node, and delete, extend or abandon the messages on another", newSQS},
		{history.KindFIFO, "like sqs, with a FIFO queue and sends that are retried until the outcome is known", newFIFO},
		{history.KindSNS, "like sqs, through an SNS topic with two queues", newSNS},
		{history.KindStream, "publish to a queue and two streams, and read the streams on every node with and without stored offsets", newStream},
		{history.KindKafka, "produce to a Kafka topic, and read it with a consumer group and a feed", newKafka},
		{history.KindTransform, "consume, transform and produce in Kafka transactions that commit, abort or time out", newTransform},
		{history.KindTable, "update and delete the keys of a compacted Kafka topic, and read it on every node", newTable},
		{history.KindRecords, "keep records of jobs that succeed, fail or expire, and read them on every node", newRecords},
		{history.KindCancel, "cancel jobs that wait or run, while workers retry, reject and report progress", newCancel},
		{history.KindCheckpoint, "save a checkpoint in each attempt of a job, and try again after the attempt has ended", newCheckpoint},
		{history.KindBatch, "run nested batches whose members succeed, retry, fail or add members, and resend their completion jobs", newBatch},
		{history.KindTriage, "dead-letter batches of messages, then replay, move, delete and undo them through the management API", newTriage},
		{KindBulk, "like triage, with messages of 1 to 3 MiB that total 32 MiB or exceed --memory-limit", newBulk},
		{history.KindOrderedTriage, "move, replay, delete, edit and undo jobs of ordered keys that have priorities and wait for retries", newOrderedTriage},
		{history.KindTopology, "declare, delete and look up queues, exchanges and bindings", newTopology},
	}
}

// New creates a workload without starting it. Describe works even if env.Recorder is nil, because
// the recorder's header needs the description.
func New(kind history.Kind, env Env) (Workload, error) {
	if env.Name == "" || len(env.Nodes) == 0 || env.Rate < 1 {
		return nil, errors.New("workload: Env needs a Name, Nodes and a Rate of at least 1")
	}
	env.Nodes = env.pacedNodes()
	if kind == history.KindDisaster { // It is not a Choice, because it needs a run of its own.
		return newDisaster(env), nil
	}
	for _, c := range Kinds() {
		if c.Kind == kind {
			return c.make(env), nil
		}
	}
	return nil, fmt.Errorf("workload: unknown workload %q", kind)
}

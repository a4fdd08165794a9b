package fsm

import (
	"slices"
	"testing"

	"github.com/triagemq/triagemq/fsm/arguments"
	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

// batchWay is one way of a member into, through or out of the broker. It starts with a sealed batch
// that one further member keeps from ending, and with the empty queues "q", "other" and "dlq".
type batchWay struct {
	name      string
	causes    []arrivalCause // those for which this row is the example
	arguments []any          // of "q"
	steps     []batchStep

	counts  string // after the steps, without the further member
	outcome string // after the further member has succeeded; empty if the batch still waits
}

type batchStep func(d *batchDriver)

func batchSteps(steps ...batchStep) []batchStep { return steps }

func applyStep(commands ...command.Command) batchStep {
	return func(d *batchDriver) { d.apply(commands...) }
}

func moveStep(from string, way command.Way, to string) batchStep {
	return func(d *batchDriver) { d.moveFirst(from, way, to) }
}

func declareStep(queue string, arguments content.Table) batchStep {
	return func(d *batchDriver) { d.declare(queue, arguments) }
}

func policyStep(queue string, definition ...any) batchStep {
	return func(d *batchDriver) { d.setQueuePolicy(queue, definition...) }
}

func editStep(from, to string) batchStep { return func(d *batchDriver) { d.editFirst(from, to) } }

func fanoutStep(queues ...string) batchStep {
	return func(d *batchDriver) { d.bindToFanout(queues...) }
}

func delayStep(queues ...string) batchStep { return func(d *batchDriver) { d.delayTo(queues...) } }

func workStep(queue string) batchStep { return func(d *batchDriver) { d.work(queue) } }

func rejectStep(queue string) batchStep { return func(d *batchDriver) { d.reject(queue) } }

func waitStep(millis int64) batchStep { return func(d *batchDriver) { d.advance(millis) } }

func hasStep(queue, want string) batchStep {
	return func(d *batchDriver) { d.wantQueue(queue, want) }
}

// undoIntoStreamStep moves the first message of a queue away, and undoes that after a stream has
// replaced the queue.
func undoIntoStreamStep(queue string) batchStep {
	return func(d *batchDriver) {
		d.moveFirst(queue, command.WayTo, "dlq")
		d.apply(&command.DeleteQueue{Ref: driverChannel, Name: queue}, durableQueue(queue, streamTable()))
		d.moveFirst("dlq", command.WayBack, "")
	}
}

func batchWays() []batchWay {
	const (
		succeeded, incomplete = "succeeded", "incomplete"
		later                 = DelayedPrefix + "later"
	)
	type causes = []arrivalCause
	var (
		member   = batchMember("q", "a")
		publish  = applyStep(member)
		toFanout = applyStep(throughExchange("amq.fanout", batchMember("", "a")))
		toLater  = applyStep(throughExchange("later", batchMember("", "a", headerDelay, int32(1000))))
		second   = waitStep(1000)
		reject   = rejectStep("q")
		stream   = declareStep("log", streamTable())
		delayQ   = declareStep("wait", deadLettersTo("q", "x-message-ttl", int32(1000)))
		trash    = moveStep("q", command.WayTrash, "")
		untrash  = moveStep(DeletedQueue, command.WayBack, "")
		replay   = moveStep("dlq", command.WayHome, "")
		alarm    = func(d *batchDriver) { d.setResources(command.Resources{DiskAlarm: true}) }
		receive  = applyStep(&command.Receive{Ref: driverSession, Queue: "q", Messages: 1})
		deleteQ  = &command.DeleteQueue{Ref: driverChannel, Name: "q"}

		ttl    = []any{"x-message-ttl", int32(1000)}
		full   = []any{"x-max-length", int32(0), "x-overflow", "reject-publish"}
		fanout = []any{"x-dead-letter-exchange", "amq.fanout"}
		deadTo = func(queue string) []any {
			return []any{"x-dead-letter-exchange", "", "x-dead-letter-routing-key", queue}
		}
		dlq      = deadTo("dlq")
		expiring = slices.Concat(ttl, dlq)
	)
	mandatory := batchMember("missing", "a")
	mandatory.Mandatory = true
	unique := batchMember("q", "a", content.HeaderDeduplication, "same")
	debounced := batchMember("q", "a", content.HeaderDebounceID, "same")
	var (
		outsider       = applyStep(jobWithHeaders("q", "a", content.HeaderDeduplication, "same"))
		windowed       = []any{argDeduplication, true, argCacheTTL, int32(60_000)}
		viaUnique      = throughExchange("unique", batchMember("", "a", content.HeaderDeduplication, "same"))
		uniqueExchange = applyStep(deduplicatingExchange("unique"), &command.Bind{Ref: driverChannel, Source: "unique", Destination: "q"})
		mine           = &command.DeclareQueue{Ref: driverChannel, Name: "mine", Exclusive: true}
		get            = getFrom("q")
	)
	return []batchWay{
		// These are the ways in.
		{"publish", causes{causePublish}, nil, batchSteps(publish), "pending=1", ""},
		{"transaction", causes{causeTransaction, causeCommit}, nil, batchSteps(applyStep(committing(member, member))), "pending=2", ""},
		{"refused transaction", nil, full, batchSteps(func(d *batchDriver) {
			d.expectCode(&command.TryTx{Ref: driverChannel, Commands: txOf(batchMember("other", "a"), member)}, PreconditionFailed, "queue 'q'")
		}), "", succeeded},
		{"SQS send", causes{causeSend}, nil, batchSteps(applyStep(sendWithDelay(member, 0))), "pending=1", ""},
		{"SNS publish", nil, nil, batchSteps(fanoutStep("q", "other"), applyStep(&command.Send{
			Ref: driverSession, Topic: true, Name: "amq.fanout", Entries: []command.SendEntry{{Copies: []command.SendCopy{
				{Queues: []string{"q"}, Properties: member.Properties}, {Queues: []string{"other"}, Properties: member.Properties},
			}}},
		})), "pending=2", ""},
		{"two queues and a stream", nil, nil, batchSteps(stream, fanoutStep("log", "q", "other"), toFanout), "pending=2", ""},
		{"stream", nil, nil, batchSteps(stream, applyStep(batchMember("log", "a"))), "", succeeded},
		{"Kafka marker", causes{causeMarker}, nil, batchSteps(declareStep("t", streamTable()), func(d *batchDriver) {
			p := d.newTransactor("id")
			p.write(0, 0)
			p.end(true)
		}), "", succeeded},
		{"Kafka batch", causes{causeAppend}, nil, batchSteps(declareStep("t", streamTable()), applyStep(appendOf(batchOf(0, 1)))), "", succeeded},
		{"schedule", nil, nil, batchSteps(func(d *batchDriver) { d.runSchedule(member) }, hasStep("q", "a")), "", succeeded},
		{"feed", causes{causeFeed}, nil, batchSteps(func(d *batchDriver) { d.runFeed(member); d.requireCounts("q", 1, 0) }), "", succeeded},
		{"trace", causes{causeTrace}, nil, batchSteps(applyStep(
			&command.Bind{Ref: driverChannel, Source: TraceExchange, Destination: "other", Key: "publish.#"},
			&command.PutParameter{VHost: "/", Component: TraceComponent, Name: TraceParameter, Value: []byte("true")}, member,
		), hasStep("other", "a")), "pending=1", ""},
		{"completion job of another batch", causes{causeRelease}, nil, batchSteps(
			applyStep(batchMember("q", "a", content.HeaderAfterBatch, "inner")), hasStep("q", "a inner succeeded 0/0/0/0"),
		), "pending=1", ""},
		{"duplicate", nil, []any{argDeduplication, true}, batchSteps(applyStep(unique, unique)), "pending=1", ""},
		{"duplicate of a job outside the batch", nil, []any{argDeduplication, true}, batchSteps(outsider, applyStep(unique)), "failed=1", incomplete},
		{"duplicate in a window", nil, windowed, batchSteps(applyStep(unique), workStep("q"), applyStep(unique)), "succeeded=1", succeeded},
		{"duplicate in a window of a job outside the batch", nil, windowed, batchSteps(outsider, workStep("q"), applyStep(unique)), "failed=1", incomplete},
		{"duplicate in an exchange", nil, nil, batchSteps(uniqueExchange, applyStep(viaUnique, viaUnique)), "pending=1", ""},
		{"duplicate in an exchange of a job outside the batch", nil, nil, batchSteps(uniqueExchange,
			applyStep(throughExchange("unique", jobWithHeaders("", "a", content.HeaderDeduplication, "same")), viaUnique)), "failed=1", incomplete},
		{"extra copy in a temporary queue", nil, nil, batchSteps(applyStep(mine), fanoutStep("q", "mine"), toFanout, hasStep("mine", "a"), workStep("q")), "succeeded=1", succeeded},
		{"temporary queue alone", nil, nil, batchSteps(applyStep(mine, batchMember("mine", "a"))), "pending=1", ""},
		{"nack by a full queue", nil, full, batchSteps(applyStep(askingForConfirm(batchMember("q", "a")))), "", succeeded},
		{"drop by a full queue", nil, full, batchSteps(publish), "failed=1", incomplete},
		{"drop by one of two queues", nil, full, batchSteps(fanoutStep("q", "other"), toFanout), "pending=1 failed=1", ""},
		{"dead letter of a refused publish", nil, slices.Concat(dlq, []any{"x-max-length", int32(0), "x-overflow", "reject-publish-dlx"}),
			batchSteps(publish, hasStep("dlq", "a")), "failed=1", incomplete},
		{"no route", nil, nil, batchSteps(applyStep(batchMember("missing", "a"))), "failed=1", incomplete},
		{"return", nil, nil, batchSteps(applyStep(mandatory)), "failed=1", incomplete},

		// These are the ends of a delivery.
		{"ack", nil, nil, batchSteps(publish, workStep("q")), "succeeded=1", succeeded},
		{"auto-ack", nil, nil, batchSteps(publish, applyStep(&command.Get{Ref: driverChannel, Queue: "q", NoAck: true})), "succeeded=1", succeeded},
		{"ack after a failed report", nil, nil, batchSteps(publish, applyStep(getFrom("q"), failureOf("a", "broken"), ackAll())), "failed=1", incomplete},
		{"SQS delete", nil, nil, batchSteps(publish, func(d *batchDriver) { d.receive(1, "a"); d.settle(d.handle("a"), LeaseDone) }), "succeeded=1", succeeded},
		{"end of a lease", nil, nil, batchSteps(publish, receive, second), "pending=1", ""},
		{"requeue", nil, nil, batchSteps(publish, applyStep(getFrom("q"), nackAll(true))), "pending=1", ""},
		{"consumer timeout", nil, []any{"x-consumer-timeout", int32(500)}, batchSteps(publish, applyStep(getFrom("q")), second), "pending=1", ""},
		{"lost worker", nil, nil, batchSteps(publish, applyStep(getFrom("q"), &command.CloseSession{Ref: driverSession},
			&command.OpenSession{Ref: driverSession, VHost: "/"}, &command.OpenChannel{Ref: driverChannel})), "pending=1", ""},
		{"retry by a framework", nil, nil, batchSteps(publish, applyStep(getFrom("q"), member, ackAll())), "pending=1", ""},
		{"retry that succeeds", nil, nil, batchSteps(publish, applyStep(get, failureOf("a", "broken"), member, ackAll()), workStep("q")), "succeeded=1", succeeded},
		{"retry before a rejection", nil, dlq, batchSteps(publish, applyStep(get, member, nackAll(false)), workStep("q")), "succeeded=1", succeeded},
		{"retry without the header", nil, nil, batchSteps(applyStep(celeryTask("a", 0, content.HeaderBatch, "b"), get, celeryTask("a", 1), ackAll())), "pending=1", ""},
		{"retry in a transaction", nil, nil, batchSteps(publish, applyStep(get, committing(member, ackAll()))), "pending=1", ""},
		{"retry in a delay queue", nil, nil, batchSteps(delayQ, publish, applyStep(get, batchMember("wait", "a"), ackAll()), second, workStep("q")), "succeeded=1", succeeded},
		{"retry in a delayed exchange", nil, nil, batchSteps(delayStep("q"), publish, applyStep(get), toLater, applyStep(ackAll())), "pending=1", ""},
		{"second copy of a running job", nil, nil, batchSteps(publish, applyStep(get, member, member, ackAll())), "pending=2", ""},
		{"copy in an error queue", nil, nil, batchSteps(publish, applyStep(get, batchMember("dlq", "a"), ackAll()), workStep("dlq")), "failed=1", incomplete},
		{"copy in another queue", nil, nil, batchSteps(publish, applyStep(get, failureOf("a", "broken"), batchMember("other", "a"), ackAll())), "pending=1 failed=1", ""},
		{"copy for another batch", nil, nil, batchSteps(publish, applyStep(get, jobWithHeaders("q", "a", content.HeaderBatch, "c"), nackAll(false))), "failed=1", incomplete},
		{"follow-up with the ID of its parent", nil, nil, batchSteps(publish, applyStep(get, withBody(batchMember("q", "a"), "b"), nackAll(false))), "pending=1 failed=1", ""},

		// These drop the member.
		{"rejection", nil, nil, batchSteps(publish, reject), "failed=1", incomplete},
		{"expiry", nil, ttl, batchSteps(publish, second), "failed=1", incomplete},
		{"overflow", nil, []any{"x-max-length", int32(1)}, batchSteps(publish, publish), "pending=1 failed=1", ""},
		{"dead letter without a route", nil, deadTo("missing"), batchSteps(publish, reject), "failed=1", incomplete},
		{"dead letter in a cycle", nil, slices.Concat(ttl, deadTo("q")), batchSteps(publish, second), "failed=1", incomplete},

		// These make a dead letter.
		{"dead letter", causes{causeRejection}, dlq, batchSteps(publish, reject), "failed=1 dead=1", incomplete},
		{"delivery limit", nil, []any{argDeliveryLimit, int32(0)}, batchSteps(publish, applyStep(getFrom("q"), nackAll(true))), "failed=1 dead=1", incomplete},
		{"expiry to a dead-letter queue", causes{causeTimer}, expiring, batchSteps(publish, second), "failed=1 dead=1", incomplete},
		{"expiry from a queue that had a consumer", nil, slices.Concat(ttl, deadTo("other")),
			batchSteps(applyStep(consumeAll("q"), &command.Cancel{Ref: driverChannel, Tag: "c"}), publish, second), "failed=1 dead=1", incomplete},
		{"expiry from a queue that is polled", nil, slices.Concat(ttl, deadTo("other")),
			batchSteps(publish, applyStep(getFrom("q"), nackAll(true)), second), "failed=1 dead=1", incomplete},
		{"SQS redrive", nil, nil, batchSteps(applyStep(attributeChange("q", AttributeDeadLetterQueue, "dlq", AttributeMaxReceives, "1")),
			publish, receive, receive, hasStep("dlq", "a")), "failed=1 dead=1", incomplete},
		{"dead letter in a stream", nil, deadTo("log"), batchSteps(stream, publish, reject), "failed=1", incomplete},
		{"dead letter in a stream and a queue", nil, fanout, batchSteps(stream, declareStep("kept", nil), fanoutStep("log", "kept"), publish, reject), "failed=1 dead=1", incomplete},
		{"dead letter with two copies", nil, fanout, batchSteps(fanoutStep("other", "dlq"), publish, reject), "failed=1 dead=1", incomplete},
		{"replay of the copy in the dead-letter queue", nil, fanout,
			batchSteps(fanoutStep("other", "dlq"), publish, reject, workStep("other"), replay), "pending=1", ""},
		{"dead letter that fans out after a delay", nil, dlq, batchSteps(
			declareStep("kept", nil), delayStep("other", "kept"), policyStep("dlq", "dead-letter-exchange", "later"),
			applyStep(batchMember("q", "a", headerDelay, int32(1000))), reject, rejectStep("dlq"), hasStep(later, "a waits"), second, hasStep("kept", "a"),
		), "failed=1 dead=1", incomplete},
		{"postponed dead letter", nil, slices.Concat(ttl, fanout), batchSteps(stream, fanoutStep("log", "dlq"), publish, alarm, second, hasStep("q", "a waits")), "pending=1", ""},
		{"end of a postponement", nil, slices.Concat(ttl, fanout), batchSteps(stream, fanoutStep("log", "dlq"), publish, alarm, second, (*batchDriver).endAlarm), "failed=1 dead=1", incomplete},
		{"ack of a dead letter", nil, dlq, batchSteps(publish, reject, workStep("dlq")), "failed=1", incomplete},
		{"purge of a dead letter", nil, dlq, batchSteps(publish, reject, applyStep(purging("dlq"))), "failed=1", incomplete},
		{"dead letter of a dead letter", nil, dlq, batchSteps(delayQ, policyStep("dlq", "dead-letter-exchange", "", "dead-letter-routing-key", "wait"),
			publish, reject, rejectStep("dlq"), second, hasStep("q", "a")), "failed=1 dead=1", incomplete},

		// These delay the member.
		{"delay queue", nil, nil, batchSteps(delayQ, applyStep(batchMember("wait", "a")), second, workStep("q")), "succeeded=1", succeeded},
		{"delay queue that fans out", nil, slices.Concat(ttl, fanout), batchSteps(fanoutStep("other", "dlq"), publish, second), "pending=2", ""},
		{"retry through a delay queue", nil, deadTo("wait"), batchSteps(delayQ, publish, reject, second, workStep("q")), "succeeded=1", succeeded},
		{"retry in a polled queue with the name of a dead-letter queue", nil, nil, batchSteps(
			declareStep("errors", deadLettersTo("wait")), declareStep("wait", deadLettersTo("errors", "x-message-ttl", int32(1000))),
			applyStep(batchMember("errors", "a")), rejectStep("errors"), second, workStep("errors"),
		), "succeeded=1", succeeded},
		{"retry with a further copy", nil, fanout, batchSteps(delayQ, fanoutStep("dlq", "wait"), publish, reject, second, workStep("q")), "succeeded=1", succeeded},
		{"early end of a delay queue", nil, nil, batchSteps(delayQ, applyStep(batchMember("wait", "a")), moveStep("wait", command.WayNow, ""), hasStep("q", "a")), "pending=1", ""},
		{"rejection in a delay queue", nil, nil, batchSteps(policyStep("q", arguments.PolicyDelayQueue, true, "dead-letter-exchange", "", "dead-letter-routing-key", "other"),
			publish, reject), "failed=1 dead=1", incomplete},
		{"dead letter in a queue that only has a TTL", nil, deadTo("kept"), batchSteps(declareStep("kept", table(ttl...)), publish, reject), "failed=1 dead=1", incomplete},
		{"dead letter in a queue that has no TTL", nil, deadTo("kept"), batchSteps(declareStep("kept", deadLettersTo("q")), publish, reject), "failed=1 dead=1", incomplete},
		{"dead letter in a queue that expires into itself", nil, deadTo("kept"),
			batchSteps(declareStep("kept", deadLettersTo("kept", ttl...)), publish, reject), "failed=1 dead=1", incomplete},
		{"declared delay queue", nil, expiring, batchSteps(policyStep("q", arguments.PolicyDelayQueue, true), publish, second), "pending=1", ""},
		{"declared delay queue that leads nowhere", nil, deadTo("kept"),
			batchSteps(declareStep("kept", table(ttl...)), policyStep("kept", arguments.PolicyDelayQueue, true), publish, reject), "failed=1 dead=1", incomplete},
		{"delay queue that an operator has read", nil, nil, batchSteps(delayQ, applyStep(consumeAll("q"), &command.Cancel{Ref: driverChannel, Tag: "c"}),
			applyStep(batchMember("wait", "a"), getFrom("wait"), nackAll(true)), second), "pending=1", ""},
		{"declared dead-letter queue", nil, deadTo("wait"), batchSteps(delayQ, policyStep("wait", arguments.PolicyDelayQueue, false), publish, reject), "failed=1 dead=1", incomplete},
		{"delayed exchange", nil, nil, batchSteps(delayStep("q"), toLater), "pending=1", ""},
		{"end of a delay", nil, nil, batchSteps(delayStep("q", "other"), toLater, second, workStep("q")), "pending=1 succeeded=1", ""},
		{"early end of a delay", causes{causeEarlyRelease}, nil, batchSteps(delayStep("q"), toLater, moveStep(later, command.WayNow, ""), workStep("q")), "succeeded=1", succeeded},
		{"no route after a delay", nil, nil, batchSteps(delayStep(), toLater, second), "failed=1", incomplete},
		{"stream after a delay", nil, nil, batchSteps(stream, delayStep("log"), toLater, second), "canceled=1", incomplete},
		{"retry through a delayed exchange", nil, []any{"x-dead-letter-exchange", "later"},
			batchSteps(delayStep("q"), applyStep(batchMember("q", "a", headerDelay, int32(1000))), reject, second, workStep("q")), "succeeded=1", succeeded},

		// An operator does these.
		{"move", causes{causeMove}, nil, batchSteps(publish, moveStep("q", command.WayTo, "other"), workStep("other")), "succeeded=1", succeeded},
		{"undo into a stream", nil, nil, batchSteps(publish, undoIntoStreamStep("q")), "canceled=1", incomplete},
		{"move to the built-in dead-letter queue", nil, []any{argDeliveryLimit, int32(0)},
			batchSteps(applyStep(jobFor("q", "old"), getFrom("q"), nackAll(true)), publish, moveStep("q", command.WayTo, DeadQueue)), "failed=1 dead=1", incomplete},
		{"undo of a move out of a delayed exchange", nil, nil,
			batchSteps(delayStep("q"), toLater, moveStep(later, command.WayTo, "other"), moveStep("other", command.WayBack, ""), second, workStep("q")), "succeeded=1", succeeded},
		{"replay", nil, dlq, batchSteps(publish, reject, replay, workStep("q")), "succeeded=1", succeeded},
		{"move of a dead letter", nil, dlq, batchSteps(publish, reject, moveStep("dlq", command.WayTo, "other")), "pending=1", ""},
		{"move of a dead letter to a parking queue", nil, dlq,
			batchSteps(declareStep("parked", nil), publish, reject, moveStep("dlq", command.WayTo, "parked")), "failed=1 dead=1", incomplete},
		{"move of a pending member to a parking queue", nil, nil,
			batchSteps(declareStep("parked", nil), publish, moveStep("q", command.WayTo, "parked")), "pending=1", ""},
		{"undo of a replay", nil, dlq, batchSteps(publish, reject, replay, moveStep("q", command.WayBack, "")), "failed=1 dead=1", incomplete},
		{"edit", causes{causeEdit}, nil, batchSteps(publish, editStep("q", "other"), workStep("other"), waitStep(undoMillis)), "succeeded=1", succeeded},
		{"edit of a dead letter", nil, dlq, batchSteps(publish, reject, editStep("dlq", "")), "pending=1", ""},
		{"edit that stays a dead letter", nil, dlq, batchSteps(publish, reject, editStep("dlq", "dlq")), "failed=1 dead=1", incomplete},
		{"undo of an edit", nil, dlq, batchSteps(publish, reject, editStep("dlq", ""), untrash, hasStep("dlq", "a")), "failed=1 dead=1", incomplete},
		{"edit and undo in an ordered queue", nil, orderedByRoutingKey(),
			batchSteps(publish, editStep("q", "q"), untrash, hasStep("q", "a"), workStep("q")), "succeeded=1", succeeded},
		{"deletion", causes{causeDeletion}, nil, batchSteps(publish, trash), "canceled=1", incomplete},
		{"end of the undo period", nil, nil, batchSteps(publish, trash, waitStep(undoMillis)), "canceled=1", incomplete},
		{"undo of a deletion", nil, nil, batchSteps(publish, trash, untrash), "pending=1", ""},
		{"move of a deleted member", nil, nil, batchSteps(publish, trash, moveStep(DeletedQueue, command.WayTo, "other")), "pending=1", ""},
		{"deletion of a dead letter", nil, dlq, batchSteps(publish, reject, moveStep("dlq", command.WayTrash, "")), "failed=1", incomplete},
		{"undo of the deletion of a dead letter", nil, dlq, batchSteps(publish, reject, moveStep("dlq", command.WayTrash, ""), untrash), "failed=1 dead=1", incomplete},
		{"permanent deletion", nil, nil, batchSteps(publish, moveStep("q", command.WayGone, "")), "canceled=1", incomplete},
		{"cancellation", nil, nil, batchSteps(publish, func(d *batchDriver) { d.cancelJob("a", cancelRemoved) }), "canceled=1", incomplete},
		{"cancellation of a running job", nil, nil,
			batchSteps(publish, applyStep(getFrom("q")), func(d *batchDriver) { d.cancelJob("a", cancelMarked) }, applyStep(nackAll(true))), "canceled=1", incomplete},
		{"debounce", nil, nil, batchSteps(policyStep("q", arguments.PolicyDebounce, int32(1000)), applyStep(debounced, debounced)), "pending=1", ""},
		{"debounce by a job outside the batch", nil, nil, batchSteps(policyStep("q", arguments.PolicyDebounce, int32(1000)),
			applyStep(debounced, jobWithHeaders("q", "a", content.HeaderDebounceID, "same"))), "canceled=1", incomplete},
		{"purge", nil, nil, batchSteps(publish, applyStep(purging("q"))), "canceled=1", incomplete},
		{"large purge", nil, nil, batchSteps(applyStep(member, member, member, member, member), func(d *batchDriver) {
			d.setBudget(2)
			d.apply(purging("q"))
			d.wantBatch("b", "pending=4 canceled=2")
			d.setBudget(100)
			d.tickAll()
		}), "canceled=5", incomplete},
		{"deleted queue", nil, nil, batchSteps(publish, applyStep(deleteQ)), "canceled=1", incomplete},
		{"ack after the deletion of its queue", nil, nil, batchSteps(publish, applyStep(getFrom("q"), deleteQ), applyStep(ackAll())), "succeeded=1", succeeded},
		{"requeue after the deletion of its queue", nil, nil, batchSteps(publish, applyStep(getFrom("q"), deleteQ), applyStep(nackAll(true))), "canceled=1", incomplete},
		{"expired queue", nil, []any{"x-expires", int32(1000)}, batchSteps(publish, second), "canceled=1", incomplete},
		{"exclusive queue", nil, nil, batchSteps(applyStep(
			&command.DeclareQueue{Ref: driverChannel, Name: "mine", Exclusive: true}, batchMember("mine", "a"), &command.CloseSession{Ref: driverSession},
			&command.OpenSession{Ref: driverSession, VHost: "/"}, &command.OpenChannel{Ref: driverChannel},
		)), "canceled=1", incomplete},
		{"deleted exchange", nil, nil, batchSteps(delayStep("q"), toLater, applyStep(&command.DeleteExchange{Ref: driverChannel, Name: "later"})), "canceled=1", incomplete},
	}
}

// level6Results has the counts and the outcome of the ways that level 6 counts differently.
var level6Results = map[string][2]string{
	"duplicate of a job outside the batch":                {"", "succeeded"},
	"duplicate in a window of a job outside the batch":    {"", "succeeded"},
	"duplicate in an exchange of a job outside the batch": {"", "succeeded"},
	"extra copy in a temporary queue":                     {"pending=1 succeeded=1", ""},
	"retry by a framework":                                {"pending=1 succeeded=1", ""},
	"retry that succeeds":                                 {"succeeded=1 failed=1", "incomplete"},
	"retry before a rejection":                            {"succeeded=1 failed=1 dead=1", "incomplete"},
	"retry without the header":                            {"succeeded=1", "succeeded"},
	"retry in a transaction":                              {"pending=1 succeeded=1", ""},
	"retry in a delay queue":                              {"succeeded=2", "succeeded"},
	"retry in a delayed exchange":                         {"pending=1 succeeded=1", ""},
	"second copy of a running job":                        {"pending=2 succeeded=1", ""},
	"copy in an error queue":                              {"succeeded=2", "succeeded"},
	"dead letter in a queue that expires into itself":     {"pending=1", ""},
	"debounce": {"pending=1 canceled=1", ""},
}

func TestEveryWayOfABatchMember(t *testing.T) {
	checkBatchWays(t, batchWays(), newNewestBatchDriver)
}

func TestEveryWayOfABatchMemberAtLevel6(t *testing.T) {
	ways := batchWays()
	for i := range ways {
		if result, differs := level6Results[ways[i].name]; differs {
			ways[i].counts, ways[i].outcome = result[0], result[1]
		}
	}
	checkBatchWays(t, ways, newBatchDriver)
}

func checkBatchWays(t *testing.T, ways []batchWay, newDriver func(*testing.T, ...any) *batchDriver) {
	var hasCause [causeCount]bool
	var hasReason [removalReasonCount]bool
	ran := 0
	for _, way := range ways {
		t.Run(way.name, func(t *testing.T) {
			d := newDriver(t, way.arguments...)
			d.apply(durableQueue("other", nil), durableQueue("dlq", nil), durableQueue("last", nil), batchMember("last", "z"), batchSeal())
			for _, step := range way.steps {
				step(d)
			}
			for reason, count := range d.state.removals {
				hasReason[reason] = hasReason[reason] || count > 0
			}
			for _, cause := range way.causes {
				hasCause[cause] = true
			}
			way.check(d)
			ran++
		})
	}
	if ran < len(ways) {
		return
	}
	for cause := causePublish; cause < causeCount; cause++ {
		if !hasCause[cause] {
			t.Errorf("batchWays has no row for the arrival cause %d", cause)
		}
	}
	for reason := removedAcked; reason < removalReasonCount; reason++ {
		if !hasReason[reason] {
			t.Errorf("no row of batchWays removes a message with the reason %d (%s)", reason, reason.dropLabel())
		}
	}
}

func (way *batchWay) check(d *batchDriver) {
	b := *d.view("b")
	b.Pending--
	if got := summarizeBatch(&b); got != way.counts {
		d.t.Fatalf("the counts are %q, want %q", got, way.counts)
	}
	d.wantQueue("done", "end waits")
	d.apply(&command.Get{Ref: driverChannel, Queue: "last", NoAck: true})
	if way.outcome == "" {
		d.wantQueue("done", "end waits")
		return
	}
	b.Succeeded++
	d.wantQueue("done", "end "+expectedHeaders("b", way.outcome, b.Counts))
}

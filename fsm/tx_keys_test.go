package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/content"
)

func trying(commands ...command.Command) *command.TryTx {
	return &command.TryTx{Ref: driverChannel, Commands: txOf(commands...)}
}

func TestDuplicatesInATransactionNeedNoRoomInTheQueue(t *testing.T) {
	for name, job := range map[string]func(id string) command.Command{
		"unique key":       func(id string) command.Command { return uniqueJob(id, "7") },
		"idempotency key":  func(id string) command.Command { return keyedJob(id, "7") },
		"deduplication ID": func(id string) command.Command { return jobWithHeaders("q", id, content.HeaderDeduplication, "7") },
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeysDriver(t, argDeduplication, true, "x-max-length", int32(1), "x-overflow", "reject-publish")
			d.expectCode(trying(job("a"), job("b")), OK, "")
			d.expectCode(trying(job("c")), OK, "")
			d.wantQueue("q", "a")
		})
	}
}

func TestKeyOfADroppedPublishLetsNoJobIntoAFullQueue(t *testing.T) {
	for _, header := range []string{content.HeaderUniqueKey, content.HeaderIdempotencyKey} {
		for _, dropped := range []*command.Publish{batchMember("q", "member", header, "7"), celeryTask("t", 1, header, "7")} {
			d := newNewestBatchDriver(t, "x-max-length-bytes", int32(20), "x-overflow", "reject-publish")
			d.apply(celeryTask("t", 0, content.HeaderBatch, "b"), getFrom("q"))
			d.markCanceled("b")
			large := withBody(jobWithHeaders("q", "large", header, "7"), "a body of more than twenty bytes")
			d.expectCode(trying(dropped, large), PreconditionFailed, "is full")
			d.expectCode(trying(dropped), OK, "")
		}
	}
}

func TestUniqueKeyPassesToASuccessorThatIsACopy(t *testing.T) {
	for _, settlement := range []command.Command{
		&command.Ack{Ref: driverChannel, Tag: 1},
		&command.Nack{Ref: driverChannel, Tag: 1},
		&command.Nack{Ref: driverChannel, Tag: 1, Requeue: true},
	} {
		d := newKeysDriver(t, argDeduplication, true) // Such a queue watches all of its jobs.
		d.apply(uniqueJob("a", "7"), getFrom("q"))
		d.apply(committing(settlement, uniqueJob("a", "7")), uniqueJob("duplicate", "7"))
		d.wantQueue("q", "a")
	}
}

func TestTransactionAtTheLimitOfUniqueJobs(t *testing.T) {
	d := newKeysDriver(t)
	d.state.limits.uniqueJobs = 1
	d.expectCode(trying(uniqueJob("a", "1"), uniqueJob("duplicate", "1")), OK, "")
	d.apply(getFrom("q"))
	for _, refused := range []*command.TryTx{
		trying(uniqueJob("x", "2"), ackAll()),
		trying(nackAll(true), uniqueJob("x", "2")),
		trying(ackAll(), uniqueJob("x", "1"), uniqueJob("y", "2")),
	} {
		d.expectCode(refused, PreconditionFailed, "too many unique jobs")
	}
	d.expectCode(trying(ackAll(), uniqueJob("successor", "1")), OK, "")
	d.wantQueue("q", "successor")
}

func TestUniqueKeyPassesToTheCopyOfALastAttempt(t *testing.T) {
	for isSnoozed, deadLetters := range map[bool]string{false: "a", true: ""} {
		d := newKeysDriver(t, argDeduplication, true, argDeliveryLimit, int32(0),
			"x-dead-letter-exchange", "", "x-dead-letter-routing-key", "done")
		d.apply(uniqueJob("a", "7"), getFrom("q"))
		if isSnoozed { // The job stays and keeps its key.
			d.apply(&command.ExtendedReport{Report: *reportOn(1, "busy"), ReportOptions: snoozeFor(0)})
		}
		requeue := &command.Nack{Ref: driverChannel, Tag: 1, Requeue: true}
		d.apply(committing(requeue, uniqueJob("a", "7")), uniqueJob("duplicate", "7"))
		d.wantQueue("q", "a")
		d.wantQueue("done", deadLetters)
	}
}

func TestTransactionCopiesAJobOfADeletedQueue(t *testing.T) {
	d := newKeysDriver(t, argDeduplication, true)
	d.apply(uniqueJob("a", "7"), getFrom("q"), &command.DeleteQueue{Ref: driverChannel, Name: "q"})
	d.declare("q", nil)
	d.apply(committing(&command.Ack{Ref: driverChannel, Tag: 1}, uniqueJob("a", "7")))
	d.wantQueue("q", "a")
}

func TestTransactionInARecoveryFindsNoDuplicateKeys(t *testing.T) {
	d := newKeysDriver(t)
	d.apply(uniqueJob("a", "7"))
	d.state.Diverge()
	d.expectCode(trying(uniqueJob("b", "7"), uniqueJob("c", "7")), OK, "")
	d.wantQueue("q", "a, b, c")

	// The validation must count the same copies that the execution stores.
	v := d.state.vhosts["/"]
	a := arrival{vhost: v, queues: []*queue{v.queues["q"]}}
	a.unique = &uniqueKey{hash: hashID([]byte("7"))}
	overlay := txOverlay{state: d.state}
	if r := overlay.admitKeys(&a); r != nil || len(a.queues) != 1 {
		t.Errorf("admitKeys() = %v and leaves %d queues, want nil and 1", r, len(a.queues))
	}
}

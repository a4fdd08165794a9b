package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func trying(commands ...command.Command) *command.TryTx {
	return &command.TryTx{Ref: driverChannel, Commands: txOf(commands...)}
}

func TestDuplicatesInATransactionNeedNoRoomInTheQueue(t *testing.T) {
	for name, job := range map[string]func(id string) command.Command{
		"unique key":      func(id string) command.Command { return uniqueJob(id, "7") },
		"idempotency key": func(id string) command.Command { return keyedJob(id, "7") },
	} {
		t.Run(name, func(t *testing.T) {
			d := newKeysDriver(t, "x-max-length", int32(1), "x-overflow", "reject-publish")
			d.expectCode(trying(job("a"), job("b")), OK, "")
			d.expectCode(trying(job("c")), OK, "")
			d.wantQueue("q", "a")
		})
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

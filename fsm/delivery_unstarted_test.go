package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newBusyWorker returns a driver whose consumer has the jobs a and b, and reports only on a. The
// timeout is a second, and any failure makes a dead letter.
func newBusyWorker(t *testing.T, qos command.SetQos) *batchDriver {
	d := newNewestBatchDriver(t, argConsumerTimeout, int32(1000), argDeliveryLimit, int32(0))
	qos.Ref = driverChannel
	d.apply(jobFor("q", "a"), jobFor("q", "b"), &qos, consumeAll("q"))
	return d
}

func (d *batchDriver) reportForAWhile(tag uint64) {
	for range 4 {
		d.advance(600)
		d.apply(progressOn(tag, ""))
	}
}

func TestUnstartedJobKeepsItsAttemptsAndItsSlot(t *testing.T) {
	for name, qos := range map[string]command.SetQos{"consumer": {Count: 2}, "channel": {Count: 2, Global: true}} {
		for how, settle := range map[string]command.Command{
			"nack":     &command.Nack{Ref: driverChannel, Tag: 2, Requeue: true},
			"multiple": &command.SettleUpTo{Ref: driverChannel, Tag: 9},
		} {
			t.Run(name+", "+how, func(t *testing.T) {
				d := newBusyWorker(t, qos)
				d.reportForAWhile(1)
				d.requireCounts("q", 1, 1)
				d.apply(jobFor("q", "c"), jobFor("q", "d"), &command.Ack{Ref: driverChannel, Tag: 1})
				d.requireCounts("q", 2, 1)
				d.apply(settle)
				if got := d.queue("q").Held; got != 2 {
					t.Errorf("the worker has %d jobs after it has settled the one that timed out, want 2", got)
				}
				d.wantBodies(DeadQueue, "")
			})
		}
	}
}

func TestUnstartedJobKeepsItsAttemptsWithoutAPrefetchLimit(t *testing.T) {
	d := newBusyWorker(t, command.SetQos{})
	d.reportForAWhile(1)
	d.requireCounts("q", 0, 2)
}

func TestSilentJobFailsIfALaterOneHasStarted(t *testing.T) {
	for name, start := range map[string][]command.Command{
		"report":          {progressOn(3, "")},
		"ack of the last": {&command.Ack{Ref: driverChannel, Tag: 3}},
		"ack of another":  {jobFor("q", "d"), &command.Ack{Ref: driverChannel, Tag: 3}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newBusyWorker(t, command.SetQos{Count: 3})
			d.advance(600)
			d.apply(jobFor("q", "c"), progressOn(1, ""))
			d.apply(start...)
			d.advance(400)
			d.wantBodies(DeadQueue, "b")
		})
	}
}

func TestSnoozesDoNotMakeAPoisonCandidate(t *testing.T) {
	d := withBatchQueues(newReplicatedDriver(t, feature.LevelMax), argDeliveryLimit, int32(2))
	d.apply(jobFor("q", "a"))
	for tag := range uint64(5) {
		snooze := &command.ExtendedReport{Report: command.Report{Ref: driverChannel, Tag: tag + 1}, ReportOptions: snoozeFor(10)}
		d.apply(getFrom("q"), snooze, nackAll(true))
		d.expectWaits("q", 10)
		d.advance(10)
	}
	d.apply(jobFor("q", "b"), consumeAll("q"), &command.CloseSession{Ref: driverSession})
	d.wantQueue("q", "a, b")
}

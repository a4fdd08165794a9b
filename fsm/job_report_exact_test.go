package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
	"github.com/triagemq/triagemq/fsm/feature"
)

// newExactDelayDriver returns a driver whose running job has a report with a delay of one second,
// in a queue with a back-off of five.
func newExactDelayDriver(t *testing.T, isExact bool) *jobDriver {
	d := newJobDriverAt(t, feature.ExactRetryDelays, table(argDelayedRetry, "failed", argDelayedRetryMin, int32(5000)))
	report := &command.LongReport{ReportExtras: command.ReportExtras{IsExactDelay: isExact}}
	report.Report, report.HasRetryAfter, report.RetryAfterMillis = *reportOn(1, "boom"), true, 1000
	d.apply(jobFor("q", "a"), getFrom("q"), report)
	return d
}

func (d *jobDriver) nackDuringPurge() {
	d.publishMany("q", 20)
	d.state.limits.bulkBudget = 2
	d.apply(purging("q"))
	d.apply(&command.Nack{Ref: driverChannel, Tag: 1, Requeue: true})
	if len(d.state.vhosts["/"].queues["q"].generations[0].deferred) != 1 {
		d.t.Fatal("the requeue was not deferred")
	}
}

func TestExactDelayReplacesTheBackOff(t *testing.T) {
	for isExact, want := range map[bool]int64{true: 1000, false: 5000} {
		d := newExactDelayDriver(t, isExact)
		d.apply(nackAll(true))
		d.wantReadyAfter(want)
	}
}

func TestExactDelaySurvivesAPurge(t *testing.T) {
	d := newExactDelayDriver(t, true)
	d.nackDuringPurge()
	d.check()
	d.tickAll()
	if wait := d.messages("q")[0].Delay.DueMillis - d.state.env.NowMillis; wait <= 0 || wait > 1000 {
		t.Errorf("the job waits for %d ms, want at most 1000", wait)
	}
}

package fsm

import (
	"testing"

	"github.com/triagemq/triagemq/fsm/command"
)

func TestJobSourcesAreTheQueuesOfOneVirtualHost(t *testing.T) {
	d := newLevel5Driver(t)
	d.apply(&command.PutVHost{Name: "other"})
	d.declare("q", nil)
	d.declare("s", streamTable())
	for _, c := range []struct {
		vhost, queue string
		want         bool
	}{{"/", "q", true}, {"other", "q", false}, {"/", "s", false}, {"/", "missing", false}} {
		if _, got := d.state.JobSource(Principal{VHost: c.vhost}, d.state.QueueSerial("/", c.queue)); got != c.want {
			t.Errorf("%s is a source for a user of %s: %t, want %t", c.queue, c.vhost, got, c.want)
		}
	}
}

func TestPendingReportBelongsToOneAttempt(t *testing.T) {
	d := newJobDriver(t, nil)
	wantReport := func(step, want string) {
		t.Helper()
		if got, _ := d.onlyMessage(t, "q").PendingReport(); got != want {
			t.Errorf("%s: the report is %q, want %q", step, got, want)
		}
	}
	d.apply(jobFor("q", "a"))
	d.receive(1, "a")
	wantReport("first attempt", "")
	d.advance(30_000)
	d.reportOnLease(d.handle("a"), "boom", OK)
	wantReport("after the first attempt", "boom")
	d.receive(1, "a")
	wantReport("second attempt", "")
}

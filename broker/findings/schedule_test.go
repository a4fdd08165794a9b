package findings

import (
	"testing"

	"github.com/triagemq/triagemq/broker/cron"
	"github.com/triagemq/triagemq/fsm"
)

func TestPausedScheduleIsNotOverdue(t *testing.T) {
	plan, err := cron.Parse("@daily", "UTC")
	if err != nil {
		t.Fatal(err)
	}
	for _, paused := range []bool{false, true} {
		sc := fsm.ScheduleView{AfterMillis: 1000, NextMillis: 86_400_000}
		sc.Paused = paused
		if got := IsOverdue(&sc, plan, testTime); got == paused {
			t.Errorf("with paused = %t, a schedule whose run is late is overdue: %t", paused, got)
		}
	}
}

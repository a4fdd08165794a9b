package autobackup

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

func TestTimeOfTheLastSuccessIsZeroUntilThereIsOne(t *testing.T) {
	simulate(t, hourly, oneNode, func(w *world) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(w.node("n1").scheduler)
		lastSuccess := func() int64 {
			families, err := registry.Gather()
			if err != nil {
				w.t.Error(err)
			}
			for _, family := range families {
				if family.GetName() == "triagemq_backup_last_success_timestamp_seconds" {
					return int64(family.GetMetric()[0].GetGauge().GetValue())
				}
			}
			return -1
		}
		if got := lastSuccess(); got != 0 {
			t.Errorf("before the first backup, the metric is %d, want 0", got)
		}
		want := time.Now().Add(checkIntervalMax).Unix()
		w.pass(time.Minute)
		if got := lastSuccess(); got != want {
			t.Errorf("after the first backup, the metric is %d, want %d", got, want)
		}
	})
}

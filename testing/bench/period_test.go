package bench

import (
	"testing"
	"time"

	"github.com/triagemq/triagemq/testing/faketime"
)

func TestMeasureCoversOnlyItsPeriod(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		cpu := time.Hour
		m := Meter{CPU: func() (time.Duration, error) { return cpu, nil }}
		m.Confirmed(time.Hour)
		got, err := m.Measure(func() error {
			for _, latency := range []time.Duration{4, 1, 3, 2} {
				m.Confirmed(latency)
			}
			cpu += time.Millisecond
			return Pass(t.Context(), 2*time.Second)
		})
		if err != nil {
			t.Fatal(err)
		}
		figures := Figures{Confirmed: 4, Confirm: Latency{P50: 3, P99: 4, Worst: 4, Count: 4}}
		want := Period{Figures: figures, Length: 2 * time.Second, CPU: time.Millisecond}
		if got != want {
			t.Errorf("Measure() = %+v, want %+v", got, want)
		}
	})
}

func TestPeak(t *testing.T) {
	faketime.Test(t, func(t *testing.T) {
		values := []int64{1, 7, 2}
		read := func() (int64, error) {
			value := values[0]
			values = values[1:]
			return value, nil
		}
		peak, err := Peak(read, func() error { return Pass(t.Context(), peakInterval*5/2) })
		if err != nil {
			t.Fatal(err)
		}
		if peak != 7 {
			t.Errorf("Peak() = %d, want 7", peak)
		}
	})
}

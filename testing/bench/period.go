package bench

import (
	"context"
	"runtime"
	"time"
)

// Period holds the measurements of one period of time.
type Period struct {
	Figures
	Length time.Duration
	CPU    time.Duration // of the servers; 0 unless [Meter.CPU] is set
	Stolen time.Duration // CPU time that the host of this virtual machine withheld
}

// StolenPercent returns the share of the machine's CPU time that its host withheld.
func (p Period) StolenPercent() float64 {
	return 100 * p.Stolen.Seconds() / p.Length.Seconds() / float64(runtime.NumCPU())
}

// PerSecond returns the rate of count events within the period.
func (p Period) PerSecond(count int64) float64 { return float64(count) / p.Length.Seconds() }

// MicrosEach divides a time among messages, in microseconds. It treats 0 messages as 1.
func MicrosEach(d time.Duration, messages int64) float64 {
	return float64(d.Microseconds()) / float64(max(messages, 1))
}

// Measure resets the meter, and returns what it records while work runs.
func (m *Meter) Measure(work func() error) (Period, error) {
	before, err := m.readCPU()
	if err != nil {
		return Period{}, err
	}
	m.Reset()
	stolenBefore := stolenTime()
	began := time.Now()
	if err := work(); err != nil {
		return Period{}, err
	}
	length := time.Since(began)
	stolen := stolenTime() - stolenBefore
	// Figures sorts all latencies, and the servers keep working meanwhile, so it comes last.
	after, err := m.readCPU()
	return Period{Figures: m.Figures(), Length: length, CPU: after - before, Stolen: stolen}, err
}

// MeasureFor is like Measure, for a fixed time. If run ends first, it returns the cause.
func (m *Meter) MeasureFor(run context.Context, d time.Duration) (Period, error) {
	return m.Measure(func() error { return Pass(run, d) })
}

func (m *Meter) readCPU() (time.Duration, error) {
	if m.CPU == nil {
		return 0, nil
	}
	return m.CPU()
}

// Run starts the clients of c, lets them warm up, measures them for d, and stops them.
func Run(ctx context.Context, m *Meter, c Crowd, warmUp, d time.Duration) (Period, error) {
	run, stop := Start(ctx, m, c)
	defer stop()
	if err := Pass(run, warmUp); err != nil {
		return Period{}, err
	}
	return m.MeasureFor(run, d)
}

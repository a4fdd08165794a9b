package backlog

import "time"

// Pace is the time for each MiB that a snapshot adds to files; 0 is as fast as the disk goes. The log shares that disk: written at once, 32 MiB hold up its fsyncs, and so
// all confirms, for a tenth of a second.
type Pace time.Duration

const (
	paceSlowest = Pace(50 * time.Millisecond)
	paceSpanMax = 2 * time.Second // for all of a snapshot: a backup waits for it, and the end of the process
)

// PaceFor has so many bytes written in half the time in which they came.
func PaceFor(sizeBytes int64, cameWithin time.Duration) Pace {
	return min(Pace(min(cameWithin/2, paceSpanMax))/Pace(sizeBytes>>20+1), paceSlowest)
}

// pacer keeps to a Pace.
type pacer struct {
	pace    Pace
	began   time.Time
	written int64
}

func (p *pacer) wrote(sizeBytes int) {
	p.written += int64(sizeBytes)
	time.Sleep(min(time.Duration(p.written>>20)*time.Duration(p.pace), paceSpanMax) - time.Since(p.began))
}

package alarm

import "time"

// criticalAfter is how long memory use must stay above the critical threshold to count as critical.
const criticalAfter = 300 * time.Millisecond

// MemoryCritical reports whether memory is so low that no new queues, exchanges or bindings should
// be created. Blocking publishers does not free the memory of such objects, because no consumer
// drains them.
func (m *Monitor) MemoryCritical() bool { return m.critical.Load() }

func (m *Monitor) updateCritical(d *pressureDetector, s *Sample) {
	critical := d.update(s, time.Now())
	if m.critical.Swap(critical) != critical {
		m.cfg.Logger.Warn("memory pressure changed; requests that would use more memory are refused while memory is critically low", "short", critical,
			"memory_bytes", s.Memory.OwnBytes, "memory_watermark_bytes", s.WatermarkBytes, "memory_limit_bytes", s.Memory.LimitBytes)
	}
}

// pressureDetector decides when memory is critically low.
//
// The critical threshold is halfway between the watermark, where publishers are blocked, and the
// limit, where the kernel kills the process. Messages in transit cross it only briefly, so memory
// that stays above it for criticalAfter is used by declared objects. Above three quarters of the
// way to the limit, memory is critical immediately.
type pressureDetector struct {
	aboveSince time.Time // zero if the last sample was below the threshold
}

func (d *pressureDetector) update(s *Sample, now time.Time) (critical bool) {
	headroom := s.Memory.LimitBytes - s.WatermarkBytes
	if s.Memory.OwnBytes <= s.WatermarkBytes+headroom/2 {
		d.aboveSince = time.Time{}
		return false
	}
	if d.aboveSince.IsZero() {
		d.aboveSince = now
	}
	return now.Sub(d.aboveSince) >= criticalAfter || s.Memory.OwnBytes > s.WatermarkBytes+headroom/4*3
}

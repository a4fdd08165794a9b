package memory

import (
	"os"
	"runtime/debug"
	"runtime/metrics"
	"time"
)

// Heap keeps the Go heap within the part of the watermark that the rest of the process does not
// use.
//
// By default, the garbage collector lets the heap grow to twice the live data and returns memory
// lazily. Half of the watermark would then be garbage, and an alarm would stay active for minutes
// after the last message is gone. Heap therefore adjusts the collector's limit to the memory
// outside the heap, which holds the message bodies, and Collect returns free memory during an
// alarm. Message records contain no pointers, so a collection costs only milliseconds per million
// messages, even near the limit.
//
// A process has one Heap. The methods of a nil Heap do nothing.
type Heap struct {
	fixed       bool // GOMEMLIMIT is set, and overrides this type
	limitBytes  int64
	gcPercent   int // current GC target percentage; 0 if GOGC is set
	samples     []metrics.Sample
	nextCollect time.Time // Collect does nothing before this time
}

const (
	totalBytes    = "/memory/classes/total:bytes"
	releasedBytes = "/memory/classes/heap/released:bytes"
	liveBytes     = "/gc/heap/live:bytes"
	scanBytes     = "/gc/scan/total:bytes"

	heapSpareBytes     = 16 << 20 // growth that is always allowed between two collections
	heapLimitPercent   = 90       // the heap may fill the process up to this share of its limit
	heapMarginDivisor  = 16       // the heap stays a sixteenth below the watermark
	scanGrowthFactor   = 8        // the heap may grow by this multiple of its scannable size
	scanGrowthDivisor  = 16       // but by at most its limit divided by this
	collectPause       = time.Second
	collectPauseMax    = 10 * time.Second
	collectPauseFactor = 20 // the pause after Collect, as a multiple of its duration
)

// OpenHeap returns a Heap that manages the Go heap, unless GOMEMLIMIT is set.
func OpenHeap() *Heap {
	_, given := os.LookupEnv("GOMEMLIMIT")
	percent := 100
	if _, own := os.LookupEnv("GOGC"); own {
		percent = 0
	}
	return &Heap{fixed: given, gcPercent: percent, samples: []metrics.Sample{{Name: totalBytes}, {Name: releasedBytes}, {Name: liveBytes}, {Name: scanBytes}}}
}

// Steer sets the heap's memory limit from a new measurement.
func (h *Heap) Steer(u Usage, watermarkBytes int64) {
	if h == nil || h.fixed || u.OwnBytes < 0 {
		return
	}
	metrics.Read(h.samples)
	mapped := int64(h.samples[0].Value.Uint64() - h.samples[1].Value.Uint64())
	limit := heapLimit(u, watermarkBytes, mapped, int64(h.samples[2].Value.Uint64()))
	if change := limit - h.limitBytes; max(change, -change) > h.limitBytes/64 {
		h.limitBytes = limit
		debug.SetMemoryLimit(limit)
	}
}

// Discount sets the GC target percentage so that message records, the fixed-size metadata of queued
// messages, do not count toward the heap's growth between collections. Records produce no garbage
// and are not scanned, and would otherwise take twice their size.
//
// Very many connections or queues make each collection slow. Discount then makes collections less
// frequent if there is memory to spare.
func (h *Heap) Discount(recordBytes int64) {
	if h == nil || h.fixed || h.gcPercent == 0 {
		return
	}
	metrics.Read(h.samples)
	forScanning := min(scanGrowthFactor*int64(h.samples[3].Value.Uint64()), h.limitBytes/scanGrowthDivisor)
	if percent := growthPercent(int64(h.samples[2].Value.Uint64()), recordBytes, forScanning); max(percent-h.gcPercent, h.gcPercent-percent) > h.gcPercent/8 {
		h.gcPercent = percent
		debug.SetGCPercent(percent) // stops the world
	}
}

func growthPercent(liveBytes, recordBytes, leastBytes int64) int {
	liveBytes = max(liveBytes, 1)
	usual := min(max(100*max(liveBytes-recordBytes, heapSpareBytes)/liveBytes, 10), 100)
	return int(max(usual, min(100*leastBytes/liveBytes, 400)))
}

// heapLimit returns the part of the watermark that the rest of the process does not use. The result
// stays far enough above the live heap to avoid back-to-back collections, unless the process is
// near its hard limit.
//
// Garbage fills a large heap up to its limit, which is a soft one. The limit therefore stays below
// the level at which the alarm clears. Otherwise garbage alone would raise the alarm and keep it
// active.
func heapLimit(u Usage, watermarkBytes, mappedBytes, liveBytes int64) int64 {
	outside := max(0, u.OwnBytes-mappedBytes)
	target := watermarkBytes - watermarkBytes/heapMarginDivisor - outside
	least := liveBytes + liveBytes/4 + heapSpareBytes
	most := u.LimitBytes/100*heapLimitPercent - outside
	return max(min(max(target, least), most), liveBytes+heapSpareBytes/4)
}

// Collect returns the heap's free memory to the operating system, unless it has done so recently.
// It blocks for one garbage collection.
func (h *Heap) Collect() {
	began := time.Now()
	if h == nil || h.fixed || began.Before(h.nextCollect) {
		return
	}
	debug.FreeOSMemory()
	h.nextCollect = time.Now().Add(pauseAfterCollect(time.Since(began)))
}

// pauseAfterCollect returns the pause after a collection of the given duration. The pause is
// capped, because a node with blocked publishers allocates too little to trigger Go's own
// collector. Garbage then keeps the alarm active for the whole pause.
func pauseAfterCollect(took time.Duration) time.Duration {
	return min(max(collectPause, collectPauseFactor*took), collectPauseMax)
}

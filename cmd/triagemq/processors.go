package main

import (
	"context"
	"runtime"
	"sync"
	"time"
)

// Go wakes a second thread whenever a goroutine becomes ready. On a machine without an idle processor that thread only takes its turn from others, and mostly finds the work
// done. So a node that needs less than one processor of a full machine runs its goroutines on one:
//
//	all ── for judgeEvery the machine was full, and the node between usedLow and usedHigh ──▶ one
//	one ── that no longer holds, or a look finds the processor used up or comes late ──▶ all
const (
	judgeEvery = 500 * time.Millisecond
	idleLeast  = 0.5  // processors of the machine: with fewer it is full
	usedLow    = 0.05 // processors: below it there is nothing to gain
	usedHigh   = 0.6

	// On one processor a search or a password's hash holds up everything else for 10 ms at a time, and a page that is read from the disk for as long as that takes.
	lookEvery = 50 * time.Millisecond
	lookLate  = 10 * time.Millisecond
	usedUp    = 0.8

	// A node that computes in bursts looks fit for one processor until it has it. After a stay shorter than stayLeast it waits for as long, and twice that the next time.
	stayLeast = time.Second
	retryMax  = time.Minute
)

// processorTimes tells sums of processor time, from any beginning.
type processorTimes interface {
	used() time.Duration              // by this process
	idle() (d time.Duration, ok bool) // on the whole machine
}

// adaptProcessors sets GOMAXPROCS until stop is called. Where the environment has set it, that holds.
func adaptProcessors(times processorTimes, getenv func(string) string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	if times != nil && getenv("GOMAXPROCS") == "" {
		running.Go(func() { adapt(ctx, times) })
	}
	return func() {
		cancel()
		running.Wait()
	}
}

func adapt(ctx context.Context, times processorTimes) {
	for retry := stayLeast; ctx.Err() == nil; {
		if !oneWillDo(times, func() bool { return pause(ctx, judgeEvery) }) {
			continue
		}
		began := time.Now()
		stayOnOne(ctx, times)
		if time.Since(began) >= stayLeast {
			retry = stayLeast
			continue
		}
		pause(ctx, retry)
		retry = min(2*retry, retryMax)
	}
}

// stayOnOne runs goroutines on one processor for as long as that will do.
func stayOnOne(ctx context.Context, times processorTimes) {
	runtime.GOMAXPROCS(1)
	defer runtime.SetDefaultGOMAXPROCS() // which follows the limit of a container again
	for oneWillDo(times, func() bool { return watch(ctx, times) }) {
	}
}

// oneWillDo judges the time that wait takes, unless that is false.
func oneWillDo(times processorTimes, wait func() bool) bool {
	began, usedBefore := time.Now(), times.used()
	idleBefore, known := times.idle()
	if !wait() || !known {
		return false
	}
	idle, known := times.idle()
	used := processorsSince(began, times.used()-usedBefore)
	return known && processorsSince(began, idle-idleBefore) < idleLeast && used > usedLow && used < usedHigh
}

// watch lets judgeEvery pass. It is false as soon as one processor is too few.
func watch(ctx context.Context, times processorTimes) bool {
	for range judgeEvery / lookEvery {
		began, before := time.Now(), times.used()
		if !pause(ctx, lookEvery) || processorsSince(began, times.used()-before) > usedUp || time.Since(began) > lookEvery+lookLate {
			return false
		}
	}
	return true
}

func processorsSince(began time.Time, sum time.Duration) float64 {
	return sum.Seconds() / time.Since(began).Seconds()
}

func pause(ctx context.Context, d time.Duration) (passed bool) {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
